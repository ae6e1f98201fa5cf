import { expect, test } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import type { ToPacketThread } from "../both-threads/thread-protocol.ts";
import type { StaleRulesEvidence } from "../election/vip/readiness.ts";
import { StaleRulesDetector } from "./stale-rules.ts";

interface Speaker {
  readonly clock: FakeClock;
  /** What the speaker finds on its node. */
  readonly node: { isRunning: boolean | undefined; isSynced: boolean };
  readonly rules: StaleRulesDetector;
  readonly sent: readonly ToPacketThread[];
  /** Whether this node's rules count as stale after kube-proxy was in this state for 10 s. */
  readonly isStaleAfter: (isRunning: boolean | undefined) => Promise<boolean>;
}

/** Starts a detector on the node named "own", on which kube-proxy runs or doesn't. */
function start(isRunning = true): Speaker {
  const clock = new FakeClock();
  const node: Speaker["node"] = { isRunning, isSynced: true };
  const sent: ToPacketThread[] = [];
  const rules = new StaleRulesDetector({
    node: "own",
    clock,
    isKubeProxyRunning: async () => node.isRunning,
    isSynced: () => node.isSynced,
    send: (message) => sent.push(message),
  });
  rules.start();
  const isStaleAfter = async (state: boolean | undefined): Promise<boolean> => {
    node.isRunning = state;
    await clock.advance(10_000);
    return rules.isStale("own");
  };
  return { clock, node, rules, sent, isStaleAfter };
}

test("the evidence ends when kube-proxy runs again, and the election is told", async () => {
  const { sent, isStaleAfter } = start();
  expect(await isStaleAfter(false)).toBe(true);
  expect(await isStaleAfter(true)).toBe(false);
  expect(sent).toEqual([true, false].map((isLost) => ({ kind: "kubeProxy", isLost })));
});

test("a probe that can't tell neither starts nor ends the evidence", async () => {
  const { isStaleAfter } = start();
  expect(await isStaleAfter(undefined)).toBe(false);
  expect(await isStaleAfter(false)).toBe(true);
  expect(await isStaleAfter(undefined)).toBe(true);
});

test("a kube-proxy that has never been seen is no evidence", async () => {
  const { sent, isStaleAfter } = start(false);
  expect(await isStaleAfter(false)).toBe(false);
  expect(sent).toEqual([]);
});

test("on a NotReady Node, the evidence ends a second after kube-proxy is back", async () => {
  const { clock, node, rules, isStaleAfter } = start();
  rules.setNotReady(true);
  expect(await isStaleAfter(false)).toBe(true);
  node.isRunning = true;
  await clock.advance(1_000);
  expect(rules.isStale("own")).toBe(false);
});

test("the evidence of a lost API server ends when the caches are up to date", () => {
  const { node, rules } = start();
  node.isSynced = false;
  expect(rules.isStale("own")).toBe(true);
  node.isSynced = true;
  expect(rules.isStale("own")).toBe(false);
});

test.each<[string, StaleRulesEvidence]>([
  ["kube-proxy", { isSynced: true, hasLostKubeProxy: true }],
  ["the API server", { isSynced: false }],
])("the evidence against another node ends when it has %s again", (_, lost) => {
  const { rules } = start();
  const publish = (evidence: StaleRulesEvidence): boolean[] => {
    const info = { hasQuorum: true, isStopping: false, interfaces: [], macs: [], ...evidence };
    rules.onThreadMessage({ kind: "memberInfo", node: "other", info });
    return ["other", "third", "own"].map((node) => rules.isStale(node));
  };
  expect(publish(lost)).toEqual([true, false, false]);
  expect(publish({ isSynced: true, hasLostKubeProxy: false })).toEqual([false, false, false]);
});
