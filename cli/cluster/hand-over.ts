/**
 * Makes the speakers hand addresses over to another node, by setting that node as the preferred
 * node of the Services for a while.
 */
import { PREFERRED_NODE } from "../../lib/config/annotations.ts";
import { messageOf } from "../../lib/error-message.ts";
import { isUnanswered } from "../../lib/kube/client.ts";
import { serviceL2Statuses, services as serviceType, splitKey } from "../../lib/kube/objects.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { leaderStatus } from "../../lib/status/parse-statuses.ts";
import { listOf } from "../../lib/wording.ts";
import { type CliContext, CliError } from "../context.ts";
import { unpinCommand } from "../diagnosis/serving/pins.ts";
import type { Block } from "../output/blocks.ts";
import { commandLinesFor } from "../output/cluster-commands.ts";
import { note, renderFor } from "../output/print.ts";
import type { Cluster } from "./open-cluster.ts";

/**
 * Longest wait for a handover, which usually takes less than a second. The margin is for a slow API
 * server: the speakers must receive the annotation, and the new leader must write its status.
 */
const TIMEOUT_MS = 30_000;
/**
 * Time between two checks for the new leader. Each one lists all ServiceL2Statuses, and a longer
 * time makes the command wait after the VIP has moved.
 */
const POLL_MS = 200;

const UNDOING = "Removing the pin first. If you press Ctrl+C again, the Service can stay pinned.";

/** A request to move the VIPs of some Services to the node `to`. */
export interface HandOverRequest {
  /** "namespace/name" of all Services that move together. */
  readonly services: readonly string[];
  readonly to: string;
  /** If true, the Services keep `to` as their preferred node after the move. */
  readonly pins?: boolean;
}

/**
 * Shows the planned moves (`what`), and returns whether the user confirms them.
 *
 * @throws CliError if standard input isn't a terminal
 */
export async function isConfirmed(context: CliContext, what: readonly Block[]): Promise<boolean> {
  const text = renderFor(context, context.process.stderr, what);
  const answer = await context.prompt(`${text}Move? [y/N] `);
  if (answer === undefined) {
    throw new CliError(
      "Nothing was changed, because standard input isn't a terminal. " +
        "To skip the confirmation prompt, add --yes.",
    );
  }
  return /^y(es)?$/i.test(answer.trim());
}

/**
 * Moves the addresses to the requested node, and waits until that node reports that it leads them.
 * Returns false if it doesn't in time. Afterwards, each Service has the preferred node that it had
 * before, unless a move with `pins` has worked.
 *
 * @throws CliError if the user interrupts the handover, or a Service stays pinned
 */
export function handOver(move: HandOverRequest, cluster: Cluster): Promise<boolean> {
  return cluster.context.catchInterrupt(async (signal) => {
    let isMoved = false;
    const pinned = new Set<string>();
    signal.addEventListener("abort", () => note(cluster.context, UNDOING));
    try {
      for (const key of move.services) {
        pinned.add(key);
        await prefer(key, move.to, cluster).catch((error: unknown) => {
          // A request without a response can still have changed the Service.
          if (!isUnanswered(error)) pinned.delete(key);
          throw error;
        });
      }
      isMoved = (await hasMoved(move, cluster, signal)) && !signal.aborted;
    } finally {
      if (!isMoved || move.pins !== true) await restore(move, pinned, cluster);
    }
    if (!signal.aborted) return isMoved;
    throw new CliError(
      `The move to ${move.to} was interrupted. The annotation ${PREFERRED_NODE} is as it was ` +
        "before, but the address may have moved. To find out, run 'kubectl herald services'.",
    );
  });
}

/**
 * Gives each Service the preferred node that it had before.
 *
 * @throws CliError if that fails for one of `pinned`, the Services that the move may have changed
 */
async function restore(
  { services, to }: HandOverRequest,
  pinned: ReadonlySet<string>,
  cluster: Cluster,
): Promise<void> {
  const failures = new Map<string, unknown>();
  for (const key of services) {
    const before = cluster.view.services.get(key)?.info.preferredNode ?? null;
    await prefer(key, before, cluster).catch((error: unknown) => {
      if (pinned.has(key)) failures.set(key, error);
    });
  }
  if (failures.size === 0) return;
  const keys = [...failures.keys()];
  const [cause] = failures.values();
  throw new CliError(
    `The address of ${listOf(keys)} may still be pinned to ${to}, because a request failed ` +
      `(${messageOf(cause)}). When kubectl works again, unpin it:`,
    { cause, commands: commandLinesFor(cluster.flags, keys.map(unpinCommand)) },
  );
}

async function hasMoved(
  { services, to }: HandOverRequest,
  { client, context: { clock }, view }: Cluster,
  signal: AbortSignal,
): Promise<boolean> {
  const end = clock.now() + TIMEOUT_MS;
  while (clock.now() < end && !signal.aborted) {
    const { items } = await client.list(serviceL2Statuses, { namespace: view.snapshot.namespace });
    const leaders = items.map(leaderStatus).filter(({ service }) => services.includes(service));
    if (leaders.some(({ node }) => node === to)) return true;
    await sleep(clock, POLL_MS, signal);
  }
  return false;
}

/** Sets the preferred node of a Service. null removes the annotation. */
async function prefer(key: string, node: string | null, { client }: Cluster): Promise<void> {
  const annotations = { [PREFERRED_NODE]: node };
  await client.patch(serviceType, splitKey(key), { metadata: { annotations } });
}
