/**
 * Leader election of the controller's replicas: connects `lease-machine.ts` to a Lease
 * (coordination.k8s.io). The Lease has no owner: if the garbage collector deleted it while its
 * holder still runs, there would be two leaders (split brain).
 */
import { isConflict, isNotFound, isOutage, undefinedIfNotFound } from "../../lib/kube/client.ts";
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { Informer } from "../../lib/kube/informer.ts";
import { leases, type Lease } from "../../lib/kube/objects.ts";
import { identityOf } from "../../lib/kube/strip.ts";
import { nonEmpty } from "../../lib/non-empty.ts";
import { rfc3339Micros, sleep, type Timer } from "../../lib/runtime/clock.ts";
import {
  LEASE_TIMINGS,
  LeaseMachine,
  type LeaseInput,
  type LeaseOutput,
  type LeaseWrite,
  type ObservedLease,
} from "./lease-machine.ts";

/** The Lease to compete for, this candidate's identity, and the callbacks for the result. */
export interface LeaderElectorOptions extends KubeDependencies {
  /** Name of the Lease. */
  readonly name: string;
  /** Name of this candidate, different for each process. */
  readonly identity: string;
  /**
   * The beginning of the identities of this candidate's earlier processes, if those processes have
   * certainly ended. The wait for their Lease is shorter.
   */
  readonly predecessorPrefix?: string | undefined;
  readonly onStartedLeading: () => void;
  /**
   * Called once per onStartedLeading: the process must not act as the leader any more. After a loss
   * it stays a candidate.
   */
  readonly onStoppedLeading: (reason: "lost" | "released") => void;
  /** Called when another candidate, or this one, has taken the Lease. */
  readonly onNewLeader?: (identity: string) => void;
}

/**
 * Longest wait for the release of the Lease (milliseconds). If the release doesn't get through in
 * this time, the standby must wait for the Lease to expire. A longer wait delays each stop while
 * the API server is down.
 */
const STOP_TIMEOUT_MS = 3_000;

/** Competes for the Lease for this process, and keeps renewing it. Compatible with client-go. */
export class LeaderElector {
  readonly #options: LeaderElectorOptions;
  readonly #machine: LeaseMachine;
  readonly #informer: Informer<Lease>;
  #timer: Timer | undefined;
  #isStarted = false;
  /** The kinds of request whose last attempt failed, and since when they have been refused. */
  readonly #failing = new Map<"read" | "write", number>();
  readonly #stopped = Promise.withResolvers<void>();

  constructor(options: LeaderElectorOptions) {
    this.#options = options;
    this.#machine = new LeaseMachine({ ...options, timings: LEASE_TIMINGS });
    this.#informer = new Informer({
      ...options,
      type: leases,
      fieldSelector: `metadata.name=${options.name}`,
      transform: ({ metadata, spec = {} }) => ({ metadata: identityOf(metadata), spec }),
      onChange: ({ kind, object }) =>
        this.#input({ kind: "changed", lease: kind === "deleted" ? undefined : observed(object) }),
    });
  }

  /** Becomes a candidate. Call it once. */
  start(): void {
    this.#isStarted = true;
    this.#input({ kind: "start" });
    this.#informer.start();
  }

  /**
   * Calls onStoppedLeading if this candidate leads, and releases the Lease. Stop the leader's work
   * first. Never rejects.
   */
  async stop(): Promise<void> {
    if (!this.#isStarted) return;
    this.#input({ kind: "stop" });
    void this.#informer.stop();
    const waiting = new AbortController();
    await Promise.race([
      this.#stopped.promise,
      sleep(this.#options.clock, STOP_TIMEOUT_MS, waiting.signal),
    ]);
    waiting.abort();
    this.#timer?.cancel();
  }

  #input(input: LeaseInput): void {
    const { clock } = this.#options;
    for (const output of this.#machine.handle(input, clock.now())) this.#perform(output);
    this.#timer?.cancel();
    const next = this.#machine.nextTimeout();
    this.#timer = undefined;
    if (next === undefined) return;
    this.#timer = clock.after(next - clock.now(), () => this.#input({ kind: "timeout" }));
  }

  #perform(output: LeaseOutput): void {
    const { onStartedLeading, onStoppedLeading, onNewLeader } = this.#options;
    switch (output.kind) {
      case "read":
        void this.#awaitResponse(output, this.#read());
        break;
      case "write":
        void this.#awaitResponse(output, this.#write(output.write, output.resourceVersion));
        break;
      case "startedLeading":
        onStartedLeading();
        break;
      case "stoppedLeading":
        onStoppedLeading(output.reason);
        break;
      case "newLeader":
        onNewLeader?.(output.identity);
        break;
      case "stopped":
        this.#stopped.resolve();
        break;
    }
  }

  async #awaitResponse(
    output: Extract<LeaseOutput, { request: number }>,
    answer: Promise<Lease | undefined>,
  ): Promise<void> {
    const { kind, request } = output;
    let input: LeaseInput;
    try {
      const lease = await answer;
      this.#failing.delete(kind);
      input = {
        kind: "answered",
        request,
        lease: lease === undefined ? undefined : observed(lease),
      };
    } catch (error) {
      // For a patch, 404 means that the Lease was deleted, which counts as a conflict. For a
      // create, 404 means that the namespace doesn't exist.
      const isPatch = output.kind === "write" && output.resourceVersion !== undefined;
      const conflict = isConflict(error) || (isNotFound(error) && isPatch);
      // Warn about the first failure only. Without a warning, nothing would say why no replica is
      // active.
      const level = conflict || this.#failing.has(kind) ? "debug" : "warn";
      const now = this.#options.clock.now();
      const refusedSince = isOutage(error) ? now : (this.#failing.get(kind) ?? now);
      if (!conflict) this.#failing.set(kind, refusedSince);
      this.#options.log[level]("leaseRequestFailed", {
        msg: `Couldn't ${kind} the Lease, which a replica needs to assign IPs. Retrying`,
        lease: this.#options.name,
        error,
      });
      input = { kind: "failed", request, conflict, refusedMs: now - refusedSince };
    }
    this.#input(input);
  }

  #read(): Promise<Lease | undefined> {
    const { client, namespace, name } = this.#options;
    return client.get(leases, { namespace, name }).catch(undefinedIfNotFound);
  }

  #write(write: LeaseWrite, resourceVersion: string | undefined): Promise<Lease> {
    const { client, clock, namespace, name } = this.#options;
    const now = rfc3339Micros(clock.wallMs());
    const spec = {
      // As in client-go, a released Lease has an empty holder.
      holderIdentity: write.holder ?? "",
      leaseDurationSeconds: Math.max(1, Math.round(write.durationMs / 1000)),
      renewTime: now,
      leaseTransitions: write.transitions,
      ...(write.acquired ? { acquireTime: now } : {}),
    };
    if (resourceVersion === undefined) {
      return client.create(leases, {
        apiVersion: "coordination.k8s.io/v1",
        kind: "Lease",
        metadata: { namespace, name },
        spec,
      });
    }
    return client.patch(leases, { namespace, name }, { metadata: { resourceVersion }, spec });
  }
}

function observed(lease: Lease): ObservedLease {
  const { spec = {}, metadata } = lease;
  return {
    holder: nonEmpty(spec.holderIdentity ?? undefined),
    durationMs: (spec.leaseDurationSeconds ?? 0) * 1000,
    transitions: spec.leaseTransitions ?? 0,
    resourceVersion: metadata.resourceVersion ?? "",
    fingerprint: JSON.stringify([
      metadata.uid,
      spec.holderIdentity,
      spec.renewTime,
      spec.acquireTime,
      spec.leaseDurationSeconds,
      spec.leaseTransitions,
    ]),
  };
}
