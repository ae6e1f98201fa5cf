import { expect, test } from "vitest";
import type { CachedNode } from "../../../lib/kube/strip.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { ForwardingHealth } from "./forwarding-health.ts";

/** What happens to this node and to another one. Times are seconds since the speaker's start. */
interface History {
  /** The times at which this Node becomes NotReady, Ready again, and so on. Likewise `other`. */
  readonly own?: readonly number[];
  readonly other?: readonly number[];
  /**
   * The times at which this node's kube-proxy rules go stale, are current again, and so on. By
   * default, they're stale from the start. Likewise `otherStale`, whose default is never.
   */
  readonly ownStale?: readonly number[];
  readonly otherStale?: readonly number[];
  readonly bootedAt?: number;
  readonly kubeProxyAt?: number;
}

/**
 * Plays the history, and returns the times at which this node starts to send backup routes, stops
 * again, and so on. A third Node is always Ready, but advertises nothing.
 */
async function changesIn(history: History): Promise<number[]> {
  const { own = [], other = [], ownStale = [0], otherStale = [] } = history;
  const { bootedAt = -3600, kubeProxyAt = 0 } = history;
  const clock = new FakeClock();
  const start = clock.now();
  const seconds = (): number => (clock.now() - start) / 1000;
  const isOn = (times: readonly number[]): boolean =>
    times.filter((time) => time <= seconds()).length % 2 === 1;
  const nodeOf = (name: string, times: readonly number[]): CachedNode => {
    const conditions = [{ type: "Ready", status: isOn(times) ? "Unknown" : "True" }];
    return { metadata: { name }, status: { conditions } };
  };
  const changes: number[] = [];
  const health = new ForwardingHealth({
    node: "own",
    clock,
    log: silentLogger,
    nodes: {
      get: () => nodeOf("own", own),
      list: () => [nodeOf("own", own), nodeOf("other", other), nodeOf("third", [])],
    },
    forwarding: { hasKubeProxy: () => seconds() >= kubeProxyAt },
    uptimeMs: -bootedAt * 1000,
    advertises: (node) => node !== "third",
    hasStaleRules: (node) => isOn(node === "own" ? ownStale : otherStale),
    onChange: () => changes.push(seconds()),
  });
  health.start();
  for (let second = 1; second < 120; second++) {
    await clock.advance(1000);
    if (own.includes(second)) health.nodeChanged(nodeOf("own", own));
    expect(health.reason !== undefined).toBe(changes.length % 2 === 1);
  }
  return changes;
}

test.each<[string, History, number[]]>([
  ["from 15 s after it's NotReady, until it has been Ready as long", { own: [10, 60] }, [25, 75]],
  ["from 15 s after its rules go stale", { own: [10], ownStale: [40, 80] }, [55, 95]],
  ["from 15 s after another Node is Ready", { own: [10], other: [0, 40] }, [55]],
  ["without a break if it's Ready for a moment", { own: [10, 40, 41] }, [25]],
  ["without a break if the others fail too", { own: [10], other: [40], otherStale: [40] }, [25]],
  ["after a boot, until kube-proxy has rules", { bootedAt: -60, kubeProxyAt: 10 }, [0, 10]],
  ["for 30 s after a boot without kube-proxy", { bootedAt: -60, kubeProxyAt: Infinity }, [0, 30]],
])("a node sends backup routes %s", async (_, history, changes) => {
  expect(await changesIn(history)).toEqual(changes);
});

test.each<[string, History]>([
  ["it's NotReady, and its rules are current", { own: [10, 90], ownStale: [] }],
  ["its rules are stale, and it's Ready", {}],
  ["all lose the API server", { own: [10], ownStale: [30, 70], otherStale: [32, 60] }],
  ["its Node flaps", { own: [10, 24, 26, 40, 42, 56] }],
  ["all Nodes are NotReady, and it's the first and the last", { own: [10, 90], other: [20, 80] }],
  ["kube-proxy is faster in a boot", { bootedAt: -60 }],
  ["its speaker restarts without kube-proxy", { kubeProxyAt: Infinity }],
])("a node's routes don't change if %s", async (_, history) => {
  expect(await changesIn(history)).toEqual([]);
});
