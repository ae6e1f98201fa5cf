import { expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  node,
  reportsDown,
  resource,
  service,
  session,
  snapshotWith,
  speakerStatus,
  unreadyEndpoints,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { EndpointSlice } from "../../../lib/kube/objects.ts";
import { viewOf } from "../view/cluster-view.ts";
import { reportOf } from "./cluster-report.ts";
import { findingsOf } from "./findings.ts";

const TYPO = [{ matchLabels: { zone: "lna" } }];
const PEER = { myASN: 64_512, peerASN: 64_513, peerAddress: "10.0.0.254" };
const TWO = {
  services: [service("web", "10.0.0.1"), service("api", "10.0.0.2")],
  endpointSlices: [endpoints("web", "node1", "node2"), endpoints("api", "node1", "node2")],
  l2Statuses: [],
};
const BGP = { l2Advertisements: [], l2Statuses: [], bgpAdvertisements: [resource("all", {})] };

/** The text of each finding, and of the first Service's own problem. */
function textsOf(changes: Partial<Snapshot>): { findings: string[]; own: string } {
  const view = viewOf(snapshotWith(changes));
  const { problems, services } = reportOf(view);
  const findings = findingsOf(problems, view).map((each) => `${each.message} ${each.nextStep}`);
  return { findings, own: `${services[0]?.problem?.message} ${services[0]?.problem?.nextStep}` };
}

function withInterface(name: string, result: string): Partial<Snapshot> {
  const interfaces = [
    { name: "eth0", addresses: ["10.0.0.201/24"] },
    { name: "eth1", addresses: [] },
    { name: "pods", addresses: ["10.244.1.1/24"] },
  ];
  return {
    ...TWO,
    l2Advertisements: [resource("lan", { interfaces: [name] })],
    l2Statuses: ["web", "api"].map((each) => l2Status(each, "node1", "FirstInRank", result)),
    speakerStatuses: [speakerStatus("node1", { interfaces })],
  };
}

/** A Service with the policy Local, whose port "dns" has pods on these nodes. */
function withDnsOn(...nodes: string[]): Partial<Snapshot> {
  const http = { name: "http", port: 80, targetPort: "http" };
  const dns = { name: "dns", port: 53, protocol: "UDP", targetPort: "dns" } as const;
  const sliceOf = (port: typeof http, homes: string[]): EndpointSlice => {
    const slice = endpoints("web", ...homes);
    return { ...slice, metadata: { ...slice.metadata, name: port.name }, ports: [port] };
  };
  return {
    services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local", ports: [http, dns] })],
    endpointSlices: [sliceOf(http, ["node1", "node2"]), sliceOf(dns, nodes)],
  };
}

const routedThrough = (...nodes: string[]): Partial<Snapshot> => ({
  ...BGP,
  bgpPeers: [resource("router", PEER)],
  bgpSessions: nodes.map((each) => session(each, "Established")),
  bgpStatuses: nodes.map((each) => bgpStatus("web", each, "router")),
});

test.each<[Partial<Snapshot>, RegExp]>([
  [withDnsOn("node2"), /arrives at node1, where no ready pod has the targetPort of UDP port 53/],
  [{ ...withDnsOn("node1"), ...routedThrough("node1", "node2") }, /arrives at node2, /],
  [withInterface("pods", "NoHost"), /only on pods \(10.244.1.1\/24\), but .* network of eth0/],
  [withInterface("eth0", "NoHost"), /got no ARP or NDP reply/],
  // The test has got an ARP reply from that interface.
  [withInterface("eth1", "Silence"), /got no answer from TCP port 80/],
  [
    { ...TWO, l2Advertisements: [resource("lan", { ipAddressPoolSelectors: TYPO })] },
    /ipAddressPoolSelectors of L2Advertisement "lan" match no pool/,
  ],
  [
    { ...TWO, ...BGP, bgpAdvertisements: [resource("all", { ipAddressPoolSelectors: TYPO })] },
    /ipAddressPoolSelectors of BGPAdvertisement "all" match no pool/,
  ],
  [
    { ...TWO, l2Advertisements: [resource("lan", { nodeSelectors: TYPO })] },
    /nodeSelectors of L2Advertisement "lan" match no node/,
  ],
  [
    { ...TWO, ...BGP, bgpPeers: [resource("router", { ...PEER, nodeSelectors: TYPO })] },
    /nodeSelectors of BGPPeer "router" match no node/,
  ],
])("names one cause, also for the Service (%#)", (changes, cause) => {
  const text = expect.stringMatching(cause) as string;
  expect(textsOf(changes)).toEqual({ findings: [text], own: text });
});

test("a selector for later doesn't hide why the selected nodes can't announce", () => {
  const excluded = { "node.kubernetes.io/exclude-from-external-load-balancers": "" };
  const { own } = textsOf({
    ...TWO,
    nodes: ["node1", "node2", "node3"].map((name) => node(name, excluded)),
    l2Advertisements: [resource("lan", {}), resource("later", { nodeSelectors: TYPO })],
  });
  expect(own).toMatch(/exclude-from-external-load-balancers.*"later" match no node/);
});

test("a pool selector for later doesn't hide a misspelled name", () => {
  const l2Advertisements = [
    resource("lan", { ipAddressPools: ["lna"] }),
    resource("later", { ipAddressPoolSelectors: TYPO }),
  ];
  const { own } = textsOf({ ...TWO, l2Advertisements });
  expect(own).toMatch(/no pool has the name "lna".*"later" match no pool/);
});

test.each([
  ["a leader with pods for all ports", withDnsOn("node1")],
  ["a second port without an address that answers", withInterface("eth1", "Connected")],
  [
    "pool selectors for later",
    {
      l2Advertisements: [resource("lan", {}), resource("later", { ipAddressPoolSelectors: TYPO })],
    },
  ],
])("finds nothing for %s", (_, changes) => {
  expect(textsOf(changes).findings).toEqual([]);
});

test("a test through the interfaces of a former advertisement is no problem", () => {
  const stale = l2Status("web", "node1", "FirstInRank", "NoHost");
  const status = { ...Object(stale.status), interfaces: [{ name: "pods" }] };
  const stateWith = (spec: object): unknown => {
    const changes = {
      l2Advertisements: [resource("lan", spec)],
      l2Statuses: [{ ...stale, status }],
    };
    return reportOf(viewOf(snapshotWith(changes))).services[0]?.state;
  };
  expect(stateWith({ interfaces: ["pods"] })).toBe("unreachable");
  expect(stateWith({ interfaces: ["eth0"] })).toBe("untested");
  expect(stateWith({})).toBe("untested");
  // The speaker keeps the last valid version, so no new test follows.
  expect(stateWith({ interfaces: ["pods"], nodeSelectors: "all" })).toBe("unreachable");
});

test("a node that is down explains a Service whose other pod isn't ready", () => {
  const unready = unreadyEndpoints("web", "node1").endpoints ?? [];
  const slice = endpoints("web", "node3");
  const view = viewOf(
    snapshotWith({
      endpointSlices: [{ ...slice, endpoints: [...(slice.endpoints ?? []), ...unready] }],
      speakerStatuses: [reportsDown("node1", "node3"), reportsDown("node2", "node3")],
    }),
  );
  expect(findingsOf(reportOf(view).problems, view)).toMatchObject([
    { reason: "NodeDown", related: [{ reason: "NoReadyEndpoint" }] },
  ]);
});
