/** Repeats the warnings of the chart's NOTES.txt, which Flux and Argo CD never show. */
import type { KubeClient } from "../../lib/kube/client.ts";
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { pods } from "../../lib/kube/objects.ts";
import type { Logger } from "../../lib/runtime/log.ts";

/** What `reportChartWarnings` needs to log the warnings and to record their event. */
export interface ChartWarningsOptions {
  readonly client: KubeClient;
  readonly log: Logger;
  readonly recorder: Pick<EventRecorder, "event">;
  readonly namespace: string;
  /** The name of the controller's pod, which gets the event. Undefined outside of a pod. */
  readonly podName: string | undefined;
}

/** Logs the warnings, and records them as an event on the controller's pod. Never rejects. */
export async function reportChartWarnings(
  message: string | undefined,
  { client, log, recorder, namespace, podName: name }: ChartWarningsOptions,
): Promise<void> {
  if (message === undefined) return;
  log.warn("chartWarnings", { msg: message });
  if (name === undefined) return;
  // `kubectl describe` shows only events with the pod's UID.
  const pod = await client
    .get(pods, { namespace, name })
    .catch(() => ({ metadata: { namespace, name } }));
  recorder.event(referenceTo(pods, pod), { type: "Warning", reason: "ChartValues", message });
}
