/** Ways in which real networks treat ARP differently from a plain switch. They can be combined. */

import { hostOfMac, macOf } from "./events.ts";
import type { HostId } from "./links.ts";

/** The switch's and the hosts' deviations from plain ARP. By default, there are none. */
export class ArpBehavior {
  /** The switch answers broadcast requests from its table, and doesn't pass them on (EVPN). */
  suppressesArp = false;
  /** The switch drops ARP replies that name another MAC address than their sender's. */
  filtersSpoofing = false;
  /** Hosts that answer for every address, as routers with local proxy ARP do. */
  readonly proxies = new Set<HostId>();
  /** Hosts whose kernels answer for every IPv4 VIP, as with IPVS without strictARP. */
  readonly kernelsAnswer = new Set<HostId>();
  /** Hosts whose frames arrive with another MAC address, as behind a Wi-Fi bridge or a bond. */
  readonly rewrittenMacs = new Map<HostId, string>();
  /** The addresses that each host answers for without Herald, as MetalLB or a printer does. */
  readonly foreignIps = new Map<HostId, Set<string>>();
  /** When something other than a speaker last announced each address. */
  readonly forgedAt = new Map<string, number>();
  /** Hosts that answer ARP for their addresses, but neither ping nor TCP. */
  readonly dropsPing = new Set<HostId>();
  /** The MAC address that the switch has learned for each IP address. Entries never expire. */
  readonly #table = new Map<string, string>();

  /** Whether only speakers answer ARP requests for VIPs. */
  get isPlain(): boolean {
    const { proxies, kernelsAnswer, foreignIps } = this;
    return !this.suppressesArp && proxies.size + kernelsAnswer.size + foreignIps.size === 0;
  }

  /**
   * The MAC address that receivers see in an ARP frame in which the host `from` has written `mac`.
   * Undefined if the switch drops the frame as spoofed.
   */
  visibleMac(from: HostId, mac: string): string | undefined {
    if (mac === macOf(from)) return this.rewrittenMacs.get(from) ?? mac;
    return this.filtersSpoofing ? undefined : mac;
  }

  /** Records a gratuitous ARP in the switch's table. */
  learn(address: string, mac: string): void {
    this.#table.set(address, mac);
  }

  /**
   * The MAC address with which the switch itself answers an ARP request. Undefined if it passes the
   * request on.
   */
  replyOfSwitch(address: string): string | undefined {
    return this.suppressesArp ? this.#table.get(address) : undefined;
  }

  /** Whether the host replies to a request by itself, whatever its speaker does. */
  replies(host: HostId, address: string): boolean {
    return this.proxies.has(host) || this.#has(host, address);
  }

  answersPing(host: HostId, address: string): boolean {
    return this.#has(host, address) && !this.dropsPing.has(host);
  }

  /** The host that receives frames to this MAC address. */
  hostOf(mac: string): HostId {
    const [rewritten] = [...this.rewrittenMacs].find(([, shown]) => shown === mac) ?? [];
    return rewritten ?? hostOfMac(mac);
  }

  #has(host: HostId, address: string): boolean {
    const isKernels = this.kernelsAnswer.has(host) && !address.includes(":");
    return isKernels || this.foreignIps.get(host)?.has(address) === true;
  }
}
