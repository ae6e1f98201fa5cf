import { expect, test } from "vitest";
import type { EventBody } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { NetworkEvents, RECORD_AGAIN_MS, STARTS_MS } from "./network-events.ts";

function subject(): {
  readonly clock: FakeClock;
  readonly events: NetworkEvents;
  readonly seen: string[];
} {
  const seen: string[] = [];
  const clock = new FakeClock();
  const recorder = {
    event: ({ kind, name }: { kind: string; name: string }, { reason, message }: EventBody) => {
      seen.push(`${kind}/${name} ${reason}: ${message}`);
    },
  };
  const servicesOf = (address: string): { metadata: { name: string }; spec: object }[] =>
    address === "10.0.0.1" ? [{ metadata: { name: "web" }, spec: {} }] : [];
  return {
    clock,
    events: new NetworkEvents({
      clock,
      recorder,
      node: "node1",
      servicesOf,
      mayRun: (node) => node !== "broken",
    }),
    seen,
  };
}

test("one event names all unreachable speakers, and repeats until they're back", async () => {
  const { clock, events, seen } = subject();
  for (const node of ["node3", "node2", "broken"]) {
    events.take({ kind: "unreachable", node, isUnreachable: true });
  }
  await clock.advance(10_000);
  const warning =
    "Node/node1 SpeakersUnreachable: " +
    "The speaker on node1 can't reach the speakers on these nodes: node2, node3. " +
    "Open port 7947 for UDP and TCP between all nodes.";
  expect(seen).toEqual([warning]);
  await clock.advance(RECORD_AGAIN_MS);
  expect(seen).toEqual([warning, warning]);
  for (const node of ["node3", "node2"]) {
    events.take({ kind: "unreachable", node, isUnreachable: false });
  }
  await clock.advance(2 * RECORD_AGAIN_MS);
  expect(seen.slice(2)).toEqual([
    "Node/node1 SpeakersReachable: The speaker on node1 can reach all running speakers again.",
  ]);
});

test("a short interruption makes no event", async () => {
  const { clock, events, seen } = subject();
  for (const isUnreachable of [true, false]) {
    events.take({ kind: "unreachable", node: "node2", isUnreachable });
  }
  await clock.advance(RECORD_AGAIN_MS);
  expect(seen).toEqual([]);
});

test("reports an address conflict, unless the other host may be a node", async () => {
  const { clock, events, seen } = subject();
  for (let time = 0; time < 3; time++) {
    events.take({ kind: "inUse", address: "10.0.0.1", mac: "02:00:00:00:00:09" });
  }
  events.take({ kind: "inUse", address: "10.0.0.1", mac: "02:00:00:00:00:02", node: "node2" });
  events.take({
    kind: "inUse",
    address: "10.0.0.1",
    mac: "02:00:00:00:00:03",
    strangers: ["broken", "node3"],
  });
  events.take({ kind: "inUse", address: "10.0.0.1", mac: undefined });
  const warning = (mac: string): string =>
    `Service/web AddressConflict: Another machine uses 10.0.0.1. Its MAC address is ${mac}. ` +
    "Remove the address from that machine, or from the pool.";
  expect(seen).toEqual([warning("02:00:00:00:00:09")]);
  // After a power failure, the pods of all nodes are old, and not ready yet.
  events.take({
    kind: "inUse",
    address: "10.0.0.1",
    mac: "02:00:00:00:00:08",
    strangers: ["broken"],
  });
  expect(seen).toHaveLength(1);
  await clock.advance(STARTS_MS);
  events.take({
    kind: "inUse",
    address: "10.0.0.1",
    mac: "02:00:00:00:00:08",
    strangers: ["broken"],
  });
  expect(seen.slice(1)).toEqual([warning("02:00:00:00:00:08")]);
});
