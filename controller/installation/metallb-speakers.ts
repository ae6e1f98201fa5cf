/** After a migration from MetalLB, tells the user when and how to delete MetalLB's speakers. */
import { metalLbSpeakersProblem } from "../../lib/diagnosis/metallb-speakers.ts";
import type { CoexistenceOptions } from "../../lib/kube/coexistence.ts";
import { referenceTo } from "../../lib/kube/event-recorder.ts";
import { pods } from "../../lib/kube/objects.ts";
import { sleep } from "../../lib/runtime/clock.ts";

/**
 * Time between two checks (milliseconds): during a migration, and if nobody finishes it. Each check
 * lists the pods of the namespace, which is too costly to repeat often for days.
 */
const CHECK_MS = { switching: 10_000, later: 5 * 60_000 } as const;
/** A migration from MetalLB usually ends within this time (milliseconds). */
const SWITCH_MS = 15 * 60_000;
/** Kubernetes deletes an event after an hour, so it's repeated after this time (milliseconds). */
const REPEAT_MS = 30 * 60_000;

/**
 * Keeps warning, in the log and in an event, for as long as MetalLB has speakers in the namespace,
 * and then resolves. In a cluster that never ran MetalLB, this takes one request. Never rejects.
 */
export async function reportMetalLbSpeakers(options: CoexistenceOptions): Promise<void> {
  const { client, clock, log, recorder, namespace, podName } = options;
  let last: { readonly message: string; readonly at: number } | undefined;
  const slowAt = clock.now() + SWITCH_MS;
  const pauseMs = (): number => (clock.now() < slowAt ? CHECK_MS.switching : CHECK_MS.later);
  for (; ; await sleep(clock, pauseMs())) {
    // Other parts of the controller report an API server that doesn't answer.
    const list = await client.list(pods, { namespace }).catch(() => undefined);
    if (list === undefined) continue;
    const problem = metalLbSpeakersProblem(list.items, namespace);
    if (problem === undefined) return;

    const message = `${problem.message} ${problem.nextStep} Command: ${problem.command}`;
    if (message === last?.message && clock.now() < last.at + REPEAT_MS) continue;
    last = { message, at: clock.now() };
    log.warn("metalLbSpeakersRun", { msg: message });
    const ownPod = list.items.find(({ metadata }) => metadata.name === podName);
    if (ownPod === undefined) continue;
    const event = { type: "Warning", reason: "MetalLBSpeakersRun", message } as const;
    recorder.event(referenceTo(pods, ownPod), event);
  }
}
