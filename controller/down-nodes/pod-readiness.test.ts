/** Which pods and endpoints change when node a is down, also if requests fail or come too late. */
import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import {
  daemonSets,
  type Endpoint,
  type EndpointSlice,
  endpointSlices,
  type KubeObject,
  nodes,
  type Pod,
  pods,
  type ResourceType,
  type Service,
  serviceBgpStatuses,
  serviceL2Statuses,
  services,
  STATUS_SERVICE_LABEL,
} from "../../lib/kube/objects.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { Cluster, clusterWith, NAMESPACE, ownedBy } from "./cluster-fake.ts";

const WEB = { namespace: "default", name: "web" };
const A1 = { namespace: "default", name: "a1" };
const HTTP = { name: "http", port: 80 };
const HTTPS = { name: "https", port: 443 };
const APP = { apiVersion: "example.com/v1", kind: "App", name: "shop", uid: "1" };
const REASONS = { 403: "Forbidden", 404: "NotFound", 409: "Conflict", 500: "InternalError" };

type Step = (cluster: Cluster) => unknown;

function spec(fields: Service["spec"], name = "web"): Step {
  return ({ client }) => client.put(services, { metadata: { ...WEB, name }, spec: fields });
}

/** Changes the pod a1. */
function pod(edit: (object: Pod) => unknown): Step {
  return ({ client }) => {
    const object = client.peek(pods, A1) ?? expect.unreachable();
    edit(object);
    client.put(pods, object);
  };
}

function endpoint(address: string, fields: Partial<Endpoint>, name = "web"): Step {
  return ({ client }) => {
    const slice = client.peek(endpointSlices, { ...WEB, name }) ?? expect.unreachable();
    Object.assign(slice.endpoints?.find(({ addresses }) => addresses[0] === address) ?? {}, fields);
    client.put(endpointSlices, slice);
  };
}

/** Moves the other pod of the Service into a slice of its own. */
function secondSlice(name: string, fields: Partial<EndpointSlice> = {}): Step {
  return (cluster) => {
    cluster.setService("web", ["a1"]);
    cluster.setService("second", [name], { "kubernetes.io/service-name": "web" });
    for (const slice of cluster.client.peekAll(endpointSlices)) {
      const own = slice.metadata.name === "second" ? fields : {};
      cluster.client.put(endpointSlices, { ...slice, ports: [HTTP, HTTPS], ...own });
    }
  };
}

/** The API server sends null for an empty list of endpoints. */
function emptySlice({ client }: Cluster): void {
  const metadata = { namespace: "default", name: "idle" };
  client.put(endpointSlices, { metadata, addressType: "IPv4", endpoints: null });
}

/** A node announces the Service: over BGP to these peers, or else in layer 2 mode. */
function announced(peers?: string[], node = "b", namespace = NAMESPACE): Step {
  const status = { node, serviceNamespace: "default", serviceName: "web", peers };
  const type = peers === undefined ? serviceL2Statuses : serviceBgpStatuses;
  const metadata = { namespace, name: node, labels: { [STATUS_SERVICE_LABEL]: "web" } };
  return ({ client }) => client.put(type, { metadata, status });
}

function fails(
  verb: "get" | "list" | "patch",
  plural: string,
  code: keyof typeof REASONS,
  times = Infinity,
): Step {
  const error = new KubeError({ code, reason: REASONS[code], message: "no" });
  return ({ client }) => client.failNext({ verb, plural, times, error });
}

function patchesFail(podName: string, code: keyof typeof REASONS): Step {
  const error = new KubeError({ code, reason: REASONS[code], message: "no" });
  return ({ client }) => {
    const { patch } = client;
    client.patch = (type, name, ...rest) =>
      name.name === podName ? Promise.reject(error) : patch(type, name, ...rest);
  };
}

/** Takes the step once, between the controller's read and its write. */
function beforePatch(plural: string, step: Step): Step {
  return (cluster) => {
    const { patch } = cluster.client;
    cluster.client.patch = (type, name, body, options) => {
      if (type.plural === plural && options?.dryRun !== true) {
        cluster.client.patch = patch;
        step(cluster);
      }
      return patch(type, name, body, options);
    };
  };
}

function ofDaemonSet(uid: string, generation?: string): Step {
  const withKey = (key: string): Record<string, string> =>
    generation === undefined ? {} : { [key]: generation };
  return (cluster) => {
    const annotations = withKey("deprecated.daemonset.template.generation");
    cluster.client.put(daemonSets, {
      metadata: { ...WEB, name: "a", uid: "current", annotations },
    });
    cluster.owners.set("a1", {
      ...ownedBy("DaemonSet", { uid }),
      labels: withKey("pod-template-generation"),
    });
    cluster.setPod("a1");
  };
}

function delayReads({ client, clock }: Cluster, ms: number): void {
  const get = client.get.bind(client);
  client.get = async (...args) => {
    await sleep(clock, ms);
    return get(...args);
  };
}

async function outageAfter(...steps: Step[]): Promise<Cluster> {
  const cluster = clusterWith("a1", "b1");
  for (const step of steps) step(cluster);
  await cluster.powerOffA();
  await cluster.clock.advance(2_000);
  return cluster;
}

async function recover(cluster: Cluster, ms = 3_000): Promise<void> {
  cluster.silent.clear();
  await cluster.report({ b: [], c: [] }, ms);
}

/** The conditions of the endpoint a1. */
function conditionsInSlice({ client }: Cluster): Endpoint["conditions"] {
  return client.peek(endpointSlices, WEB)?.endpoints?.[0]?.conditions;
}

const LOCAL = spec({ externalTrafficPolicy: "Local" });
const notReady: Step = (cluster) => cluster.setPod("a1", { ready: "False" });
const bNotReady: Step = (cluster) => {
  for (const node of "de") cluster.setNode(node, "True");
  cluster.setNode("b", "Unknown");
};
const withA2: Step = (cluster) => cluster.setService("web", ["a1", "a2", "b1"]);
const inOtherService: Step = (cluster) => cluster.setService("other", ["a1", "b1"]);

describe("a pod", () => {
  test.each<[string, ...Step[]]>([
    [
      "its Service has TCP and QUIC",
      spec({ ports: [{ port: 80 }, { port: 443, protocol: "UDP" }] }),
    ],
    ["it has a host name in a Service that isn't headless", endpoint("a1", { hostname: "a" })],
    ["the other pod is in another slice", secondSlice("b1")],
    ["another Service has no pods", emptySlice],
    ["the other endpoint has no conditions, which means ready", endpoint("b1", { conditions: {} })],
    ["its own endpoint has no conditions", endpoint("a1", { conditions: {} })],
    ["the VIP of its Local Service has moved", LOCAL, announced()],
    ["its Service has BGP routes and the policy Cluster", announced(["router"])],
    ["the VIP has moved to a pod in another slice", secondSlice("b1"), LOCAL, announced()],
    ["the CRD ServiceBGPStatus is missing", fails("list", "servicebgpstatuses", 404)],
    ["the first write has a conflict", fails("patch", "pods", 409, 1)],
    [
      "the first read of its DaemonSet fails",
      ofDaemonSet("current", "1"),
      fails("get", "daemonsets", 500, 1),
    ],
    ["the write to another pod fails", withA2, patchesFail("a2", 500)],
    ["it has a second owner", pod(({ metadata }) => metadata.ownerReferences?.unshift(APP))],
    ["it has two IPs", pod(({ status }) => status?.podIPs?.unshift({ ip: "fd00::1" }))],
  ])("is marked as not ready, and leaves its slice, if %s", async (_, ...steps) => {
    const cluster = await outageAfter(...steps);
    expect([await cluster.markedNotReady(), cluster.events]).toEqual([["a1"], ["a1"]]);
    expect(conditionsInSlice(cluster)).toEqual({ ready: false, serving: false });
  });

  test("stays ready if its Local Service has BGP routes, and the log says why", async () => {
    const cluster = await outageAfter(LOCAL, announced(["router"]));
    expect(await cluster.markedNotReady()).toEqual([]);
    expect(cluster.warnings).toEqual([expect.stringMatching(/BGP routes [^;]*: default\/web$/)]);
  });

  test.each<[string, ...Step[]]>([
    ["its Service has session affinity", spec({ sessionAffinity: "ClientIP" })],
    ["its Service has a UDP port", spec({ ports: [{ port: 80 }, { port: 123, protocol: "UDP" }] })],
    ["its Service is headless", spec({ clusterIP: "None" })],
    ["its Service ignores readiness", spec({ publishNotReadyAddresses: true })],
    ["its Service has internalTrafficPolicy: Local", spec({ internalTrafficPolicy: "Local" })],
    ["a tenant claims that the VIP has moved", LOCAL, announced(undefined, "b", "tenant")],
    ["no router reaches the other pod of its Local Service", LOCAL, announced([])],
    [
      "the routes of its Local Service can't be read",
      LOCAL,
      announced(),
      fails("list", "servicebgpstatuses", 500),
    ],
    [
      "only routers reach the other pod of its Local Service",
      LOCAL,
      announced(["router"]),
      announced(undefined, "a"),
    ],
    ["the other pod's Node isn't ready", bNotReady],
    ["the Node of the pod in another slice isn't ready", secondSlice("b1"), bNotReady],
    ["the pod in another slice isn't ready", secondSlice("b1!")],
    ["the pod in another slice lacks a port", secondSlice("b1", { ports: [HTTP] })],
    ["the pod in another slice has only IPv6", secondSlice("b1", { addressType: "IPv6" })],
    ["the other pod terminates", endpoint("b1", { conditions: { terminating: true } })],
    ["it terminates", pod(({ metadata }) => Object.assign(metadata, { deletionTimestamp: "now" }))],
    [
      "it has replaced the pod in the slice",
      pod(({ metadata }) => Object.assign(metadata, { uid: "new" })),
    ],
    [
      "its ReplicaSet doesn't control it",
      pod(({ metadata }) =>
        Object.assign(metadata.ownerReferences?.[0] ?? {}, { controller: false }),
      ),
    ],
    [
      "its ReplicaSet is only one of its owners",
      pod(({ metadata }) => delete metadata.ownerReferences?.[0]?.controller),
    ],
    ["its readiness is unknown", (cluster) => cluster.setPod("a1", { ready: "Unknown" })],
    ["its DaemonSet was replaced", ofDaemonSet("former", "1")],
    ["its DaemonSet has no template generation", ofDaemonSet("current")],
    ["its kubelet has called it not ready", notReady],
    ["its kubelet calls it not ready just before the write", beforePatch("pods", notReady)],
    ["the check of the admission policy on speaker a fails", patchesFail("a", 500)],
    ["the speaker for that check is gone", patchesFail("a", 404)],
  ])("is left alone if %s", async (_, ...steps) => {
    const cluster = await outageAfter(...steps);
    expect([await cluster.markedNotReady(), cluster.events]).toEqual([[], []]);
    expect(await cluster.serving()).toContain("a1");
  });

  test("of a DaemonSet is marked as not ready after one slow read, not two", async () => {
    const cluster = clusterWith("a1", "b1");
    ofDaemonSet("current", "1")(cluster);
    cluster.owners.set("a-x7k2p", cluster.owners.get("a1") ?? {});
    cluster.setService("web", ["a-x7k2p", "b1"]);
    delayReads(cluster, 500);
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual(["a-x7k2p"]);
  });

  test("of a DaemonSet is marked as not ready despite a namesake elsewhere", async () => {
    const cluster = await outageAfter(ofDaemonSet("current", "1"), ({ client }) => {
      const copy = <T extends KubeObject>(type: ResourceType<T>, name: typeof A1): void => {
        const object = client.peek(type, name) ?? expect.unreachable();
        client.put(type, { ...object, metadata: { ...object.metadata, namespace: "another" } });
      };
      copy(services, WEB);
      copy(endpointSlices, WEB);
      copy(pods, A1);
    });
    expect([await cluster.markedNotReady(), cluster.events]).toEqual([["a1"], ["a1"]]);
  });

  test("of a Deployment costs no read of a DaemonSet", async () => {
    const cluster = await outageAfter((each) =>
      each.setService("web", ["app-69df66c7f7-x7k2p", "a1", "b1"]),
    );
    expect(await cluster.serving()).toEqual(["b1"]);
    expect(cluster.client.calls.filter(({ plural }) => plural === "daemonsets")).toEqual([]);
  });

  test("is left alone if the reports end while it's read", async () => {
    const cluster = clusterWith("a1", "b1");
    delayReads(cluster, 1_500);
    await cluster.powerOffA();
    await recover(cluster);
    expect(cluster.events).toEqual([]);
  });

  test.each<[string, ...Step[]]>([
    ["is gone", ({ client }) => client.remove(pods, A1)],
    ["is gone at the write", fails("patch", "pods", 404)],
    ["keeps changing", fails("patch", "pods", 409)],
    ["has a slice that keeps changing", fails("patch", "endpointslices", 409)],
    ["is the only one, but isn't ready", (cluster) => cluster.setService("web", ["a1!"])],
    [
      "is the only one of a headless Service",
      (cluster) => cluster.setService("web", ["a1"]),
      spec({ clusterIP: "None" }),
    ],
  ])("causes no warning if it %s", async (_, ...steps) => {
    const cluster = await outageAfter(...steps);
    await cluster.clock.advance(25_000);
    expect(cluster.warnings).toEqual([]);
  });

  test.each<[string, Step, RegExp]>([
    ["its clients are bound to it", spec({ sessionAffinity: "ClientIP" }), /bind .*default\/web$/],
    ["RBAC hides its node's Lease", fails("get", "leases", 403), /nodeLeases/],
    ["RBAC forbids the change of its status", fails("patch", "pods", 403), /keep failing/],
    ["RBAC forbids changes of its slice", fails("patch", "endpointslices", 403), /endpointslices/],
    ["its slice can't be written", fails("patch", "endpointslices", 500), /keep failing/],
  ])("causes one warning if %s", async (_, step, expected) => {
    const cluster = await outageAfter(step);
    await cluster.clock.advance(25_000);
    expect(cluster.warnings).toEqual([expect.stringMatching(expected)]);
  });
});

describe("another slice of a marked pod", () => {
  test.each<[string, Step]>([
    ["its Service ignores readiness", spec({ publishNotReadyAddresses: true }, "other")],
    ["it has another IP", endpoint("a1", { addresses: ["old"] }, "other")],
    ["another pod has its IP now", endpoint("a1", { targetRef: { uid: "new" } }, "other")],
    ["the endpoint terminates", endpoint("a1", { conditions: { terminating: true } }, "other")],
    [
      "kube-controller-manager follows within 50 ms",
      beforePatch("pods", (cluster) => {
        const follow = endpoint("a1", { conditions: { ready: false } }, "other");
        cluster.clock.after(50, () => follow(cluster));
      }),
    ],
    ["it has followed already", endpoint("a1", { conditions: { ready: false } }, "other")],
  ])("isn't written if %s", async (_, step) => {
    const { client } = await outageAfter(inOtherService, step);
    const patches = client.calls.filter(({ verb }) => verb === "patch");
    expect(patches.map(({ name }) => name?.name)).toEqual(["a1", "web"]);
  });

  test("keeps a change that came just before Herald's write", async () => {
    const change = endpoint("b1", { addresses: ["new"] }, "other");
    const cluster = await outageAfter(inOtherService, beforePatch("endpointslices", change));
    expect(await cluster.serving("other")).toEqual(["new"]);
  });
});

describe("when the node is back", () => {
  const gate = (status: string): Step =>
    pod((object) => {
      const readinessGates = [{ conditionType: "Open" }, { conditionType: "Gate" }];
      Object.assign(object.spec ?? {}, { readinessGates });
      object.status?.conditions?.unshift(
        { type: "Open", status: "True" },
        { type: "Gate", status },
      );
    });

  test.each<[string, Step]>([
    ["it has a readiness gate that is open", gate("True")],
    ["its write has a conflict", fails("patch", "pods", 409, 1)],
    ["its write fails", fails("patch", "pods", 500, 2)],
    ["the write of one slice has a conflict", fails("patch", "endpointslices", 409, 1)],
  ])("a pod serves again although %s", async (_, step) => {
    const cluster = await outageAfter(inOtherService);
    step(cluster);
    await recover(cluster);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test.each<[string, Step]>([
    ["its readiness gate is closed", gate("False")],
    ["its readiness gate is unknown", gate("Unknown")],
    [
      "another program has called it not ready",
      (cluster) => cluster.setPod("a1", { ready: "False", containers: "True" }),
    ],
  ])("a pod doesn't serve if %s", async (_, step) => {
    const cluster = await outageAfter();
    step(cluster);
    await recover(cluster);
    expect(await cluster.serving()).toEqual(["b1"]);
  });

  test("a pod and its endpoint keep no trace of the outage, except for a reason", async () => {
    const conditions = { ready: true, serving: true, terminating: false };
    const fields = { conditions, hostname: "a" };
    const cluster = await outageAfter(endpoint("a1", fields));
    const [condition] = cluster.client.peek(pods, A1)?.status?.conditions ?? [];
    expect(condition).toHaveProperty("lastTransitionTime", "2026-01-01T00:00:00Z");

    await recover(cluster);
    expect(cluster.client.peek(endpointSlices, WEB)?.endpoints?.[0]).toMatchObject(fields);
    expect(cluster.client.peek(pods, A1)?.status?.conditions?.[0]).toEqual({
      type: "Ready",
      status: "True",
      reason: "NodeDownMarkRemoved",
      lastTransitionTime: "2026-01-01T00:00:03Z",
    });
  });

  test("a pod serves when its kubelet makes it ready 50 s after the others", async () => {
    const cluster = await outageAfter(withA2);
    gate("False")(cluster);
    await recover(cluster, 50_000);
    cluster.setPod("a1");
    await cluster.clock.advance(2_000);
    expect(await cluster.serving()).toEqual(["a1", "a2", "b1"]);
    expect(cluster.notes.filter(({ event }) => event === "downNodePodsUnmarked")).toHaveLength(1);
  });

  test("a pod returns to both slices after a reboot, despite a conflict", async () => {
    const cluster = await outageAfter(inOtherService);
    cluster.processes.set("a", "second");
    await recover(cluster);
    cluster.setPod("a1");
    fails("patch", "endpointslices", 409, 1)(cluster);
    await cluster.clock.advance(3_000);
    for (const name of ["web", "other"]) expect(await cluster.serving(name)).toEqual(["a1", "b1"]);
  });

  test.each([
    ["in other words", "Node a is gone. It ran process first.", "first", []],
    ["without a process, if none answers", "Node a is down.", undefined, ["a1"]],
  ])("reads a mark %s", async (_, message, answer, marked) => {
    const cluster = await outageAfter();
    pod(({ status }) => Object.assign(status?.conditions?.[0] ?? {}, { message }))(cluster);
    cluster.processes.set("a", answer);
    await recover(cluster);
    expect(await cluster.markedNotReady()).toEqual(marked);
  });

  test("after a reboot, the pod of a Local Service is left to the kubelet", async () => {
    const cluster = await outageAfter(LOCAL, announced(), (each) => each.setService("db", ["a2!"]));
    cluster.processes.set("a", "second");
    await recover(cluster);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("a pod serves although the speaker answers at only one of the node's IPs", async () => {
    const addresses = ["fd00::1", "a"].map((address) => ({ type: "InternalIP", address }));
    const cluster = await outageAfter(({ client, silent }) => {
      client.put(nodes, { metadata: { name: "a" }, status: { addresses } });
      silent.add("fd00::1");
    });
    expect(await cluster.serving()).toEqual(["b1"]);
    await recover(cluster);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test("a pod of a node that serves no metrics is left to the kubelet", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.silent.add("a");
    await cluster.report({ b: ["a"], c: ["a"] });
    await recover(cluster);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("a pod serves although another one can't be made ready again", async () => {
    const cluster = await outageAfter(withA2);
    patchesFail("a2", 500)(cluster);
    await recover(cluster);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test("a pod is ready again although its slice could never be written", async () => {
    const cluster = await outageAfter(fails("patch", "endpointslices", 500));
    await recover(cluster);
    expect([cluster.events, await cluster.markedNotReady()]).toEqual([["a1"], []]);
  });

  test("a pod that was deleted meanwhile causes no more requests", async () => {
    const cluster = await outageAfter();
    cluster.client.remove(pods, A1);
    await recover(cluster);
    expect(await cluster.laterRequests()).toBe(0);
  });

  test("all pods serve again, also if they need several passes", async () => {
    const cluster = clusterWith("b1", ...Array.from({ length: 120 }, (_, index) => `a${index}`));
    await cluster.powerOffA();
    await cluster.clock.advance(2_000);
    await recover(cluster);
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test("a pod returns to a slice that keeps changing for a while", async () => {
    const cluster = await outageAfter();
    fails("patch", "endpointslices", 409, 4)(cluster);
    await recover(cluster, 10_000);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test("a pod serves before the speakers have withdrawn their reports", async () => {
    const cluster = await outageAfter();
    cluster.silent.clear();
    await cluster.clock.advance(200);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test.each([
    ["is silent", undefined, 1],
    ["has restarted", "second", 0],
  ])("and its speaker %s, the controller leaves the pods after a minute", async (_, id, hints) => {
    const cluster = await outageAfter();
    cluster.processes.set("a", id);
    await recover(cluster, 62_000);
    expect(await cluster.laterRequests()).toBe(0);
    expect(cluster.notes.filter(({ event }) => event === "downNodePodsLeftMarked")).toHaveLength(
      hints,
    );
  });
});

describe("a Service that loses its last other pod", () => {
  test("gets its marked pod back, although no slice has followed the pod", async () => {
    const cluster = await outageAfter(
      (each) => each.setService("web", ["a1", "b1"], {}),
      (each) => each.setService("single", ["a2"]),
    );
    await cluster.setReady("b1", false);
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test("loses the pod again with a new ready pod, whatever the order of conditions", async () => {
    const cluster = await outageAfter(
      pod(({ status }) => status?.conditions?.unshift({ type: "Initialized", status: "True" })),
    );
    await cluster.setReady("b1", false);
    await cluster.setReady("b1", true);
    expect(await cluster.serving()).toEqual(["b1"]);
  });

  test("gets back a pod that an earlier controller has marked", async () => {
    const cluster = new Cluster();
    cluster.setService("web", ["a1", "b1"]);
    const stop = cluster.start();
    await cluster.powerOffA();
    await stop();
    cluster.start();
    await cluster.setReady("b1", false);
    expect(await cluster.serving()).toEqual(["a1"]);
  });

  test.each([
    ["that another program has called not ready", 0, { reason: "Maintenance" }],
    ["whose containers aren't ready", 1, { status: "False" }],
  ])("doesn't get back a pod %s", async (_, index, change) => {
    const cluster = await outageAfter();
    pod(({ status }) => Object.assign(status?.conditions?.[index] ?? {}, change))(cluster);
    await cluster.setReady("b1", false);
    expect(await cluster.serving()).toEqual([]);
  });
});
