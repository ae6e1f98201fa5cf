/**
 * Runs the printed commands that change the cluster, in a shell and with the real kubectl. The
 * cluster also has a CRD of BGPPeer like Calico's, which kubectl prefers to Herald's.
 */
import { KubeConfig } from "@kubernetes/client-node";
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from "vitest";
import { environmentReader } from "../../cli/cluster/read-environment.ts";
import { readForWayBack, readMetalLbCluster } from "../../cli/cluster/read-for-switch.ts";
import { readSnapshot } from "../../cli/cluster/read-snapshot.ts";
import { singleNodeControllersOf } from "../../cli/diagnosis/reports/single-node-controllers.ts";
import { pinsOf, unpinCommand } from "../../cli/diagnosis/serving/pins.ts";
import { reportOf } from "../../cli/diagnosis/summary/cluster-report.ts";
import { installationOf } from "../../cli/diagnosis/switch/installation.ts";
import { simulateSwitchBack } from "../../cli/diagnosis/switch/simulate-switch-back.ts";
import { simulateSwitch } from "../../cli/diagnosis/switch/simulate-switch.ts";
import { viewOf } from "../../cli/diagnosis/view/cluster-view.ts";
import { programPath } from "../../lab/programs.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import { createKubeClient } from "../../lib/kube/transport/http-client.ts";
import { systemClock as clock } from "../../lib/runtime/clock.ts";
import { LocalTerminal } from "../chart/terminal.ts";
import { commandTemplates, patternOf } from "../command-templates.ts";
import { PageCommands } from "../lab/page-commands.ts";
import { PATIENCE_MS } from "../patience.ts";
import { type ApiServer, startApiServer } from "./api-server.ts";
import {
  type ChangingCommand,
  CHANGING_COMMANDS,
  CLUSTER,
  NAMESPACE,
} from "./changing-commands.ts";

const CALICOS_CRD = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "bgppeers.crd.projectcalico.org" },
  spec: {
    group: "crd.projectcalico.org",
    scope: "Cluster",
    names: { kind: "BGPPeer", plural: "bgppeers" },
    versions: [
      { name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } },
    ],
  },
};
const templates = commandTemplates();

let server: ApiServer;
let client: KubeClient;
let shell: LocalTerminal;

beforeAll(async () => {
  server = await startApiServer();
  shell = new LocalTerminal(server, programPath("helm"));
  const kubeConfig = new KubeConfig();
  kubeConfig.loadFromFile(server.kubeconfig);
  client = createKubeClient({
    kubeConfig,
    userAgent: "herald-test",
    clock,
    requestTimeoutMs: PATIENCE_MS,
  });
  await shell.run(
    `kubectl create --validate=false --filename charts/herald/definitions/ --filename -
    kubectl wait --for=condition=Established --timeout=4m crds --all`,
    JSON.stringify(CALICOS_CRD),
  );
  await create(CLUSTER);
});
afterAll(() => server?.stop());

afterEach(() =>
  shell.run(`kubectl delete --all-namespaces --wait=false \
    --field-selector metadata.name!=kubernetes,metadata.name!=herald-controller-a \
    services,endpointslices,pods,daemonsets,deployments,validatingwebhookconfigurations,\
ipaddresspools.metallb.io,l2advertisements.metallb.io,\
bgpadvertisements.metallb.io,bgppeers.metallb.io`),
);

test.each(CHANGING_COMMANDS)("cures the fault with $start", async (row) => {
  const isOfRow = (template: string): boolean =>
    CHANGING_COMMANDS.find(({ start }) => template.startsWith(start)) === row;
  const pattern = patternOf(templates.find(isOfRow) ?? "");
  const printed = async (): Promise<string[]> =>
    (await (row.switches ? switchCommands(row.switches) : printedCommands())).filter((command) =>
      pattern.test(command),
    );
  await create(row.objects);

  const [command = expect.fail("Herald doesn't print the command")] = await printed();
  const result = await shell.exec("client", ["sh", "-c", command]);
  expect(result, command).toMatchObject({ code: 0 });

  const effect = typeof row.effect === "string" ? row.effect : expect.stringMatching(row.effect);
  expect(await shell.run(row.read)).toEqual(effect);
  if (row.deletedPod !== undefined) {
    await shell.run(`kubectl delete pod ${row.deletedPod} --namespace ${NAMESPACE}`);
  }
  expect(await printed()).toEqual([]);
});

test.each([
  ["moves the configuration to a new namespace", "default", "new"],
  ["deletes nothing if the namespace is the same", NAMESPACE, NAMESPACE],
])("the guide to installing again %s", async (_, from, to) => {
  const spec = { addresses: ["192.0.2.0/24"] };
  const metadata = { namespace: from, name: "lan" };
  await create([{ apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", metadata, spec }]);
  const guide = new PageCommands(shell, "docs/guides/upgrade-and-uninstall.md", {
    OLD: from,
    NEW: to,
  });
  onTestFinished(() => guide.close());

  // A user's shell continues after an error.
  await guide.run("Install again after an uninstall", (step) => `set +e\n${step}set -e\n`);
  const read =
    "kubectl get ipaddresspools.metallb.io -A -o jsonpath={.items[*].metadata.namespace}";
  expect(await shell.run(read)).toBe(to);
});

test.each([
  [
    "docs/guides/upgrade-and-uninstall.md",
    "Uninstall",
    "metallb.io/AddressAssigned example.org/Other",
  ],
  ["charts/herald/README.md", "Uninstall", "metallb.io/AddressAssigned example.org/Other"],
  ["docs/guides/go-back-to-metallb.md", "Remove Herald's conditions", "example.org/Other"],
])("%s leaves no Service that says Reachable", async (page, heading, left) => {
  const types = ["metallb.io/AddressAssigned", "metallb.io/Announced", "example.org/Other"];
  const lastTransitionTime = "2026-01-01T00:00:00Z";
  const conditions = types.map((type) => ({
    type,
    status: "True",
    reason: "Some",
    message: "",
    lastTransitionTime,
  }));
  const status = { conditions, loadBalancer: { ingress: [{ ip: "192.0.2.7" }] } };
  const spec = { type: "LoadBalancer", ports: [{ port: 80 }] };
  await create([{ apiVersion: "v1", kind: "Service", metadata: { name: "left" }, spec, status }]);
  const guide = new PageCommands(shell, page);
  onTestFinished(() => guide.close());

  await guide.run(heading, (step) =>
    step.includes("crds") ? "" : step.replace(/^helm .* &&$/m, ""),
  );
  const fields = "{..status.loadBalancer.ingress[*].ip} {..status.conditions[*].type}";
  expect(await shell.run(`kubectl get services left kubernetes -o 'jsonpath=${fields}'`)).toBe(
    `192.0.2.7 ${left}`,
  );
  await shell.run("kubectl delete service left");
});

/** Creates or updates the objects, and then their statuses. */
async function create(objects: readonly object[]): Promise<void> {
  const apply = "kubectl apply --server-side --force-conflicts --validate=false --filename -";
  const listOf = (items: readonly object[]): string =>
    JSON.stringify({ apiVersion: "v1", kind: "List", items });
  await shell.run(apply, listOf(objects));
  const withStatus = objects.filter((object) => "status" in object);
  if (withStatus.length > 0) await shell.run(`${apply} --subresource=status`, listOf(withStatus));
}

/** Reads the cluster as the plugin does, and returns the commands of `doctor` and `explain`. */
async function printedCommands(): Promise<string[]> {
  const snapshot = await readSnapshot({ client, clock, namespace: NAMESPACE });
  const { environment } = await environmentReader(client, clock)(snapshot);
  const view = { ...viewOf(snapshot), environment };
  const pins = [...view.services.keys()].flatMap((key) => pinsOf(key, view));
  return [
    ...[...reportOf(view).problems, singleNodeControllersOf(snapshot)].flatMap(
      (advice) => advice?.command ?? [],
    ),
    ...pins.map(({ service }) => unpinCommand(service)),
  ];
}

/** Reads the cluster as the plugin does, and returns the commands of the check before a switch. */
async function switchCommands(
  switches: NonNullable<ChangingCommand["switches"]>,
): Promise<string[]> {
  const options = { client, clock, namespace: NAMESPACE };
  if ("to" in switches) {
    const effects = simulateSwitchBack(await readForWayBack(options), switches.to);
    return effects.flatMap(({ command }) => command ?? []);
  }
  const { snapshot, surroundings } = await readMetalLbCluster(options);
  const running = installationOf(snapshot, switches.from.version) ?? expect.unreachable();
  const metalLb = { ...running, ...switches.from };
  const { effects } = simulateSwitch({ snapshot, surroundings, metalLb });
  return effects.flatMap(({ command }) => command ?? []);
}
