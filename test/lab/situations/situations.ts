import { NETWORK_SITUATIONS } from "./network-situations.ts";
import { NODE_SITUATIONS } from "./node-situations.ts";
import { POD_SITUATIONS } from "./pod-situations.ts";
import type { Situation } from "./situation.ts";
import { SPEAKER_SITUATIONS } from "./speaker-situations.ts";

/** All situations. They need a testbed with `NODES` nodes. */
export const SITUATIONS: readonly Situation[] = [
  ...NODE_SITUATIONS,
  ...POD_SITUATIONS,
  ...SPEAKER_SITUATIONS,
  ...NETWORK_SITUATIONS,
];

export const NODES = 3;
