/**
 * An ordinary user, for `hostile-cluster.ts`: creates a Service again and again, waits for its
 * address, and deletes it. Sends the parent one message for each Service. A process of its own, so
 * that the attackers' work doesn't count as waiting.
 */

import { pause } from "../../lab/poll.ts";
import { type Service, services } from "../../lib/kube/objects.ts";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import { systemClock } from "../../lib/runtime/clock.ts";

/** The namespace of the ordinary user. */
export const EVERYDAY = "everyday";

/**
 * One Service: the time when the API server had created it, and the time until it had an address
 * (milliseconds).
 */
export interface Assignment {
  readonly createdAtMs: number;
  readonly tookMs: number;
}

/** Interval at which a Service is polled. */
const PAUSE_MS = 50;
/** The user gives up after this time, and reports it as the wait. */
export const ASSIGN_TIMEOUT_MS = 40_000;

if (process.send !== undefined) await main();

async function main(): Promise<void> {
  const client = createKubeClient({
    kubeConfig: loadKubeConfig(),
    userAgent: "ordinary-user",
    clock: systemClock,
    requestTimeoutMs: ASSIGN_TIMEOUT_MS,
  });
  const now = (): number => performance.timeOrigin + performance.now();
  process.once("disconnect", () => process.exit(0));
  for (let number = 0; ; number++) {
    const name = { namespace: EVERYDAY, name: `web-${number}` };
    const spec = {
      type: "LoadBalancer",
      allocateLoadBalancerNodePorts: false,
      ports: [{ port: 80 }],
    } as Service["spec"];
    await client.create(services, { metadata: name, spec });
    const createdAtMs = now();
    let hasAddress = false;
    while (!hasAddress && now() - createdAtMs < ASSIGN_TIMEOUT_MS) {
      await pause(PAUSE_MS);
      hasAddress = (await client.get(services, name)).status?.loadBalancer?.ingress !== undefined;
    }
    process.send?.({ createdAtMs, tookMs: now() - createdAtMs } satisfies Assignment);
    await client.delete(services, name);
  }
}
