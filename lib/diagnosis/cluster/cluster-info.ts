/** The cluster-wide state that the diagnosis of every Service depends on. */

import type { BgpConfig } from "../../config/bgp/parse-bgp.ts";
import type { Config } from "../../config/config.ts";
import { type CustomResource, keyOf, type Service } from "../../kube/objects.ts";
import { localSharersByIp } from "../../placement/bgp-routes.ts";
import {
  AdvertisementCoverage,
  type NodeInfo,
  type ServiceInfo,
} from "../../placement/eligibility.ts";
import type { ExternalIpUser } from "../../placement/external-ips.ts";
import { serviceInfo } from "../../placement/object-info.ts";
import type { SpeakerSummary } from "../../status/herald-pods.ts";
import { type RouteStatus, routeStatus, type SessionStatus } from "../../status/parse-statuses.ts";
import { type SpeakerReports, speakerReportsOf } from "./speaker-reports.ts";

export interface ClusterParts {
  /** Herald's own namespace. */
  readonly namespace: string;
  readonly nodes: readonly NodeInfo[];
  /** Names of the nodes that Kubernetes reports as not ready, or that are known to be down. */
  readonly notReady: ReadonlySet<string>;
  /** Without the resources that have errors. */
  readonly config: Config;
  readonly bgp: BgpConfig;
  /** The controller doesn't watch BGPPeers, so its `bgp` has none. */
  readonly arePeersUnknown?: true;
  readonly sessions: readonly SessionStatus[];
  readonly speakers: SpeakerSummary;
  readonly speakerStatuses: readonly CustomResource[];
  /** By IP. */
  readonly externalIpUsers: ReadonlyMap<string, readonly ExternalIpUser[]>;
  /** See `localSharersOf`. */
  readonly localSharers: ReadonlyMap<string, readonly Sharer[]>;
}

interface Sharer {
  readonly info: ServiceInfo;
  readonly routes: readonly RouteStatus[];
}

/** By IP: the Services with the policy Local that may share it, and their ServiceBGPStatuses. */
export function localSharersOf(
  services: readonly Service[],
  bgpStatuses: readonly CustomResource[],
): ClusterParts["localSharers"] {
  const routes = Map.groupBy(bgpStatuses.map(routeStatus), ({ service }) => service);
  const infos = services.filter((service) => routes.has(keyOf(service))).map(serviceInfo);
  return localSharersByIp(infos.map((info) => ({ info, routes: routes.get(info.key) ?? [] })));
}

/** Build it once, and again after a change of one of its parts. */
export class ClusterInfo {
  readonly parts: ClusterParts;
  /** The speakers use the same class to decide which nodes are eligible. */
  readonly coverage: AdvertisementCoverage;
  readonly reports: SpeakerReports;
  readonly #sessions: ReadonlyMap<string, readonly SessionStatus[]>;

  constructor(parts: ClusterParts) {
    this.parts = parts;
    this.reports = speakerReportsOf(parts.speakerStatuses, parts.speakers, parts.notReady);
    this.#sessions = Map.groupBy(parts.sessions, ({ node }) => node);
    // The candidates are the same on every node, so the diagnosis needs no node name.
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
