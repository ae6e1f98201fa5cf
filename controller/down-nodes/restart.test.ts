/**
 * After any history, a new controller changes the readiness of no pod. There is one intended
 * exception: it marks a pod as not ready again that a live kubelet has made ready in the same
 * outage.
 */
import fc from "fast-check";
import { expect, test } from "vitest";
import { services } from "../../lib/kube/objects.ts";
import { histories } from "../../test/seed.ts";
import { Cluster } from "./cluster-fake.ts";

const NODES = ["a", "b", "c", "d"];
const PODS = ["a1", "a2", "b1", "c1"];

/** The speakers on these nodes report what they hear, unless they are silent themselves. */
function report(cluster: Cluster, reporters: readonly string[]): Promise<void> {
  const live = reporters.filter((node) => !cluster.silent.has(node));
  return cluster.report(Object.fromEntries(live.map((node) => [node, [...cluster.silent]])), 0);
}

/** `isOn` is the new state of what the event changes. */
const EVENTS: Record<string, (cluster: Cluster, node: string, isOn: boolean) => unknown> = {
  power(cluster, node, isOn) {
    if (isOn) cluster.silent.delete(node);
    else cluster.silent.add(node);
    return report(cluster, NODES);
  },
  answers: ({ silent }, node, isOn) => (isOn ? silent.delete(node) : silent.add(node)),
  report: (cluster, node) => report(cluster, [node]),
  reboot: (cluster, node) => cluster.processes.set(node, "second"),
  node: (cluster, node, isOn) => cluster.setNode(node, isOn ? "True" : "Unknown"),
  speaker: (cluster, node, isOn) => cluster.setSpeaker(node, isOn ? "True" : "False"),
  podElsewhere: (cluster, _, isOn) => cluster.setReady("c1", isOn),
  affinity: ({ client }, _, isOn) =>
    client.put(services, {
      metadata: { namespace: "default", name: "web" },
      spec: { sessionAffinity: isOn ? "ClientIP" : "None" },
    }),
};

type Step = readonly [event: string, node: string, isOn: boolean, pauseMs: number];
const step = fc.tuple(
  fc.constantFrom(...Object.keys(EVENTS)),
  fc.constantFrom("a", "a", "b"),
  fc.boolean(),
  fc.constantFrom(0, 100, 1_500, 1_500),
);
/** Generates histories in which node a loses power, with random events before and after. */
const history = fc
  .tuple(fc.array(step, { maxLength: 4 }), fc.array(step, { minLength: 2, maxLength: 8 }))
  .map(([before, after]): Step[] => [...before, ["power", "a", false, 100], ...after]);

async function assertLikeRestart(steps: readonly Step[]): Promise<void> {
  const cluster = new Cluster(NODES.join(""));
  const state = async (): Promise<unknown> => [
    await cluster.markedNotReady(),
    await cluster.serving(),
  ];
  cluster.setService("web", PODS);
  const stop = cluster.start();
  await report(cluster, NODES);
  for (const [event, node, isOn, pauseMs] of steps) {
    await EVENTS[event]?.(cluster, node, isOn);
    await cluster.clock.advance(pauseMs);
  }
  await cluster.clock.advance(3_000);
  // The longest pause between two passes. To wait through it would take thousands of timers.
  cluster.clock.stall(300_000);
  await cluster.clock.advance(3_000);
  const running = await state();

  await stop();
  const stopNext = cluster.start();
  await cluster.clock.advance(3_000);
  expect(running).toEqual(await state());
  await stopNext();
}

test("pods and EndpointSlices are as after a restart", async () => {
  await fc.assert(fc.asyncProperty(history, assertLikeRestart), histories(100));
});
