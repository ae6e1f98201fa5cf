import { describe, expect, test } from "vitest";
import { FakeKubeClient } from "../../../lib/kube/fake/client-fake.ts";
import { type Pod, pods } from "../../../lib/kube/objects.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { UNREACHABLE_AFTER_MS } from "../../election/membership/member-reports.ts";
import { SpeakerPods, peersOf } from "./speaker-pods.ts";

const namespace = "metallb-system";
const chart = { "app.kubernetes.io/name": "metallb", "app.kubernetes.io/component": "speaker" };

function pod(
  name: string,
  nodeName: string,
  podIP: string | undefined,
  rest: { labels?: Record<string, string>; deletionTimestamp?: string; phase?: string } = {},
): Pod {
  const { labels = chart, deletionTimestamp, phase = "Running" } = rest;
  return {
    metadata: {
      name,
      namespace,
      labels,
      ...(deletionTimestamp === undefined ? {} : { deletionTimestamp }),
    },
    spec: {
      nodeName,
      hostNetwork: true,
      containers: [{ name: "speaker", args: ["/opt/herald/speaker.mjs"] }],
    },
    status: { phase, ...(podIP === undefined ? {} : { podIP }) },
  };
}

interface Setup {
  readonly client: FakeKubeClient;
  readonly clock: FakeClock;
  readonly peers: SpeakerPods;
  /** Each reported list, as lines of "node address". */
  readonly told: string[][];
}

function setUp(labels: string): Setup {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const told: string[][] = [];
  const peers = new SpeakerPods({
    client,
    clock,
    random: seededRandom(1),
    log: silentLogger,
    node: "node1",
    namespace,
    labels,
    family: "IPv4",
    onPeers: (list) => {
      told.push(list.map(({ node, address }) => `${node} ${address}`));
    },
  });
  return { client, clock, peers, told };
}

describe("SpeakerPods", () => {
  test("reports the whole list first, and then only after changes", async () => {
    const { client, clock, peers, told } = setUp(
      "app.kubernetes.io/name=metallb,app.kubernetes.io/component=speaker",
    );
    for (const n of [1, 2, 3]) client.put(pods, pod(`speaker-${n}`, `node${n}`, `172.20.0.1${n}`));
    client.put(
      pods,
      pod("controller", "node4", "10.0.0.4", {
        labels: { ...chart, "app.kubernetes.io/component": "controller" },
      }),
    );
    peers.start();
    await clock.advance(10_000);
    expect(told).toEqual([["node2 172.20.0.12", "node3 172.20.0.13"]]);
    client.put(pods, {
      ...pod("speaker-2", "node2", "172.20.0.12"),
      metadata: { name: "speaker-2", namespace, labels: { ...chart, more: "labels" } },
    });
    await clock.advance(0);
    expect(told).toHaveLength(1);
    client.remove(pods, { namespace, name: "speaker-3" });
    client.put(pods, pod("speaker-5", "node5", "172.20.0.15"));
    await clock.advance(0);
    expect(told.at(-1)).toEqual(["node2 172.20.0.12", "node5 172.20.0.15"]);
    await peers.stop();
  });

  test("reports an empty list, and none while the API server can't be reached", async () => {
    const { client, clock, peers, told } = setUp(
      "app.kubernetes.io/name=metallb,app.kubernetes.io/component=speaker",
    );
    client.outage(true);
    peers.start();
    await clock.advance(60_000);
    expect(told).toEqual([]);
    client.outage(false);
    await clock.advance(15_000);
    expect(told).toEqual([[]]);
    await peers.stop();
  });

  test("keeps the list through an outage", async () => {
    const { client, clock, peers, told } = setUp(
      "app.kubernetes.io/name=metallb,app.kubernetes.io/component=speaker",
    );
    client.put(pods, pod("speaker-2", "node2", "172.20.0.12"));
    peers.start();
    await clock.advance(1_000);
    client.outage(true);
    await clock.advance(600_000);
    client.outage(false);
    await clock.advance(15_000);
    expect(told).toEqual([["node2 172.20.0.12"]]);
    await peers.stop();
  });

  test("a speaker may run if its pod is ready, or new", async () => {
    const { client, clock, peers } = setUp("app.kubernetes.io/name=metallb");
    const creationTimestamp = new Date(clock.wallMs()).toISOString();
    for (const [node, status] of [
      ["node2", "True"],
      ["node3", "False"],
    ] as const) {
      const made = pod(`speaker-${node}`, node, "172.20.0.12");
      client.put(pods, {
        ...made,
        metadata: { ...made.metadata, creationTimestamp },
        status: { ...made.status, conditions: [{ type: "Ready", status }] },
      });
    }
    peers.start();
    const running = (): string[] =>
      ["node2", "node3", "node4"].filter((node) => peers.mayRun(node));
    await clock.advance(60_000);
    expect(running()).toEqual(["node2", "node3"]);
    // After this time, a pod that still counted as starting would cause the wrong advice to open
    // the speakers' port on its node.
    await clock.advance(UNREACHABLE_AFTER_MS.absent - 60_000);
    expect(running()).toEqual(["node2"]);
    await peers.stop();
  });

  test("leaves out MetalLB's speakers, which can run alongside Herald's", async () => {
    const { client, clock, peers, told } = setUp(
      "app.kubernetes.io/name=herald,app.kubernetes.io/component=speaker",
    );
    client.put(pods, pod("a", "node2", "172.20.0.12"));
    client.put(
      pods,
      pod("b", "node3", "172.20.0.13", {
        labels: { ...chart, "app.kubernetes.io/name": "herald" },
      }),
    );
    peers.start();
    await clock.advance(1_000);
    expect(told).toEqual([["node3 172.20.0.13"]]);
    await peers.stop();
  });
});

describe("peersOf", () => {
  const own = { node: "node1", family: "IPv4" } as const;

  test("one per node: the pod that stays, else the newer one", () => {
    const old = {
      ...pod("old", "node2", "172.20.0.12"),
      metadata: { name: "old", creationTimestamp: "2026-01-01T00:00:00Z" },
    };
    const young = {
      ...pod("young", "node2", "172.20.0.99"),
      metadata: { name: "young", creationTimestamp: "2026-01-02T00:00:00Z" },
    };
    expect(peersOf([old, young], own)).toEqual([{ node: "node2", address: "172.20.0.99" }]);
    expect(peersOf([young, old], own)).toEqual([{ node: "node2", address: "172.20.0.99" }]);
    const going = {
      ...young,
      metadata: { ...young.metadata, deletionTimestamp: "2026-01-03T00:00:00Z" },
    };
    expect(peersOf([old, going], own)).toEqual([{ node: "node2", address: "172.20.0.12" }]);
  });

  test("omits this node, unscheduled pods, pods without an IP, and terminated pods", () => {
    expect(
      peersOf(
        [
          pod("own", "node1", "172.20.0.11"),
          pod("pending", "", "172.20.0.12"),
          pod("starting", "node3", undefined),
          pod("evicted", "node4", "172.20.0.14", { phase: "Failed" }),
          pod("shut-down", "node6", "172.20.0.16", { phase: "Succeeded" }),
          pod("nonsense", "node5", "not an address"),
        ],
        own,
      ),
    ).toEqual([]);
  });

  test("uses the sockets' family, and the node's IP for a host network pod without one", () => {
    const dual: Pod = {
      ...pod("dual", "node2", "172.20.0.12"),
      status: { podIP: "172.20.0.12", podIPs: [{ ip: "172.20.0.12" }, { ip: "FD00:20::0012" }] },
    };
    const early: Pod = {
      ...pod("early", "node3", undefined),
      status: { hostIP: "172.20.0.13", hostIPs: [{ ip: "172.20.0.13" }, { ip: "fd00:20::13" }] },
    };
    expect(peersOf([dual, early], own)).toEqual([
      { node: "node2", address: "172.20.0.12" },
      { node: "node3", address: "172.20.0.13" },
    ]);
    expect(peersOf([dual, early], { ...own, family: "IPv6" })).toEqual([
      { node: "node2", address: "fd00:20::12" },
      { node: "node3", address: "fd00:20::13" },
    ]);
    expect(peersOf([{ ...early, spec: { nodeName: "node3" } }], own)).toEqual([]);
  });
});

test("leaves out a speaker of MetalLB that has the same labels", async () => {
  const { client, clock, peers, told } = setUp("app.kubernetes.io/name=lb");
  const labels = { ...chart, "app.kubernetes.io/name": "lb" };
  const containers = [{ name: "speaker", image: "quay.io/metallb/speaker:v0.15.2" }];
  client.put(pods, pod("ours", "node2", "10.0.0.2", { labels }));
  client.put(pods, {
    ...pod("theirs", "node3", "10.0.0.3", { labels }),
    spec: { nodeName: "node3", containers },
  });
  peers.start();
  await clock.advance(100);
  expect([told, peers.mayRun("node3")]).toEqual([[["node2 10.0.0.2"]], false]);
  await peers.stop();
});
