/**
 * Tells an unreachable node from one that is down: the kubelet of an unreachable node keeps
 * renewing its Lease. Seeing the renewals takes 10 to 20 seconds, so pods are marked as not ready
 * without waiting for this check.
 *
 * A speaker's report about a node with a live kubelet no longer indicates a failure. Such reports
 * go into `status.refutedReports` of the controller's ConfigurationState, for the plugin, the other
 * replica, and the next process. If the node falls silent again, the speakers write new reports,
 * and the check starts over.
 */
import { compareText } from "../../lib/compare-text.ts";
import { CorrectionBackoff } from "../../lib/kube/backoff.ts";
import { isNotFound } from "../../lib/kube/client.ts";
import type { KubeDependencies } from "../../lib/kube/dependencies.ts";
import { Informer } from "../../lib/kube/informer.ts";
import { configurationStates, type CustomResource, leases } from "../../lib/kube/objects.ts";
import { WorkQueue, type WorkResult } from "../../lib/kube/work-queue.ts";
import { CONTROLLER_STATE } from "../../lib/status/contested-services.ts";
import {
  keyOfReport,
  MAX_REPORTS_WITH_LIVE_KUBELET,
  reportsWithLiveKubeletOf,
  type ReportId,
} from "../../lib/status/down-nodes.ts";
import { patchControllerState } from "../status/controller-state.ts";

const LEASE_NAMESPACE = "kube-node-lease";
/**
 * How many different renewal times prove that the kubelet is alive: the one at the start, one that
 * may have been in flight when the node failed, and one more. The times are only counted, so the
 * node's clock may be wrong.
 */
const PROVING_RENEWALS = 3;
/**
 * Number of Leases that are read at the same time. With one, a slow request would delay the checks
 * of all other nodes. More add load on the API server when many nodes are reported.
 */
const CONCURRENCY = 4;
/** Delay before a write, in case another program keeps editing the object (milliseconds). */
const WRITE_MS = 1_000;

/** The dependencies of a `KubeletLeaseCheck`. */
export interface KubeletLeaseCheckOptions extends KubeDependencies {
  /** Called when the kubelet of a reported node has proved to be alive. */
  readonly onKubeletAlive: () => void;
}

interface Observation {
  readonly id: ReportId;
  /** The renewal times that the Lease has shown since the report arrived. */
  readonly renewals: Set<string>;
  isKubeletAlive: boolean;
}

/** Reads the Leases of the nodes that speakers report as down, to find kubelets that still run. */
export class KubeletLeaseCheck {
  readonly #options: KubeletLeaseCheckOptions;
  readonly #reads: WorkQueue;
  readonly #writes: WorkQueue;
  readonly #corrections: CorrectionBackoff;
  /** What the node's Lease has shown since each current report, by `keyOfReport`. */
  #observations = new Map<string, Observation>();
  /**
   * Watches the controller's ConfigurationState, but only while a reported node has a live kubelet.
   * If that object is deleted or edited, the reports must be written again.
   */
  #state: Informer<CustomResource> | undefined;

  constructor(options: KubeletLeaseCheckOptions) {
    this.#options = options;
    this.#reads = new WorkQueue({ ...options, name: "nodeLeases" });
    this.#reads.run((node) => this.#read(node), { concurrency: CONCURRENCY });
    this.#writes = new WorkQueue({ ...options, name: "refutedReports" });
    this.#corrections = new CorrectionBackoff(options.clock, WRITE_MS);
    this.#writes.run(() => this.#publish());
  }

  /** The reports about nodes whose kubelet has kept renewing its Lease: those nodes are up. */
  get reportsWithLiveKubelet(): ReportId[] {
    return [...this.#observations.values()].flatMap((each) => (each.isKubeletAlive ? each.id : []));
  }

  /** Sets the current reports, and forgets what was observed about all other reports. */
  setReports(reports: readonly ReportId[]): void {
    const entries = reports.map(({ node, reporter, since }) => {
      const id = { node, reporter, since };
      const key = keyOfReport(id);
      const fresh = { id, renewals: new Set<string>(), isKubeletAlive: false };
      return [key, this.#observations.get(key) ?? fresh] as const;
    });
    this.#observations = new Map(entries);
    if (this.reportsWithLiveKubelet.length > 0) return;
    void this.#state?.stop();
    this.#state = undefined;
  }

  /** Reads from these ConfigurationStates which kubelets any replica has found to be alive. */
  adopt(states: readonly CustomResource[]): void {
    const keys = reportsWithLiveKubeletOf(states).map(keyOfReport);
    this.#recordLiveKubelet(keys.flatMap((key) => this.#observations.get(key) ?? []));
  }

  /** Reads the node's Lease once, in the background. */
  check(node: string): void {
    this.#reads.add(node);
  }

  async stop(): Promise<void> {
    await Promise.all([this.#reads.stop(), this.#writes.stop()]);
    await this.#state?.stop();
  }

  /**
   * Reads the node's Lease, and counts its renewal time for each report about that node.
   *
   * @throws KubeError
   */
  async #read(node: string): Promise<WorkResult> {
    const { client } = this.#options;
    // Select the reports before the request, because the response says nothing about a silence that
    // begins later.
    const open = [...this.#observations.values()].filter(({ id }) => id.node === node);
    // The queue retries a failed read, also after the last report has ended.
    if (open.length === 0) return "done";
    try {
      const { spec } = await client.get(leases, { namespace: LEASE_NAMESPACE, name: node });
      for (const { renewals } of open.filter(({ isKubeletAlive }) => !isKubeletAlive)) {
        renewals.add(spec?.renewTime ?? "");
      }
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
    this.#recordLiveKubelet(open.filter(({ renewals }) => renewals.size >= PROVING_RENEWALS));
    return "done";
  }

  #recordLiveKubelet(observations: readonly Observation[]): void {
    if (observations.every(({ isKubeletAlive }) => isKubeletAlive)) return;
    for (const observation of observations) observation.isKubeletAlive = true;
    this.#state ??= this.#watchState();
    this.#writes.addAfter(CONTROLLER_STATE, WRITE_MS);
    this.#options.onKubeletAlive();
  }

  #watchState(): Informer<CustomResource> {
    const informer = new Informer({
      ...this.#options,
      type: configurationStates,
      fieldSelector: `metadata.name=${CONTROLLER_STATE}`,
      onChange: ({ object }) => {
        this.adopt([object]);
        if (this.#isPublished([object])) return;
        this.#writes.addAfter(CONTROLLER_STATE, this.#corrections.waitMs(CONTROLLER_STATE));
      },
    });
    informer.start();
    return informer;
  }

  get #toPublish(): ReportId[] {
    return this.reportsWithLiveKubelet
      .toSorted((a, b) => compareText(keyOfReport(a), keyOfReport(b)))
      .slice(0, MAX_REPORTS_WITH_LIVE_KUBELET);
  }

  #isPublished(states: readonly CustomResource[]): boolean {
    const published = new Set(reportsWithLiveKubeletOf(states).map(keyOfReport));
    return this.#toPublish.every((id) => published.has(keyOfReport(id)));
  }

  /**
   * Writes the reports about nodes with a live kubelet to the ConfigurationState, if it lacks any.
   *
   * @throws KubeError
   */
  async #publish(): Promise<WorkResult> {
    const states = this.#state?.list() ?? [];
    this.#corrections.made(CONTROLLER_STATE);
    if (states.length === 0 || this.#isPublished(states)) return "done";
    await patchControllerState(this.#options, { refutedReports: this.#toPublish });
    return "done";
  }
}
