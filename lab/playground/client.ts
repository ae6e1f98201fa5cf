/** A client that keeps sending HTTP requests to a Service, each over a new connection. */
import { readFileSync } from "node:fs";
import { get } from "node:http";
import type { RequestBucket } from "../../cli/page/model/playground.ts";

const REQUESTS_PER_SECOND = 40;
/**
 * The timeout of a request. It's shorter than the second after which the kernel repeats a SYN,
 * because that retransmission would hide a lost packet.
 */
const TIMEOUT_MS = 900;
const HISTORY_MS = 60_000;
const BUCKET_MS = 100;

/** One HTTP request, over its own connection. */
export interface Attempt {
  /** When the client began to connect (Unix milliseconds). */
  readonly at: number;
  result: "pending" | "ok" | "failed";
}

/** Sends 40 HTTP requests a second to one address, and keeps the results of the last minute. */
export class Client {
  readonly #address: string;
  #attempts: Attempt[] = [];

  /**
   * Starts the requests, which continue until this process ends. `address` is an IPv4 address with
   * a web server on port 80.
   */
  constructor(address: string) {
    this.#address = address;
    setInterval(() => this.#request(), 1000 / REQUESTS_PER_SECOND);
  }

  /** The attempts that began at `from` or later, and before `to` (Unix milliseconds). */
  attempts(from: number, to: number): Attempt[] {
    return this.#attempts.filter(({ at }) => at >= from && at < to);
  }

  /** Counts answered and failed attempts for each 100 ms of the last minute, oldest first. */
  buckets(): RequestBucket[] {
    const groups = Map.groupBy(this.#attempts, ({ at }) => at - (at % BUCKET_MS));
    return [...groups].map(([at, attempts]) => ({
      at,
      ok: count(attempts, "ok"),
      failed: count(attempts, "failed"),
    }));
  }

  /** The MAC address of the Service in the client's ARP cache, in lower case. */
  cachedMac(): string | undefined {
    const entries = readFileSync("/proc/net/arp", "utf8")
      .split("\n")
      .map((line) => line.split(/ +/));
    return entries.find(([address]) => address === this.#address)?.[3];
  }

  #request(): void {
    const attempt: Attempt = { at: Date.now(), result: "pending" };
    this.#attempts = [...this.attempts(attempt.at - HISTORY_MS, Infinity), attempt];
    const request = get({ host: this.#address, agent: false });
    const finish = (result: "ok" | "failed"): void => {
      if (attempt.result === "pending") attempt.result = result;
      clearTimeout(timeout);
      request.destroy();
    };
    // After a pause of this process, an answer that is already there is read first.
    const timeout = setTimeout(() => setImmediate(finish, "failed"), TIMEOUT_MS);
    request.on("response", ({ statusCode }) => finish(statusCode === 200 ? "ok" : "failed"));
    request.on("error", () => finish("failed"));
  }
}

/** The number of attempts with this result. */
export function count(attempts: readonly Attempt[], result: Attempt["result"]): number {
  return attempts.filter((attempt) => attempt.result === result).length;
}
