/** When a node counts as down, and what the user learns about it. */
import { Registry } from "@prometheus-io/client";
import { describe, expect, test } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { configurationStates, leases, pods, speakerStatuses } from "../../lib/kube/objects.ts";
import { reportsWithLiveKubeletOf, type ReportId } from "../../lib/status/down-nodes.ts";
import { WRITER_LABEL } from "../../lib/status/speaker-status.ts";
import { Cluster, clusterWith, NAMESPACE, neverHeard, STATE } from "./cluster-fake.ts";

/** The state of a cluster. Each letter in a string names a node. The controller runs on node b. */
interface Case {
  readonly nodes?: string;
  readonly silent: string;
  readonly notReady?: string;
  readonly withoutSpeaker?: string;
  /** The nodes that each speaker reports as down. By default, the speakers of b and c report a. */
  readonly reports?: Parameters<Cluster["report"]>[0];
}

async function after(given: Case): Promise<Cluster> {
  const { nodes, silent, notReady = "", withoutSpeaker = "", reports } = given;
  const cluster = new Cluster(nodes);
  cluster.setService("web", ["a1", "b1"]);
  for (const node of notReady) cluster.setNode(node, "Unknown");
  for (const name of withoutSpeaker) cluster.client.remove(pods, { namespace: NAMESPACE, name });
  for (const node of silent) cluster.silent.add(node);
  const labels = { "app.kubernetes.io/component": "controller" };
  cluster.client.put(pods, {
    metadata: { namespace: NAMESPACE, name: "controller", labels },
    spec: { nodeName: "b" },
  });
  cluster.start({ podName: "controller" });
  await cluster.report(reports ?? { b: ["a"], c: ["a"] }, 2_000);
  return cluster;
}

describe("the pods of a reported node", () => {
  const elsewhere = ["a", neverHeard("c")];

  test.each<[string, Case]>([
    ["it's one of two nodes", { nodes: "ab", silent: "a" }],
    [
      "it's one of two nodes, and has reported a former third",
      { nodes: "ab", silent: "a", reports: { a: ["gone"], b: ["a"] } },
    ],
    [
      "only one speaker of the silent half has reported the other half",
      { nodes: "abcd", silent: "ad", reports: { a: ["b"], b: ["a", "d"], c: ["a", "d"] } },
    ],
    ["exactly half of the nodes aren't up", { nodes: "abcd", silent: "a", notReady: "d" }],
    [
      "it has reported the larger side",
      { silent: "a", reports: { a: ["b", "c"], b: ["a"], c: ["a"] } },
    ],
    [
      "the first nodes for comparison aren't ready",
      {
        nodes: "abcdefgh",
        silent: "acde",
        notReady: "cde",
        reports: { f: ["a"], g: ["a"], h: ["a"] },
      },
    ],
    [
      "a firewall hides the first two nodes for comparison",
      { nodes: "abcde", silent: "acd", reports: { b: ["a"], c: ["a"], d: ["a"] } },
    ],
    [
      "it has reported the larger side, and nodes without a speaker aren't ready",
      {
        nodes: "abcdef",
        silent: "a",
        notReady: "de",
        withoutSpeaker: "def",
        reports: { a: ["b"], d: ["b"], b: ["a"], c: ["a"] },
      },
    ],
    [
      "the third node is at another site",
      { silent: "ac", reports: { a: [neverHeard("c")], b: elsewhere, c: [neverHeard("a")] } },
    ],
  ])("are marked as not ready if %s", async (_, given) => {
    expect(await (await after(given)).markedNotReady()).toEqual(["a1"]);
  });

  test.each<[string, Case, RegExp]>([
    ["it isn't ready, but answers", { silent: "", notReady: "a" }, /it answers/],
    ["no node answers", { silent: "abc" }, /no other node answers/],
    ["only the controller's own node answers", { silent: "ac" }, /no other node answers/],
    [
      "most nodes are down or not ready",
      { nodes: "abcde", silent: "a", notReady: "de" },
      /more than half/,
    ],
    [
      "the speakers agree only about another node",
      { nodes: "abcde", silent: "ad", reports: { b: ["a", "d"], c: ["d"] } },
      /too few/,
    ],
    ["half of the speakers report it", { nodes: "abcde", silent: "a" }, /too few/],
    [
      "its second vote is from a node that isn't ready",
      { nodes: "abcd", silent: "a", notReady: "c" },
      /too few/,
    ],
    [
      "two halves report each other",
      {
        nodes: "abcd",
        silent: "ad",
        reports: { a: ["b"], d: ["b"], b: ["a", "d"], c: ["a", "d"] },
      },
      /its side/,
    ],
  ])("stay ready if %s, and the log says so", async (_, given, why) => {
    const cluster = await after(given);
    expect(await cluster.markedNotReady()).toEqual([]);
    expect(cluster.warnings.join()).toMatch(why);
  });

  test("stay ready if marking is disabled, but the metric shows the node", async () => {
    const cluster = new Cluster();
    const registry = new Registry();
    cluster.setService("web", ["a1", "b1"]);
    cluster.start({ marksPodsNotReady: false, registry });
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual([]);
    expect(await registry.metrics()).toContain('herald_node_down{node="a"} 1');
    await cluster.report({ b: [], c: [] });
    expect(await registry.metrics()).not.toContain("herald_node_down{");
  });

  test("stay ready if the admission policy has gone since the last outage", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    cluster.silent.clear();
    await cluster.report({ b: [], c: [] });
    cluster.hasPolicy = false;
    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test("stay ready until the speakers that were isolated confirm their reports", async () => {
    const unconfirmed = [{ node: "a", isUnconfirmed: true }];
    const cluster = await after({ silent: "a", reports: { b: unconfirmed, c: unconfirmed } });
    await cluster.report({ b: ["a"] }, 700_000);
    expect(await cluster.markedNotReady()).toEqual([]);
    await cluster.report({ c: ["a"] });
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });

  test("stay with their live kubelet when a speaker restarts", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.powerOffA();
    cluster.setService("web", ["a1", "b1"]);
    cluster.since = "2026-01-02T00:00:00Z";
    await cluster.report({ c: [neverHeard("a")] }, 5_000);
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test("are marked as not ready within 1 s of a new ready pod, by an old replica", async () => {
    const cluster = clusterWith("a1", "b1!");
    await cluster.clock.advance(700_000);
    await cluster.powerOffA();
    cluster.setService("web", ["a1", "b1"]);
    await cluster.clock.advance(1_000);
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });
});

describe("when a second node goes down", () => {
  const reportAll = (cluster: Cluster, down: string[]): Promise<void> => {
    cluster.silent.clear();
    for (const node of down) cluster.silent.add(node);
    return cluster.report({ a: [], b: [], c: down, d: down, e: down }, 2_000);
  };
  const firstOutage = async (): Promise<Cluster> => {
    const cluster = new Cluster("abcde");
    cluster.setService("web", ["a1", "b1", "c1"]);
    cluster.setService("pair", ["a2", "b2"]);
    cluster.start();
    await reportAll(cluster, ["a"]);
    return cluster;
  };

  test("its pods are marked as not ready too, and each node gets its own back", async () => {
    const cluster = await firstOutage();
    await reportAll(cluster, ["a", "b"]);
    expect([await cluster.markedNotReady(), await cluster.serving()]).toEqual([
      ["a1", "b1"],
      ["c1"],
    ]);
    await reportAll(cluster, ["b"]);
    expect(await cluster.markedNotReady()).toEqual(["b1", "b2"]);
    expect(await cluster.serving()).toEqual(["a1", "c1"]);
  });

  test("and returns, the pods of the first one stay with their live kubelet", async () => {
    const cluster = await firstOutage();
    cluster.setService("web", ["a1", "b1", "c1"]);
    await reportAll(cluster, ["a", "b"]);
    await reportAll(cluster, ["a"]);
    expect(await cluster.serving()).toEqual(["a1", "b1", "c1"]);
  });

  test("only the node that proves to be unreachable gets its pods back", async () => {
    const cluster = await firstOutage();
    await reportAll(cluster, ["a", "b"]);
    for (let renewal = 0; renewal < 2; renewal++) {
      cluster.renewLease("a");
      await cluster.clock.advance(10_000);
    }
    expect(await cluster.serving()).toEqual(["a1", "c1"]);

    cluster.processes.set("b", "second");
    await reportAll(cluster, ["a"]);
    expect(await cluster.serving()).toEqual(["a1", "c1"]);
  });

  test("its pods stay ready if the admission policy has gone since", async () => {
    const cluster = await firstOutage();
    cluster.hasPolicy = false;
    await reportAll(cluster, ["a", "b"]);
    expect(await cluster.markedNotReady()).not.toContain("b1");
  });
});

describe("a tenant's namespace", () => {
  const namespace = "tenant";

  test("can't report a node", async () => {
    const cluster = await after({ silent: "a", reports: { b: ["a"] } });
    const status = { downNodes: [{ node: "a", since: cluster.since }] };
    cluster.client.put(speakerStatuses, { metadata: { namespace, name: "c" }, status });
    await cluster.clock.advance(3_000);
    expect(await cluster.markedNotReady()).toEqual([]);
  });

  test("can neither add voters nor declare a kubelet alive", async () => {
    const cluster = clusterWith("a1", "b1");
    const { client, since } = cluster;
    const speaker = client.peek(pods, { namespace: NAMESPACE, name: "b" }) ?? expect.unreachable();
    for (const name of "xy") {
      const metadata = { ...speaker.metadata, namespace, name };
      client.put(pods, { ...speaker, metadata, spec: { nodeName: name } });
    }

    const refutedReports = ["b", "c"].map((reporter) => ({ node: "a", reporter, since }));
    client.remove(configurationStates, STATE);
    client.put(configurationStates, {
      metadata: { ...STATE, namespace },
      status: { refutedReports },
    });

    await cluster.powerOffA();
    expect(await cluster.markedNotReady()).toEqual(["a1"]);
  });
});

test("the metric shows no node that one speaker reports, or that is unreachable", async () => {
  const cluster = new Cluster();
  const registry = new Registry();
  cluster.start({ registry });
  await cluster.report({ b: ["a"] });
  expect(await registry.metrics()).not.toContain("herald_node_down{");

  await cluster.report({ c: ["a"] });
  await cluster.runKubelets(30);
  expect(await registry.metrics()).not.toContain("herald_node_down{");
});

test("the log says when pods stay ready for a new reason", async () => {
  const cluster = await after({ silent: "", reports: { b: ["a"] } });
  cluster.silent.add("a");
  await cluster.clock.advance(5_000);
  expect(cluster.warnings).toEqual(
    [/it answers/, /too few/].map((why) => expect.stringMatching(why)),
  );
});

test("each pod marked as not ready is counted once, and has one event", async () => {
  const cluster = new Cluster();
  const registry = new Registry();
  cluster.setService("web", ["a1", "a2", "a3!", "b1", "c1"]);
  cluster.start({ registry });
  await cluster.powerOffA();
  await cluster.clock.advance(3_000);
  cluster.silent.clear();
  await cluster.report({ b: [], c: [] });
  expect(await registry.metrics()).toContain("herald_down_node_pods_marked_total 2");
  expect([
    cluster.events,
    cluster.warnings.filter((each) => !/it answers/.test(String(each))),
  ]).toEqual([["a1", "a2"], []]);
  expect(cluster.notes.filter(({ node }) => node === "a")).toMatchObject([
    { event: "downNodePodsMarked", marked: 2 },
    { event: "downNodePodsUnmarked", unmarked: 2, msg: expect.stringContaining("speaker") },
  ]);
});

test("each outage gets its own warning, which names ten Services at most", async () => {
  const cluster = clusterWith("a1");
  for (let index = 0; index < 11; index++) cluster.setService(`web${index}`, ["a1"]);
  for (let outage = 0; outage < 2; outage++) {
    await cluster.powerOffA();
    await cluster.report({ b: [], c: [] });
  }
  const warning = expect.stringMatching(/: (default\/\w+, ){10}and 2 more$/);
  expect(cluster.warnings).toEqual([warning, warning]);
});

describe("a report", () => {
  const withLiveKubeletIn = ({ client }: Cluster): readonly ReportId[] =>
    reportsWithLiveKubeletOf(client.peekAll(configurationStates));

  test("of a speaker that is gone causes no warning, and few requests", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.report({ gone: ["a"], b: [neverHeard("c")] });
    expect(await cluster.laterRequests()).toBeLessThan(20);
    expect(cluster.warnings).toEqual([]);
  });

  test("that has outlived its speaker's pod is no vote, and ends the requests", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.silent.add("a");
    for (const name of ["b", "c"]) {
      cluster.client.put(speakerStatuses, {
        metadata: { namespace: NAMESPACE, name, labels: { [WRITER_LABEL]: "gone" } },
        status: { downNodes: [{ node: "a", since: cluster.since }] },
      });
    }
    await cluster.report({});
    expect(cluster.client.calls.filter(({ verb }) => verb === "patch")).toEqual([]);
    expect(await cluster.laterRequests()).toBe(0);
  });

  test("ends when its SpeakerStatus is deleted, so that the next one gets a warning", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.report({ b: ["a"] });
    cluster.client.remove(speakerStatuses, { namespace: NAMESPACE, name: "b" });
    await cluster.clock.advance(1_000);
    await cluster.report({ b: ["a"] });
    expect(cluster.warnings).toHaveLength(2);
  });

  test("stops indicating a failure with the second renewal of its own node's Lease", async () => {
    const cluster = clusterWith("a1", "b1");
    const withLiveKubelet = (): string[] => withLiveKubeletIn(cluster).map(({ node }) => node);
    cluster.silent.add("a");
    await cluster.report({ b: ["a", "c"], c: ["a"] });
    for (const expected of [[], ["c"], ["c"]]) {
      cluster.renewLease("c");
      await cluster.clock.advance(4_000);
      expect([withLiveKubelet(), await cluster.markedNotReady()]).toEqual([expected, ["a1"]]);
    }
    await cluster.runKubelets(20);
    expect([withLiveKubelet(), await cluster.markedNotReady()]).toEqual([["a", "a", "c"], []]);
  });

  test("stops indicating a failure while other reports change, and so does the next", async () => {
    const cluster = clusterWith("a1", "b1");
    for (const since of ["2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"]) {
      cluster.since = since;
      await cluster.report({ b: ["a"] });
      for (const node of "xyz") {
        await cluster.report({ gone: [node] });
        await cluster.runKubelets(10);
      }
      expect(withLiveKubeletIn(cluster)).toEqual([{ node: "a", reporter: "b", since }]);

      cluster.client.put(configurationStates, { metadata: STATE });
      await cluster.clock.advance(60_000);
      expect(withLiveKubeletIn(cluster)).toHaveLength(1);
      await cluster.report({ b: [] });
    }
  });

  test("causes few writes if another program keeps erasing that the kubelet is alive", async () => {
    const cluster = clusterWith("a1", "b1");
    await cluster.report({ b: ["a"] });
    await cluster.runKubelets(20);
    let writes = 0;
    for (let index = 0; index < 150; index++) {
      writes += withLiveKubeletIn(cluster).length;
      cluster.client.put(configurationStates, { metadata: STATE });
      await cluster.clock.advance(2_000);
    }
    expect(writes).toBeGreaterThan(5);
    expect(writes).toBeLessThan(30);
  });

  test("that has ended causes no more requests for a Lease that RBAC hides", async () => {
    const cluster = clusterWith("a1", "b1");
    const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
    cluster.client.failNext({ verb: "get", plural: "leases", times: Infinity, error });
    await cluster.report({ b: ["a"] });
    await cluster.report({ b: [] });
    expect(await cluster.laterRequests()).toBe(0);
  });

  test("counts although the node has no Lease", async () => {
    const cluster = clusterWith("a1", "b1");
    cluster.client.remove(leases, { namespace: "kube-node-lease", name: "a" });
    await cluster.powerOffA();
    await cluster.clock.advance(30_000);
    expect([await cluster.markedNotReady(), cluster.warnings]).toEqual([["a1"], []]);
  });
});

test("a controller that has stopped leaves the pods to the next one", async () => {
  const cluster = new Cluster();
  cluster.setService("web", ["a1", "b1"]);
  const stop = cluster.start();
  await cluster.powerOffA();
  await stop();
  cluster.silent.clear();
  expect(await cluster.laterRequests()).toBe(0);
});

test("a stale report doesn't keep pods ready when a node stops answering", async () => {
  const cluster = await after({ silent: "", reports: { b: ["a"], c: ["a"], gone: ["b"] } });
  cluster.silent.add("a");
  await cluster.clock.advance(3_000);
  expect(await cluster.markedNotReady()).toEqual(["a1"]);
  expect(cluster.warnings).toHaveLength(1);
});

test.each([
  ["still answers", "", 0],
  ["is down", "a", 13],
])("a node that %s costs few lists of all Services", async (_, silent, limit) => {
  const cluster = await after({ silent });
  cluster.setService("single", ["a2"]);
  cluster.client.calls.length = 0;
  await cluster.clock.advance(10_000);
  const lists = cluster.client.calls.filter(({ plural }) => plural === "services");
  expect(lists.length).toBeLessThanOrEqual(limit);
});

test("a pod that was never ready costs few requests while its node is down", async () => {
  const cluster = await after({ silent: "a" });
  cluster.setService("broken", ["a2!"]);
  cluster.client.calls.length = 0;
  await cluster.clock.advance(10_000);
  const reads = cluster.client.calls.flatMap(({ verb, name }) =>
    verb === "get" ? [name?.name] : [],
  );
  // The controller reads only the Lease of node a, and the pod a2.
  expect(new Set(reads)).toEqual(new Set(["a", "a2"]));
  expect(reads.length).toBeLessThan(30);
});
