/**
 * Decides when this node can announce an address that it has taken: as soon as the node forwards
 * the Service's traffic. kube-proxy needs up to two seconds for the rules of a new Service. If a
 * client's first packet arrives before the rules exist, the kernel also misroutes all later packets
 * of that connection. The connection then fails, but only after many seconds.
 *
 * The forwarding probe sees only kube-proxy's rules. With another data plane, the probe fails
 * although the node forwards. So addresses wait only on a node that has such rules, and only as
 * long as waiting helps.
 */

import { familyOf } from "../../lib/net/ip-address.ts";
import type { ClientSample } from "../../lib/placement/eligibility.ts";
import { HANDOVER_MS } from "../election/timing.ts";
import type { ClientConnection } from "../linux/probes/forwarding-probe.ts";
import { type Instant, isDue } from "../state-machine/machine.ts";

/** Time between two forwarding probes of the addresses that wait. */
export const PROBE_INTERVAL_MS = 20;
/** After this time, the address is announced anyway. */
export const MAX_FORWARDING_WAIT_MS = HANDOVER_MS;
/**
 * kube-proxy writes the rules of many Services at once. So after this many failed probes, the
 * remaining addresses would probably fail too, and wait for the next round.
 */
const MAX_FAILED_PROBES = 8;
/**
 * After this many timeouts in a row, addresses no longer wait. Such timeouts happen on a node with
 * the leftover rules of a removed kube-proxy. Addresses that wait at the same time count as one
 * timeout.
 */
const MAX_TIMEOUTS = 2;
/** Addresses for documentation, which no client has (RFC 5737, RFC 3849). */
const ANY_CLIENT = { IPv4: "192.0.2.1", IPv6: "2001:db8::1" } as const;

const CHECK_KUBE_PROXY = "Check kube-proxy on this node, unless you have replaced it";
const STOPS_WAITING =
  "This node no longer waits for kube-proxy, until it sees a new rule. " +
  "If you have replaced kube-proxy, for example with Cilium, you don't need to do anything. " +
  "Otherwise, check kube-proxy on this node";

export interface ForwardingWaitSystem {
  /** Whether this node forwards such a connection. False if the probe can't find out. */
  isForwarded(connection: ClientConnection): boolean;
}

/** The cluster IP and the port of the Service `kubernetes`. */
export interface ApiService {
  readonly address: string;
  readonly port: number;
}

/** An address whose wait is over. */
export interface FinishedWait {
  readonly address: string;
  /** For the log, if the wait timed out. */
  readonly warning?: string;
}

interface Probed {
  readonly connection: ClientConnection;
  readonly until: Instant;
  /** The number of timeouts in a row when the probes began. */
  readonly timeoutsBefore: number;
}

export class ForwardingWait {
  /**
   * Every cluster has this Service. If the probe fails for it, there is no kube-proxy here, and
   * nothing to wait for.
   */
  apiService: ApiService | undefined;
  readonly #system: ForwardingWaitSystem;
  /** Includes addresses that don't wait. Their probes show whether waiting would help again. */
  readonly #probed = new Map<string, Probed>();
  #probeAt: Instant | undefined;
  /** Timeouts since kube-proxy was last seen to add a rule. */
  #timeouts = 0;

  constructor(system: ForwardingWaitSystem) {
    this.#system = system;
  }

  /** This node has taken the address. Ask `isWaiting` afterwards whether the address must wait. */
  begin(address: string, sample: ClientSample, now: Instant): void {
    const connection = connectionTo(address, sample);
    if (this.#system.isForwarded(connection) || !this.hasKubeProxy()) return;
    const until = now + MAX_FORWARDING_WAIT_MS;
    this.#probed.set(address, { connection, until, timeoutsBefore: this.#timeouts });
    this.#probeAt ??= now + PROBE_INTERVAL_MS;
  }

  isWaiting(address: string): boolean {
    const probed = this.#probed.get(address);
    return probed !== undefined && probed.timeoutsBefore < MAX_TIMEOUTS;
  }

  /** This node has lost the address. */
  end(address: string): void {
    this.#probed.delete(address);
  }

  /** Probes again, and returns the addresses whose wait is over. */
  timeout(now: Instant): FinishedWait[] {
    if (!isDue(this.#probeAt, now)) return [];
    const forwarded = this.#probeBatch();
    if (forwarded.size > 0) this.#timeouts = 0;
    const finished: FinishedWait[] = [];
    for (const [address, probed] of this.#probed) {
      const isForwarded = forwarded.has(address);
      if (!isForwarded && !isDue(probed.until, now)) continue;
      if (this.isWaiting(address)) {
        finished.push(isForwarded ? { address } : this.#timeOut(address, probed));
      }
      this.#probed.delete(address);
    }
    this.#probeAt = this.#probed.size === 0 ? undefined : now + PROBE_INTERVAL_MS;
    return finished;
  }

  nextTimeout(): Instant | undefined {
    return this.#probeAt;
  }

  /** Returns the addresses that this node has begun to forward. */
  #probeBatch(): Set<string> {
    const forwarded = new Set<string>();
    let failures = 0;
    // A copy, because the loop moves entries to the end.
    const all = [...this.#probed];
    for (const [address, probed] of all) {
      if (failures === MAX_FAILED_PROBES) break;
      if (this.#system.isForwarded(probed.connection)) {
        forwarded.add(address);
        continue;
      }
      failures += 1;
      // Move the address to the end, so that the next round probes the other addresses first.
      this.#probed.delete(address);
      this.#probed.set(address, probed);
    }
    return forwarded;
  }

  #timeOut(address: string, { timeoutsBefore }: Probed): FinishedWait {
    const counts = timeoutsBefore === this.#timeouts;
    if (counts) this.#timeouts += 1;
    const what =
      `kube-proxy has no rule for ${address} after ${MAX_FORWARDING_WAIT_MS / 1000} s, ` +
      "so this node announces it anyway.";
    const next = counts && this.#timeouts === MAX_TIMEOUTS ? STOPS_WAITING : CHECK_KUBE_PROXY;
    return { address, warning: `${what} ${next}` };
  }

  /** Whether this node has rules of kube-proxy. */
  hasKubeProxy(): boolean {
    if (this.apiService === undefined) return false;
    const { address, port } = this.apiService;
    return this.#system.isForwarded(connectionTo(address, { protocol: "TCP", port, clients: [] }));
  }
}

/** A connection to the address from a client that may use the Service. */
function connectionTo(
  address: string,
  { protocol, port, clients }: ClientSample,
): ClientConnection {
  const family = familyOf(address);
  const from = clients.find((client) => familyOf(client) === family) ?? ANY_CLIENT[family];
  return { protocol, from, address, port };
}
