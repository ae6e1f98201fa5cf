import { type ChildProcess, spawn } from "node:child_process";
import { nsenterArgv } from "../cluster/processes.ts";
import { type Capture, CLIENT, type Lab } from "../lab.ts";
import { programPath } from "../programs.ts";

/** Pause between two requests, in seconds, as arping takes it. */
const REQUEST_INTERVAL = "0.1";

/**
 * A node that answered for at most this time doesn't count as a leader. During a handover, or if
 * two nodes claim an address at the same time, both answer until one receives the other's claim.
 */
const MAX_OVERLAP_MS = 150;

/** An ARP reply, as captured on the client's interface: its time (Unix ms), and the MAC in it. */
export interface AnswerSeen {
  readonly atMs: number;
  readonly mac: string;
}

/** A summary of the replies to the client's continuous ARP requests for one address. */
export interface AnswersSeen {
  readonly answers: number;
  /** Every MAC that answered. */
  readonly macs: readonly string[];
  /** The first reply, and each reply that has another MAC than the reply before it. */
  readonly macChanges: readonly AnswerSeen[];
  /**
   * Longest time from a request without an answer to the next answer, in milliseconds. Times in
   * which the client itself was paused don't count.
   */
  readonly longestGapMs: number;
}

/**
 * Shows which nodes answer ARP for an address over time. It sends ten ARP requests a second from
 * the lab's client, and captures the replies.
 */
export class AnswerWatch {
  readonly #asker: ChildProcess;
  readonly #capture: Capture;

  private constructor(asker: ChildProcess, capture: Capture) {
    this.#asker = asker;
    this.#capture = capture;
  }

  /** Starts the requests when the capture is ready. */
  static async start(lab: Lab, address: string): Promise<AnswerWatch> {
    const capture = await lab.capture(
      CLIENT,
      `(arp[6:2] = 2 and arp src host ${address}) or (arp[6:2] = 1 ` +
        `and arp dst host ${address} and not arp src host ${address})`,
    );
    const argv = [programPath("arping"), "-i", "eth0", "-W", REQUEST_INTERVAL, "-r", address];
    const asker = spawn("nsenter", nsenterArgv(lab.namespace(CLIENT), argv), { stdio: "ignore" });
    return new AnswerWatch(asker, capture);
  }

  /** Stops sending requests, and returns a summary of the replies. */
  async stop(): Promise<AnswersSeen> {
    this.#asker.kill("SIGKILL");
    const frames = (await this.#capture.stop()).map((line) => {
      // The MAC address in the payload counts. A proxy responder sends the
      // frame from its own address.
      const mac = / is-at ([0-9a-f:]+)/.exec(line)?.[1];
      return {
        atMs: Number.parseFloat(line) * 1000,
        mac: mac ?? "",
        isRequest: mac === undefined,
      };
    });
    const answers = frames.filter(({ isRequest }) => !isRequest);
    const macChanges = answers.filter(({ mac }, index) => mac !== answers[index - 1]?.mac);
    return {
      answers: answers.length,
      macChanges,
      macs: [...new Set(macChanges.map(({ mac }) => mac))],
      longestGapMs: longestGapMs(frames),
    };
  }
}

/** Longest time from a request to the next answer, or to the last request if none follows. */
export function longestGapMs(
  frames: readonly { readonly atMs: number; readonly isRequest: boolean }[],
): number {
  let longest = 0;
  let asked: number | undefined;
  for (const { atMs, isRequest } of frames) {
    longest = Math.max(longest, atMs - (asked ?? atMs));
    asked = isRequest ? (asked ?? atMs) : undefined;
  }
  return longest;
}

/**
 * The MACs of the nodes that led the address, in order: the first that answered, each that answered
 * for longer than `overlapMs`, and the last. For example, if the MAC changes to b at 0 ms, c at
 * 200, b at 201, and c at 300, the result is [b, c].
 */
export function leaderSequenceOf(
  macChanges: readonly AnswerSeen[],
  overlapMs = MAX_OVERLAP_MS,
): string[] {
  const had = macChanges
    .filter(
      ({ atMs }, index) =>
        index === 0 || (macChanges[index + 1]?.atMs ?? Infinity) - atMs > overlapMs,
    )
    .map(({ mac }) => mac);
  return had.filter((mac, index) => mac !== had[index - 1]);
}

/**
 * The longest time (ms) in which several nodes answered at once, which shows as a MAC that changes
 * again within `overlapMs`.
 */
export function longestOverlapMs(
  macChanges: readonly AnswerSeen[],
  overlapMs = MAX_OVERLAP_MS,
): number {
  let longest = 0;
  let since: number | undefined;
  for (const [index, { atMs }] of macChanges.entries()) {
    const next = macChanges[index + 1];
    if (index > 0 && next !== undefined && next.atMs - atMs <= overlapMs) {
      since ??= atMs;
    } else {
      longest = Math.max(longest, atMs - (since ?? atMs));
      since = undefined;
    }
  }
  return longest;
}
