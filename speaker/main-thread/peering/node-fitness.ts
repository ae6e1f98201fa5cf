/**
 * Decides whether this node is unfit to forward traffic, and should send only backup routes. A
 * wrong verdict withholds no route, but each change makes routers rehash connections.
 */
import type { Change } from "../../../lib/kube/informer.ts";
import type { CachedNode } from "../../../lib/kube/strip.ts";
import { isNotReady } from "../../../lib/placement/object-info.ts";
import type { Clock, Timer } from "../../../lib/runtime/clock.ts";
import type { Logger } from "../../../lib/runtime/log.ts";
import type { ForwardingWait } from "../../both-threads/forwarding-wait.ts";
import { READINESS_DELAY_MS } from "../../election/timing.ts";
import { type Instant, LONG_AGO } from "../../state-machine/machine.ts";

/** A speaker that starts within this time after the kernel is part of the node's boot. */
const BOOT_MS = 300_000;
/** The longest wait for kube-proxy after a boot. The node may have another data plane. */
const KUBE_PROXY_WITHIN_MS = 30_000;
/** Time between two checks, while this node boots or is NotReady. */
const CHECK_MS = 500;

const MESSAGES = {
  NotReady:
    "This node sends backup routes, because it's NotReady while another one is Ready. " +
    "Check its kubelet",
  Booting:
    "This node has booted, and sends backup routes until kube-proxy has rules, " +
    `for at most ${KUBE_PROXY_WITHIN_MS / 1000} s`,
  Fit: "This node sends its usual routes again",
} as const;

type Verdict = keyof typeof MESSAGES;

export interface NodeFitnessOptions {
  readonly node: string;
  readonly clock: Clock;
  readonly log: Logger;
  readonly forwarding: Pick<ForwardingWait, "hasKubeProxy">;
  /** For how long the kernel had been running when this speaker started. */
  readonly uptimeMs: number;
  /** Whether a node is configured to advertise routes. */
  readonly advertises: (node: string) => boolean;
  /** Called when `isUnfit` has changed. */
  readonly onChange: () => void;
}

export class NodeFitness {
  readonly #options: NodeFitnessOptions;
  /** The condition Ready of each Node, and since when it has had this value. */
  readonly #nodes = new Map<string, { readonly isReady: boolean; readonly since: Instant }>();
  #isRunning = false;
  #bootEndsAt: Instant = LONG_AGO;
  #verdict: Verdict = "Fit";
  #timer: Timer | undefined;

  constructor(options: NodeFitnessOptions) {
    this.#options = options;
  }

  get isUnfit(): boolean {
    return this.#verdict !== "Fit";
  }

  /** Call it once, when all Nodes are known. */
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

  nodeChanged({ kind, object }: Pick<Change<CachedNode>, "kind" | "object">): void {
    const { name } = object.metadata;
    const isReady = !isNotReady(object);
    if (kind === "deleted") {
      this.#nodes.delete(name);
    } else if (this.#nodes.get(name)?.isReady !== isReady) {
      // What a new speaker finds counts at once, so that a restart doesn't change the routes.
      const since = this.#isRunning ? this.#options.clock.now() : LONG_AGO;
      this.#nodes.set(name, { isReady, since });
      if (this.#isRunning && name === this.#options.node) this.#check();
    }
  }

  #check(): void {
    const { node, clock, log, forwarding, advertises, onChange } = this.#options;
    const now = clock.now();
    if (now < this.#bootEndsAt && forwarding.hasKubeProxy()) this.#bootEndsAt = now;

    const mayChange = now < this.#bootEndsAt || this.#nodes.get(node)?.isReady === false;
    this.#timer?.cancel();
    if (mayChange) this.#timer = clock.after(CHECK_MS, () => this.#check());

    const verdict = this.#judge(now);
    if (verdict === this.#verdict) return;
    this.#verdict = verdict;
    if (advertises(node)) log.info("bgpBackupRoutes", { msg: MESSAGES[verdict], reason: verdict });
    onChange();
  }

  #judge(now: Instant): Verdict {
    const { node, advertises } = this.#options;
    if (now < this.#bootEndsAt) return "Booting";
    if (this.#lastingState(node, now) !== "NotReady") return "Fit";

    const canTakeOver = (other: string): boolean =>
      this.#lastingState(other, now) === "Ready" && advertises(other);
    return this.#nodes.keys().some(canTakeOver) ? "NotReady" : "Fit";
  }

  /**
   * Undefined after a recent change. So a Node that flaps changes no route, and after an outage of
   * the control plane, the first Node that recovers doesn't get all traffic.
   */
  #lastingState(node: string, now: Instant): "Ready" | "NotReady" | undefined {
    const state = this.#nodes.get(node);
    if (state === undefined || now < state.since + READINESS_DELAY_MS) return undefined;
    return state.isReady ? "Ready" : "NotReady";
  }
}
