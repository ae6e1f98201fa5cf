/** `kubectl herald simulate drain`: which addresses a drain moves. It changes nothing. */
import { buildCommand } from "@stricli/core";
import { type PredictedMove, simulateDrain } from "../../lib/diagnosis/planning/simulate-drain.ts";
import { singleNodeServicesOf } from "../../lib/diagnosis/reports/single-node-services.ts";
import { openCluster } from "../cluster/open-cluster.ts";
import { type CliContext, PROBLEMS_FOUND } from "../context.ts";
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
    const moves = simulateDrain(view.snapshot, node);
    const singleNodeServices = singleNodeServicesOf(view).filter((each) => each.node === node);
    print(this, flags, {
      data: { moves, singleNodeServices },
      blocks: sections(describe(moves), describeSingleNodeServices(singleNodeServices)),
      exitCode: moves.some(({ to }) => to === undefined) ? PROBLEMS_FOUND : 0,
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
      "Exit codes: 0 if every address stays reachable, 1 if not, 2 if the cluster can't be read.",
  },
});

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
