/** The logs of Herald's pods, for a bug report. */

import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { messageOf } from "../../lib/error-message.ts";
import type { Pod } from "../../lib/kube/objects.ts";
import { isReady, heraldPodsOf } from "../../lib/status/herald-pods.ts";
import { fieldsOf, numberOf } from "../../lib/status/parse-statuses.ts";

/** Most pods whose logs are read. In a large cluster, the speakers log nearly the same. */
const MAX_PODS = 20;
const MAX_LINES = 5000;
const MAX_BYTES = 2 * 1024 * 1024;
/** Number of logs that are read at once. One on a node that is down takes until its timeout. */
const AT_ONCE = 5;

/**
 * Runs kubectl.
 *
 * @throws Error with kubectl's message
 */
type Kubectl = (
  args: readonly string[],
  options: { readonly maxOutput: number },
) => Promise<string>;

/** A part of a bundle that couldn't be read. */
export interface UnreadFile {
  /** The file that it would have in the archive. */
  readonly path: string;
  readonly reason: string;
}

export interface HeraldLogs {
  /** By path in the archive. */
  readonly logs: ReadonlyMap<string, string>;
  readonly unread: readonly UnreadFile[];
}

/** Reads the logs of controllers first, then of speakers that aren't ready, then of the others. */
export async function heraldLogs(snapshot: Snapshot, kubectl: Kubectl): Promise<HeraldLogs> {
  const logs = new Map<string, string>();
  const unread: UnreadFile[] = [];
  const wanted = wantedLogs(snapshot);
  while (wanted.length > 0) {
    const batch = wanted.splice(0, AT_ONCE).map(({ path, args }) =>
      kubectl(args, { maxOutput: MAX_BYTES }).then(
        (text) => ({ path, text }),
        (error: unknown) => ({ path, reason: messageOf(error) }),
      ),
    );
    for (const result of await Promise.all(batch)) {
      if ("text" in result) logs.set(result.path, result.text);
      else unread.push(result);
    }
  }
  return { logs, unread };
}

/** Each log's path in the archive, and the arguments with which kubectl prints it. */
function wantedLogs({ pods, namespace }: Snapshot): { path: string; args: string[] }[] {
  const speakers = heraldPodsOf(pods, "speaker").toSorted(
    (a, b) => Number(isReady(a)) - Number(isReady(b)),
  );
  const chosen = [
    ...heraldPodsOf(pods, "controller").map((pod) => ({ pod, container: "controller" })),
    ...speakers.map((pod) => ({ pod, container: "speaker" })),
  ].slice(0, MAX_PODS);
  return chosen.flatMap(({ pod, container }) => {
    const { name } = pod.metadata;
    const limits = [`--tail=${MAX_LINES}`, `--limit-bytes=${MAX_BYTES}`];
    const args = ["logs", "--namespace", namespace, name, "--container", container, ...limits];
    const current = { path: `logs/${name}.log`, args };
    const previous = { path: `logs/${name}.previous.log`, args: [...args, "--previous"] };
    return hasRestarted(pod, container) ? [current, previous] : [current];
  });
}

function hasRestarted({ status }: Pod, container: string): boolean {
  const states = fieldsOf(status)["containerStatuses"];
  return (
    Array.isArray(states) &&
    states
      .map(fieldsOf)
      .some(({ name, restartCount }) => name === container && numberOf(restartCount) > 0)
  );
}
