/**
 * Finds out whether an address moved because of Herald, or because the machine paused a speaker.
 * The messages between speakers show it.
 */
import assert from "node:assert/strict";
import type { Lab } from "../lab.ts";
import type { Capture } from "../observers/capture.ts";
import { pause } from "../poll.ts";

/**
 * A speaker that is silent for longer can lose its addresses, because it looks like a failed one
 * (docs/contributing/leadership.md, the profile `default`). Below this limit, nothing moves.
 * Milliseconds.
 */
const TOLERATED_SILENCE_MS = 900;

/** Maximum delay of tcpdump. */
const CATCH_UP_MS = 10_000;

/** A time in which a speaker sent nothing, although it was running before and after. */
export interface Silence {
  readonly node: string;
  /** Unix ms. */
  readonly fromMs: number;
  readonly ms: number;
}

/** Captures the heartbeats between speakers at the switch, three per second and speaker. */
export class Heartbeats {
  readonly #capture: Capture;
  readonly #nodes: ReadonlyMap<string, string>;

  private constructor(capture: Capture, nodes: ReadonlyMap<string, string>) {
    this.#capture = capture;
    this.#nodes = nodes;
  }

  /**
   * Starts the capture. In a lab without the membership protocol, there are no heartbeats and no
   * silences.
   */
  static async start(lab: Lab): Promise<Heartbeats> {
    const nodes = new Map(
      await Promise.all(lab.nodes.map(async (node) => [await lab.nodeMac(node), node] as const)),
    );
    return new Heartbeats(await lab.capture("switch", "udp port 7947", lab.bridge), nodes);
  }

  /** The silences so far that exceed the limit, in order. */
  async silences(): Promise<Silence[]> {
    return silencesIn(await this.#capture.frames(), this.#nodes);
  }

  /** Stops the capture, and returns the silences that exceeded the limit, in order. */
  async stop(): Promise<Silence[]> {
    return silencesIn(await this.#capture.stop(), this.#nodes);
  }

  /**
   * Runs an assertion about leaders. If it fails while a speaker was silent for too long, the error
   * is only printed. Otherwise, it's thrown.
   *
   * @param except nodes whose speakers the test itself silenced.
   * @param limitMs a higher limit, if the test itself restarts speakers.
   */
  async hold(
    assertion: () => void | Promise<void>,
    except: readonly string[] = [],
    limitMs = TOLERATED_SILENCE_MS,
  ): Promise<void> {
    try {
      await assertion();
    } catch (error) {
      await this.#untilSeen(Date.now());
      const silences = (await this.silences()).filter(
        ({ node, ms }) => ms > limitMs && !except.includes(node),
      );
      const message = error instanceof Error ? error.message : String(error);
      if (silences.length === 0) {
        throw new Error(
          `${message} (and no speaker${except.length > 0 ? ` but ${except.join(", ")}` : ""} ` +
            `was silent for more than ${limitMs} ms)`,
          { cause: error },
        );
      }
      console.log(
        "not held against Herald, " +
          `since speakers stood still (${describeSilences(silences)}): ${message}`,
      );
    }
  }

  /**
   * Waits until tcpdump has processed everything before this time (Unix ms). The wait is limited,
   * because all speakers can be silent.
   */
  async #untilSeen(atMs: number): Promise<void> {
    const end = performance.now() + CATCH_UP_MS;
    while (performance.now() < end) {
      const [seconds = "0"] = (await this.#capture.frames()).at(-1)?.split(" ") ?? [];
      if (Number(seconds) * 1000 >= atMs) return;
      await pause(200);
    }
  }
}

/** For example "node1 for 700 ms". */
export function describeSilences(silences: readonly Silence[]): string {
  return silences.map(({ node, ms }) => `${node} for ${Math.round(ms)} ms`).join(", ");
}

/** The longest of these silences, or 0. */
export function longestOf(silences: readonly Silence[], except: readonly string[] = []): number {
  return Math.max(0, ...silences.filter(({ node }) => !except.includes(node)).map(({ ms }) => ms));
}

/**
 * Finds silences in the output of tcpdump.
 *
 * @param nodes by MAC. Speakers that never sent anything are left out, and the last frame of any
 *   speaker is the end.
 */
export function silencesIn(
  lines: readonly string[],
  nodes: ReadonlyMap<string, string>,
): Silence[] {
  const lastSeen = new Map<string, number>();
  const found: Silence[] = [];
  let endMs = 0;
  const note = (node: string, atMs: number): void => {
    const lastMs = lastSeen.get(node);
    if (lastMs !== undefined && atMs - lastMs > TOLERATED_SILENCE_MS) {
      found.push({ node, fromMs: lastMs, ms: atMs - lastMs });
    }
  };
  for (const line of lines) {
    const [seconds = "", mac = ""] = line.split(" ");
    endMs = Number(seconds) * 1000;
    const node = nodes.get(mac);
    if (node === undefined) continue;
    note(node, endMs);
    lastSeen.set(node, endMs);
  }
  for (const node of lastSeen.keys()) note(node, endMs);
  assert.ok(
    found.every(({ ms }) => Number.isFinite(ms)),
    lines.slice(0, 3).join("\n"),
  );
  return found.toSorted((a, b) => a.fromMs - b.fromMs);
}
