/**
 * Decides when this node can announce an address that it has taken: when it forwards the Service's
 * traffic. kube-proxy needs up to two seconds for the rules of a new Service. If a client's first
 * packet comes earlier, the kernel also misroutes everything that the client sends after it on this
 * connection. So the connection fails after many seconds.
 */

import type { ClientSample } from "../../lib/placement/eligibility.ts";
import type { ClientConnection } from "../linux/probes/forwarding-probe.ts";
import { type Instant, isDue } from "../machine.ts";

/** Time between two forwarding probes of the addresses that wait. */
export const PROBE_INTERVAL_MS = 20;
/** After this time, the address is announced anyway. */
export const WAIT_AT_MOST_MS = 3_000;
/**
 * kube-proxy writes the rules of many Services at once. So after this many failed probes, the
 * others wait for the next round.
 */
const MAX_FAILED_PROBES = 8;
/** Addresses for documentation, which no client has (RFC 5737, RFC 3849). */
const ANY_CLIENT = { IPv4: "192.0.2.1", IPv6: "2001:db8::1" } as const;

export interface ForwardingWaitSystem {
  /** Whether this node forwards such a connection. False if that can't be found out. */
  isForwarded(connection: ClientConnection): boolean;
  /**
   * The API server's Service. This speaker uses it, so the node forwards it. If `isForwarded`
   * denies that, then there is no kube-proxy here, and nothing to wait for. Undefined outside of a
   * pod.
   */
  readonly apiServer: { readonly address: string; readonly port: number } | undefined;
}

/** Kubernetes gives every pod the address of the API server's Service. */
export function apiServerOf({
  KUBERNETES_SERVICE_HOST: address,
  KUBERNETES_SERVICE_PORT: port,
}: Readonly<Record<string, string | undefined>>): ForwardingWaitSystem["apiServer"] {
  return address === undefined ? undefined : { address, port: Number(port) || 443 };
}

/** An address whose wait is over. `isForwarded` is false if the wait timed out. */
export interface Released {
  readonly address: string;
  readonly isForwarded: boolean;
}

interface Waiting {
  readonly connection: ClientConnection;
  readonly until: Instant;
}

export class ForwardingWait {
  readonly #system: ForwardingWaitSystem;
  readonly #waiting = new Map<string, Waiting>();
  #probeAt: Instant | undefined;

  constructor(system: ForwardingWaitSystem) {
    this.#system = system;
  }

  /** This node has taken the address. It must wait if `isWaiting` is true afterwards. */
  begin(address: string, sample: ClientSample, now: Instant): void {
    const connection = connectionTo(address, sample);
    if (this.#system.isForwarded(connection) || !this.#hasKubeProxy()) return;
    this.#waiting.set(address, { connection, until: now + WAIT_AT_MOST_MS });
    this.#probeAt ??= now + PROBE_INTERVAL_MS;
  }

  isWaiting(address: string): boolean {
    return this.#waiting.has(address);
  }

  /** This node has lost the address. */
  end(address: string): void {
    this.#waiting.delete(address);
  }

  /** Probes again, and returns the addresses whose wait is over. */
  timeout(now: Instant): Released[] {
    if (!isDue(this.#probeAt, now)) return [];
    const over: Released[] = [];
    let refusals = 0;
    // A copy, because the loop moves entries to the end.
    const all = [...this.#waiting];
    for (const [address, waiting] of all) {
      const isProbed = refusals < MAX_FAILED_PROBES;
      const isForwarded = isProbed && this.#system.isForwarded(waiting.connection);
      if (isProbed && !isForwarded) refusals += 1;
      if (isForwarded || isDue(waiting.until, now)) {
        this.#waiting.delete(address);
        over.push({ address, isForwarded });
      } else if (isProbed) {
        // Move it to the end, so that the next round probes the others first.
        this.#waiting.delete(address);
        this.#waiting.set(address, waiting);
      }
    }
    this.#probeAt = this.#waiting.size === 0 ? undefined : now + PROBE_INTERVAL_MS;
    return over;
  }

  nextTimeout(): Instant | undefined {
    return this.#probeAt;
  }

  #hasKubeProxy(): boolean {
    const { apiServer, isForwarded } = this.#system;
    if (apiServer === undefined) return false;
    const sample: ClientSample = { protocol: "TCP", port: apiServer.port, clients: [] };
    return isForwarded(connectionTo(apiServer.address, sample));
  }
}

/** A connection to the address from a client that may use the Service. */
function connectionTo(
  address: string,
  { protocol, port, clients }: ClientSample,
): ClientConnection {
  const isIpv6 = address.includes(":");
  const from =
    clients.find((client) => client.includes(":") === isIpv6) ??
    ANY_CLIENT[isIpv6 ? "IPv6" : "IPv4"];
  return { protocol, from, address, port };
}
