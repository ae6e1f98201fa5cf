/**
 * Notices that the node's IP address has changed, for example by DHCP. The election's socket stays
 * bound to the old address, and the kubelet passes the new address only to a new container.
 */
import type { Clock, Timer } from "../../lib/runtime/clock.ts";
import type { Logger } from "../../lib/runtime/log.ts";

/**
 * Time between two checks of the node's IP address. The address counts as lost if two checks in a
 * row miss it, so a shorter time would warn about short losses of the link.
 */
export const CHECK_MS = 15_000;

/** The dependencies of `NodeAddressWatcher`. */
export interface NodeAddressOptions {
  readonly clock: Clock;
  readonly log: Pick<Logger, "warn">;
  /** The address of the election's socket. All addresses are canonical text. */
  readonly bindAddress: string;
  /** The IP address of this speaker's Pod, to which the other speakers send their messages. */
  readonly podAddress: () => string | undefined;
  /** Whether an interface with a carrier has the address. */
  readonly hasAddress: (address: string) => boolean;
}

/**
 * Warns if the node has lost the address of the election's socket, and tells the liveness probe
 * when a restart would give the speaker the new address.
 */
export class NodeAddressWatcher {
  readonly #options: NodeAddressOptions;
  /**
   * Whether the socket's address has ever been the pod's. If not, the user has chosen another
   * address, which a restart wouldn't change.
   */
  #usesPodAddress = false;
  #missedChecks = 0;
  #timer: Timer | undefined;

  constructor(options: NodeAddressOptions) {
    this.#options = options;
  }

  /** Checks the address now, and then every `CHECK_MS` until `stop`. */
  start(): void {
    const { clock, log, bindAddress, hasAddress } = this.#options;
    this.#timer = clock.after(CHECK_MS, () => this.start());
    this.#missedChecks = hasAddress(bindAddress) ? 0 : this.#missedChecks + 1;
    const reason = this.whyRestart();
    if (reason !== undefined) {
      const msg = `The speaker needs a restart, because ${reason}. Its liveness probe fails now`;
      log.warn("nodeAddressChanged", { msg });
    }
    if (reason !== undefined || this.#missedChecks !== 2) return;
    log.warn("nodeAddressLost", {
      msg:
        `Other speakers can't reach this one, because no working interface has ${bindAddress}. ` +
        "If the node has a new IP address, correct the kubelet's --node-ip if you set it, and " +
        "restart the kubelet. The speaker then restarts by itself",
      address: bindAddress,
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /**
   * Why the speaker needs a restart, or undefined if it doesn't. It needs one only when Kubernetes
   * knows the node's new address. Before that, a new speaker couldn't start, while the running one
   * still serves clients.
   */
  whyRestart(): string | undefined {
    const address = this.#newAddress();
    if (address === undefined) return undefined;
    return `the node's IP address has changed from ${this.#options.bindAddress} to ${address}`;
  }

  #newAddress(): string | undefined {
    const { bindAddress, podAddress, hasAddress } = this.#options;
    const address = podAddress();
    if (address === bindAddress) this.#usesPodAddress = true;
    const hasChanged = address !== undefined && address !== bindAddress;
    if (!this.#usesPodAddress || !hasChanged) return undefined;
    return hasAddress(address) ? address : undefined;
  }
}
