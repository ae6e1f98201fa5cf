/**
 * Finds the other speakers, which the membership protocol should know, in the API server's list of
 * pods. While the API server can't be reached, the last list stays in use.
 */
import { compareText } from "../../../lib/compare-text.ts";
import { Informer, type InformerOptions } from "../../../lib/kube/informer.ts";
import { isMetalLb } from "../../../lib/kube/metallb-pods.ts";
import { type Pod, pods } from "../../../lib/kube/objects.ts";
import type { CachedPod } from "../../../lib/kube/strip.ts";
import { formatIpAddress, type IpFamily, tryParseIpAddress } from "../../../lib/net/ip-address.ts";
import { nonEmpty } from "../../../lib/non-empty.ts";
import { isNotReady } from "../../../lib/placement/object-info.ts";
import type { ListedPeer } from "../../election/election-protocol.ts";
import { UNREACHABLE_AFTER_MS } from "../../election/membership/member-reports.ts";

/** The settings, dependencies, and callback of `SpeakerPods`. */
export interface SpeakerPodsOptions extends Pick<
  InformerOptions<Pod>,
  "client" | "clock" | "random" | "log"
> {
  readonly node: string;
  readonly namespace: string;
  /** Kubernetes label selector of the speakers' pods (`--ml-labels`). */
  readonly labels: string;
  /** The IP family in which the speakers talk to each other. */
  readonly family: IpFamily;
  /** Receives all other speakers, sorted by node, after each change. The list can be empty. */
  readonly onPeers: (peers: readonly ListedPeer[]) => void;
}

/** Watches the pods of the other speakers. */
export class SpeakerPods {
  readonly #options: SpeakerPodsOptions;
  readonly #informer: Informer<CachedPod>;
  #lastSent: string | undefined;

  constructor(options: SpeakerPodsOptions) {
    this.#options = options;
    const { client, clock, random, log, namespace, labels: labelSelector } = options;
    this.#informer = new Informer({
      client,
      clock,
      random,
      log,
      type: pods,
      namespace,
      labelSelector,
      onChange: () => this.#reportPeers(),
    });
  }

  /** Starts to watch. Call it once. */
  start(): void {
    this.#informer.start();
    // Report after the sync too, because the informer reports no change if there are no pods.
    void this.#informer.whenSynced().then(() => this.#reportPeers());
  }

  /** Resolves after the first call of `onPeers`, or after `ms` milliseconds. */
  whenSyncedWithin(ms: number): Promise<void> {
    return this.#informer.whenSyncedWithin(ms);
  }

  /** Whether the first list has arrived. */
  get isSynced(): boolean {
    return this.#informer.isSynced;
  }

  stop(): Promise<void> {
    return this.#informer.stop();
  }

  /**
   * Whether the node's speaker runs, or may still be starting. A pod that can't start, for example
   * because its image can't be pulled, must stop counting before the other speakers report it as
   * unreachable. Otherwise, they would wrongly advise the user to open the port.
   */
  mayRun(node: string): boolean {
    const startsSince = this.#options.clock.wallMs() - UNREACHABLE_AFTER_MS.absent;
    const isStarting = ({ metadata }: Pod): boolean =>
      metadata.creationTimestamp !== undefined &&
      Date.parse(metadata.creationTimestamp) > startsSince;
    const onNode = this.#pods().filter((pod) => pod.spec?.nodeName === node);
    return onNode.some((pod) => !isNotReady(pod) || isStarting(pod));
  }

  /** Whether the node has a speaker pod, in any state. */
  has(node: string): boolean {
    return this.#pods().some((pod) => pod.spec?.nodeName === node);
  }

  /** The IP address of the named speaker pod, to which the other speakers send their messages. */
  addressOf(name: string): string | undefined {
    const pod = this.#informer.get(`${this.#options.namespace}/${name}`);
    return pod === undefined ? undefined : addressOf(pod, this.#options.family);
  }

  /** Whether the speaker pod with this name is being deleted. */
  isDeleted(name: string): boolean {
    const pod = this.#informer.get(`${this.#options.namespace}/${name}`);
    return pod?.metadata.deletionTimestamp !== undefined;
  }

  /**
   * Herald's speaker pods. MetalLB's pods are filtered out, because they have the same labels
   * during a migration that uses the chart's value `nameOverride`.
   */
  #pods(): Pod[] {
    return this.#informer.list().filter((pod) => !isMetalLb(pod));
  }

  #reportPeers(): void {
    if (!this.#informer.isSynced) return;
    const { node, family, onPeers, log } = this.#options;
    const peers = peersOf(this.#pods(), { node, family });
    const text = JSON.stringify(peers);
    if (text === this.#lastSent) return;
    this.#lastSent = text;
    log.info("peers", {
      msg: `There are ${peers.length} other speakers`,
      peers: peers.map((peer) => `${peer.node} ${peer.address}`),
    });
    onPeers(peers);
  }
}

/**
 * The speakers of these pods, sorted by node, and without this node's own. While one pod replaces
 * another, a node has two pods. Then the pod that isn't being deleted counts, or else the newer
 * one.
 */
export function peersOf(
  found: readonly Pod[],
  own: { readonly node: string; readonly family: IpFamily },
): ListedPeer[] {
  const best = new Map<string, { readonly pod: Pod; readonly address: string }>();
  for (const pod of found) {
    const node = nonEmpty(pod.spec?.nodeName);
    const address = addressOf(pod, own.family);
    const isOnOtherNode = node !== undefined && node !== own.node;
    if (!isOnOtherNode || address === undefined) continue;
    if (pod.status?.phase === "Failed" || pod.status?.phase === "Succeeded") continue;
    const other = best.get(node);
    if (other === undefined || preference(pod) > preference(other.pod)) {
      best.set(node, { pod, address });
    }
  }
  return [...best]
    .map(([node, { address }]) => ({ node, address }))
    .sort((a, b) => compareText(a.node, b.node));
}

/** A sort key. The greatest wins: a pod that isn't being deleted, then the newest one. */
function preference({ metadata }: Pod): string {
  const { deletionTimestamp, creationTimestamp = "", uid = "" } = metadata;
  return `${deletionTimestamp === undefined ? 1 : 0} ${creationTimestamp} ${uid}`;
}

/**
 * The pod's first address of the family. A pod on the host's network has the address of its node,
 * even before it runs.
 */
function addressOf({ spec, status }: Pod, family: IpFamily): string | undefined {
  const hostIps =
    spec?.hostNetwork === true
      ? [status?.hostIP, ...(status?.hostIPs ?? []).map(({ ip }) => ip)]
      : [];
  const podIps = [status?.podIP, ...(status?.podIPs ?? []).map(({ ip }) => ip)];
  for (const text of [...podIps, ...hostIps].map(nonEmpty)) {
    if (text === undefined) continue;
    // Skip text that isn't an IP address. The API server should have refused it.
    const address = tryParseIpAddress(text);
    if (address?.family === family) return formatIpAddress(address);
  }
  return undefined;
}
