/**
 * Records Kubernetes events about network faults that only speakers can detect: blocked ports, IP
 * address conflicts, and ARP replies from something else than a leader.
 */
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { type EventBody, nodes, type Service, services } from "../../lib/kube/objects.ts";
import { ADDRESS_CONFLICT, describeConflict } from "../../lib/placement/address-conflict.ts";
import type { Clock, Timer } from "../../lib/runtime/clock.ts";
import type { InUse } from "../election/election-protocol.ts";
import type { FromPacketThread } from "../io/packet/thread-protocol.ts";

/**
 * The packet thread reports all nodes within this time, so that one event names them
 * (milliseconds).
 */
const SETTLE_MS = 5_000;
/**
 * How often a lasting fault is recorded again, because the API server deletes events after an hour
 * (milliseconds).
 */
export const RECORD_AGAIN_MS = 300_000;
/**
 * After a power failure, all speakers start, and their old pods aren't ready for about this time
 * (milliseconds).
 */
export const STARTS_MS = 60_000;
/** Most faults that are remembered, so that each is recorded once in a while. */
const MAX_FAULTS = 10_000;
/** Most nodes in a message. */
const MAX_NAMES = 5;

export interface NetworkEventsOptions {
  readonly clock: Clock;
  readonly recorder: Pick<EventRecorder, "event">;
  /** Name of this node. */
  readonly node: string;
  /** The Services with this address. */
  readonly servicesOf: (address: string) => readonly Service[];
  /** Whether this speaker knows the other speakers. */
  readonly hasMembership: boolean;
  /** See `SpeakerPods`. */
  readonly mayRun: (node: string) => boolean;
}

/** Lists the first few names, and counts the rest. */
function abbreviate(names: readonly string[]): string {
  const listed = names.slice(0, MAX_NAMES).join(", ");
  return names.length > MAX_NAMES ? `${listed}, and ${names.length - MAX_NAMES} more` : listed;
}

/** Names the likely causes of replies that the election ignores. Without a node: the gateway's. */
function describeUnexpectedReply({ address, mac, node }: InUse): string {
  if (node === undefined) {
    return (
      `The default gateway or a Node without a speaker (${mac}) answers ARP or NDP for ` +
      `${address}. Herald announces the IP anyway. If clients can't connect, turn off proxy ARP ` +
      "on the gateway's interface to this network, or set strictARP: true for kube-proxy in IPVS " +
      "mode."
    );
  }
  return (
    `ARP or NDP replies for ${address} name node ${node} (${mac}), but don't come from its ` +
    "speaker. Herald announces the IP anyway. If kube-proxy runs in IPVS mode, set " +
    `strictARP: true. If the IP is configured on an interface of ${node}, remove it there. ` +
    "If a switch with ARP suppression answers from its cache, you don't need to do anything."
  );
}

export class NetworkEvents {
  readonly #options: NetworkEventsOptions;
  readonly #unreachable = new Set<string>();
  /** When each fault was last recorded. */
  readonly #recordedAt = new Map<string, number>();
  readonly #startedAt: number;
  #hasWarned = false;
  #timer: Timer | undefined;

  constructor(options: NetworkEventsOptions) {
    this.#options = options;
    this.#startedAt = options.clock.now();
  }

  take(message: FromPacketThread): void {
    if (message.kind === "unreachable") this.#reachability(message);
    if (message.kind === "inUse") this.#inUse(message);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #reachability({ node, isUnreachable }: Extract<FromPacketThread, { kind: "unreachable" }>): void {
    if (isUnreachable) this.#unreachable.add(node);
    else this.#unreachable.delete(node);
    this.#recordIn(SETTLE_MS);
  }

  #recordIn(ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(ms, () => this.#record());
  }

  #record(): void {
    const { recorder, node, mayRun } = this.#options;
    const names = [...this.#unreachable].filter(mayRun).sort();
    const about = referenceTo(nodes, { metadata: { name: node } });
    if (names.length > 0) {
      recorder.event(about, {
        type: "Warning",
        reason: "SpeakersUnreachable",
        message:
          `The speaker on ${node} can't reach the speakers on these nodes: ${abbreviate(names)}. ` +
          "Open port 7947 for UDP and TCP between all nodes.",
      });
    } else if (this.#hasWarned) {
      recorder.event(about, {
        type: "Normal",
        reason: "SpeakersReachable",
        message: `The speaker on ${node} can reach all running speakers again.`,
      });
    }
    this.#hasWarned = names.length > 0;
    if (this.#unreachable.size > 0) this.#recordIn(RECORD_AGAIN_MS);
  }

  #inUse(inUse: InUse): void {
    const { address, mac, by, node } = inUse;
    if (by === "cache") {
      // One cause affects all VIPs, so one event per node is enough.
      this.#warn(`reply ${node ?? ""}`, address, {
        reason: "UnexpectedARPReply",
        message: describeUnexpectedReply(inUse),
      });
    } else if (!this.#mayBeOwnNode(inUse)) {
      // The key has no MAC address, because a host can invent any number of them.
      this.#warn(`conflict ${address}`, address, {
        reason: ADDRESS_CONFLICT,
        message: describeConflict({ address, mac }),
      });
    }
  }

  /** If it's a node that can't be reached, "SpeakersUnreachable" says what to do. */
  #mayBeOwnNode({ by, node, unknownPeers }: InUse): boolean {
    const { clock, hasMembership, mayRun } = this.#options;
    if (node !== undefined) return true;
    // Without membership, this is how a speaker finds the leader of its own cluster.
    if (by === "leader" && !hasMembership) return true;
    const isStarting = clock.now() < this.#startedAt + STARTS_MS;
    return unknownPeers.some((peer) => isStarting || mayRun(peer));
  }

  /** Records a warning on the Services of the address, unless the fault was recorded recently. */
  #warn(fault: string, address: string, event: Omit<EventBody, "type">): void {
    const { clock, recorder, servicesOf } = this.#options;
    const recordedAt = this.#recordedAt.get(fault) ?? -Infinity;
    if (clock.now() < recordedAt + RECORD_AGAIN_MS) return;
    if (this.#recordedAt.size >= MAX_FAULTS) this.#recordedAt.clear();
    this.#recordedAt.set(fault, clock.now());
    for (const service of servicesOf(address)) {
      recorder.event(referenceTo(services, service), { type: "Warning", ...event });
    }
  }
}
