/** `kubectl herald next-hops`: the next hops, their nodes, and the commands for the router. */
import { buildCommand } from "@stricli/core";
import { viewOf } from "../../lib/diagnosis/cluster/cluster-view.ts";
import type { NextHop } from "../../lib/diagnosis/reachability/next-hops.ts";
import { routerCommands, ROUTERS } from "../../lib/diagnosis/reachability/router-commands.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { print, tableOf } from "../layout.ts";
import { readSnapshot } from "../read-snapshot.ts";

interface NextHopsFlags extends ClusterFlags {
  readonly router: (typeof ROUTERS)[number];
}

const NO_HOPS =
  "There are no next hops. " +
  "To create some, set nextHops in an L2Advertisement to free addresses from " +
  "the subnet of your nodes.\n";

export const nextHopsCommand = buildCommand<NextHopsFlags, [], CliContext>({
  async func({ output, heraldNamespace, router, ...flags }) {
    const { client } = this.connect(flags);
    const snapshot = await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace });
    const { nextHops, config } = viewOf(snapshot).cluster.parts;
    const commands = routerCommands(router, config, nextHops);
    print(this, output, {
      data: { nextHops, commands },
      text: () => describe(nextHops, router, commands),
    });
    if (nextHops.some(({ node }) => node === undefined)) this.process.exitCode = PROBLEMS_FOUND;
  },
  parameters: {
    flags: {
      ...clusterFlags,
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

function describe(hops: readonly NextHop[], router: string, commands: readonly string[]): string {
  if (hops.length === 0) return NO_HOPS;
  const rows = hops.map(({ address, node = "none", pools }) => [address, node, pools.join(",")]);
  return [
    tableOf(["NEXT HOP", "NODE", "POOLS"], rows),
    `\nCommands for the router (${router}):\n`,
    ...commands.map((command) => `  ${command}\n`),
  ].join("");
}
