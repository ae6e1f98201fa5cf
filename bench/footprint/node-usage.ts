/** The memory and the CPU time of the load balancer's pods on one node. */
import { execFileSync } from "node:child_process";
import { closeSync, openSync, readFileSync, readSync } from "node:fs";
import { cpuSecondsOf } from "../cpu-time.ts";

/** The bits of an entry in /proc/PID/pagemap. See proc_pid_pagemap(5). */
const PRESENT = 1n << 63n;
const FROM_FILE = 1n << 61n;
const FRAME = (1n << 55n) - 1n;
const PAGE_BYTES = Number(execFileSync("getconf", ["PAGESIZE"], { encoding: "utf8" }));

/** What the load balancer's processes on one node use together. */
export interface NodeUsage {
  /**
   * The resident pages of all processes, each counted once (MB). On a real node, this is the sum of
   * their PSS. The lab's PSS would be too low, because its nodes share the pages of their programs.
   */
  readonly pss: number;
  /** The part of `pss` that the kernel can't reclaim. */
  readonly anonymous: number;
  /** The CPU time since the processes started, including that of their children that have ended. */
  readonly cpuSeconds: number;
  /** The name of each process. */
  readonly programs: readonly string[];
}

/**
 * Measures the processes of all pods on a node.
 *
 * @param namespace the node's network namespace
 */
export function usageOf(namespace: string): NodeUsage {
  const pids = execFileSync("ip", ["netns", "pids", namespace], { encoding: "utf8" });
  const pages = new Map<bigint, { isAnonymous: boolean }>();
  const programs: string[] = [];
  let cpuSeconds = 0;

  for (const pid of pids.trim().split("\n").map(Number)) {
    try {
      // Count only the processes of pods: the lab sets this variable for them, and their children
      // inherit it.
      if (!readFileSync(`/proc/${pid}/environ`, "utf8").includes("METALLB_POD_NAME=")) continue;
      cpuSeconds += cpuSecondsOf(pid, { withChildren: true });
      programs.push(readFileSync(`/proc/${pid}/comm`, "utf8").trim());
      for (const entry of residentPages(pid)) {
        pages.set(entry & FRAME, { isAnonymous: (entry & FROM_FILE) === 0n });
      }
    } catch (error) {
      const hasEnded = ["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "");
      if (!hasEnded) throw error;
    }
  }

  const megabytes = (count: number): number => (count * PAGE_BYTES) / 1e6;
  const anonymous = [...pages.values()].filter(({ isAnonymous }) => isAnonymous).length;
  return { pss: megabytes(pages.size), anonymous: megabytes(anonymous), cpuSeconds, programs };
}

/** The entries of the process's pagemap that are in memory. */
function* residentPages(pid: number): Generator<bigint> {
  const smaps = readFileSync(`/proc/${pid}/smaps`, "utf8");
  const mappings = smaps.matchAll(/^([\da-f]+)-([\da-f]+) [^]*?^Rss: +(\d+)/gm);
  const pagemap = openSync(`/proc/${pid}/pagemap`, "r");
  try {
    for (const [, start = "", end = "", rss] of mappings) {
      // Runtimes reserve gigabytes that they never use.
      if (rss === "0") continue;
      const first = Number.parseInt(start, 16) / PAGE_BYTES;
      const entries = new BigUint64Array(Number.parseInt(end, 16) / PAGE_BYTES - first);
      readSync(pagemap, entries, { position: first * entries.BYTES_PER_ELEMENT });
      yield* entries.filter((entry) => (entry & PRESENT) !== 0n);
    }
  } finally {
    closeSync(pagemap);
  }
}
