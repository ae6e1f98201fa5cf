import type { Instant } from "../../machine.ts";
/**
 * The other nodes, known from the API server's list of speaker pods and from the messages of
 * speakers. Says which speakers run, and which nodes count for a majority.
 *
 * | State of a node |                                                                                         |
 * | --------------- | --------------------------------------------------------------------------------------- |
 * | alive           | its speaker sends messages                                                              |
 * | away            | its speaker has stopped, or sent nothing for long. The kernel may still forward traffic |
 * | dead            | its kernel doesn't answer either                                                        |
 */
import type { PeerState } from "../claims/claims-protocol.ts";
import type { WatchedPeer } from "../failure-detector/failure-detector-protocol.ts";
import { MAX_PEERS, type Message } from "./message.ts";

/** A node from the API server's list of speaker pods. */
export interface ListedPeer {
  readonly node: string;
  /** Canonical text. */
  readonly address: string;
}

/** After this time without a listed pod and without a message, a node is forgotten. */
const FORGET_AFTER_MS = 360_000;
/** All nodes without a running speaker are asked in this number of turns. */
const ASK_IN_TURNS = 4;

interface Known {
  readonly node: string;
  address: string;
  isListed: boolean;
  state: PeerState;
  /** Its speaker said that it stops. */
  hasLeft: boolean;
  /** The highest boot id in its messages. */
  boot: number;
  /** When its state last changed, or its pod was last listed. */
  since: Instant;
  /**
   * The first question to this node since it's dead. Only an answer to this one or a later one
   * shows that it's alive.
   */
  provenBy: number;
}

/**
 * What a message says about its sender. `old`: a newer process runs there. `unproven`: it may be
 * from before the node's death.
 */
export type Sign = "alive" | "old" | "unproven" | "stranger";

export class Membership {
  readonly #node: string;
  readonly #known = new Map<string, Known>();
  #hasList = false;
  /** Number of the last question to a node without a running speaker. */
  #question = 0;

  /** @param node name of this node */
  constructor(node: string) {
    this.#node = node;
  }

  /** The speaker pods that the API server lists. Replaces the previous list. */
  setListed(peers: readonly ListedPeer[], now: Instant): void {
    this.#hasList = true;
    const listed = new Map(peers.map(({ node, address }) => [node, address]));
    listed.delete(this.#node);
    for (const known of this.#known.values()) {
      if (known.isListed) known.since = now;
      known.isListed = listed.has(known.node);
    }
    for (const [node, address] of listed) {
      const known = this.#known.get(node) ?? this.#add(node, address, now);
      // A running speaker knows its address best.
      if (known !== undefined && known.state !== "alive") known.address = address;
      if (known !== undefined) known.isListed = true;
    }
  }

  /** Forgets nodes that were removed from the cluster. Returns true if there were any. */
  forgetGone(now: Instant): boolean {
    const gone = [...this.#known.values()].filter(
      ({ isListed, state, since }) =>
        !isListed && state !== "alive" && now - since > FORGET_AFTER_MS,
    );
    for (const { node } of gone) this.#known.delete(node);
    return gone.length > 0;
  }

  /** A message arrived from this address. */
  heard({ sender, boot, body }: Message, address: string, now: Instant): Sign {
    const known = this.#known.get(sender) ?? this.#add(sender, address, now);
    if (known === undefined || sender === this.#node) return "stranger";
    if (boot < known.boot) return "old";
    const isProven =
      known.state !== "dead" ||
      boot > known.boot ||
      (body.kind === "heartbeat" && (body.answers ?? 0) >= known.provenBy);
    if (!isProven) return "unproven";
    known.boot = boot;
    known.address = address;
    known.hasLeft = false;
    this.#set(known, "alive", now);
    return "alive";
  }

  /** The speaker of this process stops. Messages that it sent before can still arrive. */
  left(node: string, boot: number, now: Instant): void {
    const known = this.#known.get(node);
    if (known === undefined || boot < known.boot) return;
    known.boot = boot + 1;
    known.hasLeft = true;
    this.#set(known, "away", now);
  }

  /** The node's speaker has sent nothing for long, but its kernel answers. */
  wentAway(node: string, now: Instant): void {
    const known = this.#known.get(node);
    if (known?.state === "alive") this.#set(known, "away", now);
  }

  died(node: string, now: Instant): void {
    const known = this.#known.get(node);
    if (known === undefined) return;
    known.provenBy = this.#question + 1;
    this.#set(known, "dead", now);
  }

  /**
   * Some of the nodes without a running speaker, in turn. So nodes find each other again soon after
   * a split, however many they are.
   */
  nextAbsent(): string[] {
    const absent = [...this.#known.values()].filter(({ state }) => state !== "alive");
    const next = absent.slice(0, Math.ceil(absent.length / ASK_IN_TURNS));
    for (const known of next) {
      this.#known.delete(known.node);
      this.#known.set(known.node, known);
    }
    return next.map(({ node }) => node);
  }

  /** The number of a new question. */
  askAgain(): number {
    this.#question += 1;
    return this.#question;
  }

  /** There are nodes without a running speaker. */
  get hasAbsent(): boolean {
    for (const { state } of this.#known.values()) if (state !== "alive") return true;
    return false;
  }

  addressOf(node: string): string | undefined {
    return this.#known.get(node)?.address;
  }

  latestBoot(node: string): number {
    return this.#known.get(node)?.boot ?? 0;
  }

  stateOf(node: string): PeerState | undefined {
    return this.#known.get(node)?.state;
  }

  /** The nodes whose speakers run. */
  alive(): string[] {
    return this.members().flatMap(({ node, state }) => (state === "alive" ? [node] : []));
  }

  members(): { readonly node: string; readonly state: PeerState }[] {
    return [...this.#known.values()].map(({ node, state }) => ({ node, state }));
  }

  /**
   * The nodes that detection watches. A node without a speaker is included, because its addresses
   * must move when it dies.
   */
  watched(): WatchedPeer[] {
    return [...this.#known.values()].flatMap(({ node, address, state }) =>
      state === "dead" ? [] : [{ node, address, isLive: state === "alive" }],
    );
  }

  /**
   * The nodes that count for a majority: this one, and all others except those whose speaker has
   * stopped. A dead node counts while its pod is listed, or if there is no list. Otherwise, nodes
   * that are cut off would forget the others and look like a majority.
   */
  majorityNodes(): string[] {
    const counting = [...this.#known.values()].filter(
      ({ state, isListed, hasLeft }) =>
        !hasLeft && (isListed || !this.#hasList || state === "alive"),
    );
    return [this.#node, ...counting.map(({ node }) => node)];
  }

  #add(node: string, address: string, now: Instant): Known | undefined {
    if (node === this.#node || this.#known.size >= MAX_PEERS) return undefined;
    const known: Known = {
      node,
      address,
      isListed: false,
      state: "away",
      hasLeft: false,
      boot: 0,
      since: now,
      provenBy: 0,
    };
    this.#known.set(node, known);
    return known;
  }

  #set(known: Known, state: PeerState, now: Instant): void {
    if (known.state === state) return;
    known.state = state;
    known.since = now;
  }
}
