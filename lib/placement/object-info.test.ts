import { expect, test } from "vitest";
import { PREFERRED_NODE } from "../config/annotations.ts";
import { type EndpointSlice, type Service, SLICE_SERVICE_LABEL } from "../kube/objects.ts";
import type { ServiceInfo } from "./eligibility.ts";
import { endpointInfo } from "./endpoints.ts";
import {
  isNotReady,
  isSliceOfAny,
  nodeInfo,
  serviceInfo,
  serviceKeyOfSlice,
  tcpPortsOf,
} from "./object-info.ts";

const metadata = { namespace: "shop", name: "web", creationTimestamp: "2026-01-01T00:00:00Z" };
const SCTP = { protocol: "SCTP", port: 9 } as const;
const UDP = { protocol: "UDP", port: 53 } as const;

const PLAIN = {
  key: "shop/web",
  type: "ClusterIP",
  labels: {},
  localTraffic: false,
  sharesAddress: false,
  ingress: [],
};

function annotated(name: string, value: string): Partial<Service> {
  return { metadata: { ...metadata, annotations: { [name]: value } } };
}

const condition = { reason: "", message: "", lastTransitionTime: metadata.creationTimestamp };

test.each<[string, Partial<Service>, Partial<ServiceInfo>]>([
  [
    "its type and class",
    { spec: { type: "LoadBalancer", loadBalancerClass: "a" } },
    { type: "LoadBalancer", loadBalancerClass: "a" },
  ],
  ["its labels", { metadata: { ...metadata, labels: { a: "b" } } }, { labels: { a: "b" } }],
  [
    "the policy Local",
    { spec: { externalTrafficPolicy: "Local" } },
    { localTraffic: true, podsKey: "shop/web" },
  ],
  ["the policy Cluster", { spec: { externalTrafficPolicy: "Cluster" } }, { localTraffic: false }],
  ["its preferred node", annotated(PREFERRED_NODE, "a"), { preferredNode: "a" }],
  ["its pool", annotated("metallb.io/ip-allocated-from-pool", "p"), { pool: "p" }],
  [
    "its age, if it shares",
    annotated("metallb.io/allow-shared-ip", ""),
    { sharesAddress: true, seniorityKey: "2026-01-01T00:00:00Z 2026-01-01T00:00:00Z shop/web" },
  ],
  [
    "its addresses",
    { status: { loadBalancer: { ingress: [{ ip: "10.0.0.1" }, { ip: "" }] } } },
    { ingress: ["10.0.0.1", undefined] },
  ],
  [
    "whether it was ever announced",
    {
      status: {
        conditions: [
          { ...condition, type: "metallb.io/AddressAssigned", status: "True" },
          { ...condition, type: "metallb.io/Announced", status: "False" },
        ],
      },
    },
    { isReplaceable: true },
  ],
])("the placement of a Service depends on %s", (_, fields, expected) => {
  expect(serviceInfo({ metadata, spec: {}, ...fields })).toEqual({ ...PLAIN, ...expected });
});

test.each([
  ["a TCP port first", [SCTP, UDP, { port: 80 }, { port: 81 }], 80, [80, 81]],
  ["a UDP port otherwise", [SCTP, UDP], 53, []],
  ["no SCTP port", [SCTP], undefined, []],
])("probes use %s", (_, ports, probed, tested) => {
  const service = { metadata, spec: { ports } };
  expect([serviceInfo(service).sample?.port, tcpPortsOf(service)]).toEqual([probed, tested]);
});

test("probes come from the source ranges that the Service allows", () => {
  const spec = {
    ports: [UDP],
    loadBalancerSourceRanges: ["0.0.0.0/0", "10.1.0.0/16", "::/0", " fd00::/64"],
  };
  expect(serviceInfo({ metadata, spec }).sample?.clients).toEqual(["10.1.0.0", "fd00::"]);
});

test.each([
  [{}, false, false],
  [{ Ready: "True", NetworkUnavailable: "False" }, false, false],
  [{ Ready: "False", NetworkUnavailable: "True" }, true, true],
  [{ Ready: "Unknown", NetworkUnavailable: "Unknown" }, true, false],
])("a Node with %o is not ready: %s, and without a network: %s", (given, ...expected) => {
  const conditions = Object.entries<string>(given).map(([type, status]) => ({ type, status }));
  const node = { metadata, status: { conditions } };
  expect([isNotReady(node), nodeInfo(node).networkUnavailable]).toEqual(expected);
});

test("a Node that has just registered counts as ready", () => {
  expect(isNotReady({ metadata })).toBe(false);
});

test("placement sees the labels and the cordon of a Node", () => {
  const node = { metadata: { name: "a", labels: { rack: "1" } } };
  expect(nodeInfo(node)).toEqual({ ...node.metadata, networkUnavailable: false });
  expect(nodeInfo({ ...node, spec: { unschedulable: true } }).isCordoned).toBe(true);
});

test("a slice gives its endpoints only to the Service that its label names", () => {
  const conditions = { ready: false, serving: false, terminating: true };
  const starting = { ready: false, serving: false, terminating: false };
  const slice: EndpointSlice = {
    metadata: { ...metadata, labels: { [SLICE_SERVICE_LABEL]: "api" } },
    addressType: "IPv4",
    endpoints: [
      { addresses: [], nodeName: "a", conditions, targetRef: { name: "my-api-5d9c-x7k2p" } },
      { addresses: [], conditions: starting },
      { addresses: [], conditions: { serving: true } },
      // A user who may write EndpointSlices can leave out the pod's name.
      { addresses: [], targetRef: {} },
    ],
  };
  expect(endpointInfo(slice)).toEqual([
    { nodeName: "a", ...conditions, replicaSet: "my-api-5d9c" },
    starting,
    { serving: true },
    {},
  ]);
  expect(isSliceOfAny(slice, new Set(["shop/api"]))).toBe(true);
  expect(isSliceOfAny(slice, new Set(["shop/web", "default/api"]))).toBe(false);
  expect(serviceKeyOfSlice({ ...slice, metadata })).toBeUndefined();
});
