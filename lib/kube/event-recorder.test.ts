import { describe, expect, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import { silentLogger } from "../runtime/log-fake.ts";
import { seededRandom } from "../runtime/random-fake.ts";
import { KubeError } from "./client.ts";
import {
  EVENT_BURST,
  EventRecorder,
  EVENT_REFILL_MS,
  MAX_QUEUED_EVENTS,
  referenceTo,
  REPEAT_WINDOW_MS,
} from "./event-recorder.ts";
import { FakeKubeClient } from "./fake/client-fake.ts";
import { type EventBody, events, nodes, services } from "./objects.ts";

const assigned: EventBody = {
  type: "Normal",
  reason: "IPAllocated",
  message: "Assigned 192.0.2.1",
};
const reference = referenceTo(services, {
  metadata: { namespace: "default", name: "svc", uid: "u" },
  spec: {},
});

function setUp(): { client: FakeKubeClient; clock: FakeClock; recorder: EventRecorder } {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const recorder = new EventRecorder({
    client,
    clock,
    random: seededRandom(1),
    log: silentLogger,
    component: "metallb-controller",
    host: "pod-1",
  });
  return { client, clock, recorder };
}

describe("EventRecorder", () => {
  test("writes an event with the fields that the API requires", async () => {
    const { client, recorder } = setUp();
    recorder.event(reference, assigned);
    await recorder.flush();
    expect(client.peekAll(events)).toMatchObject([
      {
        metadata: { namespace: "default", name: expect.stringMatching(/^svc\.[0-9a-f]{12}$/) },
        involvedObject: {
          apiVersion: "v1",
          kind: "Service",
          namespace: "default",
          name: "svc",
          uid: "u",
        },
        ...assigned,
        source: { component: "metallb-controller", host: "pod-1" },
        firstTimestamp: "2026-01-01T00:00:00Z",
        count: 1,
      },
    ]);
  });

  test("a repeat within ten minutes raises the count; later it is a new event", async () => {
    const { client, clock, recorder } = setUp();
    recorder.event(reference, assigned);
    await recorder.flush();
    await clock.advance(60_000);
    recorder.event(reference, assigned);
    recorder.event(reference, assigned);
    await recorder.flush();
    expect(client.peekAll(events)).toMatchObject([
      { count: 3, lastTimestamp: "2026-01-01T00:01:00Z" },
    ]);
    recorder.event(reference, { ...assigned, message: "another" });
    await clock.advance(REPEAT_WINDOW_MS + 1);
    recorder.event(reference, assigned);
    await recorder.flush();
    expect(client.peekAll(events).map(({ count }) => count)).toEqual([3, 1, 1]);
  });

  test("an event that the API server has deleted is created again", async () => {
    const { client, recorder } = setUp();
    recorder.event(reference, assigned);
    await recorder.flush();
    for (const { metadata } of client.peekAll(events)) {
      client.remove(events, { namespace: "default", name: metadata.name });
    }
    recorder.event(reference, assigned);
    await recorder.flush();
    expect(client.peekAll(events)).toMatchObject([{ count: 2 }]);
  });

  test("an event is retried under overload, and dropped when it is rejected", async () => {
    const { client, clock, recorder } = setUp();
    client.failNext({
      verb: "create",
      error: new KubeError({ code: 503, reason: "ServiceUnavailable", message: "" }),
    });
    recorder.event(reference, assigned);
    await clock.advance(2_000);
    expect(client.peekAll(events)).toHaveLength(1);
    client.failNext({
      verb: "create",
      error: new KubeError({ code: 403, reason: "Forbidden", message: "" }),
    });
    recorder.event(reference, { ...assigned, reason: "Refused" });
    recorder.event(reference, { ...assigned, reason: "Next" });
    await recorder.flush();
    expect(client.peekAll(events).map(({ reason }) => reason)).toEqual(["IPAllocated", "Next"]);
  });

  test("a flood about one object is limited, and doesn't hide other events", async () => {
    const { client, clock, recorder } = setUp();
    const flood = async (): Promise<number> => {
      for (let index = 0; index < 1_500; index++) {
        recorder.event(reference, { ...assigned, message: `${clock.now()} ${index}` });
      }
      await recorder.flush();
      return client.peekAll(events).length;
    };
    expect(await flood()).toBe(EVENT_BURST);
    await clock.advance(EVENT_REFILL_MS);
    expect(await flood()).toBe(EVENT_BURST + 1);
    recorder.event(reference, { ...assigned, reason: "Other" });
    recorder.event({ ...reference, name: "other" }, assigned);
    expect(await flood()).toBe(EVENT_BURST + 3);
  });

  test("an outage bounds the queue, sends one request at a time, and catches up", async () => {
    const { client, clock, recorder } = setUp();
    client.outage(true);
    for (let index = 0; index < MAX_QUEUED_EVENTS + 500; index += 1) {
      recorder.event({ ...reference, name: String(index) }, assigned);
    }
    await clock.advance(10_000);
    expect(client.calls.length).toBeLessThanOrEqual(11);
    client.outage(false);
    await clock.advance(1_000);
    await recorder.flush();
    expect(client.peekAll(events)).toHaveLength(MAX_QUEUED_EVENTS);
  });

  test("events of cluster-scoped objects go to default; long messages are truncated", async () => {
    const { client, recorder } = setUp();
    recorder.event(referenceTo(nodes, { metadata: { name: "n" } }), {
      ...assigned,
      message: "x".repeat(5_000),
    });
    await recorder.flush();
    expect(client.peekAll(events)[0]?.metadata.namespace).toBe("default");
    expect(client.peekAll(events)[0]?.message).toHaveLength(1_024);
  });
});

test.each([true, false])("an event waits out an outage if it's still true: %s", async (isTrue) => {
  const { client, clock, recorder } = setUp();
  client.failNext({ error: new KubeError({ code: 503, reason: "Unavailable", message: "x" }) });
  let isStillTrue = true;
  recorder.event(reference, assigned, () => isStillTrue);
  await clock.advance(0);
  isStillTrue = isTrue;
  await clock.advance(60_000);
  expect(client.peekAll(events)).toHaveLength(Number(isTrue));
});
