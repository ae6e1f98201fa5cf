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
import type { ClientSample } from "../../lib/placement/client-sample.ts";
import { HANDOVER_MS } from "../election/timing.ts";
import type { ClientConnection } from "../linux/probes/forwarding-probe.ts";
import { type Instant, isDue, isWithin } from "../state-machine/machine.ts";

/**
 * Time between two forwarding probes of an address that waits. A longer time delays the
 * announcement after kube-proxy has written its rule, and a shorter one costs more CPU time.
 */
export const PROBE_INTERVAL_MS = 20;
/**
 * The longest time that an address waits for kube-proxy's rule. The node then announces it anyway.
 * It equals the time limit of a handover, in which the successor waits for the same rule.
 */
export const MAX_FORWARDING_WAIT_MS = HANDOVER_MS;
/**
 * The number of failed probes that ends a batch of probes. kube-proxy writes the rules of many
 * Services at once, so the remaining addresses would probably fail too. They are probed first in
 * the next batch.
 */
const MAX_FAILED_PROBES = 8;
/**
 * The number of timeouts in a row after which addresses no longer wait. Such timeouts happen on a
 * node with the leftover rules of a removed kube-proxy. Addresses that wait at the same time count
 * as one timeout.
 */
const MAX_TIMEOUTS = 2;
/**
 * The source address of a probe if the Service admits all clients. These addresses are reserved for
 * documentation (RFC 5737, RFC 3849), so no real client has them.
 */
const ANY_CLIENT = { IPv4: "192.0.2.1", IPv6: "2001:db8::1" } as const;

const CHECK_KUBE_PROXY = "Check kube-proxy on this node, unless you have replaced it";
const STOPS_WAITING =
  "This node no longer waits for kube-proxy, until it sees a new rule. " +
  "If you have replaced kube-proxy, for example with Cilium, you don't need to do anything. " +
  "Otherwise, check kube-proxy on this node";

/** The access to the kernel that `ForwardingWait` needs. Tests pass a fake. */
export interface ForwardingWaitSystem {
  /**
   * Runs the forwarding probe: whether kube-proxy's rules on this node would forward a client's
   * connection. Undefined if the probe can't find out.
   */
  isForwarded(connection: ClientConnection): boolean | undefined;
}

/** The cluster IP and the port of the Service `kubernetes`, which leads to the API server. */
export interface ApiService {
  readonly address: string;
  readonly port: number;
}

/** An address that can be announced now, because kube-proxy has its rule or the wait timed out. */
export interface FinishedWait {
  readonly address: string;
  /** The warning to log if the wait timed out. */
  readonly warning?: string;
}

/** An address for which kube-proxy has no rule yet. */
interface Probed {
  readonly connection: ClientConnection;
  readonly until: Instant;
  /** The number of timeouts in a row when the probes began. */
  readonly timeoutsBefore: number;
}

/**
 * Delays the announcement of addresses until kube-proxy forwards their traffic. It has no timer of
 * its own: call `timeout` at the time that `nextTimeout` returns.
 */
export class ForwardingWait {
  /**
   * The Service `kubernetes`, once it's known. Every cluster has that Service, so if the probe
   * fails for it, this node has no kube-proxy, and there is nothing to wait for.
   */
  apiService: ApiService | undefined;
  readonly #system: ForwardingWaitSystem;
  /**
   * The addresses that are being probed. After `MAX_TIMEOUTS`, addresses are announced at once but
   * are still probed, because a new rule shows that waiting would help again.
   */
  readonly #probed = new Map<string, Probed>();
  #probeAt: Instant | undefined;
  /** When a probe last found no rule of kube-proxy on this node. */
  #lackedKubeProxyAt: Instant | undefined;
  /** Timeouts since kube-proxy was last seen to add a rule. */
  #timeouts = 0;

  constructor(system: ForwardingWaitSystem) {
    this.#system = system;
  }

  /**
   * Starts to probe an address that this node has just taken, unless its traffic is already
   * forwarded or the node has no kube-proxy. `isWaiting` then says whether to delay the
   * announcement.
   */
  begin(address: string, sample: ClientSample, now: Instant): void {
    // Thousands of addresses can begin at once, and kube-proxy doesn't appear among them.
    if (isWithin(PROBE_INTERVAL_MS, this.#lackedKubeProxyAt, now)) return;
    const connection = connectionTo(address, sample);
    if (this.#system.isForwarded(connection)) return;
    if (!this.hasKubeProxy()) {
      if (this.apiService !== undefined) this.#lackedKubeProxyAt = now;
      return;
    }
    const until = now + MAX_FORWARDING_WAIT_MS;
    this.#probed.set(address, { connection, until, timeoutsBefore: this.#timeouts });
    this.#probeAt ??= now + PROBE_INTERVAL_MS;
  }

  /** Whether the announcement of the address must still wait for kube-proxy. */
  isWaiting(address: string): boolean {
    const probed = this.#probed.get(address);
    return probed !== undefined && probed.timeoutsBefore < MAX_TIMEOUTS;
  }

  /** Stops probing an address that this node has lost. */
  end(address: string): void {
    this.#probed.delete(address);
  }

  /** Runs the next probes if they are due, and returns the addresses whose wait is over. */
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

  /** When the next probes are due. Undefined if no address is being probed. */
  nextTimeout(): Instant | undefined {
    return this.#probeAt;
  }

  /** Probes one batch of addresses, and returns those that this node has begun to forward. */
  #probeBatch(): Set<string> {
    const forwarded = new Set<string>();
    let failures = 0;
    // Iterate over a copy, because the loop moves entries to the end of the map.
    const all = [...this.#probed];
    for (const [address, probed] of all) {
      if (failures === MAX_FAILED_PROBES) break;
      if (this.#system.isForwarded(probed.connection)) {
        forwarded.add(address);
        continue;
      }
      failures += 1;
      // Move the address to the end, so that the next batch probes the other addresses first.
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

  /** Whether this node has rules of kube-proxy. Undefined if the probe can't find out. */
  hasKubeProxy(): boolean | undefined {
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
