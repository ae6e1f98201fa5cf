/**
 * `kubectl herald rebalance`: spreads the addresses evenly over the nodes, with as few moves as
 * possible.
 */
import { buildCommand, numberParser } from "@stricli/core";
import { type ClusterView, viewOf } from "../../lib/diagnosis/cluster/cluster-view.ts";
import { type BalancingMove, planRebalance } from "../../lib/diagnosis/planning/rebalance.ts";
import { countOf, listOf } from "../../lib/diagnosis/wording.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, CliError, PROBLEMS_FOUND } from "../context.ts";
import { optionalText, toggle } from "../flags.ts";
import { handOver, type HandOverContext, isConfirmed, prefer } from "../hand-over.ts";
import { print, tableOf } from "../layout.ts";
import { readSnapshot } from "../read-snapshot.ts";

interface RebalanceFlags extends ClusterFlags {
  readonly drain?: string;
  readonly pause: number;
  readonly dryRun: boolean;
  readonly yes: boolean;
}

/** With failback, an address returns as soon as its Service has no preferred node. */
const ALWAYS_FIRST =
  "Nothing was changed. " +
  "With the current settings, every address fails back to its highest-ranked node, " +
  "so a move wouldn't last. " +
  "Set the Helm value speaker.layer2.failback to sticky, " +
  "or choose nodes with 'kubectl herald move'.";

const BALANCED = "The addresses are already balanced. Nothing to move.";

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
    const finish = (moved: readonly BalancingMove[], message: string): void => {
      const rest = drain === undefined ? "" : describeRest(drain, moved, view);
      print(this, output, { data: { plan, moved }, text: () => `${message}${rest}\n` });
    };
    if (plan.length === 0) {
      finish([], drain === undefined ? BALANCED : `${drain} has no address that can move.`);
    } else if (dryRun) {
      finish([], describePlan(plan));
    } else if (yes || (await isConfirmed(this, describePlan(plan)))) {
      const moved = await execute(plan, pause, {
        client,
        clock: this.clock,
        view,
        process: this.process,
      });
      if (moved.length < plan.length) this.process.exitCode = PROBLEMS_FOUND;
      finish(moved, `${moved.length} of ${countOf(plan.length, "move")} done.`);
    } else {
      finish([], "Nothing was changed.");
    }
  },
  parameters: {
    flags: {
      ...clusterFlags,
      drain: optionalText("node", "Move all addresses away from this node, and no others"),
      pause: {
        kind: "parsed",
        parse: numberParser,
        default: "0",
        placeholder: "seconds",
        brief: "Seconds between two moves, so that fewer clients reconnect at once",
      },
      dryRun: toggle("Only show the moves"),
      yes: toggle("Skip the confirmation prompt"),
    },
    aliases: { ...clusterAliases, y: "yes" },
  },
  docs: {
    brief: "Spread the addresses evenly over the nodes",
    fullDescription:
      "Moves addresses from nodes that have many to nodes that have few.\n" +
      "It moves as few as possible, one at a time.\n" +
      "Services with a preferred node stay where they are.\n" +
      "Exit codes: 0 if all moves worked, 1 if not, 2 if the cluster can't be read.",
  },
});

/** Makes the moves one at a time, and returns those that worked. */
async function execute(
  plan: readonly BalancingMove[],
  pauseSeconds: number,
  context: HandOverContext & Pick<CliContext, "process">,
): Promise<BalancingMove[]> {
  const { stderr } = context.process;
  const moved: BalancingMove[] = [];
  /** Nodes that didn't take over an address, for example because they aren't on its subnet. */
  const unable = new Set<string>();
  for (const move of plan) {
    const { from, to } = move;
    if (unable.has(to)) continue;
    if (moved.length > 0) await sleep(context.clock, pauseSeconds * 1000);
    // Remove the preference afterwards, so that the next run can move the address again.
    const isMoved = await handOver(move, context).finally(() =>
      prefer(move.services, null, context),
    );
    const addresses = listOf(move.addresses);
    if (isMoved) {
      moved.push(move);
      stderr.write(`Moved ${addresses} from ${from} to ${to}.\n`);
    } else {
      unable.add(to);
      stderr.write(`${to} didn't take over ${addresses}, so ${from} is still the leader.\n`);
    }
  }
  return moved;
}

function describePlan(plan: readonly BalancingMove[]): string {
  const rows = plan.map(({ services, addresses, from, to }) => [
    services.join(","),
    addresses.join(","),
    from,
    to,
  ]);
  return (
    tableOf(["SERVICE", "ADDRESS", "FROM", "TO"], rows) +
    `${countOf(plan.length, "move")}, one at a time. ` +
    "Each one breaks the established connections to its address. " +
    "All other addresses stay, and new connections continue to work."
  );
}

/** What stays on the drained node, after a space. "" if nothing does. */
function describeRest(
  node: string,
  moved: readonly BalancingMove[],
  { table, leaders }: ClusterView,
): string {
  const led = table.rows().filter(({ group }) => leaders.get(group) === node);
  const stay = led.length - moved.flatMap(({ addresses }) => addresses).length;
  if (stay <= 0) return "";
  return (
    ` ${node} still announces ${stay} of its addresses. ` +
    `'kubectl herald simulate drain ${node}' shows where they go when it stops.`
  );
}
