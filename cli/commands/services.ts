/**
 * `kubectl herald services`: a line for each Service, with its address, the nodes that announce it,
 * and its state.
 */
import { buildCommand } from "@stricli/core";
import { announcingNodes } from "../../lib/diagnosis/reports/announcing-nodes.ts";
import { explainCluster, type ClusterReport } from "../../lib/diagnosis/reports/cluster-report.ts";
import type { ServiceReport } from "../../lib/diagnosis/reports/service-report.ts";
import { listOf } from "../../lib/diagnosis/wording.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { clusterFlags, type ClusterFlags } from "../cluster-flags.ts";
import type { CliContext } from "../context.ts";
import { optionalText, toggle } from "../flags.ts";
import { print, tableOf } from "../layout.ts";
import { LiveSnapshot } from "../page/live-snapshot.ts";
import { readSnapshot } from "../read-snapshot.ts";

const OUTPUTS = ["table", "wide", "json", "yaml"] as const;
/** Time between two checks for changes with --watch (milliseconds). */
const POLL_MS = 500;

interface ServicesFlags extends Omit<ClusterFlags, "output"> {
  readonly output: (typeof OUTPUTS)[number];
  readonly namespace?: string;
  readonly allNamespaces: boolean;
  readonly problems: boolean;
  readonly node?: string;
  readonly pool?: string;
  readonly watch: boolean;
}

export const servicesCommand = buildCommand<ServicesFlags, [], CliContext>({
  async func(flags) {
    const { client, namespace } = this.connect(flags);
    const snapshot = await readSnapshot({
      client,
      clock: this.clock,
      namespace: flags.heraldNamespace,
    });
    const found = (report: ClusterReport): readonly ServiceReport[] =>
      report.services.filter((service) =>
        isWanted(service, { ...flags, namespace: flags.namespace ?? namespace }),
      );
    const output = flags.output === "wide" ? "table" : flags.output;
    const rows = (services: readonly ServiceReport[]): string =>
      tableOf(
        header(flags),
        services.map((service) => cells(service, flags)),
      );
    const first = found(explainCluster(snapshot));
    print(this, output, {
      data: first,
      text: () => (first.length === 0 && !flags.watch ? "No Services found.\n" : rows(first)),
    });
    if (!flags.watch) return;
    const live = new LiveSnapshot({ client, clock: this.clock, namespace: snapshot.namespace });
    await live.start();
    const shown = new Map(first.map((service) => [service.service, cells(service, flags).join()]));
    let version = -1;
    for (;;) {
      while (live.version === version) await sleep(this.clock, POLL_MS);
      version = live.version;
      const changed = found(explainCluster(live.read())).filter(
        (service) => shown.get(service.service) !== cells(service, flags).join(),
      );
      for (const service of changed) shown.set(service.service, cells(service, flags).join());
      // As kubectl does, a change is another line.
      if (changed.length > 0) {
        print(this, output, {
          data: changed,
          text: () => rows(changed).replace(/^.*\n/, ""),
        });
      }
    }
  },
  parameters: {
    flags: {
      ...clusterFlags,
      output: { kind: "enum", values: OUTPUTS, default: "table", brief: "Output format" },
      namespace: optionalText("name", "Namespace of the Services"),
      allNamespaces: toggle("Show the Services of all namespaces"),
      problems: toggle("Show only Services with a problem"),
      node: optionalText("name", "Show only Services that this node announces"),
      pool: optionalText("name", "Show only Services with an address from this pool"),
      watch: toggle("Keep watching, and print Services as they change"),
    },
    aliases: { o: "output", n: "namespace", A: "allNamespaces", w: "watch" },
  },
  docs: { brief: "List the Services, with address, node, and state" },
});

interface Filter extends Pick<ServicesFlags, "allNamespaces" | "problems" | "node" | "pool"> {
  readonly namespace: string;
}

function isWanted(report: ServiceReport, filter: Filter): boolean {
  if (!filter.allNamespaces && !report.service.startsWith(`${filter.namespace}/`)) return false;
  if (filter.problems && report.problem === undefined) return false;
  if (filter.pool !== undefined && filter.pool !== report.pool) return false;
  return filter.node === undefined || announcingNodes(report).includes(filter.node);
}

function header({ allNamespaces, output }: ServicesFlags): readonly string[] {
  return [
    ...(allNamespaces ? ["NAMESPACE"] : []),
    "NAME",
    "ADDRESS",
    "NODE",
    "STATE",
    ...(output === "wide" ? ["POOL", "WHY"] : []),
  ];
}

function cells(report: ServiceReport, { allNamespaces, output }: ServicesFlags): readonly string[] {
  const [namespace = "", name = ""] = report.service.split("/");
  const { addresses, state, pool = "", summary } = report;
  return [
    ...(allNamespaces ? [namespace] : []),
    name,
    addresses.join(","),
    listOf(announcingNodes(report)),
    state,
    ...(output === "wide" ? [pool, summary] : []),
  ];
}
