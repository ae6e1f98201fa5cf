import { expect, test } from "vitest";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log.ts";
import { NodeFitness } from "./node-fitness.ts";

/** All times are seconds since the start of the speaker. */
interface History {
  /** When the Node turns NotReady, Ready again, and so on. */
  readonly own?: readonly number[];
  readonly other?: readonly number[];
  readonly bootedAt?: number;
  readonly kubeProxyAt?: number;
}

/** When the node becomes unfit, fit again, and so on. A third Node advertises nothing. */
async function changesIn(history: History): Promise<number[]> {
  const { own = [], other = [], bootedAt = -3600, kubeProxyAt = 0 } = history;
  const clock = new FakeClock();
  const start = clock.now();
  const seconds = (): number => (clock.now() - start) / 1000;
  const changes: number[] = [];
  const fitness = new NodeFitness({
    node: "own",
    clock,
    log: silentLogger,
    forwarding: { hasKubeProxy: () => seconds() >= kubeProxyAt },
    uptimeMs: -bootedAt * 1000,
    advertises: (node) => node !== "third",
    onChange: () => changes.push(seconds()),
  });
  for (let second = 0; second < 120; second++) {
    for (const [name, times] of Object.entries({ own, other, third: [] })) {
      const isReady = times.filter((time) => time <= second).length % 2 === 0;
      const conditions = [{ type: "Ready", status: isReady ? "True" : "Unknown" }];
      const object = { metadata: { name }, status: { conditions } };
      fitness.nodeChanged({ kind: "updated", object });
    }
    if (second === 0) fitness.start();
    await clock.advance(1000);
    expect(fitness.isUnfit).toBe(changes.length % 2 === 1);
  }
  return changes;
}

test.each<[string, History, number[]]>([
  ["from 15 s after it's NotReady, until it's Ready", { own: [10, 60] }, [25, 60]],
  ["at once if its speaker restarts while it's NotReady", { own: [-60] }, [0]],
  ["only while another Node is Ready", { own: [10], other: [40, 60] }, [25, 40.5, 75]],
  ["after a boot, until kube-proxy has rules", { bootedAt: -60, kubeProxyAt: 10 }, [0, 10]],
  ["for 30 s after a boot without kube-proxy", { bootedAt: -60, kubeProxyAt: Infinity }, [0, 30]],
])("a node sends backup routes %s", async (_, history, changes) => {
  expect(await changesIn(history)).toEqual(changes);
});

test.each<[string, History]>([
  ["its Node flaps", { own: [10, 24, 26, 40, 42, 56] }],
  ["all Nodes are NotReady, and it's the first and the last", { own: [10, 90], other: [20, 80] }],
  ["kube-proxy is faster in a boot", { bootedAt: -60 }],
  ["its speaker restarts without kube-proxy", { kubeProxyAt: Infinity }],
])("a node's routes don't change if %s", async (_, history) => {
  expect(await changesIn(history)).toEqual([]);
});
