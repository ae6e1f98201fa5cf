/**
 * Prints everything that Herald reports, as the JSON of a `ReportedState`, once for each line of
 * its input. If the line is `true`, it first runs `kubectl herald test`. It runs the plugin's
 * commands inside this process, which needs a tenth of the CPU time of a new process for each
 * command.
 *
 * Usage: `node reported-state-program.ts KUBECONFIG`
 */
import { createInterface } from "node:readline";
import { runCommand } from "../../../cli/application.ts";
import { openCluster } from "../../../cli/cluster/open-cluster.ts";
import type { CliContext } from "../../../cli/context.ts";
import type { ServiceReport } from "../../../cli/diagnosis/reports/service-report.ts";
import { pageReportOf } from "../../../cli/page/model/page-report.ts";
import { toneOfService } from "../../../cli/page/model/summary.ts";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { ANNOUNCED } from "../../../lib/config/service-conditions.ts";
import type { KubeClient } from "../../../lib/kube/client.ts";
import { keyOf, type Service } from "../../../lib/kube/objects.ts";
import { createKubeClient, loadKubeConfig } from "../../../lib/kube/transport/http-client.ts";
import { systemClock as clock } from "../../../lib/runtime/clock.ts";
import type { SourceReport, ReportedService, ProbeTarget, ReportedState } from "./checks.ts";

/** The fields of the commands' JSON output that the checker reads. */
interface Output {
  readonly services: readonly ServiceReport[];
  readonly findings: ReportedState["findings"];
}

const kubeConfig = loadKubeConfig({ file: process.argv[2] });
const client = createKubeClient({ kubeConfig, userAgent: "lab-checker", clock });

console.log("{}");
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "true") await run("test", client);
  console.log(JSON.stringify(await readReportedState()));
}
process.exit(0);

async function readReportedState(): Promise<ReportedState> {
  const reader = readingOnce();
  const doctor = await run<Output>("doctor", reader);
  const status = await run<Output>("status", reader);
  const listed = await run<ServiceReport[]>("services --all-namespaces", reader);
  const { view } = await openCluster(contextOf(reader), {
    heraldNamespace: HERALD_NAMESPACE,
    allNamespaces: true,
  });
  const page = pageReportOf(view, {
    cluster: "lab",
    server: "",
    isPlayground: false,
  });

  const services = view.snapshot.services
    .filter(({ spec }) => spec.type === "LoadBalancer")
    .map((object): ReportedService => {
      const service = keyOf(object);
      const reportIn = (all: readonly ServiceReport[]): ServiceReport | undefined =>
        all.find((each) => each.service === service);
      const onPage = page.services.find(({ name }) => name === service);
      return {
        service,
        targets: targetsOf(object),
        condition: object.status?.conditions?.find(({ type }) => type === ANNOUNCED),
        reports: {
          doctor: summaryOf(reportIn(doctor.services)),
          status: summaryOf(reportIn(status.services)),
          services: summaryOf(reportIn(listed)),
          page: summaryOf(onPage),
        },
        isGreenOnPage: onPage !== undefined && toneOfService(onPage) === "good",
        awaitsTest: reportIn(status.services)?.awaitsTest === true,
      };
    });
  return { services, findings: doctor.findings, incidents: page.incidents };
}

function summaryOf(report: SourceReport | undefined): SourceReport | null {
  return report === undefined ? null : { state: report.state, health: report.health };
}

function targetsOf({ spec, status }: Service): ProbeTarget[] {
  const ports = (spec.ports ?? []).flatMap(
    ({ port, protocol = "TCP" }): Omit<ProbeTarget, "host">[] =>
      protocol === "TCP" || protocol === "UDP" ? [{ port, protocol }] : [],
  );
  const hosts = (status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
  return hosts.flatMap((host) => ports.map((port) => ({ host, ...port })));
}

/**
 * An API client that sends each list request only once, and then repeats the answer, so that all
 * commands see the same state of the cluster.
 */
function readingOnce(): KubeClient {
  const answers = new Map<string, unknown>();
  const list: KubeClient["list"] = (type, options) => {
    const key = JSON.stringify([type, options]);
    if (!answers.has(key)) answers.set(key, client.list(type, options));
    return answers.get(key) as ReturnType<typeof client.list<never>>;
  };
  return Object.assign(client.fork(), { list });
}

/**
 * Runs a command of the kubectl plugin, and returns its parsed JSON output.
 *
 * @throws Error if the command prints no JSON
 */
async function run<T>(command: string, reader: KubeClient): Promise<T> {
  const output: string[] = [];
  const words = [...command.split(" "), "--output=json", `--herald-namespace=${HERALD_NAMESPACE}`];
  await runCommand(words, contextOf(reader, output));
  return JSON.parse(output.join("")) as T;
}

function contextOf(reader: KubeClient, output: string[] = []): CliContext {
  const unused = (): never => {
    throw new Error("the checker's commands don't use this");
  };
  return {
    process: { stdout: { write: (text) => output.push(text) }, stderr: process.stderr, env: {} },
    clock,
    connect: async () => ({
      client: reader,
      cluster: "lab",
      server: "lab",
      namespace: "default",
      exactFlags: {},
    }),
    progress: () => undefined,
    kubectl: unused,
    readFiles: unused,
    saveArchive: unused,
    prompt: unused,
    catchInterrupt: unused,
  };
}
