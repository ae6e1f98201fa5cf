/**
 * The results of a connection test, in which a speaker opens several TCP connections to a VIP.
 * Speakers write them, and the diagnosis reads them.
 */

/**
 * How many connections a test has tried, and how they ended. Attempts that are neither connected
 * nor refused got no answer from a pod.
 */
export interface ConnectionCounts {
  readonly attempts: number;
  readonly connected: number;
  readonly refused: number;
}

/**
 * The largest difference between the shares of two tests that counts as chance. Each connection
 * reaches a random pod. If half of the pods work, and each test has 32 attempts, this is two
 * standard deviations of the difference.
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

/** Whether a test has tried only one connection to each port, and so reached only one endpoint. */
export function hasOneAttemptPerPort(test: {
  readonly ports?: readonly number[];
  readonly connections?: ConnectionCounts;
}): boolean {
  return test.connections !== undefined && test.connections.attempts === test.ports?.length;
}
