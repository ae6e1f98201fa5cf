import { expect, test } from "vitest";
import { endpointInfo, servingEndpointsOf } from "./endpoints.ts";
import { comparePriorities, type Priority } from "./order.ts";

const PLAIN = { interfaceScore: 1, score: 0, isReady: true, isLeader: false };

/**
 * The name of the node with the higher priority, of "a" and "b" with these properties. By the hash
 * alone, "a" would win.
 */
function first(a: Partial<Priority>, b: Partial<Priority>, isSticky = true): string | undefined {
  const options = { isSticky, rankOf: (node: string) => node.charCodeAt(0) };
  const priorities = [
    { ...PLAIN, ...b, node: "b" },
    { ...PLAIN, ...a, node: "a" },
  ];
  const compare = (x: Priority, y: Priority): number => comparePriorities(x, y, options);
  expect(priorities.toReversed().sort(compare)).toEqual(priorities.toSorted(compare));
  return priorities.sort(compare)[0]?.node;
}

test.each<[string, Partial<Priority>, Partial<Priority>]>([
  [
    "a last resort in the VIP's subnet beats a worker outside",
    {},
    { interfaceScore: 2, isLastResort: true },
  ],
  [
    "a better interface beats a lower shared IP penalty",
    {},
    { interfaceScore: 2, servingPenalty: 1 },
  ],
  ["no shared IP penalty beats a low one", { servingPenalty: 1 }, {}],
  [
    "a lower shared IP penalty beats readiness",
    { servingPenalty: 2 },
    { servingPenalty: 1, isReady: false },
  ],
  [
    "a terminating pod in the VIP's subnet beats a ready one outside",
    {},
    { interfaceScore: 2, isTerminating: true },
  ],
  [
    "terminating pods of all Services beat ready ones of some",
    { servingPenalty: 1 },
    { isTerminating: true },
  ],
  [
    "a ready pod on a NotReady node beats a terminating one",
    { isTerminating: true },
    { isReady: false },
  ],
  ["a better interface beats readiness", {}, { interfaceScore: 2, isReady: false }],
  ["a last resort beats a NotReady worker", { isReady: false }, { isLastResort: true }],
  ["a cordoned worker beats a last resort", { isLastResort: true, score: 1 }, { isCordoned: true }],
  ["readiness beats a cordon", { isReady: false }, { isCordoned: true }],
  ["a cordon beats a preference", { isCordoned: true, score: 1 }, {}],
  ["a preference beats the leader", { isLeader: true }, { score: 1 }],
  ["the leader beats a newer pod", {}, { isLeader: true, isOutdated: true }],
  ["a newer pod beats the rank", { isOutdated: true }, {}],
])("%s", (_, a, b) => {
  expect(first(a, b)).toBe("b");
});

test("with failback, a preference beats the rank, but the leader and a newer pod don't", () => {
  expect(first({}, { score: 1 }, false)).toBe("b");
  expect(first({ isOutdated: true }, { isLeader: true }, false)).toBe("a");
});

test.each([
  ["a Deployment", ["web-old-a", "web-old-b", "web-new-c"], ["b"]],
  ["a DaemonSet", ["web-a", "web-b", "web-c"], []],
])("the outdated nodes while the first pod of %s terminates", (_, pods, outdated) => {
  const endpoints = pods.map((name, index) => ({
    addresses: [],
    nodeName: name.slice(-1),
    targetRef: { name },
    conditions: { ready: index > 0, terminating: index === 0 },
  }));
  const slice = { metadata: { name: "web" }, addressType: "IPv4", endpoints } as const;
  expect([...(servingEndpointsOf(endpointInfo(slice)).outdated ?? [])]).toEqual(outdated);
});
