/**
 * The three profiles of detection: how long an outage may last that moves nothing, and how soon a
 * dead node is replaced.
 *
 * An outage may begin right before a heartbeat was due, so the silence that others measure is one
 * interval longer than the outage. `askAfterMs + kernelSilentForMs` is therefore the time in which
 * a dead node is noticed.
 */

import type { DetectionProfile } from "./failure-detector-protocol.ts";

/**
 * For physical machines on a quiet network. An outage of 0.15 s moves nothing; a dead node is
 * noticed after 0.29 s.
 */
const FAST: DetectionProfile = {
  name: "fast",
  beatIntervalMs: 100,
  askAfterMs: 130,
  kernelSilentForMs: 160,
  askIntervalMs: 30,
};

/** For most networks. An outage of 0.9 s moves nothing; a dead node is noticed after 1.24 s. */
const DEFAULT: DetectionProfile = {
  name: "default",
  beatIntervalMs: 300,
  askAfterMs: 330,
  kernelSilentForMs: 910,
  askIntervalMs: 100,
};

/**
 * For virtual machines that are migrated and backed up. An outage of 6 s moves nothing; a dead node
 * is noticed after 7.2 s.
 */
const CALM: DetectionProfile = {
  name: "calm",
  beatIntervalMs: 1000,
  askAfterMs: 1100,
  kernelSilentForMs: 6050,
  askIntervalMs: 500,
};

/** By the name that `--profile` takes. */
export const PROFILES: Readonly<Record<DetectionProfile["name"], DetectionProfile>> = {
  fast: FAST,
  default: DEFAULT,
  calm: CALM,
};

/** Longest silence, counted from the last heartbeat, until a node is dead. */
export function deadAfterMs({ askAfterMs, kernelSilentForMs }: DetectionProfile): number {
  return askAfterMs + kernelSilentForMs;
}
