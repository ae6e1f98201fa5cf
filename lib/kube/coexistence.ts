/**
 * Waits while MetalLB's controller runs in Herald's namespace, because two controllers would take
 * each other's addresses back. Speakers of both can run at the same time. Herald checks this only
 * before it starts to work, so the check never interrupts a running installation.
 */
import { pageUrl } from "../documentation.ts";
import { type Clock, sleep } from "../runtime/clock.ts";
import type { Logger } from "../runtime/log.ts";
import { RetryBackoff } from "./backoff.ts";
import type { KubeClient } from "./client.ts";
import { type EventRecorder, referenceTo } from "./event-recorder.ts";
import { isMetalLb, isTerminated, metalLbSelectors } from "./metallb-pods.ts";
import { type Pod, pods } from "./objects.ts";
import { pollPauseMs } from "./poll-pause.ts";

/**
 * Time between two checks for MetalLB's controller (milliseconds). It grows during a long wait, but
 * not while the API server is unreachable. It starts short, because no controller assigns IPs from
 * the end of MetalLB's until the next check.
 */
const POLL_INTERVAL_MS = 1_000;

/**
 * The pod of MetalLB's controller, if there is one.
 *
 * @param namespace undefined means all
 * @throws KubeError when the API server is unreachable
 */
export async function findMetalLb(
  client: Pick<KubeClient, "list">,
  namespace: string | undefined,
): Promise<Pod | undefined> {
  const lists = await Promise.all(
    metalLbSelectors("controller").map((labelSelector) =>
      client.list(pods, { namespace, labelSelector }),
    ),
  );
  return lists.flatMap(({ items }) => items).find((pod) => !isTerminated(pod) && isMetalLb(pod));
}

/** What `waitForMetalLbToStop` needs to look for MetalLB's controller, and to report the wait. */
export interface CoexistenceOptions {
  readonly client: Pick<KubeClient, "get" | "list">;
  readonly clock: Clock;
  readonly log: Logger;
  readonly recorder: Pick<EventRecorder, "event">;
  readonly namespace: string;
  /** Herald's own pod. It gets an event, so that `kubectl describe pod` says why it waits. */
  readonly podName: string | undefined;
}

/** Resolves once MetalLB's controller isn't running. */
export async function waitForMetalLbToStop(options: CoexistenceOptions): Promise<void> {
  const { client, clock, log, namespace } = options;
  let foundAt: number | undefined;
  let isWarned = false;
  const retries = new RetryBackoff(clock, POLL_INTERVAL_MS);
  for (;;) {
    let pauseMs: number;
    try {
      const found = await findMetalLb(client, namespace);
      if (found === undefined) return;
      if (foundAt === undefined) await reportWaiting(options, found);
      foundAt ??= clock.now();
      retries.succeeded();
      pauseMs = pollPauseMs({ waitedMs: clock.now() - foundAt, shortestMs: POLL_INTERVAL_MS });
    } catch (error) {
      log[isWarned ? "debug" : "warn"]("metalLbUnknown", {
        msg: "Couldn't check whether MetalLB's controller is running; trying again",
        error,
      });
      isWarned = true;
      pauseMs = retries.failed(error);
    }
    await sleep(clock, pauseMs);
  }
}

async function reportWaiting(options: CoexistenceOptions, metalLb: Pod): Promise<void> {
  const { client, log, recorder, namespace, podName } = options;
  const message =
    `MetalLB's controller is still running (pod ${metalLb.metadata.name}), ` +
    "so Herald's controller waits until it has stopped. That's normal during a switch: " +
    `see ${pageUrl("guides/migrate-from-metallb.md")}`;
  log.warn("metalLbRuns", { msg: message });
  if (podName === undefined) return;
  const ownPod = await client.get(pods, { namespace, name: podName });
  recorder.event(referenceTo(pods, ownPod), { type: "Warning", reason: "MetalLBRuns", message });
}
