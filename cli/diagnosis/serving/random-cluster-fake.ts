/** Small random clusters for tests, and what their speakers and routers make of them. */
import fc from "fast-check";
import * as fake from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { Node } from "../../../lib/kube/objects.ts";
import { routesTo } from "../../../lib/placement/bgp-routes.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "../../../lib/placement/exclusion-label.ts";
import { routesOfNode } from "../../../lib/placement/node-routes.ts";
import { comparePriorities } from "../../../lib/placement/order.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { type ClusterView, viewOf } from "../view/cluster-view.ts";

const NAMES = ["node1", "node2", "node3"];
const ROLES = {
  worker: {},
  lastResort: { [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: "" },
  excluded: { [EXCLUDE_LABEL]: "true" },
};
const ROUTER = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" };

const rarely = fc.constantFrom(false, false, false, false, true);
const anyNode = fc.record({
  role: fc.constantFrom("worker", "worker", "worker", "lastResort", "excluded"),
  isEdge: fc.boolean(),
  isCordoned: rarely,
  isNotReady: rarely,
  lacksSpeaker: rarely,
  isOutsideSubnet: rarely,
});
const anyService = fc.record({
  isLocal: fc.boolean(),
  shares: fc.boolean(),
  pods: fc.subarray(NAMES),
  pin: fc.constantFrom(undefined, undefined, undefined, undefined, "node1", "node2", "gone"),
});

const CLUSTER = {
  mode: fc.constantFrom("layer2", "layer2", "bgp"),
  edge: fc.constantFrom("unused", "unused", "required", "preferred"),
  aggregationLength: fc.constantFrom(32, 32, 24),
  connectionDraining: fc.boolean(),
  formerLeader: fc.constantFrom(...NAMES),
  nodes: fc.array(anyNode, { minLength: 2, maxLength: 3 }),
  services: fc.array(anyService, { minLength: 1, maxLength: 3 }),
};
/** Services that compete for the nodes of one IP. Pure chance rarely makes them. */
const anyRival = fc
  .tuple(anyService, fc.subarray(NAMES, { minLength: 2, maxLength: 2 }))
  .map(([service, pods]) => ({ ...service, isLocal: true, shares: true, pods }));

/** The description of a cluster with two or three nodes. */
export const anyCluster = fc.oneof(
  fc.record(CLUSTER),
  fc.record({
    ...CLUSTER,
    nodes: fc.array(anyNode, { minLength: 3, maxLength: 3 }),
    services: fc.array(anyRival, { minLength: 2, maxLength: 3 }),
  }),
);

/** What `anyCluster` generates. */
export type RandomCluster = typeof anyCluster extends fc.Arbitrary<infer T> ? T : never;

/** The cluster's objects, after the speakers have elected the leaders. */
export function snapshotOf(cluster: RandomCluster): Snapshot {
  const { mode, edge, aggregationLength, connectionDraining } = cluster;
  const nodes = cluster.nodes.map((each, index) => ({ ...each, name: `node${index + 1}` }));
  const services = cluster.services.map((each, index) => ({ ...each, name: `s${index}` }));
  const speakers = nodes.filter(({ lacksSpeaker }) => !lacksSpeaker);
  const selector = { matchLabels: { edge: "true" } };
  const advertisement = fake.resource("all", {
    ...(edge === "required" && { nodeSelectors: [selector] }),
    ...(edge === "preferred" && { preferredNodeSelectors: [{ weight: 1, preference: selector }] }),
    aggregationLength,
  });
  const settings = {
    ignoreExcludeLb: false,
    answerPing: false,
    connectionTest: true,
    connectionDraining,
  };
  const snapshot = fake.snapshotWith({
    nodes: nodes.map(({ name, role, isEdge, isNotReady, isCordoned }): Node => {
      const labels = { ...ROLES[role], edge: String(isEdge) };
      const ready = { Ready: isNotReady ? "False" : "True" };
      return { ...fake.node(name, labels, ready), spec: { unschedulable: isCordoned } };
    }),
    pods: speakers.map(({ name }) => fake.pod("speaker", name)),
    speakerStatuses: speakers.map(({ name, isOutsideSubnet }) =>
      fake.speakerStatus(name, {
        settings: { ...settings, failback: "sticky" },
        interfaces: [{ name: "eth0", addresses: [`10.${Number(isOutsideSubnet)}.0.200/24`] }],
      }),
    ),
    services: services.map(({ name, isLocal, shares, pin }, index) =>
      fake.service(name, shares ? "10.0.0.100" : `10.0.0.${index + 1}`, {
        externalTrafficPolicy: isLocal ? "Local" : "Cluster",
        annotations: {
          ...(shares && { "metallb.io/allow-shared-ip": "key" }),
          ...(pin !== undefined && { "metallb.io/preferred-node": pin }),
        },
      }),
    ),
    endpointSlices: services.map(({ name, pods }) =>
      fake.endpoints(name, ...pods.filter((each) => nodes.some((node) => node.name === each))),
    ),
    l2Advertisements: mode === "layer2" ? [advertisement] : [],
    bgpAdvertisements: mode === "bgp" ? [advertisement] : [],
    bgpPeers: [fake.resource("router", ROUTER)],
    l2Statuses: services.map(({ name }) => fake.l2Status(name, cluster.formerLeader)),
  });
  return afterElection(snapshot);
}

/** The snapshot with the leaders that the speakers elect in it. */
export function afterElection(snapshot: Snapshot): Snapshot {
  const { services, table, leaders, cluster } = viewOf(snapshot);
  const l2Statuses = [...services].flatMap(([key, { object }]) => {
    const row = table.firstRowOf(key);
    if (row === undefined) return [];
    const ranked = rank(row.group, row.candidates);
    const options = { isSticky: true, rankOf: (node: string) => ranked.indexOf(node) };
    const [first] = row.candidates
      .filter(({ node }) => cluster.parts.speakers.ready.has(node))
      .map((each) => ({
        ...each,
        interfaceScore: Number(
          JSON.stringify(cluster.reports.byNode.get(each.node)).includes("10.0.0.200"),
        ),
        isReady: !cluster.parts.notReady.has(each.node),
        isLeader: leaders.get(row.group) === each.node,
      }))
      .sort((a, b) => comparePriorities(a, b, options));
    return first === undefined ? [] : fake.l2Status(object.metadata.name, first.node);
  });
  return { ...snapshot, l2Statuses };
}

/** The snapshot after the node was drained, and has stopped. */
export function afterDrain(snapshot: Snapshot, node: string): Snapshot {
  const nodes = snapshot.nodes.map((each) =>
    each.metadata.name === node ? { ...each, spec: { unschedulable: true } } : each,
  );
  const endpointSlices = snapshot.endpointSlices.map((slice) => ({
    ...slice,
    endpoints: (slice.endpoints ?? []).filter(({ nodeName }) => nodeName !== node),
  }));
  const cordoned = afterElection({ ...snapshot, nodes });
  const evicted = afterElection({ ...cordoned, endpointSlices });
  const pods = snapshot.pods.filter(({ spec }) => spec?.nodeName !== node);
  return afterElection({ ...evicted, pods });
}

/** The Services whose traffic arrives only at nodes that can forward it to a pod. */
export function servedIn(snapshot: Snapshot): string[] {
  const view = viewOf(snapshot);
  return [...view.services].flatMap(([key, { info, serving, leader }]) => {
    const nodes = leader ? [leader.node] : nextHopsOf(info.ingress[0] ?? "", view);
    const forwards = (node: string): boolean =>
      info.localTraffic ? serving.nodes.has(node) : serving.any;
    return nodes.length > 0 && nodes.every(forwards) ? key : [];
  });
}

/** The choice of a router that has all routes of all speakers. */
function nextHopsOf(address: string, { services, cluster }: ClusterView): string[] {
  const { nodes, bgp, speakers } = cluster.parts;
  const { config, options } = cluster.coverage;
  const all = [...services.values()];
  const offers = nodes
    .filter(({ name }) => speakers.ready.has(name))
    .flatMap((node) => {
      const context = { config, options, bgp, node };
      const others = { bgp, nodes: nodes.filter((each) => each !== node) };
      const routes = routesTo(
        "router",
        routesOfNode(all, context, () => others),
      );
      const route = routes.get(`${address}/32`) ?? routes.get("10.0.0.0/24");
      return route ? { node: node.name, cost: route.asPathPrepend - 100 * route.length } : [];
    });
  const lowest = Math.min(...offers.map(({ cost }) => cost));
  return offers.filter(({ cost }) => cost === lowest).map(({ node }) => node);
}
