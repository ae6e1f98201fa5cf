/**
 * Records Kubernetes events about network faults that only speakers can detect: blocked ports, and
 * IP address conflicts.
 */
import { type EventRecorder, referenceTo } from "../../lib/kube/event-recorder.ts";
import { nodes, type Service, services } from "../../lib/kube/objects.ts";
import { ADDRESS_CONFLICT, describeConflict } from "../../lib/placement/address-conflict.ts";
import type { Clock, Timer } from "../../lib/runtime/clock.ts";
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
/** Most conflicts that are remembered, so that each is recorded once in a while. */
const MAX_CONFLICTS = 10_000;
/** Most nodes in a message. */
const MAX_NAMES = 5;

export interface NetworkEventsOptions {
  readonly clock: Clock;
  readonly recorder: Pick<EventRecorder, "event">;
  /** Name of this node. */
  readonly node: string;
  /** The Services with this address. */
  readonly servicesOf: (address: string) => readonly Service[];
  /** See `SpeakerPods`. */
  readonly mayRun: (node: string) => boolean;
}

/** Lists the first few names, and counts the rest. */
function abbreviate(names: readonly string[]): string {
  const listed = names.slice(0, MAX_NAMES).join(", ");
  return names.length > MAX_NAMES ? `${listed}, and ${names.length - MAX_NAMES} more` : listed;
}

export class NetworkEvents {
  readonly #options: NetworkEventsOptions;
  readonly #unreachable = new Set<string>();
  /** When each conflict was last recorded, by "address mac". */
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

  #inUse(conflict: Extract<FromPacketThread, { kind: "inUse" }>): void {
    const { clock, recorder, servicesOf, mayRun } = this.#options;
    const { address, mac, node, strangers: unknownPeers = [] } = conflict;
    if (mac === undefined) return;
    // The host may be a node that can't be reached. Then "SpeakersUnreachable" says what to do.
    if (node !== undefined) return;
    const isStarting = clock.now() < this.#startedAt + STARTS_MS;
    if (unknownPeers.some((peer) => isStarting || mayRun(peer))) return;
    const key = `${address} ${mac}`;
    const recordedAt = this.#recordedAt.get(key) ?? -Infinity;
    if (clock.now() < recordedAt + RECORD_AGAIN_MS) return;
    if (this.#recordedAt.size >= MAX_CONFLICTS) this.#recordedAt.clear();
    this.#recordedAt.set(key, clock.now());
    const message = describeConflict({ address, mac });
    for (const service of servicesOf(address)) {
      recorder.event(referenceTo(services, service), {
        type: "Warning",
        reason: ADDRESS_CONFLICT,
        message,
      });
    }
  }
}
