/** What the speakers and the machine have used so far. */
import { readFileSync } from "node:fs";
import { cpus } from "node:os";
import type { Fleet } from "../../test/lab/fleet/fleet.ts";
import { cpuSecondsOf } from "../cpu-time.ts";
import { memoryOf } from "../process-memory.ts";

/** Except for the first two, these are means of the running speakers. */
export interface Usage {
  readonly seconds: number;
  /** The mean of the machine's cores. */
  readonly idleSeconds: number;
  readonly cpuSeconds: number;
  readonly datagrams: number;
  /** Everything that the node has sent, with Ethernet headers. */
  readonly bytes: number;
  readonly megabytes: number;
}

export function usageOf(fleet: Fleet, nodes: readonly string[] = fleet.liveNodes()): Usage {
  const pids = nodes.flatMap((node) => fleet.pidOf(`speaker-${node}`) ?? []);
  return {
    seconds: performance.now() / 1000,
    idleSeconds: mean(cpus().map(({ times }) => times.idle / 1000)),
    cpuSeconds: mean(pids.map((pid) => cpuSecondsOf(pid))),
    datagrams: mean(pids.map((pid) => counter(`/proc/${pid}/net/snmp`, /^Udp: (\d.*)/m, 3))),
    bytes: mean(pids.map((pid) => counter(`/proc/${pid}/net/dev`, /eth0: *(.*)/, 8))),
    megabytes: mean(pids.map((pid) => memoryOf(pid).rss)),
  };
}

/** How fast a counter has grown, per second. */
export function rate(before: Usage, after: Usage, key: keyof Usage): number {
  return (after[key] - before[key]) / (after.seconds - before.seconds);
}

/** 0 without values. */
function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value / values.length, 0);
}

/** A column of a row in one of the kernel's tables. */
function counter(path: string, row: RegExp, column: number): number {
  return Number(row.exec(readFileSync(path, "utf8"))?.[1]?.split(/ +/)[column]);
}
