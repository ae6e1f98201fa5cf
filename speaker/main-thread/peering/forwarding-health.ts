/**
 * Decides whether this node probably can't forward traffic. It then sends all its BGP routes as
 * backup routes, which routers use only if no other node has a better one. There are two reasons:
 *
 * - `Booting`: the node has just booted, and kube-proxy has no rules yet.
 * - `NotReady`: the Node is NotReady, it has lost kube-proxy or the API server so that its rules go
 *   stale, and another node can take the traffic.
 *
 * A wrong decision withholds no route, but each change makes routers rehash connections. That's why
 * NotReady alone isn't enough, just as in layer 2 mode.
 */
import type { Informer } from "../../../lib/kube/informer.ts";
import type { CachedNode } from "../../../lib/kube/strip.ts";
import { isNotReady } from "../../../lib/placement/object-info.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { BackupReason } from "../../../lib/status/speaker-status.ts";
import type { ForwardingWait } from "../../both-threads/forwarding-wait.ts";
import { READINESS_DELAY_MS } from "../../election/timing.ts";
import { type Instant, isDue, LONG_AGO } from "../../state-machine/machine.ts";

/**
 * A speaker that starts within this time after the kernel is part of the node's boot. With less, a
 * node that boots slowly attracts traffic before kube-proxy is ready. With more, a mere restart of
 * the speaker more often counts as a boot.
 */
const BOOT_MS = 300_000;
/**
 * The longest wait for kube-proxy after a boot. A node with another data plane sends backup routes
 * for all of this time. With less time, a node with a slow kube-proxy gets traffic too early.
 */
const KUBE_PROXY_WITHIN_MS = 30_000;
/**
 * Time between two checks, while this node boots, is NotReady, or sends backup routes. The routes
 * follow a change of kube-proxy's health up to this much later.
 */
const CHECK_MS = 500;

const MESSAGES = {
  NotReady:
    "This node sends backup routes, because it's NotReady, and has lost kube-proxy or the " +
    "API server. Check its kubelet and kube-proxy",
  Booting:
    "This node has booted, and sends backup routes until kube-proxy has rules, " +
    `for at most ${KUBE_PROXY_WITHIN_MS / 1000} s`,
  Fit: "This node sends its usual routes again",
} as const;

/** The dependencies of `ForwardingHealth`. */
export interface ForwardingHealthOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly nodes: Pick<Informer<CachedNode>, "get" | "list">;
  readonly forwarding: Pick<ForwardingWait, "hasKubeProxy">;
  /** For how long the kernel had been running when this speaker started. */
  readonly uptimeMs: number;
  /** Whether a node is configured to advertise routes. */
  readonly advertises: (node: string) => boolean;
  /** Whether a node's speaker, which can be this one, has lost kube-proxy or the API server. */
  readonly hasStaleRules: (node: string) => boolean;
  /** Called when `reason` has changed. */
  readonly onChange: () => void;
}

/** Tracks whether this node can forward traffic, or should send only backup routes. */
export class ForwardingHealth {
  readonly #options: ForwardingHealthOptions;
  #bootEndsAt: Instant = LONG_AGO;
  /** The result of `#isUnhealthyNow`, debounced by `READINESS_DELAY_MS`. */
  #isUnhealthy = false;
  /** When `#isUnhealthy` changes. Undefined while it agrees with `#isUnhealthyNow`. */
  #changesAt: Instant | undefined;
  #reason: BackupReason | undefined;
  #isRunning = false;
  #timer: Timer | undefined;

  constructor(options: ForwardingHealthOptions) {
    this.#options = options;
  }

  /** Why this node sends backup routes. Undefined while it sends its usual routes. */
  get reason(): BackupReason | undefined {
    return this.#reason;
  }

  /** Starts the checks. Call it once, when all Nodes are known. */
  start(): void {
    const { clock, uptimeMs } = this.#options;
    if (uptimeMs < BOOT_MS) this.#bootEndsAt = clock.now() + KUBE_PROXY_WITHIN_MS;
    this.#isRunning = true;
    this.#check();
  }

  stop(): void {
    this.#isRunning = false;
    this.#timer?.cancel();
  }

  /** Checks again if the Node that has changed is this speaker's own. */
  nodeChanged({ metadata }: CachedNode): void {
    if (this.#isRunning && metadata.name === this.#options.node) this.#check();
  }

  #check(): void {
    const { node, clock, log, forwarding, advertises, onChange } = this.#options;
    const now = clock.now();
    if (now < this.#bootEndsAt && forwarding.hasKubeProxy()) this.#bootEndsAt = now;
    this.#debounce(this.#isUnhealthyNow(), now);

    let reason: BackupReason | undefined;
    if (now < this.#bootEndsAt) reason = "Booting";
    else if (this.#isUnhealthy) reason = "NotReady";

    this.#timer?.cancel();
    const mayChange = reason !== undefined || this.#isNotReady;
    if (mayChange) this.#timer = clock.after(CHECK_MS, () => this.#check());

    if (reason === this.#reason) return;
    this.#reason = reason;
    const state = reason ?? "Fit";
    if (advertises(node)) log.info("bgpBackupRoutes", { msg: MESSAGES[state], reason: state });
    onChange();
  }

  /**
   * Updates `#isUnhealthy` once a change has lasted for `READINESS_DELAY_MS`, in both directions.
   * So a Node that flaps changes no route, and after an outage of the control plane, the first Node
   * that recovers doesn't get all traffic.
   */
  #debounce(isUnhealthyNow: boolean, now: Instant): void {
    if (isDue(this.#changesAt, now)) this.#isUnhealthy = isUnhealthyNow;
    if (isUnhealthyNow === this.#isUnhealthy) this.#changesAt = undefined;
    else this.#changesAt ??= now + READINESS_DELAY_MS;
  }

  #isUnhealthyNow(): boolean {
    const { node, nodes, advertises, hasStaleRules } = this.#options;
    const canTakeOver = (other: CachedNode): boolean => {
      const { name } = other.metadata;
      return !isNotReady(other) && !hasStaleRules(name) && advertises(name);
    };
    if (!this.#isNotReady || !hasStaleRules(node)) return false;
    // Stay unhealthy even if the other nodes fail later. They then send backup routes too, and
    // returning to the usual routes would only cause another rehash.
    return this.#isUnhealthy || nodes.list().some(canTakeOver);
  }

  get #isNotReady(): boolean {
    const own = this.#options.nodes.get(this.#options.node);
    return own !== undefined && isNotReady(own);
  }
}
