/**
 * An ordinary user, for `hostile-cluster.ts`: creates a Service again and again, waits for its
 * address, and deletes it. Sends the parent one message for each Service. A process of its own, so
 * that the attackers' work doesn't count as waiting.
 */

import { pause } from "../../lab/poll.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import { type Service, services } from "../../lib/kube/objects.ts";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { PATIENCE_MS } from "../patience.ts";

/** The namespace of the ordinary user. */
export const USER_NAMESPACE = "everyday";

/**
 * How long one Service waited for its address. The wait is a count of reads instead of a time,
 * because a slow API server or a busy machine delays the user's requests as much as the
 * controller's.
 */
export interface Assignment {
  /** When the API server had created it, in milliseconds since 1970. */
  readonly createdAtMs: number;
  /** How often the user read it until it had an address. At most MAX_READS. */
  readonly reads: number;
}

/** Pause before each read (milliseconds). */
const PAUSE_MS = 50;
/** The number of reads after which the user gives up. On an idle machine, they take 30 s. */
export const MAX_READS = 600;

if (process.send !== undefined) await main();

async function main(): Promise<void> {
  const client = createKubeClient({
    kubeConfig: loadKubeConfig(),
    userAgent: "ordinary-user",
    clock: systemClock,
    requestTimeoutMs: PATIENCE_MS,
  });
  process.once("disconnect", () => process.exit(0));
  for (let number = 0; ; number++) {
    // An overloaded API server fails some requests. That isn't what is tested here.
    await useService(client, `web-${number}`).catch(async (error: unknown) => {
      console.error(`the ordinary user: ${String(error)}`);
      await pause(PAUSE_MS);
    });
  }
}

async function useService(client: KubeClient, serviceName: string): Promise<void> {
  const name = { namespace: USER_NAMESPACE, name: serviceName };
  const spec = {
    type: "LoadBalancer",
    allocateLoadBalancerNodePorts: false,
    ports: [{ port: 80 }],
  } as Service["spec"];
  await client.create(services, { metadata: name, spec });
  const createdAtMs = Date.now();

  let reads = 0;
  let hasAddress = false;
  while (!hasAddress && reads < MAX_READS) {
    await pause(PAUSE_MS);
    hasAddress = (await client.get(services, name)).status?.loadBalancer?.ingress !== undefined;
    reads++;
  }
  process.send?.({ createdAtMs, reads } satisfies Assignment);
  await client.delete(services, name);
}
