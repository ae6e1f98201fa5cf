/** The logs of Herald's pods, for a bug report. */

import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { messageOf } from "../../lib/error-message.ts";
import type { Pod } from "../../lib/kube/objects.ts";
import { isReady, heraldPodsOf } from "../../lib/status/herald-pods.ts";
import { fieldsOf, numberOf } from "../../lib/status/parse-statuses.ts";

/**
 * The maximum number of pods whose logs are read. In a large cluster, the speakers log nearly the
 * same, so more logs would mostly add time and size.
 */
const MAX_PODS = 20;
/**
 * How many of the last lines of each log are read. With fewer, the start of a problem is more often
 * missing from the bundle.
 */
const MAX_LINES = 5000;
/**
 * The most bytes of one log. All logs are in memory at once. A log that exceeds this size loses its
 * newest lines.
 */
const MAX_BYTES = 2 * 1024 * 1024;
/**
 * The number of logs that are read in parallel. Reading the log of a pod on a down node takes until
 * kubectl's timeout, so reading them one after another could take minutes.
 */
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
  /** The path that the file would have in the archive. */
  readonly path: string;
  readonly reason: string;
}

/** The logs that were read, and those that couldn't be read. */
export interface HeraldLogs {
  /** The text of each log, by its path in the archive. */
  readonly logs: ReadonlyMap<string, string>;
  readonly unread: readonly UnreadFile[];
}

/**
 * Reads the logs of Herald's pods with kubectl. If there are too many pods, the controllers come
 * first, then the speakers that aren't ready, and then the other speakers.
 */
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
