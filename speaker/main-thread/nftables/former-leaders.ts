/**
 * For each VIP, the other nodes that may still have connections to the VIP. Every node keeps these
 * entries for every VIP, even if it isn't the leader. So when a VIP moves to this node, the entry
 * for the former leader is already in the kernel, and the move never waits for nftables.
 */
export class FormerLeaders {
  /** By VIP: the last leader other than this node. On a backup, this is the present leader. */
  readonly latest = new Map<string, string>();
  /** By VIP: the node that led it just before this node last became its leader. */
  readonly predecessor = new Map<string, string>();
  /** The VIPs that this node leads. */
  readonly led = new Set<string>();

  /**
   * Records that a ServiceL2Status names another node as the leader. The object can be out of date,
   * so it's ignored while the election says that this node leads.
   */
  reported(vip: string, node: string): void {
    if (!this.led.has(vip)) this.latest.set(vip, node);
  }

  /**
   * Records that this node has become the leader of the VIP.
   *
   * @param previous the former leader, if the election knows it
   */
  gained(vip: string, previous: string | undefined): void {
    if (this.led.has(vip)) return;
    this.led.add(vip);
    const former = previous ?? this.latest.get(vip);
    if (former === undefined) return;
    this.latest.set(vip, former);
    this.predecessor.set(vip, former);
  }

  /** Records that this node no longer leads the VIP. */
  lost(vip: string): void {
    this.led.delete(vip);
  }

  /** Forgets the entries for which `isValid` returns false. */
  keep(isValid: (vip: string, node: string) => boolean): void {
    for (const entries of [this.latest, this.predecessor]) {
      for (const [vip, node] of entries) {
        if (!isValid(vip, node)) entries.delete(vip);
      }
    }
  }
}
