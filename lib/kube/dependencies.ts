import type { Clock } from "../runtime/clock.ts";
import type { Logger } from "../runtime/log.ts";
import type { Random } from "../runtime/random.ts";
import type { KubeClient } from "./client.ts";

/** What a reconciler needs for its informers, its work queues, and its own requests. */
export interface KubeDependencies {
  readonly client: KubeClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Herald's own namespace, which contains its resources. */
  readonly namespace: string;
}
