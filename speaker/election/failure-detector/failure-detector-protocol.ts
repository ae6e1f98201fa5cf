/**
 * Inputs and outputs of the detection machine: heartbeats between Herald speakers, and questions to
 * the kernel of a node whose speaker is silent. A node is dead when its kernel is silent too.
 */

/** How long a silence must last. Milliseconds. */
export interface DetectionProfile {
  readonly name: "fast" | "default" | "calm";
  /** Interval between two heartbeats to one peer. */
  readonly beatIntervalMs: number;
  /** Silence of a speaker after which its node's kernel is asked: one interval and some jitter. */
  readonly askAfterMs: number;
  /**
   * Time that the kernel must leave all questions unanswered. It is a little longer than the
   * longest outage that moves nothing.
   */
  readonly kernelSilentForMs: number;
  /** Interval between two rounds of questions. */
  readonly askIntervalMs: number;
}

/** Another Herald node. */
export interface WatchedPeer {
  readonly node: string;
  /** Canonical text of its node address. */
  readonly address: string;
  /** Its speaker is a member: it can observe others. */
  readonly isLive: boolean;
}

/**
 * What a node reports about another one. `silent`: neither its speaker nor its kernel answers.
 * `heard`: one of them answers again. `dead`: the answer to `silent`, if the sender has already
 * decided that the node is dead. `away`: its speaker has been silent for long, but its kernel
 * answers.
 */
export type ReportClass = "silent" | "heard" | "dead" | "away";

export type FailureDetectorInput =
  /**
   * All other Herald nodes that aren't known to be dead. Replaces the previous list. A new peer
   * counts as received now.
   */
  | { readonly kind: "peers"; readonly peers: readonly WatchedPeer[] }
  /**
   * Any message that only the running speaker of that node can have sent. `boot` is its boot ID. A
   * new one ends all reports about the node.
   */
  | { readonly kind: "heard"; readonly node: string; readonly boot: number }
  /** The kernel at this address answered a question. */
  | { readonly kind: "answer"; readonly address: string }
  /** A frame of another host arrived from the network. */
  | { readonly kind: "frame" }
  | {
      readonly kind: "report";
      readonly from: string;
      readonly about: string;
      readonly boot: number;
      readonly class: ReportClass;
    }
  /** This process was paused for this time, so silence during it is its own. */
  | { readonly kind: "woke"; readonly lagMs: number }
  | { readonly kind: "timeout" };

export type FailureDetectorOutput =
  | { readonly kind: "heartbeat"; readonly to: string }
  /** Ask the kernel at this address whether it is alive. */
  | { readonly kind: "ask"; readonly address: string }
  /** Send this observer's report to the other speakers. */
  | {
      readonly kind: "report";
      readonly about: string;
      readonly boot: number;
      readonly class: ReportClass;
    }
  /** Its speaker has missed a heartbeat. */
  | { readonly kind: "suspected"; readonly node: string }
  | { readonly kind: "cleared"; readonly node: string }
  /**
   * Its kernel answers, but its speaker has sent nothing for long, or it sends again. Its port may
   * be closed.
   */
  | { readonly kind: "unreachable"; readonly node: string; readonly isUnreachable: boolean }
  /**
   * The node is dead, because enough observers agree. Sent once. `cleared` follows if it sends
   * something again.
   */
  | { readonly kind: "nodeDead"; readonly node: string; readonly silentForMs: number };
