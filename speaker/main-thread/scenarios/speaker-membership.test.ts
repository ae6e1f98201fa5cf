import { afterEach, describe, expect, test } from "vitest";
import { ADDRESS_ASSIGNED, ANNOUNCED } from "../../../lib/config/service-conditions.ts";
import {
  events,
  nodes,
  type Pod,
  pods,
  serviceL2Statuses,
  services,
  speakerStatuses,
} from "../../../lib/kube/objects.ts";
import { addService, Cluster, namespace, SPEAKER_LABELS } from "./cluster-fake.ts";

let cluster = new Cluster();
async function started({ settlesAtStart = true } = {}): Promise<Cluster> {
  cluster = new Cluster();
  cluster.settlesAtStart = settlesAtStart;
  addService(cluster.api, "svc1", "172.20.255.200");
  await cluster.start("node1", "node2", "node3");
  return cluster;
}

afterEach(async () => {
  const stops = [...cluster.speakers.values()].map((speaker) => speaker.stop());
  await cluster.clock.advance(2_000);
  await Promise.all(stops);
});

async function metricLines(node: string, name: string): Promise<string[]> {
  const text = await cluster.metrics.get(node)?.registry.metrics();
  return (text ?? "").split("\n").filter((line) => line.startsWith(name));
}

const SETTINGS = {
  ignoreExcludeLb: false,
  failback: "sticky",
  connectionDraining: false,
  answerPing: false,
  connectionTest: true,
};
const CHART_LABELS = {
  "app.kubernetes.io/name": "metallb",
  "app.kubernetes.io/component": "speaker",
};
const MANIFEST_LABELS = { app: "metallb", component: "speaker" };

function metalLbSpeaker(nodeName: string, labels: Record<string, string>): Pod {
  const image = "quay.io/metallb/speaker:v0.15.2";
  return {
    metadata: { name: `metallb-${nodeName}`, namespace, labels },
    spec: { nodeName, containers: [{ name: "speaker", image, args: ["--port=7472"] }] },
    status: { phase: "Running" },
  };
}

describe("Speaker and the other speakers", () => {
  test("sends the packet thread its peers, and that the informers are fresh", async () => {
    const { threads } = await started();
    expect(threads.get("node1")?.told).toContainEqual({
      kind: "peers",
      peers: [
        { node: "node2", address: "172.20.0.12" },
        { node: "node3", address: "172.20.0.13" },
      ],
    });
    expect(threads.get("node1")?.told).toContainEqual({ kind: "synced", isSynced: true });
    expect(threads.get("node1")?.told).toHaveLength(2);
    expect(await metricLines("node1", "herald_api_fresh")).toEqual(["herald_api_fresh 1"]);
  });

  test.each([
    ["its peers", 60, (selector?: string) => selector === SPEAKER_LABELS],
    ["MetalLB's pods", 15, (selector?: string) => selector?.includes("app=metallb") === true],
  ])("waits for %s before it competes for VIPs, but only for %i s", async (_, seconds, hangs) => {
    cluster = new Cluster();
    const { api, clock, threads } = cluster;
    const list = api.list.bind(api);
    api.list = (type, options) =>
      hangs(options?.labelSelector) ? new Promise(() => {}) : list(type, options);
    addService(api, "svc1", "172.20.255.200");
    await cluster.start("node1");
    await clock.advance((seconds - 5) * 1_000);
    expect(threads.get("node1")?.tables).toEqual([]);
    await clock.advance(5_000);
    expect(threads.get("node1")?.tables).toHaveLength(1);
    expect(cluster.logged.some(({ event }) => event === "peersUnknown")).toBe(
      hangs(SPEAKER_LABELS),
    );
  });

  test("tells the election which IPs the controller would replace after a conflict", async () => {
    const { api, clock, threads } = await started();
    const ip = "172.20.255.201";
    const common = { reason: "", message: "", lastTransitionTime: "2026-01-01T00:00:00Z" };
    const conditions = [
      { ...common, type: ADDRESS_ASSIGNED, status: "True" },
      { ...common, type: ANNOUNCED, status: "False" },
    ] as const;
    addService(api, "new", "172.20.255.202");
    api.put(services, {
      metadata: { namespace: "default", name: "new" },
      spec: { type: "LoadBalancer" },
      status: { loadBalancer: { ingress: [{ ip }] }, conditions: [...conditions] },
    });
    await clock.advance(1_000);
    const rows = [...(threads.get("node1")?.rows.values() ?? [])];
    expect(rows.map(({ isReplaceable }) => isReplaceable)).toEqual([undefined, true]);
  });

  test("is ready only when it knows its peers, because a rollout continues then", async () => {
    const { speakers, threads } = await started({ settlesAtStart: false });
    expect(speakers.get("node1")?.readiness()).toMatch(/other speakers/);
    threads.get("node1")?.tell({ kind: "settled" });
    expect(speakers.get("node1")?.readiness()).toBeUndefined();
  });

  test("fails its liveness probe when its pod has another address", async () => {
    const { api, clock, speakers } = await started();
    expect(speakers.get("node1")?.liveness()).toBeUndefined();
    const status = { podIP: "172.20.0.51" };
    await api.patch(
      pods,
      { namespace, name: "speaker-node1" },
      { status },
      { subresource: "status" },
    );
    await clock.advance(100);
    expect(speakers.get("node1")?.liveness()).toMatch(/from 172.20.0.11 to 172.20.0.51/);
  });

  test("reports a new speaker, and watches that hang and start again", async () => {
    const { api, clock, threads } = await started();
    const told = threads.get("node1")?.told;
    api.put(pods, {
      metadata: {
        name: "speaker-4",
        namespace,
        labels: { "app.kubernetes.io/component": "speaker" },
      },
      spec: { nodeName: "node4" },
      status: { podIP: "172.20.0.14" },
    });
    await clock.advance(100);
    expect(told?.at(-1)).toMatchObject({
      kind: "peers",
      peers: [{ node: "node2" }, { node: "node3" }, { node: "node4" }],
    });
    api.hang(true);
    await clock.advance(3_000);
    expect(told?.at(-1)).toEqual({ kind: "synced", isSynced: false });
    // The speaker receives changes from the meantime as soon as the server answers again.
    const leader = cluster.theLeader("172.20.255.200");
    api.put(nodes, {
      metadata: { name: leader },
      status: { conditions: [{ type: "NetworkUnavailable", status: "True" }] },
    });
    await clock.advance(600_000);
    expect(cluster.leaders("172.20.255.200")).toEqual([leader]);
    api.hang(false);
    await clock.advance(1_000);
    expect(told?.at(-1)).toEqual({ kind: "synced", isSynced: true });
    expect(cluster.theLeader("172.20.255.200")).not.toBe(leader);
  });

  test("tells which Nodes are NotReady, after each change", async () => {
    const { api, clock, threads } = await started();
    const lists = (): unknown =>
      threads.get("node1")?.told.filter(({ kind }) => kind === "notReady");
    for (const [name, status] of [
      ["node2", "Unknown"],
      ["node3", "Unknown"],
      ["node2", "True"],
    ] as const) {
      api.put(nodes, { metadata: { name }, status: { conditions: [{ type: "Ready", status }] } });
      await clock.advance(100);
    }
    api.remove(nodes, { name: "node3" });
    await clock.advance(100);
    const expected = [["node2"], ["node2", "node3"], ["node3"], []];
    expect(lists()).toEqual(expected.map((names) => ({ kind: "notReady", nodes: names })));
  });

  test("tells on which nodes MetalLB's speakers run, and doesn't count its own", async () => {
    const { api, clock, threads } = await started();
    const told = threads.get("node1")?.told;
    api.put(pods, metalLbSpeaker("node3", { ...CHART_LABELS, "app.kubernetes.io/name": "lb" }));
    api.put(pods, metalLbSpeaker("node2", MANIFEST_LABELS));
    api.put(pods, { ...metalLbSpeaker("node1", CHART_LABELS), status: { phase: "Failed" } });
    await clock.advance(100);
    const reported = (): unknown => told?.findLast(({ kind }) => kind === "metalLbNodes");
    expect(reported()).toEqual({ kind: "metalLbNodes", nodes: ["node2", "node3"] });
    for (const name of ["metallb-node2", "metallb-node3"]) api.remove(pods, { namespace, name });
    await clock.advance(100);
    expect(reported()).toEqual({ kind: "metalLbNodes", nodes: [] });
  });

  test("tells which node MetalLB's status names for a VIP", async () => {
    const { api, clock, threads } = await started();
    const named = async (): Promise<string | undefined> => {
      await clock.advance(100);
      return threads.get("node1")?.rows.get("172.20.255.200")?.metalLbNode;
    };
    const labels = { "metallb.io/service-name": "svc1", "metallb.io/service-namespace": "default" };
    api.put(serviceL2Statuses, {
      metadata: { name: "l2-abcde", namespace, labels },
      status: { node: "node3", serviceName: "svc1", serviceNamespace: "default" },
    });
    expect(await named()).toBe("node3");
    api.remove(serviceL2Statuses, { namespace, name: "l2-abcde" });
    expect(await named()).toBeUndefined();
  });

  test("doesn't delete MetalLB's status objects as fast as MetalLB writes them again", async () => {
    const { api, clock } = await started();
    const node = cluster.theLeader("172.20.255.200");
    const labels = { "metallb.io/service-name": "svc1", "metallb.io/service-namespace": "default" };
    let written = 0;
    for (let step = 0; step < 600; step++) {
      if (
        api
          .peekAll(serviceL2Statuses)
          .every(({ metadata }) => !metadata.name.startsWith("l2-metallb"))
      ) {
        written += 1;
        api.put(serviceL2Statuses, {
          metadata: { name: `l2-metallb${written}`, namespace, labels },
          status: { node, serviceName: "svc1", serviceNamespace: "default" },
        });
      }
      await clock.advance(100);
    }
    expect(written).toBeLessThan(5);
  });

  test("publishes the death of a node that it observes, until the node is back", async () => {
    const { api, clock, threads } = await started();
    const reported = async (): Promise<unknown> => {
      await clock.advance(1);
      return api.peekAll(speakerStatuses).find(({ metadata }) => metadata.name === "node1")?.status;
    };
    const death = { kind: "nodeDown", silentForMs: 940 } as const;
    const since = new Date(clock.wallMs() - 940).toISOString();
    threads.get("node1")?.tell({ ...death, node: "node2", isObserved: true });
    threads.get("node1")?.tell({ ...death, node: "node3", isObserved: false });
    expect(await reported()).toEqual({ settings: SETTINGS, downNodes: [{ node: "node2", since }] });
    threads.get("node1")?.tell({ kind: "member", node: "node2", state: "away", before: "down" });
    expect(await reported()).toEqual({
      settings: SETTINGS,
      downNodes: [],
      startingNodes: ["node2"],
    });
    threads.get("node1")?.tell({ ...death, node: "node3", isObserved: true, neverHeard: true });
    expect(await reported()).toMatchObject({ downNodes: [{ node: "node3", neverHeard: true }] });
  });

  test("reports a death at once, and the failovers that follow with one more request", async () => {
    const { api, clock, threads } = await started();
    const addresses = Array.from({ length: 40 }, (_, index) => `172.20.255.${index + 201}`);
    for (const [index, address] of addresses.entries()) addService(api, `s${index}`, address);
    await clock.advance(5_000);
    const thread = threads.get("node1");
    const moving = addresses.filter((each) => thread?.rows.has(each) && !thread.led.has(each));
    expect(moving.length).toBeGreaterThan(1);
    const writes = (): number =>
      api.calls.filter((call) => call.plural === "speakerstatuses").length;
    const before = writes();

    thread?.tell({ kind: "nodeDown", node: "node2", silentForMs: 1_310, isObserved: true });
    const interfaces = [{ name: "eth0", index: 2, mac: "02:00:00:00:00:01", usable: true }];
    const failover = { reason: "LeaderDead", previous: "node2", sinceUnixMs: 0 } as const;
    for (const address of moving) thread?.tell({ kind: "leads", address, interfaces, ...failover });
    const reported = (): unknown => api.peek(speakerStatuses, { namespace, name: "node1" })?.status;
    await clock.advance(1);
    expect(reported()).toEqual({
      settings: SETTINGS,
      downNodes: [expect.objectContaining({ node: "node2" })],
    });

    await clock.advance(5_000);
    const services = moving.map((address) => `default/s${addresses.indexOf(address)}`);
    expect(reported()).toMatchObject({
      moves: [{ from: "node2", reason: "LeaderDead", isCurrent: true, services }],
    });
    expect(writes() - before).toBe(2);
    const moved = `s${addresses.indexOf(moving[0] ?? "")}`;
    const said = api
      .peekAll(events)
      .filter(
        ({ involvedObject, source }) => involvedObject.name === moved && source?.host === "node1",
      );
    expect(said.map(({ message }) => message)).toEqual([
      'announcing from node "node1" with protocol "layer2"',
    ]);

    for (const address of moving) thread?.tell({ kind: "lost", address, reason: "HandedOver" });
    await clock.advance(5_000);
    expect(Object(reported()).moves).toEqual([
      { at: expect.any(String), from: "node2", reason: "LeaderDead", services },
    ]);
  });

  test("counts and logs only nodes that still have a speaker as away or unreachable", async () => {
    const { threads, clock } = await started();
    const tellAll = async (isUnreachable: boolean): Promise<void> => {
      for (const node of ["node3", "removed"]) {
        threads.get("node1")?.tell({ kind: "member", node, state: "away", before: "alive" });
        threads.get("node1")?.tell({ kind: "unreachable", node, isUnreachable });
      }
      await clock.advance(10_000);
    };
    await tellAll(true);
    expect(await metricLines("node1", "herald_")).toEqual(
      expect.arrayContaining(['herald_members{state="away"} 1', "herald_speakers_unreachable 1"]),
    );
    await tellAll(false);
    expect(await metricLines("node1", "herald_")).toContain("herald_speakers_unreachable 0");
    expect(cluster.logged.filter(({ event }) => event.startsWith("speaker"))).toMatchObject([
      { event: "speakerUnreachable", fields: { nodes: ["node3"] } },
      { event: "speakerReachable" },
    ]);
  });

  test("logs which node sends messages that it can't read", async () => {
    const { threads } = await started();
    threads.get("node1")?.tell({ kind: "unreadable", node: "node3" });
    expect(cluster.logged.at(-1)).toMatchObject({
      event: "messageUnreadable",
      fields: { node: "node3" },
    });
  });

  test("logs and counts members, nodes that are down, and why addresses move", async () => {
    const { threads } = await started();
    const thread = threads.get("node1");
    thread?.tell({ kind: "member", node: "node2", state: "alive", before: undefined });
    thread?.tell({ kind: "member", node: "node3", state: "alive", before: undefined });
    thread?.tell({ kind: "member", node: "node2", state: "away", before: "alive" });
    thread?.tell({ kind: "nodeDown", node: "node2", silentForMs: 203.4, isObserved: true });
    thread?.tell({ kind: "member", node: "node2", state: "down", before: "away" });
    const interfaces = [{ name: "eth0", index: 2, mac: "02:00:00:00:00:01", usable: true }];
    thread?.tell({
      kind: "leads",
      address: "172.20.255.209",
      sinceUnixMs: 0,
      reason: "LeaderDead",
      interfaces,
    });
    thread?.tell({
      kind: "leads",
      address: "172.20.255.209",
      sinceUnixMs: 0,
      reason: "InterfacesChanged",
      interfaces,
    });
    thread?.tell({ kind: "handingOver", address: "172.20.255.209", to: "node3" });
    thread?.tell({ kind: "lost", address: "172.20.255.209", reason: "HandedOver" });
    const lines = cluster.logged.filter(
      ({ event }) =>
        event.startsWith("member") || ["nodeDown", "addressHandingOver"].includes(event),
    );
    expect(lines).toEqual([
      {
        event: "memberAlive",
        fields: expect.objectContaining({ node: "node2", before: "unknown" }),
      },
      {
        event: "memberAlive",
        fields: expect.objectContaining({ node: "node3", before: "unknown" }),
      },
      { event: "memberAway", fields: expect.objectContaining({ node: "node2", before: "alive" }) },
      { event: "nodeDown", fields: expect.objectContaining({ node: "node2", silentForMs: 203 }) },
      { event: "memberDead", fields: expect.objectContaining({ node: "node2", before: "away" }) },
      {
        event: "addressHandingOver",
        fields: expect.objectContaining({ address: "172.20.255.209", to: "node3" }),
      },
    ]);
    expect(await metricLines("node1", "herald_members{")).toEqual([
      'herald_members{state="alive"} 1',
      'herald_members{state="away"} 0',
      'herald_members{state="dead"} 1',
    ]);
    expect(await metricLines("node1", "herald_node_deaths_total ")).toEqual([
      "herald_node_deaths_total 1",
    ]);
    expect(await metricLines("node1", "herald_addresses_taken_total{")).toContain(
      'herald_addresses_taken_total{reason="LeaderDead"} 1',
    );
  });

  test("names failed nodes in a metric for an hour, unless they are cordoned", async () => {
    const { api, clock, threads } = await started();
    const report = { kind: "nodeDown", silentForMs: 900, isObserved: true } as const;
    const failuresAt = (node: string): Promise<string[]> =>
      metricLines(node, "herald_node_failure_age_seconds");
    const node3 = api.peek(nodes, { name: "node3" }) ?? expect.fail("node3 exists");
    api.put(nodes, { ...node3, spec: { unschedulable: true }, status: {} });
    await clock.advance(1_000);

    threads.get("node1")?.tell({ ...report, node: "node2" });
    threads.get("node1")?.tell({ ...report, node: "node3" });
    threads.get("node2")?.tell({ ...report, node: "node1", neverHeard: true });
    threads.get("node3")?.tell({ ...report, node: "node1" });
    await clock.advance(5_000);
    expect(await failuresAt("node1")).toEqual([
      'herald_node_failure_age_seconds{node="node2",reporter="node1"} 5',
    ]);
    expect(await failuresAt("node2")).toEqual([]);
    expect(await failuresAt("node3")).toEqual([]);

    await clock.advance(3_600_000);
    expect(await failuresAt("node1")).toEqual([]);
  });

  test("counts the death of a deleted Node, but doesn't name it as failed", async () => {
    const { api, clock, threads } = await started();
    api.remove(nodes, { name: "node3" });
    await clock.advance(1_000);
    const thread = threads.get("node1");
    thread?.tell({ kind: "nodeDown", node: "node3", silentForMs: 900, isObserved: true });
    thread?.tell({ kind: "member", node: "node3", state: "down", before: "alive" });
    expect(await metricLines("node1", "herald_node_failure_age_seconds")).toEqual([]);
    expect(await metricLines("node1", "herald_node_deaths_total ")).toEqual([
      "herald_node_deaths_total 1",
    ]);
  });

  test("hands its VIPs over if it stops while its pod stays, as in a shutdown", async () => {
    const { clock, speakers } = await started();
    void speakers.get("node1")?.stop();
    await clock.advance(3_000);
    const line = cluster.logged.find(({ event }) => event === "leaving");
    expect(line?.fields).toMatchObject({ handsOver: true });
  });

  test("hands nothing over if its pod is replaced, even if the API server hangs", async () => {
    const { api, clock, speakers } = await started();
    const labels = { "app.kubernetes.io/component": "speaker" };
    api.put(pods, {
      metadata: {
        name: "speaker-node1",
        namespace,
        labels,
        deletionTimestamp: "2026-01-01T00:00:00Z",
      },
      spec: { nodeName: "node1" },
    });
    await clock.advance(100);
    api.hang(true);
    const stopping = speakers.get("node1")?.stop();
    await clock.advance(3_000);
    await stopping;
    expect(cluster.logged).toContainEqual({
      event: "leaving",
      fields: expect.objectContaining({ handsOver: false }),
    });
  });

  test("a clean stop leaves status objects to the next leader", async () => {
    const { api, clock, threads, speakers } = await started();
    const leader = cluster.theLeader("172.20.255.200");
    const before = api.peekAll(serviceL2Statuses);
    const stopping = speakers.get(leader)?.stop();
    threads.get(leader)?.tell({ kind: "handingOver", address: "172.20.255.200", to: "node9" });
    threads.get(leader)?.tell({ kind: "lost", address: "172.20.255.200", reason: "HandedOver" });
    await clock.advance(3_000);
    await stopping;
    expect(threads.get(leader)?.stopped).toBe(true);
    expect(api.peekAll(serviceL2Statuses)).toEqual(before);
  });
});
