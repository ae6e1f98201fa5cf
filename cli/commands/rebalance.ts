/**
 * `kubectl herald rebalance`: spreads the addresses evenly over the nodes, with as few moves as
 * possible.
 */
import { buildCommand, numberParser } from "@stricli/core";
import { viewOf } from "../../lib/diagnosis/cluster/cluster-view.ts";
import { type BalancingMove, planRebalance } from "../../lib/diagnosis/planning/rebalance.ts";
import { countOf, listOf } from "../../lib/diagnosis/wording.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, CliError, PROBLEMS_FOUND } from "../context.ts";
import { handOver, isConfirmed, prefer } from "../hand-over.ts";
import { print, tableOf } from "../layout.ts";
import { readSnapshot } from "../read-snapshot.ts";

interface RebalanceFlags extends ClusterFlags {
  readonly drain?: string;
  readonly pause: number;
  readonly dryRun: boolean;
  readonly yes: boolean;
}

/** Each address would go back as soon as its Service has no preferred node any more. */
const ALWAYS_FIRST =
  "Nothing was changed. With the current settings, every address fails back to its highest-ranked node, so a move wouldn't last. Set the Helm values speaker.layer2.failback to sticky and speaker.memberlist.enabled to true, or choose nodes with 'kubectl herald move'.";

export const rebalanceCommand = buildCommand<RebalanceFlags, [], CliContext>({
  async func({ output, heraldNamespace, drain, dryRun, pause, yes, ...flags }) {
    const { client } = this.connect(flags);
    const view = viewOf(
      await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace }),
    );
    const { nodes, speakers } = view.cluster.parts;
    if (drain !== undefined && !nodes.some(({ name }) => name === drain)) {
      throw new CliError(`There is no node ${drain}. To list nodes, run 'kubectl get nodes'.`);
    }
    const plan = planRebalance(view, drain);
    if (speakers.movesToFirst && plan.length === 0) throw new CliError(ALWAYS_FIRST);
    const led = view.table
      .rows()
      .filter(({ group }) => drain !== undefined && view.leaders.get(group) === drain).length;
    const finish = (moved: readonly BalancingMove[], message: string): void => {
      const stay = led - moved.flatMap(({ addresses }) => addresses).length;
      const rest =
        drain === undefined || stay <= 0
          ? ""
          : ` ${drain} still announces ${stay} of its addresses. 'kubectl herald simulate drain ${drain}' shows where they go when it stops.`;
      print(this, output, { data: { plan, moved }, text: () => `${message}${rest}\n` });
    };
    if (plan.length === 0) {
      return finish(
        [],
        drain === undefined
          ? "The addresses are already balanced. Nothing to move."
          : `${drain} has no address that can move.`,
      );
    }
    const table = tableOf(
      ["SERVICE", "ADDRESS", "FROM", "TO"],
      plan.map(({ services, addresses, from, to }) => [
        services.join(","),
        addresses.join(","),
        from,
        to,
      ]),
    );
    const cost = `${countOf(plan.length, "move")}, one at a time. Each one breaks the established connections to its address. All other addresses stay, and new connections continue to work.`;
    if (dryRun) return finish([], `${table}${cost}`);
    if (!yes && !(await isConfirmed(this, `${table}${cost}`))) {
      return finish([], "Nothing was changed.");
    }

    const moved: BalancingMove[] = [];
    /** Nodes that didn't take an address, for example because they aren't in its network. */
    const unable = new Set<string>();
    for (const move of plan) {
      if (unable.has(move.to)) continue;
      if (moved.length > 0) await sleep(this.clock, pause * 1000);
      // Without the preference, the next run can move the address again.
      const isMoved = await handOver(move, { client, clock: this.clock, view }).finally(() =>
        prefer(move.services, null, { client, view }),
      );
      if (isMoved) moved.push(move);
      else unable.add(move.to);
      this.process.stderr.write(
        isMoved
          ? `Moved ${listOf(move.addresses)} from ${move.from} to ${move.to}.\n`
          : `${move.to} didn't take over ${listOf(move.addresses)}, so ${move.from} is still the leader.\n`,
      );
    }
    if (unable.size > 0) this.process.exitCode = PROBLEMS_FOUND;
    finish(moved, `${moved.length} of ${countOf(plan.length, "move")} done.`);
  },
  parameters: {
    flags: {
      ...clusterFlags,
      drain: {
        kind: "parsed",
        parse: String,
        optional: true,
        placeholder: "node",
        brief: "Move all addresses away from this node, and no others",
      },
      pause: {
        kind: "parsed",
        parse: numberParser,
        default: "0",
        placeholder: "seconds",
        brief: "Seconds between two moves, so that fewer clients reconnect at once",
      },
      dryRun: { kind: "boolean", default: false, withNegated: false, brief: "Only show the moves" },
      yes: {
        kind: "boolean",
        default: false,
        withNegated: false,
        brief: "Skip the confirmation prompt",
      },
    },
    aliases: { ...clusterAliases, y: "yes" },
  },
  docs: {
    brief: "Spread the addresses evenly over the nodes",
    fullDescription:
      "Moves addresses from nodes that have many to nodes that have few.\nIt moves as few as possible, one at a time.\nServices with a preferred node stay where they are.\nExit codes: 0 if all moves worked, 1 if not, 2 if the cluster can't be read.",
  },
});
