/** Tests which changes make the reconciler run. `speaker.test.ts` tests what it then does. */
import { expect, test } from "vitest";
import { parseConfig } from "../../../lib/config/parse-config.ts";
import { type EndpointSlice, endpointSlices, type Service } from "../../../lib/kube/objects.ts";
import { stripFor } from "../../../lib/kube/strip.ts";
import { AddressTable } from "../../../lib/placement/address-table.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { TableReconciler } from "./table-reconciler.ts";

const KEY = "default/web";

function serviceWith(spec: Service["spec"] = {}, resourceVersion = "1"): Service {
  return {
    metadata: { namespace: "default", name: "web", resourceVersion },
    spec: { type: "LoadBalancer", ...spec },
    status: { loadBalancer: { ingress: [{ ip: "192.0.2.1" }] } },
  };
}

function sliceWith(pods: number): EndpointSlice {
  const labels = { "kubernetes.io/service-name": "web" };
  return {
    metadata: { namespace: "default", name: "web-1", labels },
    addressType: "IPv4",
    endpoints: Array.from({ length: pods }, () => ({ addresses: [], nodeName: "node1" })),
  };
}

/** The Services that are reconciled after `change`. */
async function reconciledAfter(
  service: Service,
  pods: number,
  change: (reconciler: TableReconciler) => void,
): Promise<string[]> {
  const clock = new FakeClock();
  const reconciled: string[] = [];
  const reconciler = new TableReconciler({
    eligibility: { node: "node1", ignoreExcludeLb: false, loadBalancerClass: undefined },
    clock,
    log: silentLogger,
    table: new AddressTable(),
    services: { get: () => service, list: () => [service] },
    nodeOfMetalLb: () => undefined,
    leaderOf: () => undefined,
    send: () => {},
    onReconciled: (keys) => reconciled.push(...keys),
  });
  const { config } = parseConfig({
    pools: [{ metadata: { name: "pool" }, spec: { addresses: ["192.0.2.0/24"] } }],
    l2Advertisements: [{ metadata: { name: "all" }, spec: {} }],
  });
  reconciler.setConfig(config);
  reconciler.nodeChanged({ kind: "added", object: { metadata: { name: "node1" } } });
  reconciler.endpointsChanged({ kind: "added", object: sliceWith(pods) });
  reconciler.start();
  reconciler.startSending();
  reconciled.length = 0;
  change(reconciler);
  await clock.advance(1_000);
  return reconciled;
}

test.each<[string, number, number, Service["spec"], string[]]>([
  ["the first pod", 0, 1, {}, [KEY]],
  ["the last pod", 1, 0, {}, [KEY]],
  ["a second pod", 1, 2, {}, []],
  ["a second pod, with the policy Local", 1, 2, { externalTrafficPolicy: "Local" }, [KEY]],
  ["the first pod of a ClusterIP Service", 0, 1, { type: "ClusterIP" }, []],
])("after a change of %s", async (_, before, after, spec, expected) => {
  const change = {
    kind: "updated",
    object: sliceWith(after),
    previous: sliceWith(before),
  } as const;
  const reconciled = await reconciledAfter(serviceWith(spec), before, (reconciler) => {
    reconciler.endpointsChanged(change);
  });
  expect(reconciled).toEqual(expected);
});

test.each<[string, Service["spec"], string[]]>([
  ["only fields that speakers drop", {}, []],
  ["the traffic policy", { externalTrafficPolicy: "Local" }, [KEY]],
  ["the type", { type: "ClusterIP" }, [KEY]],
])("after a change of %s", async (_, spec, expected) => {
  const object = serviceWith(spec, "2");
  const reconciled = await reconciledAfter(serviceWith(), 1, (reconciler) => {
    reconciler.serviceChanged({ kind: "updated", object, previous: serviceWith() });
  });
  expect(reconciled).toEqual(expected);
});

test.each([
  ["LoadBalancer", [KEY]],
  ["ClusterIP", []],
] as const)("a change of a Node visits only load balancers: %s", async (type, expected) => {
  let forBgp: readonly string[] | undefined;
  const forLayer2 = await reconciledAfter(serviceWith({ type }), 1, (reconciler) => {
    const previous = { metadata: { name: "node1" } };
    const object = { metadata: { name: "node1", labels: { zone: "x" } } };
    reconciler.nodeChanged({ kind: "updated", object, previous });
    forBgp = reconciler.view()?.serviceKeys();
  });
  expect({ forLayer2, forBgp }).toEqual({ forLayer2: expected, forBgp: expected });
});

test.each([
  ["node1", [KEY]],
  ["node2", []],
])("only a new address of the own Node counts, for BGP: %s", async (name, expected) => {
  const reconciled = await reconciledAfter(serviceWith(), 1, (reconciler) => {
    const previous = { metadata: { name } };
    const status = { addresses: [{ type: "InternalIP", address: "10.0.0.9" }] };
    reconciler.nodeChanged({ kind: "updated", object: { ...previous, status }, previous });
  });
  expect(reconciled).toEqual(expected);
});

test.each([true, false])("a pod that is replaced counts once (ready: %s)", async (ready) => {
  const failing = { ready: false, serving: false };
  const terminating = { ready: false, serving: true };
  const endpoints = [ready ? {} : failing, terminating, terminating, failing].map((conditions) => ({
    addresses: [],
    conditions,
  }));
  const counts: number[] = [];
  await reconciledAfter(serviceWith(), 1, (reconciler) => {
    const previous = sliceWith(1);
    reconciler.endpointsChanged({ kind: "updated", previous, object: { ...previous, endpoints } });
    counts.push(reconciler.endpointCountOf(KEY));
  });
  expect(counts).toEqual([1]);
});

test("a dual-stack pod counts once", async () => {
  const counts: number[] = [];
  await reconciledAfter(serviceWith(), 1, (reconciler) => {
    const slice = sliceWith(1);
    const metadata = { ...slice.metadata, name: "web-ipv6" };
    reconciler.endpointsChanged({
      kind: "added",
      object: { ...slice, metadata, addressType: "IPv6" },
    });
    counts.push(reconciler.endpointCountOf(KEY));
  });
  expect(counts).toEqual([1]);
});

test("the node of a pod that was marked as not ready still counts for the test", async () => {
  let nodes: unknown;
  await reconciledAfter(serviceWith(), 1, (reconciler) => {
    const previous = sliceWith(1);
    const marked = { addresses: [], nodeName: "node2", conditions: { ready: false } };
    const object = { ...previous, endpoints: [...(previous.endpoints ?? []), marked] };
    reconciler.endpointsChanged({ kind: "updated", previous, object });
    nodes = reconciler.endpointNodesOf(KEY);
  });
  expect(nodes).toEqual({ usable: ["node1"], all: ["node1", "node2"] });
});

const POD = { kind: "Pod", name: "web-x7k2p" };
const VIRTUAL_MACHINE = { kind: "Pod", name: "virt-launcher-git-4fj2k" };

test.each([
  ["pods", [POD, POD, POD], 3],
  ["virtual machines", [VIRTUAL_MACHINE, VIRTUAL_MACHINE], 1],
  ["pods and a virtual machine", [POD, POD, VIRTUAL_MACHINE], 1],
  ["hosts outside the cluster", [undefined, undefined], 1],
  ["nodes", [{ kind: "Node" }, { kind: "Node" }], 1],
])("the connection test's budget for %s", async (_, targets, expected) => {
  const strip = stripFor(endpointSlices);
  const endpoints = targets.map((targetRef) => ({
    addresses: [],
    ...(targetRef && { targetRef }),
  }));
  const counts: number[] = [];
  await reconciledAfter(serviceWith(), 1, (reconciler) => {
    const previous = sliceWith(1);
    const object = strip(strip({ ...previous, endpoints }));
    reconciler.endpointsChanged({ kind: "updated", previous, object });
    counts.push(reconciler.endpointCountOf(KEY));
  });
  expect(counts).toEqual([expected]);
});
