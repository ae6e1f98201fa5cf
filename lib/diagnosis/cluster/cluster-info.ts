/** The cluster-wide state that the diagnosis of every Service depends on. */

import type { BgpConfig, BgpResources } from "../../config/bgp/parse-bgp.ts";
import type { Config, FieldError } from "../../config/config.ts";
import { type CustomResource, keyOf, type Service } from "../../kube/objects.ts";
import { localSharersByIp } from "../../placement/backup-routes.ts";
import {
  AdvertisementCoverage,
  type NodeInfo,
  type ServiceInfo,
} from "../../placement/eligibility.ts";
import type { ExternalIpUser } from "../../placement/external-ips.ts";
import { serviceInfo } from "../../placement/object-info.ts";
import { type RouteStatus, routeStatus, type SessionStatus } from "../../status/parse-statuses.ts";
import type { Liveness } from "./liveness.ts";
import { type SpeakerReports, speakerReportsOf } from "./speaker-reports.ts";

/** The parsed objects from which a `ClusterInfo` is built. */
export interface ClusterParts extends Liveness {
  /** Herald's own namespace. */
  readonly namespace: string;
  readonly nodes: readonly NodeInfo[];
  /** The pools and L2Advertisements, without the resources that have errors. */
  readonly config: Config;
  readonly bgp: BgpConfig;
  /** The objects from which `config` and `bgp` are read, also those that have errors. */
  readonly resources: BgpResources &
    Readonly<Record<"pools" | "advertisements" | "l2Advertisements", readonly CustomResource[]>>;
  /**
   * Errors in the configuration. Speakers can still use the version of an object before its error,
   * which the cluster no longer has.
   */
  readonly errors: readonly FieldError[];
  /**
   * Set if `bgp.peers` is empty only because nobody has read the BGPPeers. That's so in the
   * controller, which doesn't watch them.
   */
  readonly arePeersUnknown?: true;
  readonly sessions: readonly SessionStatus[];
  readonly speakerStatuses: readonly CustomResource[];
  /** For each IP, the Services that use it without Herald, for example in `spec.externalIPs`. */
  readonly externalIpUsers: ReadonlyMap<string, readonly ExternalIpUser[]>;
  /** For each IP, the Services with the policy Local that may share it, and their BGP routes. */
  readonly localSharers: ReadonlyMap<string, readonly ServiceWithRoutes[]>;
}

interface ServiceWithRoutes {
  readonly info: ServiceInfo;
  readonly routes: readonly RouteStatus[];
}

/**
 * Finds the Services that have BGP routes, have `externalTrafficPolicy: Local`, and allow others to
 * share their IP. Returns them by IP, each with its routes.
 */
export function localSharersOf(
  services: readonly Service[],
  bgpStatuses: readonly CustomResource[],
): ClusterParts["localSharers"] {
  const routes = Map.groupBy(bgpStatuses.map(routeStatus), ({ service }) => service);
  const infos = services.filter((service) => routes.has(keyOf(service))).map(serviceInfo);
  return localSharersByIp(infos.map((info) => ({ info, routes: routes.get(info.key) ?? [] })));
}

/**
 * The cluster-wide state, with the indexes that the diagnosis of a Service needs. Build it once for
 * all Services, and again after one of its parts has changed.
 */
export class ClusterInfo {
  readonly parts: ClusterParts;
  /**
   * Which advertisements apply to which nodes. The speakers use the same class to decide which
   * nodes are eligible.
   */
  readonly coverage: AdvertisementCoverage;
  readonly reports: SpeakerReports;
  readonly #sessions: ReadonlyMap<string, readonly SessionStatus[]>;

  constructor(parts: ClusterParts) {
    this.parts = parts;
    this.reports = speakerReportsOf(parts.speakerStatuses, parts.speakers, parts.notReady);
    this.#sessions = Map.groupBy(parts.sessions, ({ node }) => node);
    // `node` is the name of a speaker's own node. A VIP's candidates don't depend on it, so the
    // diagnosis leaves it empty.
    this.coverage = new AdvertisementCoverage(parts.config, parts.nodes, {
      ...parts.speakers.settings,
      node: "",
    });
  }

  /** The BGP sessions of a node. */
  sessionsOf(node: string): readonly SessionStatus[] {
    return this.#sessions.get(node) ?? [];
  }
}
