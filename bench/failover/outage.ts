/** What a client of an ordinary Service sees when a node loses power. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../lab/eventually.ts";
import type { Lab } from "../../lab/lab.ts";
import { type Attempts, Prober, type ProberOptions } from "../../lab/outages/prober.ts";
import type { Samples } from "../samples.ts";

/** A random delay, so that the power failures don't follow the rhythm of the probes. */
const PHASE_MS = 400;
/** Longer than Kubernetes needs to notice a dead node. */
const TIMEOUT_MS = 150_000;
/** The outage is over after this time without a failure. */
const QUIET_MS = 3_000;

export interface Outage {
  /** When the fault began (Unix ms). */
  readonly offAt: number;
  readonly attempts: Attempts;
}

/**
 * Deletes the conntrack entries of earlier runs. For two minutes, they would send a connection with
 * the same source port to the pod of an earlier run, also if that pod's node is down.
 */
export async function forgetConnections(lab: Lab, vip: string): Promise<void> {
  for (const node of lab.nodes) {
    // conntrack gives up if an entry expires meanwhile. Its exit code is also 1 without any entry.
    await eventually(
      async () => {
        const { stderr } = await lab.exec(node, ["conntrack", "--delete", `--orig-dst=${vip}`]);
        assert.match(stderr, /flow entries have been deleted/);
      },
      { timeoutMs: 10_000, what: `conntrack to delete the entries on ${node}` },
    );
  }
}

/** Cuts the node's power, and waits until all connections work again. The node stays off. */
export async function cutPower(client: ProberOptions, node: string): Promise<Outage> {
  await forgetConnections(client.lab, client.address);
  return watchOutage(client, () => client.lab.powerOff(node));
}

/** Starts the fault, and waits until all connections work again. */
export async function watchOutage(
  client: ProberOptions,
  startFault: () => Promise<void>,
): Promise<Outage> {
  const prober = await Prober.start(client);
  try {
    await sleep(Math.random() * PHASE_MS);
    const offAt = Date.now();
    await startFault();
    let lastFailureAt: number;
    do {
      lastFailureAt = Math.max(offAt, prober.attempts().lastFailureAt("tcp"));
      await prober.untilSteady(lastFailureAt + QUIET_MS, TIMEOUT_MS);
    } while (prober.attempts().lastFailureAt("tcp") > lastFailureAt);
    return { offAt, attempts: prober.attempts() };
  } finally {
    await prober.stop();
  }
}

/** The values of one run, for `Samples.add`. Times are in milliseconds. */
export function valuesOf({ offAt, attempts }: Outage): Record<string, number> {
  return {
    last: Math.max(0, attempts.lastFailureAt("tcp") - offAt),
    failed: attempts.failedSince("tcp", offAt),
    gap: attempts.longestGapMs("tcp", offAt),
  };
}

/** @param goal for the last failed connection of all runs */
export function printOutages(samples: Samples, goal: string): void {
  const what = "last failed connection";
  samples.printQuantiles("last", { what, unit: "ms", goals: { p50: goal, max: goal } });
  samples.printQuantiles("failed", { what: "failed connections", unit: "" });
}
