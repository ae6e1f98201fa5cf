/** The logs of Herald's pods, for a bug report. */

import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { messageOf } from "../../lib/error-message.ts";
import type { Pod } from "../../lib/kube/objects.ts";
import { isReady, podsOf } from "../../lib/status/herald-pods.ts";
import { fieldsOf, numberOf } from "../../lib/status/parse-statuses.ts";

/** Most pods whose logs are read. In a large cluster, the speakers log nearly the same. */
const MAX_PODS = 20;
const MAX_LINES = 5000;
const MAX_BYTES = 2 * 1024 * 1024;

/**
 * Runs kubectl.
 *
 * @throws Error with kubectl's message
 */
type Kubectl = (
  args: readonly string[],
  options: { readonly maxOutput: number },
) => Promise<string>;

/**
 * Logs by file name: controllers first, then speakers that aren't ready, then the others. If a log
 * can't be read, its file contains the error.
 */
export async function heraldLogs(
  { pods, namespace }: Snapshot,
  kubectl: Kubectl,
): Promise<ReadonlyMap<string, string>> {
  const speakers = podsOf(pods, "speaker").toSorted(
    (a, b) => Number(isReady(a)) - Number(isReady(b)),
  );
  const logs = new Map<string, string>();
  const read = async (pod: Pod, container: string, more: readonly string[]): Promise<string> => {
    const args = [
      "logs",
      "--namespace",
      namespace,
      pod.metadata.name,
      "--container",
      container,
      `--tail=${MAX_LINES}`,
      `--limit-bytes=${MAX_BYTES}`,
      ...more,
    ];
    return kubectl(args, { maxOutput: MAX_BYTES }).catch(
      (error: unknown) => `${messageOf(error)}\n`,
    );
  };
  const chosen = [
    ...podsOf(pods, "controller").map((pod) => ({ pod, container: "controller" })),
    ...speakers.map((pod) => ({ pod, container: "speaker" })),
  ].slice(0, MAX_PODS);
  for (const { pod, container } of chosen) {
    logs.set(`${pod.metadata.name}.log`, await read(pod, container, []));
    if (hasRestarted(pod, container)) {
      logs.set(`${pod.metadata.name}.previous.log`, await read(pod, container, ["--previous"]));
    }
  }
  return logs;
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
