import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";

/** Bytes of the kernel's queue for `ip monitor`. It has room for 10,000 routes at once. */
const QUEUE_BYTES = 16 * 1024 * 1024;

interface Waiting {
  readonly matches: (line: string) => boolean;
  readonly resolve: (at: number) => void;
}

/** Follows the routes in the kernel of a host. Times are those of `performance.now()`. */
export class RouteWatch {
  readonly #child: ChildProcess;
  readonly #waiting = new Set<Waiting>();

  /** @param namespace the full name of the host's network namespace */
  constructor(namespace: string) {
    this.#child = spawn(
      "nsenter",
      [`--net=/run/netns/${namespace}`, "ip", "-rcvbuf", String(QUEUE_BYTES), "monitor", "route"],
      { stdio: ["ignore", "pipe", "inherit"] },
    );
    const { stdout } = this.#child;
    if (stdout === null) throw new Error("ip monitor has no output");
    createInterface(stdout).on("line", (line) => {
      const at = performance.now();
      for (const waiting of this.#waiting) {
        if (!waiting.matches(line)) continue;
        this.#waiting.delete(waiting);
        waiting.resolve(at);
      }
    });
  }

  /**
   * Resolves with the time when the kernel gets (or loses) the routes to these addresses.
   *
   * @throws Error after 30 s
   */
  until(change: "added" | "deleted", addresses: readonly string[]): Promise<number> {
    const missing = new Set(addresses);
    return new Promise((resolve, reject) => {
      const waiting: Waiting = {
        matches(line) {
          const words = line.split(" ");
          const isDeleted = words[0] === "Deleted";
          if (isDeleted === (change === "deleted")) missing.delete(words[isDeleted ? 1 : 0] ?? "");
          return missing.size === 0;
        },
        resolve(at) {
          clearTimeout(limit);
          resolve(at);
        },
      };
      const limit = setTimeout(
        () =>
          reject(
            new Error(
              `${missing.size} of ${addresses.length} routes weren't ${change} within 30 s`,
            ),
          ),
        30_000,
      );
      this.#waiting.add(waiting);
    });
  }

  stop(): void {
    this.#child.kill();
  }
}
