import { NETWORK_SITUATIONS } from "./network-situations.ts";
import { NODE_SITUATIONS } from "./node-situations.ts";
import { POD_SITUATIONS } from "./pod-situations.ts";
import { SHARED_LOSS_SITUATIONS } from "./shared-loss-situations.ts";
import type { Situation } from "./situation.ts";
import { SPEAKER_SITUATIONS } from "./speaker-situations.ts";

/**
 * All situations in layer 2 mode. Each is a test of one fault or unusual network, as a client sees
 * it.
 */
export const SITUATIONS: readonly Situation[] = [
  ...NODE_SITUATIONS,
  ...POD_SITUATIONS,
  ...SPEAKER_SITUATIONS,
  ...NETWORK_SITUATIONS,
  ...SHARED_LOSS_SITUATIONS,
];

/** The number of nodes that the testbed needs for these situations. */
export const NODES = 3;
