/**
 * The outcome of a cluster's state for each Service that has its IPs: the nodes that get its
 * traffic, and whether it's served there. It follows from the configuration, the Nodes, and the
 * endpoints, so it also works for a state that doesn't exist yet. A prediction compares two.
 */

import type { Explanation } from "../../../lib/diagnosis/explanation.ts";
import { explainMissingPod } from "../../../lib/diagnosis/reachability/shared-address.ts";
import { explainUnannounced } from "../../../lib/diagnosis/reachability/unannounced.ts";
import { explainLostRoutes } from "../../../lib/diagnosis/reachability/unrouted.ts";
import { familyOf, formatIpAddress } from "../../../lib/net/ip-address.ts";
import { inFamily, servesOn } from "../../../lib/placement/endpoints.ts";
import { parseIngress } from "../../../lib/placement/service-pool.ts";
import type { ClusterView, ServiceEntry } from "../view/cluster-view.ts";
import { BgpPrediction } from "./bgp-prediction.ts";
import { LeaderPrediction } from "./leader-prediction.ts";

/** Whether a Service is served. All addresses are canonical text. */
export interface ServiceOutcome {
  readonly addresses: readonly string[];
  /** The addresses that are served in layer 2 mode. */
  readonly layer2: readonly string[];
  /** The addresses that are served over BGP. */
  readonly bgp: readonly string[];
  /** The addresses that are served in neither mode. */
  readonly unserved: readonly string[];
}

/** The nodes that get the traffic of a Service, whether or not they serve it. */
export interface TrafficNodes {
  /** The layer 2 leader. */
  readonly leader: string | undefined;
  /** The nodes whose BGP routes the routers use, sorted. */
  readonly nextHops: readonly string[];
}

/** The outcomes of one state of a cluster. Each is computed when it's asked for. */
export class Outcomes {
  readonly view: ClusterView;
  readonly bgp: BgpPrediction;
  readonly #nextHops = new Map<string, readonly string[]>();
  readonly #elections = new Map<string, LeaderPrediction>();
  readonly #outcomes = new Map<string, ServiceOutcome>();

  constructor(view: ClusterView) {
    this.view = view;
    this.bgp = new BgpPrediction(view);
  }

  /** The outcome of a Service ("namespace/name"). It's empty unless Herald has given it an IP. */
  of(key: string): ServiceOutcome {
    const outcome = this.#outcomes.get(key) ?? this.#compute(this.view.services.get(key));
    this.#outcomes.set(key, outcome);
    return outcome;
  }

  /** Whether the Service has an address, and each of its addresses is served in some mode. */
  isServed(key: string): boolean {
    const { addresses, unserved } = this.of(key);
    return addresses.length > 0 && unserved.length === 0;
  }

  /** Why an address of the Service is served in neither mode. Undefined if there is no such one. */
  failureOf(key: string, address = this.of(key).unserved[0]): Explanation | undefined {
    const entry = this.view.services.get(key);
    if (entry === undefined || address === undefined) return undefined;
    if (!this.of(key).unserved.includes(address)) return undefined;
    const leader = this.leaderOf(key);
    const isSent = this.bgp.advertisersOf(entry).some((each) => this.bgp.sends(each, address));
    const nextHops = isSent ? this.nextHopsOf(address) : [];
    const receivers = leader === undefined ? nextHops : [leader];
    return receivers.length > 0
      ? explainMissingPod(receivers, address, entry.info)
      : explainUnannounced({ ...entry, routes: [] }, this.view.cluster, address);
  }

  /** The nodes that get the Service's traffic. This takes much longer than `of`. */
  nodesOf(key: string): TrafficNodes {
    const nextHops = this.of(key).addresses.flatMap((address) => this.nextHopsOf(address));
    return { leader: this.leaderOf(key), nextHops: [...new Set(nextHops)].sort() };
  }

  /** The node that leads the Service's VIPs: the present leader, unless it has to yield. */
  leaderOf(key: string): string | undefined {
    return this.electionOf(key)?.winner;
  }

  /** Whether the Service's leader is in the subnet of its VIP. Undefined if that isn't known. */
  isLeaderInSubnet(key: string): boolean | undefined {
    return this.electionOf(key)?.isInSubnet(this.leaderOf(key));
  }

  /** The election for the Service's VIPs. Undefined if no node may announce them in layer 2. */
  electionOf(key: string): LeaderPrediction | undefined {
    const { table, leaders, cluster } = this.view;
    const known = this.#elections.get(table.firstRowOf(key)?.group ?? "");
    const group = known === undefined ? table.groupOf(key) : undefined;
    if (group === undefined) return known;
    const election = new LeaderPrediction(group, cluster, leaders.get(group.name));
    this.#elections.set(group.name, election);
    return election;
  }

  /** The nodes to which routers send the traffic of an address. */
  nextHopsOf(address: string): readonly string[] {
    const nodes = this.#nextHops.get(address) ?? this.bgp.preferredFor(address);
    this.#nextHops.set(address, nodes);
    return nodes;
  }

  #compute(entry: ServiceEntry | undefined): ServiceOutcome {
    if (entry === undefined) return { addresses: [], layer2: [], bgp: [], unserved: [] };
    const addresses = addressesOf(entry);
    // A comparison seldom needs both modes of the earlier state.
    let layer2: readonly string[] | undefined;
    let bgp: readonly string[] | undefined;
    const inLayer2 = (): readonly string[] => (layer2 ??= this.#servedInLayer2(entry, addresses));
    const overBgp = (): readonly string[] => (bgp ??= this.#servedOverBgp(entry, addresses));
    return {
      addresses,
      get layer2() {
        return inLayer2();
      },
      get bgp() {
        return overBgp();
      },
      get unserved() {
        return addresses.filter((each) => !inLayer2().includes(each) && !overBgp().includes(each));
      },
    };
  }

  #servedOverBgp(entry: ServiceEntry, addresses: readonly string[]): readonly string[] {
    const advertisers = this.bgp.advertisersOf(entry);
    return addresses.filter((address) => {
      if (!advertisers.some((each) => this.bgp.sends(each, address))) return false;
      // Only the routes of another Service can draw the traffic to a node without a pod.
      if (!entry.info.localTraffic || !this.bgp.mayOverlap(address)) return true;
      return this.nextHopsOf(address).every((node) => hasPod(entry, address, node));
    });
  }

  #servedInLayer2(entry: ServiceEntry, addresses: readonly string[]): readonly string[] {
    const { key, localTraffic } = entry.info;
    if (this.electionOf(key)?.hasWinner !== true) return [];
    if (!localTraffic) return addresses;
    const leader = this.leaderOf(key) ?? "";
    return addresses.filter((address) => hasPod(entry, address, leader));
  }
}

/**
 * Why the Service ("namespace/name") is no longer served in an IP family in which it was before.
 * Undefined if it still is, also at another IP, or if it has no IP anymore. The other mode is a
 * substitute, except for layer 2 mode on a node that is known to be outside the VIP's subnet.
 */
export function lossOf(key: string, before: Outcomes, after: Outcomes): Explanation | undefined {
  const [was, is] = [before.of(key), after.of(key)];
  const lost = is.unserved.find((address) =>
    [...was.layer2, ...was.bgp].map(familyOf).includes(familyOf(address)),
  );
  if (lost !== undefined) return after.failureOf(key, lost);
  const unrouted = is.layer2.find((each) => was.bgp.includes(each) && !is.bgp.includes(each));
  const entry = after.view.services.get(key);
  if (unrouted === undefined || entry === undefined) return undefined;
  if (after.isLeaderInSubnet(key) !== false) return undefined;
  return explainLostRoutes(entry, unrouted, after.view.cluster);
}

function addressesOf({ info }: ServiceEntry): string[] {
  return (parseIngress(info.ingress) ?? []).map(formatIpAddress);
}

function hasPod({ serving }: ServiceEntry, address: string, node: string): boolean {
  return servesOn(node, inFamily(familyOf(address), serving));
}
