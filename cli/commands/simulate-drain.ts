/** `kubectl herald simulate drain`: which addresses a drain moves. It changes nothing. */
import { buildCommand } from "@stricli/core";
import { listOf } from "../../lib/wording.ts";
import { openCluster } from "../cluster/open-cluster.ts";
import { type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { singleNodeServicesOf } from "../diagnosis/reports/single-node-services.ts";
import { type PredictedMove, simulateDrain } from "../diagnosis/serving/simulate-drain.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { checkNode, nodeArgument } from "../input/node-argument.ts";
import { type Block, paragraph, sections, table, toned } from "../output/blocks.ts";
import { print } from "../output/print.ts";
import { describeSingleNodeServices } from "../output/single-node-advice.ts";

/** The command `simulate drain NODE`. */
export const drainCommand = buildCommand<ClusterFlags, [node: string], CliContext>({
  async func(flags, node) {
    const { view } = await openCluster(this, flags);
    checkNode(node, view);
    const moves = simulateDrain(view, node);
    const singleNodeServices = singleNodeServicesOf(view).filter((each) => each.node === node);
    const unchecked = uncheckedIn(view);
    print(this, flags, {
      data: { moves, singleNodeServices, unchecked },
      blocks: sections(
        describe(moves),
        describeSingleNodeServices(singleNodeServices),
        paragraph(toned("faint", `Not checked: ${listOf(unchecked)}.`)),
      ),
      exitCode: moves.some(({ failure }) => failure !== undefined) ? PROBLEMS_FOUND : 0,
    });
  },
  parameters: {
    flags: clusterWideFlags,
    aliases: clusterAliases,
    positional: { kind: "tuple", parameters: [nodeArgument] },
  },
  docs: {
    brief: "Show which addresses move when you drain a node and stop it",
    fullDescription:
      "Shows which addresses move when you drain a node and stop it. Changes nothing.\n" +
      "Exit codes: 0 if no Service that is served now is lost, 1 if one is, " +
      "2 if the cluster can't be read.",
  },
});

/** What can make the real drain differ from the prediction. */
function uncheckedIn({ cluster: { parts, reports } }: ClusterView): string[] {
  const knowsSubnets = [...parts.speakers.ready].every(
    (node) => reports.byNode.get(node)?.interfaces !== undefined,
  );
  return [
    "firewalls",
    ...(parts.bgp.peers.size > 0 ? ["the routers' policies"] : []),
    ...(knowsSubnets ? [] : ["the nodes' interfaces"]),
    "where evicted pods start again",
  ];
}

function describe(moves: readonly PredictedMove[]): Block[] {
  if (moves.length === 0) return [paragraph("No address moves.")];
  return [
    table(
      ["SERVICE", "ADDRESS", "FROM", "TO", "WHAT HAPPENS"],
      moves.map(({ service, addresses, from, to, message }) => [
        service,
        addresses.join(","),
        from,
        to ?? toned("error", "-"),
        message,
      ]),
    ),
  ];
}
