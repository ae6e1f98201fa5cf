/** Builds the one picture of the cluster by which the controller and the plugin judge Services. */
import { parseBgp, type Relabeling } from "../../config/bgp/parse-bgp.ts";
import { parseConfig } from "../../config/parse-config.ts";
import { externalIpUsers } from "../../placement/external-ips.ts";
import { nodeInfo } from "../../placement/object-info.ts";
import { controllerSettingsOf } from "../../status/controller-settings.ts";
import { type SpeakerSummary, speakerSummaryOf } from "../../status/herald-pods.ts";
import { type SessionStatus, sessionStatus } from "../../status/parse-statuses.ts";
import { withoutStaleReports } from "../../status/speaker-status.ts";
import { ClusterInfo, type ClusterParts, localSharersOf } from "./cluster-info.ts";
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

/** Parses and indexes the objects. */
export function parseCluster(
  objects: ClusterObjects,
  { controller = controllerSettingsOf(objects.configurationStates), assumed, previous }: Knowledge,
): ClusterInfo {
  const speakerStatuses = withoutStaleReports(objects.speakerStatuses, objects.pods);
  const current = { ...objects, speakerStatuses };
  const actual = livenessOf(current, speakerSummaryOf(current, controller));
  const liveness = { ...actual, speakers: { ...actual.speakers, ...assumed } };
  const { loadBalancerClass } = liveness.speakers.settings;
  const nodes = objects.nodes.map(nodeInfo);
  const config = parseConfig(objects, previous?.parts.config);
  const labels = nodes.map((node) => node.labels);
  const resources = resourcesOf(objects);
  const bgp = parseBgp(resources, labels, previous?.parts.bgp, relabeled(previous, nodes));
  return new ClusterInfo({
    ...liveness,
    namespace: objects.namespace,
    nodes,
    config: config.config,
    bgp: bgp.config,
    resources,
    errors: [...config.errors, ...bgp.errors],
    ...(objects.bgpPeers === undefined && { arePeersUnknown: true }),
    sessions: sessionsOf(objects, liveness),
    speakerStatuses,
    externalIpUsers: externalIpUsers(objects.services, loadBalancerClass),
    localSharers: localSharersOf(objects.services, objects.bgpStatuses),
  });
}

/** The former and the present labels of each node whose labels may have changed. */
function relabeled(previous: ClusterInfo | undefined, nodes: ClusterParts["nodes"]): Relabeling[] {
  const former = new Map(previous?.parts.nodes.map(({ name, labels }) => [name, labels]));
  return nodes
    .map(({ name, labels }) => ({ before: former.get(name) ?? labels, after: labels }))
    .filter(({ before, after }) => before !== after);
}

/** The resources from which the speakers read their configuration. */
function resourcesOf(objects: ClusterObjects): ClusterParts["resources"] {
  const { pools, l2Advertisements, bgpAdvertisements: advertisements } = objects;
  const { bgpPeers: peers = [], communities, bfdProfiles = [] } = objects;
  const common = { pools, l2Advertisements, advertisements };
  return communities === undefined ? common : { ...common, peers, communities, bfdProfiles };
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
