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
import { print, tableOf } from "../layout.ts";
import { LiveSnapshot } from "../page/live-snapshot.ts";
import { readSnapshot } from "../read-snapshot.ts";

const OUTPUTS = ["table", "wide", "json", "yaml"] as const;
/** Time between two looks with --watch (milliseconds). */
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
    const { output } = flags;
    const rows = (services: readonly ServiceReport[]): string =>
      tableOf(
        header(flags),
        services.map((service) => cells(service, flags)),
      );
    const first = found(explainCluster(snapshot));
    print(this, output === "wide" ? "table" : output, {
      data: first,
      text: () => (first.length === 0 && !flags.watch ? "No Services found.\n" : rows(first)),
    });
    if (!flags.watch) return;
    const live = new LiveSnapshot({ client, clock: this.clock, namespace: snapshot.namespace });
    await live.start();
    const shown = new Map(first.map((service) => [service.service, cells(service, flags).join()]));
    for (let version = -1; ; await sleep(this.clock, POLL_MS)) {
      if (live.version === version) continue;
      ({ version } = live);
      const changed = found(explainCluster(live.read())).filter(
        (service) => shown.get(service.service) !== cells(service, flags).join(),
      );
      for (const service of changed) shown.set(service.service, cells(service, flags).join());
      // As kubectl does, a change is another line.
      if (changed.length > 0) {
        print(this, output === "wide" ? "table" : output, {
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
      namespace: {
        kind: "parsed",
        parse: String,
        optional: true,
        placeholder: "name",
        brief: "Namespace of the Services",
      },
      allNamespaces: {
        kind: "boolean",
        default: false,
        withNegated: false,
        brief: "Show the Services of all namespaces",
      },
      problems: {
        kind: "boolean",
        default: false,
        withNegated: false,
        brief: "Show only Services with a problem",
      },
      node: {
        kind: "parsed",
        parse: String,
        optional: true,
        placeholder: "name",
        brief: "Show only Services that this node announces",
      },
      pool: {
        kind: "parsed",
        parse: String,
        optional: true,
        placeholder: "name",
        brief: "Show only Services with an address from this pool",
      },
      watch: {
        kind: "boolean",
        default: false,
        withNegated: false,
        brief: "Keep watching, and print Services as they change",
      },
    },
    aliases: { o: "output", n: "namespace", A: "allNamespaces", w: "watch" },
  },
  docs: { brief: "List the Services, with address, node, and state" },
});

function isWanted(
  { service, problem, pool, ...report }: ServiceReport,
  {
    namespace,
    allNamespaces,
    ...wanted
  }: Pick<ServicesFlags, "allNamespaces" | "problems" | "node" | "pool"> & {
    readonly namespace: string;
  },
): boolean {
  if (!allNamespaces && !service.startsWith(`${namespace}/`)) return false;
  return (
    (!wanted.problems || problem !== undefined) &&
    (wanted.pool ?? pool) === pool &&
    (wanted.node === undefined || announcingNodes(report).includes(wanted.node))
  );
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
