import { describe, expect, test, vi } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import {
  configurationStates,
  daemonSets,
  endpointSlices,
  type ObjectMeta,
  pods,
  SLICE_SERVICE_LABEL,
  services,
} from "../../lib/kube/objects.ts";
import { settle } from "../../lib/runtime/clock-fake.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { Cluster, clusterWith, NAMESPACE, neverHeard, ownedBy, STATE } from "./cluster-fake.ts";

describe("the pods of a node that is down", () => {
  test("leave the slices that Kubernetes manages, without kube-controller-manager", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.setService("foreign", ["a2", "b2"], {
      "endpointslice.kubernetes.io/managed-by": "mesh",
    });
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual(["a1", "a2"]);
    expect(await cluster.serving()).toEqual(["b1"]);
    expect(await cluster.serving("foreign")).toEqual(["a2", "b2"]);
  });

  test("stay ready if no admission policy limits the controller", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.hasPolicy = false;
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual([]);
    expect(cluster.warnings).toEqual([expect.stringContaining("ValidatingAdmissionPolicy")]);
  });

  test("are marked as not ready when most nodes are up again", async () => {
    const cluster = clusterWith("a1", "c1");
    cluster.silent.add("a").add("b");
    await cluster.report({ c: ["a", "b"] });
    expect(cluster.warnings).toContainEqual(expect.stringContaining("more than half"));
    expect(await cluster.markedNotReady()).toEqual([]);

    cluster.silent.delete("b");
    await cluster.report({ b: ["a"], c: ["a"] });
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("are marked as not ready when it stops answering the controller, too", async () => {
    const cluster = clusterWith("a1", "c1");
    await cluster.report({ b: ["a"], c: ["a"] }, 60_000);
    expect(await cluster.markedNotReady()).toEqual([]);
    expect(cluster.warnings).toEqual([expect.stringContaining("it answers the controller")]);

    cluster.silent.add("a");
    await cluster.clock.advance(3_000);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("are marked as not ready when the other replica becomes ready", async () => {
    const cluster = clusterWith("a1", "b1!");
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual([]);
    expect(cluster.warnings).toEqual([expect.stringMatching(/no ready pod .*: default\/web$/)]);

    cluster.setService("web", ["a1", "b1"]);
    await cluster.clock.advance(2_000);
    expect(await cluster.serving()).toEqual(["b1"]);
  });

  test.each([
    ["everybody, and everybody reports it", { a: ["c"], b: ["a", "c"], c: ["a", "b"] }],
    ["everybody, and nobody reports it", { b: ["a"], c: ["a", "b"] }],
  ])("are marked as not ready although a firewall makes node c report %s", async (_, reports) => {
    const cluster = clusterWith("a1", "c1");
    cluster.silent.add("a");
    await cluster.report(reports);
    expect(await cluster.serving()).toEqual(["c1"]);
  });

  test("aren't marked as not ready if only one speaker reports it, and all others", async () => {
    const cluster = clusterWith("a1", "c1");
    cluster.silent.add("a");
    await cluster.report({ c: ["a", "b"] }, 10_000);
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test.each([
    [
      "aren't marked as not ready if it reports the other of two speakers, too",
      { a: ["b"], b: ["a"] },
      [],
    ],
    ["are marked as not ready by the other of two speakers", { a: [], b: ["a"] }, ["a1"]],
  ])("%s", async (_, reports, expected) => {
    const cluster = clusterWith("a1", "b1");
    cluster.client.remove(pods, { namespace: NAMESPACE, name: "c" });
    cluster.silent.add("a");
    await cluster.report(reports);
    expect(await cluster.markedNotReady()).toEqual(expected);
  });

  test("are marked as not ready in a second outage, despite a lasting stale report", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.report({ gone: ["a"] });
    await cluster.powerOffA();
    cluster.silent.clear();
    await cluster.report({ b: [], c: [] });
    expect(await cluster.markedNotReady()).toEqual([]);
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("are marked as not ready if its kubelet has set the Node to not ready before", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.setNode("a", "False");
    await cluster.powerOffA();
    expect(await cluster.serving()).toEqual(["b1"]);

    // A node can stay down for weeks.
    await cluster.clock.advance(60_000);
    expect(await cluster.laterRequests()).toBeLessThan(20);
    expect(cluster.questions).toBe(0);
  });

  test("are marked as not ready when the speakers that report it become ready", async () => {
    const cluster = clusterWith("a1", "b1");
    for (const node of "bc") cluster.setSpeaker(node, "False");
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual([]);

    for (const node of "bc") cluster.setSpeaker(node, "True");
    await cluster.clock.advance(3_000);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("are marked as not ready in a second outage, if the first one ended in a pass", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    const list = cluster.client.list.bind(cluster.client);
    const slow = vi.spyOn(cluster.client, "list").mockImplementation(async (type, options) => {
      const result = await list(type, options);
      if (type.plural === "endpointslices") await sleep(cluster.clock, 3_000);
      return result;
    });
    await cluster.clock.advance(1_000);
    slow.mockRestore();
    cluster.silent.clear();
    await cluster.report({ b: [], c: [] }, 10_000);
    expect(await cluster.markedNotReady()).toEqual([]);

    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("are marked as not ready in a second outage, if it never answered the probe", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.silent.add("a");
    await cluster.report({ b: ["a"], c: ["a", "b"] });
    cluster.setService("web", ["a1", "b1"]);
    await cluster.report({ b: [] });
    await cluster.report({ b: ["a"] });
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("are marked as not ready after the API server has failed for a while", async () => {
    const cluster = clusterWith("a1", "b1");
    const error = new KubeError({ code: 500, reason: "InternalError", message: "no leader" });
    cluster.client.failNext({ verb: "patch", plural: "pods", times: 3, error });
    cluster.client.failNext({ verb: "patch", plural: "endpointslices", times: 2, error });
    await cluster.powerOffA();
    await cluster.clock.advance(10_000);
    expect(await cluster.serving()).toEqual(["b1"]);
  });

  test("aren't marked as not ready again after a live kubelet has made them ready", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.start();
    await cluster.powerOffA();
    cluster.setService("web", ["a1", "b1"]);
    await cluster.report({ b: ["a", "x"] }, 10_000);
    expect(await cluster.markedNotReady()).toEqual([]);
    expect(cluster.warnings).toContainEqual(expect.stringContaining("its kubelet still runs"));
  });

  test("aren't confused with those in a forged EndpointSlice", async () => {
    const cluster = clusterWith("b1", "c1");
    const slice = await cluster.client.get(endpointSlices, { namespace: "default", name: "web" });
    Object.assign(slice.endpoints?.[0] ?? {}, { nodeName: "a" });
    cluster.client.put(endpointSlices, slice);
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test("leave and return soon, although another namespace forges many endpoints", async () => {
    const cluster = clusterWith("a1", "b1");
    const metadata = { namespace: "tenant", name: "forged" };
    cluster.client.put(services, { metadata, spec: {} });
    cluster.client.put(endpointSlices, {
      metadata: { ...metadata, labels: { [SLICE_SERVICE_LABEL]: "forged" } },
      addressType: "IPv4",
      endpoints: Array.from({ length: 1_000 }, (_, index) => ({
        addresses: [],
        nodeName: index === 0 ? "b" : "a",
        targetRef: { kind: "Pod", name: `x${index}`, uid: `x${index}` },
      })),
    });
    const get = cluster.client.get.bind(cluster.client);
    vi.spyOn(cluster.client, "get").mockImplementation(async (...args) => {
      if (args[0] === pods) await sleep(cluster.clock, 50);
      return get(...args);
    });
    await cluster.powerOffA();
    expect(await cluster.serving()).toEqual(["b1"]);

    cluster.silent.clear();
    await cluster.report({ b: [], c: [] });
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test("leave their slices in several passes if one namespace has many", async () => {
    const cluster = clusterWith("b1", ...Array.from({ length: 250 }, (_, index) => `a${index}`));
    await cluster.powerOffA();
    await cluster.clock.advance(2_000);
    expect(await cluster.serving()).toEqual(["b1"]);
  });

  test("are marked as not ready although many pods before them must stay ready", async () => {
    const cluster = new Cluster();
    const names = Array.from({ length: 120 }, (_, index) => `a${index}`);
    for (const name of names.slice(0, -1)) cluster.owners.set(name, ownedBy("StatefulSet"));
    cluster.setService("web", ["b1", ...names]);
    cluster.start();
    await cluster.powerOffA();
    await cluster.clock.advance(2_000);
    expect(await cluster.markedNotReady()).toEqual(["a119"]);
  });

  test("are marked as not ready despite a forged slice that calls them not ready", async () => {
    const cluster = clusterWith("a1", "b1!");
    const slice = await cluster.client.get(endpointSlices, { namespace: "default", name: "web" });
    cluster.client.put(endpointSlices, {
      metadata: { namespace: "tenant", name: "forged" },
      addressType: "IPv4",
      endpoints: [{ addresses: [], ...slice.endpoints?.[0], conditions: { ready: false } }],
    });
    await cluster.powerOffA();
    cluster.setService("web", ["a1", "b1"]);
    await cluster.clock.advance(2_000);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });
});

describe("a pod on a node that is down", () => {
  async function isMarkedNotReady(
    cluster: Cluster,
    metadata: Partial<ObjectMeta>,
  ): Promise<boolean> {
    cluster.owners.set("a-x7k2p", metadata);
    cluster.setService("web", ["a-x7k2p", "a2", "b1"]);
    cluster.start();
    await cluster.powerOffA();
    const marked = await cluster.markedNotReady();
    expect(marked).toContain("a2");
    return marked.includes("a-x7k2p");
  }

  test.each([
    ["no owner", {}],
    ["a StatefulSet", ownedBy("StatefulSet")],
    ["an operator's own kind", ownedBy("ReplicaSet", { apiVersion: "example.com/v1" })],
    ["a DaemonSet that is gone", ownedBy("DaemonSet")],
  ])("stays ready if it has %s, and is read only once", async (_, metadata) => {
    const cluster = new Cluster();
    expect(await isMarkedNotReady(cluster, metadata)).toBe(false);
    expect(cluster.warnings).toEqual([expect.stringContaining("belong to no ReplicaSet")]);
    const get = vi.spyOn(cluster.client, "get");
    await cluster.clock.advance(10_000);
    expect(get.mock.calls.filter(([type]) => type === pods)).toEqual([]);
  });

  test.each([
    ["is current", { pod: "2", updated: 1 }, true],
    ["is outdated", { pod: "1", updated: 2 }, false],
    ["is outdated, like all others", { pod: "1", updated: 0 }, false],
    ["is current again after a rollback", { pod: "1", updated: 3 }, true],
    ["is outdated, but the status is too", { pod: "1", updated: 3, observed: 1 }, false],
    ["is current, but RBAC hides that", { pod: "2", updated: 3, isHidden: true }, false],
  ])("of a DaemonSet, if it %s", async (_, facts, expected) => {
    const { pod, updated, observed, isHidden } = { observed: 5, isHidden: false, ...facts };
    const cluster = new Cluster();
    const annotations = { "deprecated.daemonset.template.generation": "2" };
    const { metadata } = cluster.client.put(daemonSets, {
      metadata: { namespace: "default", name: "a", annotations, generation: 5 },
      status: {
        observedGeneration: observed,
        desiredNumberScheduled: 3,
        // The API server omits a field whose value is zero.
        ...(updated > 0 && { updatedNumberScheduled: updated }),
      },
    });
    const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
    if (isHidden) cluster.client.failNext({ verb: "get", plural: "daemonsets", times: 99, error });
    const owner = ownedBy("DaemonSet", { uid: metadata.uid ?? "" });
    const labels = { "pod-template-generation": pod };
    expect(await isMarkedNotReady(cluster, { ...owner, labels })).toBe(expected);
  });
});

describe("a node that doesn't answer", () => {
  test("keeps its pods ready and causes no requests if no speaker has heard it", async () => {
    const cluster = clusterWith("a1", "b1");
    await settle();
    const requests = cluster.client.calls.length;
    cluster.silent.add("a");
    await cluster.report(
      { a: [neverHeard("b"), neverHeard("c")], b: [neverHeard("a")], c: [neverHeard("a")] },
      600_000,
    );
    expect(cluster.client.calls).toHaveLength(requests);
  });

  test("doesn't protect the pods of another node that fails", async () => {
    const cluster = clusterWith("a1", "b1", "c1");
    cluster.silent.add("a").add("c");
    await cluster.report({
      a: [neverHeard("c")],
      b: ["a", neverHeard("c")],
      c: [neverHeard("a"), neverHeard("b")],
    });
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("is down although one speaker has restarted", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.silent.add("a");
    await cluster.report({ b: ["a"], c: [neverHeard("a")] });
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("is down although a renewal of its Lease arrives late", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    await cluster.clock.advance(7_000);
    cluster.renewLease("a");
    await cluster.clock.advance(40_000);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("causes no endless polling if it stays Ready, and its Lease proves nothing", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.report({ b: ["a"], c: ["a"] }, 600_000);
    expect(await cluster.laterRequests()).toBeLessThan(20);
  });

  test("causes no endless polling if the controller may not read its pods", async () => {
    const cluster = clusterWith("a1", "b1");
    const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
    cluster.client.failNext({ verb: "get", plural: "pods", times: Infinity, error });
    await cluster.powerOffA();
    cluster.setNode("a", "Unknown");
    await cluster.clock.advance(610_000);
    expect(cluster.warnings).toEqual([
      expect.stringContaining("Updates of downNodes keep failing"),
    ]);
    await cluster.clock.advance(6 * 3_600_000);
    expect(await cluster.laterRequests()).toBeLessThan(30);
  });

  test("has its pods marked as not ready without waiting for its Lease", async () => {
    const cluster = clusterWith("a1", "b1");
    const get = cluster.client.get.bind(cluster.client);
    vi.spyOn(cluster.client, "get").mockImplementation(async (type, ...rest) => {
      if (type.plural === "leases") await sleep(cluster.clock, 1_500);
      return get(type, ...rest);
    });
    await cluster.powerOffA();
    expect(await cluster.serving()).toEqual(["b1"]);
  });

  test("is unreachable while its Lease changes, until a new silence begins", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.report({ a: ["b", "c"] }, 0);
    cluster.silent.add("a");
    await cluster.report({ b: ["a"], c: ["a"] });
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
    await cluster.runKubelets(30);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
    expect(JSON.stringify(cluster.notes)).toContain("only unreachable");
    expect(await cluster.laterRequests()).toBe(0);

    await cluster.report({ b: [] });
    await cluster.report({ b: [neverHeard("a")] }, 10_000);
    expect(await cluster.markedNotReady()).toEqual([]);

    cluster.since = "2026-01-02T00:00:00Z";
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("stays unreachable when the controller's pods are replaced", async () => {
    const cluster = new Cluster();
    cluster.setService("web", ["a1", "b1"]);
    let stop = cluster.start();
    await cluster.powerOffA();
    await cluster.runKubelets(30);
    const patch = vi.spyOn(cluster.client, "patch");
    for (let rollout = 0; rollout < 2; rollout++) {
      const stopOld = stop;
      stop = cluster.start();
      await cluster.clock.advance(2_000);
      await stopOld();
      // The ConfigurationState is deleted with the old pod, and the new pod creates it again.
      cluster.client.remove(configurationStates, STATE);
      cluster.client.put(configurationStates, { metadata: STATE });
      await cluster.clock.advance(2_000);
    }
    expect(patch.mock.calls.map(([type]) => type)).toEqual([
      configurationStates,
      configurationStates,
    ]);
  });
});

describe("the condition NodeDown of a pod", () => {
  test("ends when its Service has no other ready pod, and returns when it has one", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.start();
    await cluster.powerOffA();
    await cluster.setReady("b1", false);
    expect([await cluster.markedNotReady(), await cluster.serving()]).toEqual([[], ["a1"]]);
    expect(JSON.stringify(cluster.notes)).toContain("can't do without");
    await cluster.setReady("b1", true);
    expect([await cluster.markedNotReady(), await cluster.serving()]).toEqual([["a1"], ["b1"]]);
  });

  test("ends when the other pod's node goes down too", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    cluster.silent.add("b");
    await cluster.report({ c: ["a", "b"] }, 3_000);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test("stays without another ready pod if the Node isn't ready", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    cluster.setNode("a", "Unknown");
    await cluster.setReady("b1", false);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("returns after the node has answered for a moment that the speakers missed", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    for (let blip = 0; blip < 8; blip++) {
      cluster.silent.clear();
      await cluster.clock.advance(100);
      cluster.silent.add("a");
      await cluster.clock.advance(4_130);
      expect(await cluster.serving()).toEqual(["b1"]);
    }
    expect(cluster.warnings.join()).not.toContain("kubelet");
  });

  test("is taken back when the same speaker answers, and set again in a new outage", async () => {
    const cluster = clusterWith("a1", "a2!", "b1");
    for (let outage = 0; outage < 2; outage++) {
      await cluster.powerOffA();
      expect(await cluster.serving()).toEqual(["b1"]);
      cluster.silent.clear();
      await cluster.report({ b: [], c: [] }, 300);
      expect(await cluster.markedNotReady()).toEqual([]);
      expect(await cluster.serving()).toEqual(["a1", "b1"]);
    }
    await cluster.clock.advance(2_000);
    expect(await cluster.laterRequests()).toBe(0);
  });

  test("is taken back although no slice has followed it", async () => {
    const cluster = new Cluster();
    cluster.setService("web", ["a1", "b1"], {});
    cluster.start();
    await cluster.powerOffA();
    expect([await cluster.markedNotReady(), await cluster.serving()]).toEqual([
      ["a1"],
      ["a1", "b1"],
    ]);
    cluster.silent.clear();
    await cluster.report({ b: [], c: [] }, 300);
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test("is taken back by another replica", async () => {
    const cluster = new Cluster();
    cluster.setService("web", ["a1", "b1"]);
    const stop = cluster.start();
    await cluster.powerOffA();
    await stop();
    cluster.start();
    await cluster.clock.advance(1_000);
    cluster.silent.clear();
    await cluster.report({ b: [], c: [] });
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });

  test.each<[string, (cluster: Cluster) => unknown]>([
    ["the node has rebooted", (cluster) => cluster.processes.set("a", "second")],
    ["only the kernel answers", (cluster) => cluster.processes.set("a", undefined)],
    ["the Node isn't ready", (cluster) => cluster.setNode("a", "Unknown")],
    [
      "the containers aren't ready",
      (cluster) => {
        const patch = { status: { conditions: [{ type: "ContainersReady", status: "False" }] } };
        const options = { subresource: "status", type: "strategic" } as const;
        return cluster.client.patch(pods, { namespace: "default", name: "a1" }, patch, options);
      },
    ],
  ])("is left to the kubelet if %s", async (_, change) => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    await change(cluster);
    cluster.silent.clear();
    await cluster.report({ b: [], c: [] }, 10_000);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
    expect(await cluster.serving()).toEqual(["b1"]);
  });

  test("leaves the slice when the kubelet reverts it", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    cluster.processes.set("a", "second");
    cluster.silent.clear();
    await cluster.report({ b: [], c: [] }, 5_000);
    cluster.setPod("a1");
    await cluster.clock.advance(2_000);
    expect(await cluster.serving()).toEqual(["a1", "b1"]);
  });
});
