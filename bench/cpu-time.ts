import { readFileSync } from "node:fs";

/** USER_HZ, which is 100 on every Linux. */
const TICKS_PER_SECOND = 100;

/**
 * CPU time of a running process in seconds. `withChildren` adds its children that have ended.
 *
 * @throws Error when there is no such process
 */
export function cpuSecondsOf(pid: number, { withChildren = false } = {}): number {
  const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
  // The fields after the name: utime and stime are the 12th and the 13th. The children's follow.
  const ticks = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11, withChildren ? 15 : 13);
  return ticks.reduce((sum, value) => sum + Number(value), 0) / TICKS_PER_SECOND;
}
