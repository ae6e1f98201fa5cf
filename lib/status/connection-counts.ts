/** What became of the connections of one test. Speakers write it, and the diagnosis reads it. */

/** Attempts that are neither connected nor refused got no answer from a pod. */
export interface ConnectionCounts {
  readonly attempts: number;
  readonly connected: number;
  readonly refused: number;
}

/**
 * Two standard deviations of the difference between two tests. Each test picks its pods at random,
 * so smaller differences mean nothing.
 */
const NOISE = 0.25;

/** The share of the connections that worked, from 0 to 1. */
export function connectedShareOf({ attempts, connected }: ConnectionCounts): number {
  return attempts === 0 ? 0 : connected / attempts;
}

/** Whether two shares, each from 0 to 1, differ by no more than chance. */
export function isSimilarShare(a: number, b: number): boolean {
  return Math.abs(a - b) <= NOISE;
}
