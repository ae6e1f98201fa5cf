/** `kubectl herald next-hops`: the next hops, their nodes, and the commands for the router. */
import { buildCommand } from "@stricli/core";
import type { NextHop } from "../../lib/diagnosis/reachability/next-hops.ts";
import { routerCommands, ROUTERS } from "../../lib/diagnosis/reachability/router-commands.ts";
import { type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { clusterAliases, type ClusterFlags, clusterWideFlags } from "../input/cluster-flags.ts";
import { openCluster } from "../open-cluster.ts";
import { type Block, command, paragraph, sections, table, toned } from "../output/blocks.ts";
import { print } from "../output/print.ts";

interface NextHopsFlags extends ClusterFlags {
  readonly router: (typeof ROUTERS)[number];
}

const NO_HOPS =
  "There are no next hops. " +
  "To create some, set nextHops in an L2Advertisement to free addresses from " +
  "the subnet of your nodes.";

export const nextHopsCommand = buildCommand<NextHopsFlags, [], CliContext>({
  async func(flags) {
    const { view } = await openCluster(this, flags);
    const { nextHops, config } = view.cluster.parts;
    const commands = routerCommands(flags.router, config, nextHops);
    print(this, flags.output, {
      data: { nextHops, commands },
      blocks: describe(nextHops, flags.router, commands),
      exitCode: nextHops.some(({ node }) => node === undefined) ? PROBLEMS_FOUND : 0,
    });
  },
  parameters: {
    flags: {
      ...clusterWideFlags,
      router: {
        kind: "enum",
        values: ROUTERS,
        default: "linux",
        brief: "The software of your router",
      },
    },
    aliases: clusterAliases,
  },
  docs: {
    brief: "Show the next hops of routed pools, and the commands for your router",
    fullDescription:
      "Shows the next hops of routed pools, their leaders, " +
      "and the ECMP commands for your router.\n" +
      "Exit codes: 0 if every next hop has a leader, 1 if not, 2 if the cluster can't be read.",
  },
});

function describe(hops: readonly NextHop[], router: string, commands: readonly string[]): Block[] {
  if (hops.length === 0) return [paragraph(NO_HOPS)];
  const rows = hops.map(({ address, node, pools }) => [
    address,
    node ?? toned("error", "none"),
    pools.join(","),
  ]);
  return sections(table(["NEXT HOP", "NODE", "POOLS"], rows), [
    paragraph(`Commands for the router (${router}):`),
    ...commands.map((line) => command(line, "  ")),
  ]);
}
