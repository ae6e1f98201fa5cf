/** Network namespaces, which isolate the traffic of tests and benchmarks. Needs root. */

import { closeSync, openSync } from "node:fs";
import { enterNetworkNamespace } from "../speaker/linux/libc.ts";

/**
 * Runs `action` with the calling thread inside the namespace /run/netns/`name`, and then returns to
 * the previous one. Sockets and threads that `action` opens stay inside. `action` must not be
 * asynchronous.
 *
 * @throws SysError when the thread can't enter.
 */
export function inNetworkNamespace<Result>(name: string, action: () => Result): Result {
  const home = openSync("/proc/thread-self/ns/net", "r");
  try {
    const target = openSync(`/run/netns/${name}`, "r");
    try {
      enterNetworkNamespace(target);
    } finally {
      closeSync(target);
    }
    try {
      return action();
    } finally {
      enterNetworkNamespace(home);
    }
  } finally {
    closeSync(home);
  }
}
