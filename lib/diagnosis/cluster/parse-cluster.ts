/** Builds the one picture of the cluster by which the controller and the plugin judge Services. */
import { type BgpResources, parseBgp } from "../../config/bgp/parse-bgp.ts";
import type { FieldError } from "../../config/config.ts";
import { parseConfig } from "../../config/parse-config.ts";
import { externalIpUsers } from "../../placement/external-ips.ts";
import { nodeInfo } from "../../placement/object-info.ts";
import { controllerSettingsOf } from "../../status/controller-settings.ts";
import { type SpeakerSummary, speakerSummaryOf } from "../../status/herald-pods.ts";
import { type SessionStatus, sessionStatus } from "../../status/parse-statuses.ts";
import { withoutStaleReports } from "../../status/speaker-status.ts";
import { ClusterInfo, localSharersOf } from "./cluster-info.ts";
import { type Liveness, livenessOf } from "./liveness.ts";
import { hasStaleBgpStatuses } from "./restarts.ts";
import type { Snapshot } from "./snapshot.ts";

type PeerLists = "bgpPeers" | "bfdProfiles" | "communities";

/** The objects that can concern all Services. The controller doesn't read the peers. */
export type ClusterObjects = Omit<
  Snapshot,
  PeerLists | "endpointSlices" | "l2Statuses" | "namespaces"
> &
  Partial<Pick<Snapshot, PeerLists>>;

/** What the caller knows besides the objects. */
interface Knowledge {
  /** The controller's settings. By default, those that it has reported. */
  readonly controller?: Parameters<typeof speakerSummaryOf>[1];
  /** Replaces what the objects say about the speakers. */
  readonly assumed?: Partial<SpeakerSummary>;
  /** Its resources stay in use if their new version is invalid, and win conflicts. */
  readonly previous?: ClusterInfo | undefined;
}

const UNKNOWN_SESSION = {
  state: "Unknown",
  since: undefined,
  prefixesSent: 0,
  nextHops: {},
  bfd: "Unknown",
  reason: undefined,
  lastError: undefined,
};

/** Parses and indexes the objects. `errors` are those of the configuration. */
export function parseCluster(
  objects: ClusterObjects,
  { controller = controllerSettingsOf(objects.configurationStates), assumed, previous }: Knowledge,
): { readonly cluster: ClusterInfo; readonly errors: readonly FieldError[] } {
  const speakerStatuses = withoutStaleReports(objects.speakerStatuses, objects.pods);
  const current = { ...objects, speakerStatuses };
  const actual = livenessOf(current, speakerSummaryOf(current, controller));
  const liveness = { ...actual, speakers: { ...actual.speakers, ...assumed } };
  const { loadBalancerClass } = liveness.speakers.settings;
  const nodes = objects.nodes.map(nodeInfo);
  const config = parseConfig(objects, previous?.parts.config);
  const labels = nodes.map((node) => node.labels);
  const bgp = parseBgp(bgpResourcesOf(objects), labels, previous?.parts.bgp);
  const cluster = new ClusterInfo({
    ...liveness,
    namespace: objects.namespace,
    nodes,
    config: config.config,
    bgp: bgp.config,
    ...(objects.bgpPeers === undefined && { arePeersUnknown: true }),
    sessions: sessionsOf(objects, liveness),
    speakerStatuses,
    externalIpUsers: externalIpUsers(objects.services, loadBalancerClass),
    localSharers: localSharersOf(objects.services, objects.bgpStatuses),
  });
  return { cluster, errors: [...config.errors, ...bgp.errors] };
}

/** The resources from which the speakers read their BGP configuration. */
export function bgpResourcesOf(objects: ClusterObjects): BgpResources {
  const { bgpPeers: peers, bgpAdvertisements: advertisements, pools } = objects;
  if (peers === undefined) return { advertisements, pools };
  const { communities = [], bfdProfiles = [] } = objects;
  return { peers, advertisements, communities, bfdProfiles, pools };
}

/** The BGP sessions. Those that a speaker has left behind are in the state Unknown. */
function sessionsOf({ bgpSessions }: ClusterObjects, liveness: Liveness): SessionStatus[] {
  // A speaker creates the object first, and writes its status with a second request.
  const sessions = bgpSessions.map(sessionStatus).filter(({ node }) => node !== "");
  const nodes = { ...liveness, sessions };
  return sessions.map((session) =>
    hasStaleBgpStatuses(session.node, nodes) ? { ...session, ...UNKNOWN_SESSION } : session,
  );
}
