/** Clusters of any size for the tests and the screenshots of the page. */
import {
  bgpStatus,
  endpoints,
  l2Status,
  node,
  pod,
  resource,
  service,
  session,
  snapshotWith,
  speakerStatus,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { CustomResource, EndpointSlice, Node } from "../../lib/kube/objects.ts";

/** The size of a fake cluster, and which of its nodes has failed. */
export interface FakeCluster {
  readonly nodes: number;
  /** The number of Services. Every fifth uses BGP, and the rest use layer 2. */
  readonly services: number;
  /** A node that failed at this time (RFC 3339), and whose VIPs have moved. */
  readonly down?: { readonly node: string; readonly at: string };
}

const NAMES = [
  "web",
  "shop",
  "postgres",
  "grafana",
  "ingress",
  "mail",
  "dns",
  "mqtt",
  "git",
  "api",
];
const ROUTERS = { "tor-a": "192.168.0.1", "tor-b": "192.168.0.2" };

interface FakeService {
  readonly name: string;
  readonly address: string;
  readonly usesBgp: boolean;
  /** The nodes that have the Service's pods. The first one that is up leads the Service. */
  readonly nodes: readonly string[];
}

/** Builds a snapshot with two pools, two routers, and this many nodes and Services. */
export function fakeCluster({ nodes: nodeCount, services: count, down }: FakeCluster): Snapshot {
  const nodes = Array.from({ length: nodeCount }, (_, index) => `node${index + 1}`);
  const all = Array.from({ length: count }, (_, index) => fakeService(index, nodes));
  const layer2 = all.filter(({ usesBgp }) => !usesBgp);
  const routed = all.filter(({ usesBgp }) => usesBgp);
  const moved = layer2.filter((each) => each.nodes[0] === down?.node);
  return snapshotWith({
    nodes: nodes.map(fakeNode),
    pods: [pod("controller", "node1"), ...nodes.map((name) => pod("speaker", name))],
    speakerStatuses:
      down === undefined
        ? []
        : nodes
            .filter((name) => name !== down.node)
            .map((name) => reportOfFailover(name, down, moved)),
    services: all.map(({ name, address }) => service(name, address)),
    endpointSlices: all.map((each, index) => fakeEndpoints(each, index, down?.node)),
    pools: [pool("office", "192.168", layer2.length), pool("public", "198.18", routed.length)],
    l2Advertisements: [resource("layer2", { ipAddressPools: ["office"] })],
    bgpAdvertisements: [resource("bgp", { ipAddressPools: ["public"] })],
    bfdProfiles: [resource("fast", {})],
    bgpPeers: Object.entries(ROUTERS).map(([name, peerAddress]) =>
      resource(name, { myASN: 64512, peerASN: 64513, peerAddress, bfdProfile: "fast" }),
    ),
    bgpSessions: nodes.flatMap((name) => fakeSessions(name, routed.length)),
    bgpStatuses: routed.flatMap(({ name }) =>
      nodes.map((from) => bgpStatus(name, from, ...Object.keys(ROUTERS))),
    ),
    l2Statuses: layer2.map(({ name, nodes: [first = "", second = ""] }) =>
      first === down?.node ? failedOver(name, second, down.at) : l2Status(name, first),
    ),
  });
}

function fakeService(index: number, nodes: readonly string[]): FakeService {
  const repetition = Math.floor(index / NAMES.length);
  const usesBgp = index % 5 === 4;
  const number = usesBgp ? Math.floor(index / 5) : index - Math.floor(index / 5);
  const host = number + 1;
  const first = number + Math.floor(number / 7) * repetition;
  return {
    name: `${NAMES[index % NAMES.length]}${repetition === 0 ? "" : `-${repetition}`}`,
    address: `${usesBgp ? "198.18" : "192.168"}.${8 + (host >> 8)}.${host & 255}`,
    usesBgp,
    nodes: [first, first + 1 + (index % (nodes.length - 1))].map(
      (position) => nodes[position % nodes.length] ?? "",
    ),
  };
}

function reportOfFailover(
  reporter: string,
  { node: from, at }: NonNullable<FakeCluster["down"]>,
  moved: readonly FakeService[],
): CustomResource {
  const taken = moved.filter(({ nodes }) => nodes[1] === reporter);
  const services = taken.map(({ name }) => `default/${name}`);
  return speakerStatus(reporter, {
    downNodes: [{ node: from, since: at }],
    moves: [{ at, from, reason: "LeaderDead", isCurrent: true, services }],
  });
}

function failedOver(name: string, leader: string, since: string): CustomResource {
  const object = l2Status(name, leader, "LeaderDead");
  return { ...object, status: { ...(object.status as object), since } };
}

function fakeNode(name: string, index: number): Node {
  const { metadata, status } = node(name);
  const addresses = [{ type: "InternalIP", address: `192.168.0.${11 + index}` }];
  return { metadata, status: { ...status, addresses } };
}

function fakeEndpoints({ name, nodes }: FakeService, index: number, down = ""): EndpointSlice {
  return {
    ...endpoints(name),
    endpoints: nodes.map((nodeName) => ({
      addresses: [`10.244.${nodeName.slice("node".length)}.${2 + (index % 250)}`],
      nodeName,
      conditions: { ready: nodeName !== down },
    })),
  };
}

function fakeSessions(from: string, prefixesSent: number): CustomResource[] {
  return Object.entries(ROUTERS).map(([name, peer]) => {
    const { status } = session(from, "Established");
    return resource(
      `${from}-${name}`,
      {},
      { ...(status as object), bgpPeer: name, peer, prefixesSent, bfdStatus: "Up" },
    );
  });
}

/**
 * An IPAddressPool that is large enough for `used` addresses.
 *
 * @param network the first two bytes of its addresses
 */
function pool(name: string, network: string, used: number): CustomResource {
  const bits = Math.max(4, Math.ceil(Math.log2(used + 1)));
  const status = { assignedIPv4: used, availableIPv4: 2 ** bits - used };
  return resource(name, { addresses: [`${network}.8.0/${32 - bits}`] }, status);
}
