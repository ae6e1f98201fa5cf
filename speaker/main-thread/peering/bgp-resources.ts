/** Watches the BGP resources, and parses them for a node. */
import {
  type BgpConfig,
  type BgpResources,
  parseBgp,
  resourcesForNode,
} from "../../../lib/config/bgp/parse-bgp.ts";
import type { Labels, ParseResult } from "../../../lib/config/config.ts";
import type { KubeDependencies } from "../../../lib/kube/dependencies.ts";
import { affects, Informer } from "../../../lib/kube/informer.ts";
import {
  bfdProfiles,
  bgpAdvertisements,
  bgpPeers,
  communities,
  type CustomResource,
  type ResourceType,
} from "../../../lib/kube/objects.ts";

/** The dependencies of `BgpResourceCache`. */
export interface BgpResourceCacheOptions extends KubeDependencies {
  readonly pools: Pick<Informer<CustomResource>, "list" | "listen">;
  /** Called when a BGP resource has changed, or the labels by which one can select a pool. */
  readonly onChange: () => void;
}

/** The BGPPeers, BGPAdvertisements, Communities, and BFDProfiles of the cluster. */
export class BgpResourceCache {
  readonly #pools: BgpResourceCacheOptions["pools"];
  readonly #peers: Informer<CustomResource>;
  readonly #advertisements: Informer<CustomResource>;
  readonly #communities: Informer<CustomResource>;
  readonly #bfdProfiles: Informer<CustomResource>;
  #ofAllNodes: BgpConfig | undefined;

  constructor({ client, clock, random, log, namespace, pools, onChange }: BgpResourceCacheOptions) {
    const informerFor = (type: ResourceType<CustomResource>): Informer<CustomResource> =>
      new Informer({ client, clock, random, log, namespace, type, onChange });
    this.#pools = pools;
    pools.listen({
      onChange(change) {
        if (affects(change, ({ metadata }) => metadata.labels)) onChange();
      },
    });
    this.#peers = informerFor(bgpPeers);
    this.#advertisements = informerFor(bgpAdvertisements);
    this.#communities = informerFor(communities);
    this.#bfdProfiles = informerFor(bfdProfiles);
  }

  /** Starts the watches. Resolves when all resources are known. */
  async start(): Promise<void> {
    const informers = this.#informers();
    for (const informer of informers) informer.start();
    await Promise.all(informers.map((informer) => informer.whenSynced()));
  }

  stop(): void {
    for (const informer of this.#informers()) void informer.stop();
  }

  /**
   * The BGP configuration as the speaker of a node with these labels reads it.
   *
   * @param previous the configuration in use, whose objects win conflicts
   */
  configFor(labels: Labels, previous: BgpConfig | undefined): ParseResult<BgpConfig> {
    return parseBgp(resourcesForNode(this.#resources(), labels), [labels], previous);
  }

  /**
   * The peers and advertisements that any node may use: also those that conflict on some node, and
   * the last valid version of those with an error.
   */
  configOfAllNodes(): BgpConfig {
    this.#ofAllNodes = parseBgp(this.#resources(), [], this.#ofAllNodes).config;
    return this.#ofAllNodes;
  }

  /** The BGPPeers that select a node with these labels. */
  peersOf(labels: Labels): readonly CustomResource[] {
    return resourcesForNode({ peers: this.#peers.list() }, labels).peers ?? [];
  }

  /** Whether a BGPPeer and a BGPAdvertisement select a node with these labels. */
  hasBgpResources(labels: Labels): boolean {
    const all = { peers: this.#peers.list(), advertisements: this.#advertisements.list() };
    const { peers = [], advertisements = [] } = resourcesForNode(all, labels);
    return peers.length > 0 && advertisements.length > 0;
  }

  #resources(): BgpResources {
    return {
      peers: this.#peers.list(),
      advertisements: this.#advertisements.list(),
      communities: this.#communities.list(),
      bfdProfiles: this.#bfdProfiles.list(),
      pools: this.#pools.list(),
    };
  }

  #informers(): readonly Informer<CustomResource>[] {
    return [this.#peers, this.#advertisements, this.#communities, this.#bfdProfiles];
  }
}
