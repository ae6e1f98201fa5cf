/**
 * Decides whether this node probably can't forward traffic. It then sends all its BGP routes as
 * backup routes, which routers use only if no other node has a better one. The reasons are:
 *
 * - `Booting`: the node has just booted, and kube-proxy has no rules yet.
 * - `NotReady`: the Node is NotReady, it has lost kube-proxy or the API server so that its rules go
 *   stale, and another node can take the traffic.
 * - `KubeProxyFails`: kube-proxy says that it can't write its rules, and another node's works.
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
import type { KubeProxyState } from "../../election/messages/message.ts";
import { READINESS_DELAY_MS } from "../../election/timing.ts";
import { type Instant, isDue, isWithin, LONG_AGO } from "../../state-machine/machine.ts";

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
 * Time between two checks, while this node boots, is NotReady, has a failing kube-proxy, or sends
 * backup routes. The routes follow a change of kube-proxy's health up to this much later.
 */
const CHECK_MS = 500;
/**
 * A failure of kube-proxy that a speaker finds within this time after its start is probably old,
 * and counts at once. Otherwise, each restart would draw traffic to the broken node for a while.
 * The time must suffice to hear the other speakers.
 */
const START_MS = 3_000;
/**
 * The longest time after the start for which a node with a failing kube-proxy is undecided. With
 * less, it hasn't heard the other speakers yet. With more, the routes that routers have kept after
 * a crash can expire.
 */
const UNDECIDED_MS = 1_000;

const MESSAGES = {
  NotReady:
    "This node sends backup routes, because it's NotReady, and has lost kube-proxy or the " +
    "API server. Check its kubelet and kube-proxy",
  KubeProxyFails:
    "This node sends backup routes, because its kube-proxy can't write its rules. " +
    "Read the log of kube-proxy",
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
  /** What is known about kube-proxy on each node, also on this one. */
  readonly rules: {
    /** Whether the node's speaker has lost kube-proxy or the API server. */
    isStale(node: string): boolean;
    stateOf(node: string): KubeProxyState;
    /** Calls the listener whenever this node's state has changed. */
    listen(listener: (state: KubeProxyState) => void): void;
  };
  /** Called when `reason` or `isUndecided` has changed. */
  readonly onChange: () => void;
}

/** Tracks whether this node can forward traffic, or should send only backup routes. */
export class ForwardingHealth {
  readonly #options: ForwardingHealthOptions;
  #bootEndsAt: Instant = LONG_AGO;
  #startedAt: Instant | undefined;
  /** The result of `#faultNow`, debounced by `READINESS_DELAY_MS`. */
  #fault: BackupReason | undefined;
  /** When `#fault` begins or ends. Undefined while it agrees with `#faultNow`. */
  #changesAt: Instant | undefined;
  #reason: BackupReason | undefined;
  #isUndecided = false;
  #isRunning = false;
  #timer: Timer | undefined;

  constructor(options: ForwardingHealthOptions) {
    this.#options = options;
    options.rules.listen(() => {
      if (this.#isRunning) this.#check();
    });
  }

  /** Why this node sends backup routes. Undefined while it sends its usual routes. */
  get reason(): BackupReason | undefined {
    return this.#reason;
  }

  /**
   * Whether the speaker has just started, and `reason` depends on speakers that it may not have
   * heard yet. Usual routes would replace the backup routes that routers have kept from the
   * previous speaker, and so cut connections twice.
   */
  get isUndecided(): boolean {
    return this.#isUndecided;
  }

  /** Starts the checks. Call it once, when all Nodes are known. */
  start(): void {
    const { clock, uptimeMs } = this.#options;
    if (uptimeMs < BOOT_MS) this.#bootEndsAt = clock.now() + KUBE_PROXY_WITHIN_MS;
    this.#startedAt = clock.now();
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
    this.#debounce(this.#faultNow(), now);
    const reason = now < this.#bootEndsAt ? "Booting" : this.#fault;

    this.#timer?.cancel();
    const mayChange = reason !== undefined || this.#isNotReady || this.#fails;
    if (mayChange) this.#timer = clock.after(CHECK_MS, () => this.#check());

    const wasUndecided = this.#isUndecided;
    this.#isUndecided =
      reason === undefined && this.#fails && isWithin(UNDECIDED_MS, this.#startedAt, now);
    if (reason === this.#reason) {
      if (wasUndecided && !this.#isUndecided) onChange();
      return;
    }
    this.#reason = reason;
    const state = reason ?? "Fit";
    if (advertises(node)) log.info("bgpBackupRoutes", { msg: MESSAGES[state], reason: state });
    onChange();
  }

  /**
   * Updates `#fault` once a change has lasted for `READINESS_DELAY_MS`, in both directions.
   * So a Node that flaps changes no route, and after an outage of the control plane, the first Node
   * that recovers doesn't get all traffic.
   */
  #debounce(faultNow: BackupReason | undefined, now: Instant): void {
    const isOld = faultNow === "KubeProxyFails" && isWithin(START_MS, this.#startedAt, now);
    const agrees = (faultNow === undefined) === (this.#fault === undefined);
    if (agrees || isOld || isDue(this.#changesAt, now)) {
      this.#fault = faultNow;
      this.#changesAt = undefined;
    } else {
      this.#changesAt ??= now + READINESS_DELAY_MS;
    }
  }

  #faultNow(): BackupReason | undefined {
    const { node, nodes, advertises, rules } = this.#options;
    const fails = this.#fails;
    if (!fails && !(this.#isNotReady && rules.isStale(node))) return undefined;
    const canTakeOver = (other: CachedNode): boolean => {
      const { name } = other.metadata;
      // A kube-proxy that fails still has its old rules, which are better than none.
      const isBetter = fails ? rules.stateOf(name) === "works" : rules.stateOf(name) !== "fails";
      return isBetter && !isNotReady(other) && !rules.isStale(name) && advertises(name);
    };
    // Stay unhealthy even if the other nodes fail later. Returning to the usual routes would only
    // cause another rehash.
    if (this.#fault === undefined && !nodes.list().some(canTakeOver)) return undefined;
    return fails ? "KubeProxyFails" : "NotReady";
  }

  get #fails(): boolean {
    return this.#options.rules.stateOf(this.#options.node) === "fails";
  }

  get #isNotReady(): boolean {
    const own = this.#options.nodes.get(this.#options.node);
    return own !== undefined && isNotReady(own);
  }
}
