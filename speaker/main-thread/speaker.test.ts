import { afterEach, describe, expect, test } from "vitest";
import {
  configurationStates,
  endpointSlices,
  events,
  l2Advertisements,
  nodes,
  type Service,
  serviceL2Statuses,
  services,
} from "../../lib/kube/objects.ts";
import { addService, Cluster, namespace, setPool } from "./scenarios/cluster-fake.ts";
import { STUCK_THREAD_MS } from "./speaker.ts";
import { CHECK_INTERVAL_MS } from "./status/pool-warnings.ts";

let cluster = new Cluster();
async function started(): Promise<Cluster> {
  cluster = new Cluster();
  addService(cluster.api, "svc1", "172.20.255.200");
  await cluster.start("node1", "node2", "node3");
  return cluster;
}

function changeService(spec: Service["spec"]): void {
  addService(cluster.api, "svc1", "172.20.255.200", spec);
}

afterEach(async () => {
  const stops = [...cluster.speakers.values()].map((speaker) => speaker.stop());
  await cluster.clock.advance(2_000);
  await Promise.all(stops);
});

describe("Speaker", () => {
  test("announces from one node, and writes one status and one event", async () => {
    const { api, clock } = await started();
    const leader = cluster.theLeader("172.20.255.200");
    expect(cluster.statusNodes()).toEqual([leader]);
    const said = [
      { name: "svc1", message: `announcing from node "${leader}" with protocol "layer2"` },
    ];
    expect(cluster.eventsOf("nodeAssigned")).toEqual(said);
    api.put(nodes, { metadata: { name: "node2", labels: { unrelated: "label" } } });
    await clock.advance(3_000);
    expect(cluster.eventsOf("nodeAssigned")).toEqual(said);
    expect(api.peekAll(events).every((event) => event.count === 1)).toBe(true);
    expect(api.peekAll(serviceL2Statuses)[0]?.metadata.ownerReferences).toEqual([
      { apiVersion: "apps/v1", kind: "DaemonSet", name: "speaker", uid: "u0" },
    ]);
  });

  test("sends only the changed rows to the packet thread", async () => {
    const { api, clock } = await started();
    const thread = cluster.threads.get("node1");
    addService(api, "svc2", "172.20.255.201");
    await clock.advance(100);
    expect(thread?.tables.at(-1)).toMatchObject({
      upsert: [{ address: "172.20.255.201" }],
      remove: [],
    });
    const tables = thread?.tables.length;
    for (const name of ["node1", "node2", "node3"]) {
      api.put(nodes, { metadata: { name, annotations: { heartbeat: name } } });
    }
    await clock.advance(100);
    expect(thread?.tables).toHaveLength(tables ?? -1);
  });

  test("reports nothing about a short-lived Service during a burst", async () => {
    const { api, clock } = await started();
    addService(api, "svc2", "172.20.255.201");
    addService(api, "svc3", "172.20.255.202");
    addService(api, "svc4", "172.20.255.203");
    await clock.advance(100);
    for (const name of ["svc2", "svc3", "svc4"]) {
      api.remove(endpointSlices, { namespace: "default", name: `${name}-1` });
    }
    await clock.advance(100);
    const soFar = cluster.eventsOf("nodeAssigned").length;
    await clock.advance(3_000);
    expect(cluster.leaders("172.20.255.202")).toEqual([]);
    expect(cluster.eventsOf("nodeAssigned"), "no node announces them any more").toHaveLength(soFar);
  });

  test("counts slices of all address types, and follows a slice to another Service", async () => {
    const { api, clock } = await started();
    const endpoints = [
      {
        addresses: ["fd00::9"],
        nodeName: "node3",
        conditions: { ready: false, serving: true, terminating: true },
      },
    ];
    const labels = { "kubernetes.io/service-name": "svc1" };
    api.put(endpointSlices, {
      metadata: { name: "svc1-6", namespace: "default", labels },
      addressType: "IPv6",
      endpoints,
    });
    addService(api, "svc2", "172.20.255.201", { externalTrafficPolicy: "Local" });
    await clock.advance(100);
    api.remove(endpointSlices, { namespace: "default", name: "svc1-1" });
    await clock.advance(100);
    expect(cluster.leaders("172.20.255.200")).toHaveLength(1);
    api.put(endpointSlices, {
      metadata: {
        name: "svc1-6",
        namespace: "default",
        labels: { "kubernetes.io/service-name": "svc2" },
      },
      addressType: "IPv6",
      endpoints,
    });
    api.remove(endpointSlices, { namespace: "default", name: "svc2-1" });
    await clock.advance(100);
    expect(cluster.leaders("172.20.255.200")).toEqual([]);
    expect(cluster.leaders("172.20.255.201")).toEqual(["node3"]);
  });

  test("withdraws an address that changed or became a hostname, with its status", async () => {
    const { api, clock } = await started();
    const service = api.peek(services, { namespace: "default", name: "svc1" });
    if (service === undefined) throw new Error("no Service");
    api.put(services, {
      ...service,
      status: { loadBalancer: { ingress: [{ ip: "172.20.255.209" }] } },
    });
    await clock.advance(3_000);
    expect(cluster.leaders("172.20.255.200")).toEqual([]);
    expect(cluster.statusNodes()).toEqual([cluster.theLeader("172.20.255.209")]);
    api.put(services, {
      ...service,
      status: { loadBalancer: { ingress: [{ hostname: "lb.example" }] } },
    });
    await clock.advance(3_000);
    expect(cluster.leaders("172.20.255.209")).toEqual([]);
    expect(cluster.statusNodes()).toEqual([]);
    expect(cluster.logged).toContainEqual({
      event: "serviceWithdrawn",
      fields: expect.objectContaining({ key: "default/svc1", reason: "invalidIP" }),
    });
  });

  test("logs why a Service with an address isn't announced, once for each reason", async () => {
    const { api, clock } = await started();
    const lines = (): unknown[] =>
      cluster.logged
        .filter(({ event }) => event === "serviceNotAnnounced")
        .map(({ fields }) => fields);
    api.remove(l2Advertisements, { namespace, name: "my-l2-advertise" });
    await clock.advance(1_000);
    addService(api, "svc2", "172.20.255.201");
    await clock.advance(1_000);
    addService(api, "svc2", "172.20.255.201", { externalTrafficPolicy: "Local" });
    await clock.advance(1_000);
    const said = [1, 2, 3].map(() => ({
      msg: "This Service isn't announced in layer 2, because no L2Advertisement includes it",
      key: "default/svc2",
      reason: "noMatchingAdvertisement",
    }));
    expect(lines()).toEqual(said);
    api.put(services, {
      metadata: { name: "svc3", namespace: "default" },
      spec: { type: "LoadBalancer" },
    });
    await clock.advance(1_000);
    expect(lines(), "one that waits for its address is the controller's business").toEqual(said);
  });

  test.each([
    ["serviceDeleted", () => cluster.api.remove(services, { namespace: "default", name: "svc1" })],
    ["notLoadBalancer", () => changeService({ type: "ClusterIP" })],
    ["otherLoadBalancerClass", () => changeService({ loadBalancerClass: "example.com/other" })],
  ])("withdraws a VIP with the reason %s, also while a Node changes", async (reason, change) => {
    const { api, clock } = await started();
    change();
    // The log says nothing about Services that aren't Herald's.
    addService(api, "internal", "172.20.255.201", { type: "ClusterIP" });
    addService(api, "foreign", "172.20.255.202", { loadBalancerClass: "example.com/other" });
    api.put(nodes, { metadata: { name: "node1", labels: { rack: "a" } } });
    await clock.advance(1_000);
    expect(cluster.leaders("172.20.255.200")).toEqual([]);
    const lines = cluster.logged.filter(({ event }) =>
      /^service(Withdrawn|NotAnnounced)$/.test(event),
    );
    expect(lines.map(({ fields }) => fields?.["reason"])).toEqual([reason, reason, reason]);
  });

  test("moves a VIP away from a Node that was deleted", async () => {
    const { api, clock } = await started();
    const leader = cluster.theLeader("172.20.255.200");
    api.remove(nodes, { name: leader });
    await clock.advance(1_000);
    expect(cluster.theLeader("172.20.255.200")).not.toBe(leader);
  });

  test("waits for every cache before it announces anything", async () => {
    cluster = new Cluster();
    addService(cluster.api, "svc1", "172.20.255.200");
    cluster.api.outage(true);
    await cluster.start("node1");
    expect(cluster.threads.get("node1")?.tables).toEqual([]);
    expect(cluster.speakers.get("node1")?.readiness()).toMatch(/initial sync/);
    cluster.api.outage(false);
    await cluster.clock.advance(15_000);
    expect(cluster.threads.get("node1")?.tables[0]).toMatchObject({
      upsert: [{ address: "172.20.255.200" }],
    });
    expect(cluster.speakers.get("node1")?.readiness()).toBeUndefined();
  });

  test("keeps the last good configuration and says why", async () => {
    const { api, clock } = await started();
    setPool(api, ["172.20.255.200-banana"]);
    await clock.advance(3_000);
    expect(cluster.leaders("172.20.255.200")).toHaveLength(1);
    expect(
      api.peek(configurationStates, { namespace, name: "speaker-node1" })?.status,
    ).toMatchObject({
      result: "Invalid",
      errorSummary: expect.stringMatching(/^configuration error: IPAddressPool "my-ippool": /),
      conditions: [
        { type: "configReconcilerValid", status: "False", reason: "ConfigurationError" },
      ],
    });
    expect(await cluster.metrics.get("node1")?.registry.metrics()).toMatch(/config_stale_bool 1\n/);
    setPool(api, ["172.20.255.200-172.20.255.250"]);
    await clock.advance(3_000);
    expect(
      api.peek(configurationStates, { namespace, name: "speaker-node1" })?.status,
    ).toMatchObject({ result: "Valid", errorSummary: "" });
    const text = await cluster.metrics.get("node1")?.registry.metrics();
    expect(text).toMatch(/config_stale_bool 0\n/);
    expect(text).toMatch(/config_loaded_bool 1\n/);
  });

  test("refuses pools that leave an announced address out until the Service moves", async () => {
    const { api, clock } = await started();
    setPool(api, ["172.20.255.210-172.20.255.250"]);
    await clock.advance(3_000);
    expect(cluster.leaders("172.20.255.200")).toHaveLength(1);
    expect(
      api.peek(configurationStates, { namespace, name: "speaker-node1" })?.status,
    ).toMatchObject({ result: "Invalid", errorSummary: expect.stringContaining("default/svc1") });
    addService(api, "svc1", "172.20.255.210");
    await clock.advance(3_000);
    expect(cluster.leaders("172.20.255.200")).toEqual([]);
    expect(cluster.leaders("172.20.255.210")).toHaveLength(1);
    expect(
      api.peek(configurationStates, { namespace, name: "speaker-node1" })?.status,
    ).toMatchObject({ result: "Valid" });
  });

  test("logs once that Services have lost their pool, and names the first five", async () => {
    const { api, clock } = await started();
    for (const n of [7, 6, 5, 4, 3, 2]) addService(api, `svc${n}`, `172.20.255.20${n}`);
    await clock.advance(1_000);
    setPool(api, ["172.20.255.210-172.20.255.250"]);
    await clock.advance(3_000);
    const lines = cluster.logged.filter(({ event }) => event === "configRefused");
    const reason = expect.stringMatching(/of default\/svc1, .*, default\/svc5, and 2 more, which/);
    expect(lines.map(({ fields }) => fields?.["reason"])).toEqual([reason, reason, reason]);
  });

  test("logs no error if a Service is deleted together with its addresses", async () => {
    const { api, clock } = await started();
    // This change starts a batch, so the address table still has svc1 when the pool is checked.
    addService(api, "svc2", "172.20.255.210");
    await clock.advance(1);
    api.remove(services, { namespace: "default", name: "svc1" });
    setPool(api, ["172.20.255.210-172.20.255.250"]);
    await clock.advance(1_000);
    expect(cluster.logged.map(({ event }) => event)).not.toContain("configRefused");
  });

  test("announces from a pool that changes all the time", async () => {
    const { api, clock } = await started();
    addService(api, "svc2", "172.20.254.1");
    for (let last = 1; last < 30; last++) {
      setPool(api, ["172.20.255.200/32", `172.20.254.1-172.20.254.${last}`]);
      await clock.advance(10);
    }
    expect(cluster.leaders("172.20.254.1")).toHaveLength(1);
  });

  test("records announceFailed and no status if the leader lacks the interfaces", async () => {
    const { api, clock } = await started();
    api.put(l2Advertisements, {
      metadata: { name: "my-l2-advertise", namespace },
      spec: { interfaces: ["eth9"] },
    });
    await clock.advance(3_000);
    expect(cluster.eventsOf("announceFailed")).toEqual([
      { name: "svc1", message: expect.stringContaining('["eth9"]') },
    ]);
    expect(cluster.statusNodes()).toEqual([]);
  });

  test("shows its metrics, on the announcing node only", async () => {
    await started();
    const leader = cluster.theLeader("172.20.255.200");
    for (const [node, { registry }] of cluster.metrics) {
      const text = await registry.metrics();
      const line =
        'metallb_speaker_announced{service="default/svc1",protocol="layer2",' +
        `node="${node}",ip="172.20.255.200"} 1`;
      expect(text.includes(line)).toBe(node === leader);
      expect(text.includes('metallb_layer2_gratuitous_sent{ip="172.20.255.200"} 5')).toBe(
        node === leader,
      );
      expect(text).toContain('herald_packets_dropped_total{reason="notOwner"} 7');
    }
  });

  test("logs changes of usable interfaces, but not those of pod interfaces", async () => {
    await started();
    const eth0 = { name: "eth0", index: 2, mac: "02:00:00:00:00:01", usable: true };
    const pod = {
      name: "veth9",
      index: 9,
      mac: "02:00:00:00:00:09",
      usable: false,
      reason: "enslaved",
    } as const;
    const thread = cluster.threads.get("node1");
    thread?.tell({ kind: "started", interfaces: [eth0] });
    thread?.tell({ kind: "interfaces", interfaces: [eth0, pod] });
    thread?.tell({ kind: "interfaces", interfaces: [eth0] });
    thread?.tell({
      kind: "interfaces",
      interfaces: [{ ...eth0, usable: false, reason: "noCarrier" }],
    });
    const lines = cluster.logged
      .filter(({ event }) => event === "interfaces")
      .map(({ fields }) => fields?.["interfaces"]);
    expect(lines).toEqual([["eth0"], ["eth0 (noCarrier)"]]);
  });

  test("says once per Service that it cannot announce, however many addresses it has", async () => {
    cluster = new Cluster();
    const { api } = cluster;
    setPool(api, ["172.20.255.200-172.20.255.250", "fd00::1-fd00::9"]);
    addService(api, "svc1", "172.20.255.200");
    const service = api.peek(services, { namespace: "default", name: "svc1" });
    if (service === undefined) throw new Error("no Service");
    api.put(services, {
      ...service,
      status: { loadBalancer: { ingress: [{ ip: "172.20.255.200" }, { ip: "fd00::1" }] } },
    });
    api.put(l2Advertisements, {
      metadata: { name: "my-l2-advertise", namespace },
      spec: { interfaces: ["eth9"] },
    });
    await cluster.start("node1", "node2", "node3");
    expect(
      api
        .peekAll(events)
        .filter(({ reason }) => reason === "announceFailed")
        .map(({ count }) => count),
    ).toEqual([1]);
  });

  test("writes its ConfigurationState again after it was deleted or edited", async () => {
    const { api, clock } = await started();
    const name = { namespace, name: "speaker-node1" };
    api.remove(configurationStates, name);
    await clock.advance(5_000);
    expect(api.peek(configurationStates, name)?.status).toMatchObject({
      result: "Valid",
      errorSummary: "",
    });
    setPool(api, ["172.20.255.200-banana"]);
    await clock.advance(3_000);
    const before = api.peek(configurationStates, name)?.status;
    api.remove(configurationStates, name);
    await clock.advance(5_000);
    expect(api.peek(configurationStates, name)?.status).toEqual(before);
    await api.patch(
      configurationStates,
      name,
      { status: { result: "Valid", errorSummary: "" } },
      { subresource: "status" },
    );
    await clock.advance(5_000);
    expect(api.peek(configurationStates, name)?.status).toEqual(before);
    const calls = api.calls.length;
    await clock.advance(60_000);
    expect(
      api.calls
        .slice(calls)
        .filter(({ verb, plural }) => verb === "patch" && plural === "configurationstates"),
    ).toEqual([]);
  });

  test("warns as long as a pool contains the node's default gateway", async () => {
    cluster = new Cluster();
    const { api, clock } = cluster;
    const gateways = ["172.20.0.1", "fe80::1"];
    cluster.defaultGateways = (node) =>
      (node === "node1" ? gateways : []).map((address) => ({
        address,
        interfaceName: "eth0",
        metric: 0,
      }));
    await cluster.start("node1", "node2");
    const warnings = (): (number | undefined)[] =>
      api
        .peekAll(events)
        .filter(
          ({ reason, involvedObject }) =>
            reason === "GatewayInPool" && involvedObject.name === "my-ippool",
        )
        .map(({ count }) => count);
    expect(warnings()).toEqual([]);
    setPool(api, ["172.20.255.200-172.20.255.250", "172.20.0.0/24"]);
    await clock.advance(3_000);
    expect(warnings()).toEqual([1]);
    await clock.advance(2 * CHECK_INTERVAL_MS);
    expect(warnings()).toEqual([3]);
    setPool(api, ["172.20.255.200-172.20.255.250"]);
    await clock.advance(2 * CHECK_INTERVAL_MS);
    expect(warnings()).toEqual([3]);
  });

  test("updates the interfaces in the status, and keeps its reason and time", async () => {
    const { api, clock } = await started();
    const thread = cluster.threads.get(cluster.theLeader("172.20.255.200"));
    const interfaces = [{ name: "eth0", index: 2, mac: "02:00:00:00:00:77", usable: true }];
    const leads = {
      kind: "leads",
      address: "172.20.255.200",
      reason: "InterfacesChanged",
      interfaces,
    } as const;
    thread?.tell({ ...leads, sinceUnixMs: Date.UTC(2026, 0, 1) });
    await clock.advance(3_000);
    expect(api.peekAll(serviceL2Statuses)[0]?.status).toMatchObject({
      reason: "FirstInRank",
      since: "2026-01-01T00:00:00Z",
      mac: "02:00:00:00:00:77",
    });
    thread?.tell({ kind: "lost", address: leads.address, reason: "NoUsableInterface" });
    thread?.tell({ ...leads, sinceUnixMs: Date.UTC(2026, 0, 2) });
    await clock.advance(3_000);
    expect(api.peekAll(serviceL2Statuses)[0]?.status).toMatchObject({
      reason: "InterfacesChanged",
      since: "2026-01-02T00:00:00Z",
    });
  });

  test("gives its ConfigurationState a valid label, however long the Node's name is", async () => {
    cluster = new Cluster();
    const node = `${"n".repeat(80)}.example`;
    await cluster.start(node);
    const { labels } =
      cluster.api.peek(configurationStates, { namespace, name: `speaker-${node}` })?.metadata ?? {};
    expect(labels?.["metallb.io/node-name"]).toMatch(/^n{54}-[0-9a-f]{8}$/);
  });

  test("is live while the packet thread's loop runs", async () => {
    await started();
    const thread = cluster.threads.get("node1");
    expect(cluster.speakers.get("node1")?.liveness()).toBeUndefined();
    if (thread !== undefined) thread.silentMs = STUCK_THREAD_MS + 1;
    expect(cluster.speakers.get("node1")?.liveness()).toMatch(/packet thread/);
  });

  test("leaves its status when it stops, and adopts it when it starts again", async () => {
    const { api, clock } = await started();
    const leader = cluster.theLeader("172.20.255.200");
    const [before] = api.peekAll(serviceL2Statuses);
    const stopping = cluster.speakers.get(leader)?.stop();
    await clock.advance(2_000);
    await stopping;
    expect(cluster.threads.get(leader)?.stopped).toBe(true);
    await cluster.start(leader);
    expect(api.peekAll(serviceL2Statuses).map((object) => object.metadata.name)).toEqual([
      before?.metadata.name,
    ]);
  });
});
