/**
 * `kubectl herald services`: a line for each Service, with its address, the nodes that announce it,
 * and its state.
 */
import { buildCommand } from "@stricli/core";
import { splitKey } from "../../lib/kube/objects.ts";
import { listOf } from "../../lib/wording.ts";
import { checkNamespace } from "../cluster/check-namespace.ts";
import { watchCluster, openCluster } from "../cluster/open-cluster.ts";
import { findServices, selectServices, serviceArgument } from "../cluster/service-argument.ts";
import { type CliContext, CliError } from "../context.ts";
import type { ServiceReport } from "../diagnosis/reports/service-report.ts";
import { reportOf } from "../diagnosis/summary/cluster-report.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { overviewAliases, type OverviewFlags, overviewFlags } from "../input/cluster-flags.ts";
import { poolNames } from "../input/completions.ts";
import { optionalText, toggle } from "../input/flags.ts";
import { checkNode, nodeFlag } from "../input/node-argument.ts";
import { type Row, table } from "../output/blocks.ts";
import { describeState } from "../output/describe.ts";
import { isForPrograms, note, print } from "../output/print.ts";

interface ServicesFlags extends OverviewFlags {
  readonly problems: boolean;
  readonly node?: string;
  readonly pool?: string;
}

/** The command `services`, which lists Herald's Services as `kubectl get` would. */
export const servicesCommand = buildCommand<ServicesFlags, string[], CliContext>({
  async func(flags, ...names) {
    const cluster = await openCluster(this, flags);
    const named = new Set(names.flatMap((name) => findServices(name, cluster)));
    await checkNamespace(cluster, names.length > 0 ? flags.namespace : cluster.namespace);
    if (flags.node !== undefined) checkNode(flags.node, cluster.view);
    if (flags.pool !== undefined) checkPool(flags.pool, cluster.view);
    const list = async (view: ClusterView): Promise<ServiceReport[]> => {
      const isSelected =
        names.length > 0
          ? (key: string) => named.has(key)
          : await selectServices(cluster, flags, cluster.namespace);
      return reportOf(view).services.filter(
        (each) => isSelected(each.service) && isWanted(each, flags),
      );
    };
    const first = await list(cluster.view);
    const rows = first.map((service) => cells(service, flags));
    const isEmpty = first.length === 0 && !flags.watch;
    if (isEmpty && !isForPrograms(flags)) note(this, describeNone(flags, cluster.namespace));
    else print(this, flags, { data: first, blocks: [table(header(flags), rows)] });
    if (!flags.watch) return;

    const shown = new Map(first.map((each) => [each.service, JSON.stringify(cells(each, flags))]));
    for await (const view of watchCluster(cluster)) {
      const changed = (await list(view)).filter(
        (each) => shown.get(each.service) !== JSON.stringify(cells(each, flags)),
      );
      if (changed.length === 0) continue;
      for (const each of changed) shown.set(each.service, JSON.stringify(cells(each, flags)));
      // As in `kubectl get --watch`, each change is printed as a new line of the table.
      const more = table(
        header(flags),
        changed.map((service) => cells(service, flags)),
      );
      print(this, flags, { data: changed, blocks: [{ ...more, above: rows }] });
    }
  },
  parameters: {
    flags: {
      ...overviewFlags,
      problems: toggle("Show only Services with a problem"),
      node: nodeFlag("name", "Show only Services that this node announces"),
      pool: optionalText("name", "Show only Services with an address from this pool", poolNames),
    },
    aliases: overviewAliases,
    positional: { kind: "array", parameter: serviceArgument },
  },
  docs: {
    customUsage: ["[service...]"],
    brief: "List the Services, with address, node, and state",
  },
});

function checkPool(name: string, { snapshot }: ClusterView): void {
  if (snapshot.pools.some(({ metadata }) => metadata.name === name)) return;
  throw new CliError(`There is no pool ${name}. To list pools, run 'kubectl herald status'.`);
}

function describeNone({ allNamespaces, problems }: ServicesFlags, namespace: string): string {
  const none = problems ? "No Services with a problem found" : "No Services found";
  if (allNamespaces) return `${none}.`;
  return `${none} in the namespace ${namespace}. To list all, add -A.`;
}

function isWanted(report: ServiceReport, { problems, pool, node }: ServicesFlags): boolean {
  if (problems && report.health !== "fails" && report.state !== "starting") return false;
  if (pool !== undefined && pool !== report.pool) return false;
  return node === undefined || announcingNodes(report).includes(node);
}

/** The layer 2 leader, and the nodes that announce the Service over BGP. */
function announcingNodes({ layer2, bgp }: ServiceReport): string[] {
  return [...new Set([layer2 ?? [], bgp].flat().map(({ node }) => node))];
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

function cells(report: ServiceReport, { allNamespaces, output }: ServicesFlags): Row {
  const { namespace, name } = splitKey(report.service);
  const { addresses, pool = "", summary } = report;
  return [
    ...(allNamespaces ? [namespace] : []),
    name,
    addresses.join(","),
    listOf(announcingNodes(report)),
    describeState(report),
    ...(output === "wide" ? [pool, summary] : []),
  ];
}
