import { expect, test } from "vitest";
import { FakeClock, settle } from "../../lib/runtime/clock-fake.ts";
import type { ToPacketThread } from "../both-threads/thread-protocol.ts";
import type { StaleRulesEvidence } from "../election/vip/readiness.ts";
import type { KubeProxyAnswer } from "../linux/probes/kube-proxy-probe.ts";
import { StaleRulesDetector } from "./stale-rules.ts";

const HEALTHY: KubeProxyAnswer = { kind: "running", failing: [] };
const REFUSED: KubeProxyAnswer = { kind: "refused" };
const SILENT: KubeProxyAnswer = { kind: "silent" };
const FAILING: KubeProxyAnswer = { kind: "running", failing: ["IPv4"] };
const INFO = { isSynced: true, hasQuorum: true, isStopping: false, interfaces: [], macs: [] };

interface Speaker {
  readonly clock: FakeClock;
  /** What the speaker finds on its node. */
  readonly node: { answer: KubeProxyAnswer; isSynced: boolean };
  readonly rules: StaleRulesDetector;
  readonly sent: readonly ToPacketThread[];
  /** Whether this node's rules count as stale after kube-proxy was in this state for 10 s. */
  readonly isStaleAfter: (answer: KubeProxyAnswer) => Promise<boolean>;
}

/** Starts a detector on the node named "own", whose kube-proxy gives this answer. */
function start(answer = HEALTHY): Speaker {
  const clock = new FakeClock();
  const node: Speaker["node"] = { answer, isSynced: true };
  const sent: ToPacketThread[] = [];
  const rules = new StaleRulesDetector({
    node: "own",
    clock,
    askKubeProxy: async () => node.answer,
    isSynced: () => node.isSynced,
    send: (message) => sent.push(message),
  });
  rules.start();
  const isStaleAfter = async (state: KubeProxyAnswer): Promise<boolean> => {
    await settle();
    node.answer = state;
    await clock.advance(10_000);
    return rules.isStale("own");
  };
  return { clock, node, rules, sent, isStaleAfter };
}

test("the evidence ends when kube-proxy runs again, and the election is told", async () => {
  const { sent, isStaleAfter } = start();
  expect(await isStaleAfter(REFUSED)).toBe(true);
  expect(await isStaleAfter(HEALTHY)).toBe(false);
  expect(sent).toMatchObject([true, false].map((isLost) => ({ kind: "kubeProxy", isLost })));
});

test("a probe that can't tell neither starts nor ends the evidence", async () => {
  const { isStaleAfter } = start();
  expect(await isStaleAfter(SILENT)).toBe(false);
  expect(await isStaleAfter(REFUSED)).toBe(true);
  expect(await isStaleAfter(SILENT)).toBe(true);
});

test("a kube-proxy that has never been seen is no evidence", async () => {
  const { sent, isStaleAfter } = start(REFUSED);
  expect(await isStaleAfter(REFUSED)).toBe(false);
  expect(sent).toEqual([]);
});

test("a kube-proxy that starts after the speaker, and stops soon, has been seen", async () => {
  const { clock, node, isStaleAfter } = start(REFUSED);
  await clock.advance(22_000);
  node.answer = HEALTHY;
  await clock.advance(2_000);
  expect(await isStaleAfter(REFUSED)).toBe(true);
});

test("on a NotReady Node, the evidence ends a second after kube-proxy is back", async () => {
  const { clock, node, rules, isStaleAfter } = start();
  rules.setNotReady(true);
  expect(await isStaleAfter(REFUSED)).toBe(true);
  node.answer = HEALTHY;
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
    const info = { ...INFO, ...evidence };
    rules.onThreadMessage({ kind: "memberInfo", node: "other", info });
    return ["other", "third", "own"].map((node) => rules.isStale(node));
  };
  expect(publish(lost)).toEqual([true, false, false]);
  expect(publish({ isSynced: true, hasLostKubeProxy: false })).toEqual([false, false, false]);
});

test("a kube-proxy that says that it fails is no evidence", async () => {
  const { isStaleAfter } = start();
  expect([await isStaleAfter(FAILING), await isStaleAfter(FAILING)]).toEqual([false, false]);
});
