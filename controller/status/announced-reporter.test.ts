import { afterEach, describe, expect, test } from "vitest";
import {
  ADDRESS_ASSIGNED,
  ANNOUNCED,
  wasNeverAnnounced,
} from "../../lib/config/service-conditions.ts";
import {
  endpoints,
  speakerStatus,
  l2Status,
  pod,
  resource,
  service,
  session,
  bgpStatus,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { KubeError } from "../../lib/kube/client.ts";
import {
  bgpAdvertisements,
  bgpSessionStates,
  endpointSlices,
  l2Advertisements,
  pods,
  serviceBgpStatuses,
  serviceL2Statuses,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";
import type { SpeakerStatus } from "../../lib/status/speaker-status.ts";
import { BACKLOG_MS, TRANSIENT_MS, SETTLE_MS } from "./announced-condition.ts";
import { MAX_DELAY_MS } from "./announced-reporter.ts";
import { namespace, ReporterFixture, WEB } from "./reporter-fake.ts";

let fixture = new ReporterFixture();
const begin = async (
  prepare: (fresh: ReporterFixture) => void = () => {},
  lbClass?: string,
): Promise<ReporterFixture> => {
  fixture = new ReporterFixture(lbClass);
  prepare(fixture);
  await fixture.start();
  return fixture;
};
afterEach(() => fixture.stop());

describe("the condition metallb.io/Announced", () => {
  test("names the node that answers, with one write", async () => {
    const { client } = await begin();
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toBe(
      "True Reachable: node1 announces 10.0.0.1 over layer 2. " +
        "Another node connected to TCP port 80 in 32 of 32 attempts.",
    );
    await fixture.pass(10 * TRANSIENT_MS);
    expect(fixture.patches).toBe(1);
  });

  test("says what the test can't see for as long as the Service has session affinity", async () => {
    const { client } = await begin();
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    client.put(services, service("web", "10.0.0.1", { sessionAffinity: "ClientIP" }));
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(
      /^True Reachable: .* With session affinity, the test reaches only one pod for each port\.$/,
    );
    await client.patch(services, WEB, { spec: { sessionAffinity: "None" } });
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^True Reachable: .* attempts\.$/);
  });

  test.each([
    service("gateway", undefined, { type: "ClusterIP", externalIPs: ["10.0.0.1"] }),
    service("gateway", "10.0.0.1", { loadBalancerClass: "other" }),
  ])("is false for as long as another Service has the IP and port: %#", async (gateway) => {
    const { client } = await begin();
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    await fixture.pass(2 * SETTLE_MS);
    client.put(services, gateway);
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^False ExternalIpConflict: Service default\/gateway has/);
    client.remove(services, gateway.metadata);
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^True Reachable/);
  });

  test("stays the same when another node takes over the tests", async () => {
    const { client } = await begin();
    const leader = l2Status("web", "node1");
    client.put(serviceL2Statuses, leader);
    await fixture.pass(2 * SETTLE_MS);
    const status = fieldsOf(leader.status);
    const test = { ...fieldsOf(status["test"]), from: "node3" };
    client.put(serviceL2Statuses, { ...leader, status: { ...status, test } });
    await fixture.pass(2 * TRANSIENT_MS);
    expect([fixture.condition, fixture.patches]).toEqual([expect.stringMatching(/^True/), 1]);
  });

  test("reports that some connections fail, unless the next test finds them working", async () => {
    const { client } = await begin();
    const counts = { attempts: 32, connected: 20, refused: 12 };
    const partial = l2Status("web", "node1", "FirstInRank", "Partial", counts);
    client.put(serviceL2Statuses, partial);
    await fixture.pass(8_000);
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    await fixture.pass(TRANSIENT_MS);
    expect([fixture.condition, fixture.patches]).toEqual([expect.stringMatching(/^True/), 1]);
    client.put(serviceL2Statuses, partial);
    await fixture.pass(TRANSIENT_MS);
    expect(fixture.condition).toMatch(/^False SomeConnectionsFail: Only 20 of 32 connections/);
  });

  test.each([
    ["Unknown", "are lost without kube-proxy", true, 0],
    ["False", "are lost with kube-proxy", undefined, 0],
    ["False", "are refused without kube-proxy", true, 1],
  ])("reports %s if some connections %s", async (status, _how, lacksKubeProxy, refused) => {
    const { client } = await begin();
    const counts = { attempts: 32, connected: 20, refused };
    const partial = l2Status("web", "node1", "FirstInRank", "Partial", counts);
    Object(partial.status).test.lacksKubeProxy = lacksKubeProxy;
    client.put(serviceL2Statuses, partial);
    await fixture.pass(TRANSIENT_MS);
    expect(fixture.condition).toMatch(`${status} SomeConnectionsFail: Only 20 of 32`);
  });

  test("works with the CRDs of MetalLB 0.14, which lack ServiceBGPStatus", async () => {
    const { client } = await begin(({ client: fresh }) =>
      fresh.failNext({
        plural: "servicebgpstatuses",
        times: Infinity,
        error: new KubeError({ code: 404, reason: "NotFound", message: "x" }),
      }),
    );
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    await fixture.pass(10_000);
    expect(fixture.condition).toMatch(/^True Reachable: /);
  });

  test("writes once for a failover, even if no node reports the address for seconds", async () => {
    const { client } = await begin(({ client: fresh }) =>
      fresh.put(serviceL2Statuses, l2Status("web", "node1")),
    );
    await fixture.pass(2 * SETTLE_MS);
    client.remove(serviceL2Statuses, { namespace, name: "l2-web" });
    await fixture.pass(5_000);
    client.put(serviceL2Statuses, l2Status("web", "node2", "LeaderDead"));
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^True Reachable: node2 announces/);
    expect(fixture.patches).toBe(2);
  });

  test("says why no node announces the Service, and what to do", async () => {
    const { client } = await begin(({ client: fresh }) =>
      fresh.remove(l2Advertisements, { namespace, name: "layer2" }),
    );
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(
      new RegExp(
        '^False NoAdvertisement: No L2Advertisement or BGPAdvertisement includes pool "pool"' +
          ".*Create an L2Advertisement .* Command: echo",
      ),
    );
    client.put(l2Advertisements, resource("layer2", { ipAddressPools: ["pool"] }));
    client.put(endpointSlices, endpoints("web"));
    await fixture.pass(3 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^False NoPods: /);
    expect(fixture.events).toEqual([
      expect.stringMatching(/^Warning NotAnnounced: No L2Advertisement /),
      expect.stringMatching(/^Normal NotAnnounced: No running pod matches/),
    ]);
  });

  test("knows Herald's loadBalancerClass while no speaker has a pod", async () => {
    await begin(({ client }) => {
      for (const name of ["node1", "node2", "node3"]) {
        client.remove(pods, { namespace, name: `speaker-${name}` });
      }
      client.put(services, service("web", "10.0.0.1", { loadBalancerClass: "own" }));
    }, "own");
    await fixture.pass(2 * TRANSIENT_MS);
    expect(fixture.condition).toMatch(/^False NoSpeaker: /);
  });

  test("says why a connection from another node failed, and when it works again", async () => {
    const { client } = await begin(({ client: fresh }) =>
      fresh.put(serviceL2Statuses, l2Status("web", "node1", "FirstInRank", "Refused")),
    );
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^False ConnectionRefused: /);
    expect(fixture.events).toEqual([
      expect.stringMatching(/^Warning NotReachable: node1 announces 10\.0\.0\.1, but /),
    ]);
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^True Reachable: /);
  });

  test("remembers that a node has announced the Service, although all tests fail", async () => {
    const { client } = await begin(({ client: fresh, clock }) => {
      const since = {
        lastTransitionTime: new Date(clock.wallMs()).toISOString().replace(/\.\d+/, ""),
        message: "",
      };
      const conditions = [
        { type: ADDRESS_ASSIGNED, status: "True", reason: "Assigned", ...since },
        { type: ANNOUNCED, status: "False", reason: "NotAnnouncedYet", ...since },
      ] as const;
      const web = service("web", "10.0.0.1");
      fresh.put(services, { ...web, status: { ...web.status, conditions: [...conditions] } });
    });
    const isNew = (): boolean => wasNeverAnnounced(client.peek(services, WEB)?.status?.conditions);
    await fixture.pass(TRANSIENT_MS);
    expect([fixture.condition, isNew()]).toEqual([expect.stringMatching(/^Unknown /), true]);
    client.put(serviceL2Statuses, l2Status("web", "node1", "FirstInRank", "Refused"));
    await fixture.pass(2 * SETTLE_MS);
    expect([fixture.condition, isNew()]).toEqual([
      expect.stringMatching(/^False ConnectionRefused: /),
      false,
    ]);
    client.put(endpointSlices, endpoints("web"));
    client.remove(serviceL2Statuses, { namespace, name: "l2-web" });
    await fixture.pass(2 * TRANSIENT_MS);
    expect([fixture.condition, isNew()]).toEqual([expect.stringMatching(/^False NoPods: /), false]);
  });

  test("stays True if a port has no listener, and names that port", async () => {
    const tested = l2Status("web", "node1", "FirstInRank", "Connected");
    Object(tested.status).test.closedPorts = [443];
    await begin(({ client: fresh }) => {
      fresh.put(services, service("web", "10.0.0.1", { ports: [{ port: 80 }, { port: 443 }] }));
      fresh.put(serviceL2Statuses, tested);
    });
    await fixture.pass(TRANSIENT_MS);
    expect(fixture.condition).toMatch(/^True Reachable: .* No pod listens on TCP port 443\.$/);
  });

  test("counts the nodes that announce over BGP, but not every step of an update", async () => {
    const { client } = await begin(({ client: fresh }) => {
      fresh.remove(l2Advertisements, { namespace, name: "layer2" });
      fresh.put(bgpAdvertisements, resource("bgp", { ipAddressPools: ["pool"] }));
      fresh.put(bgpSessionStates, session("node1", "Idle", "Connection refused."));
    });
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^False NoBgpSession: .*Connection refused\./);
    for (const name of ["node1", "node2", "node3"]) {
      client.put(bgpSessionStates, session(name, "Established"));
      client.put(serviceBgpStatuses, bgpStatus("web", name, "router"));
    }
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toMatch(/^True Announced: 3 nodes announce 10.0.0.1 over BGP\. /);
    const before = fixture.patches;
    for (const name of ["node1", "node2", "node3"]) {
      client.remove(serviceBgpStatuses, { namespace, name: `bgp-web-${name}` });
      await fixture.pass(5_000);
      client.put(serviceBgpStatuses, bgpStatus("web", name, "router"));
      await fixture.pass(5_000);
    }
    await fixture.pass(2 * TRANSIENT_MS);
    expect(fixture.patches).toBe(before);
  });

  test.each([
    [{ restartTimeSeconds: 4 }, 20_000],
    [{ restartTimeSeconds: 120 }, 120_000],
    [{}, 8_000],
  ])("with sessions that have %j, stays True for %i ms without a speaker", async (fields, ms) => {
    const { client } = await begin(({ client: fresh }) => {
      fresh.remove(l2Advertisements, { namespace, name: "layer2" });
      fresh.put(bgpAdvertisements, resource("bgp", { ipAddressPools: ["pool"] }));
      fresh.put(services, service("web", "10.0.0.1", { externalTrafficPolicy: "Local" }));
      for (const name of ["node1", "node2"]) {
        fresh.put(bgpSessionStates, session(name, "Established", "", fields));
      }
      fresh.put(serviceBgpStatuses, bgpStatus("web", "node1", "router"));
    });
    await fixture.pass(2 * SETTLE_MS);
    client.remove(pods, { namespace, name: "speaker-node1" });
    client.remove(serviceBgpStatuses, { namespace, name: "bgp-web-node1" });
    await fixture.pass(ms - 1_000);
    expect(fixture.condition).toMatch(/^True Announced: /);
    await fixture.pass(3_000);
    expect(fixture.condition).toMatch(/^False NoSpeaker: /);
  });

  test("waits until all Services have their address", async () => {
    await begin(({ client: fresh }) => fresh.put(serviceL2Statuses, l2Status("web", "node1")));
    fixture.isBusy = true;
    await fixture.pass(TRANSIENT_MS);
    expect(fixture.patches).toBe(0);
    fixture.isBusy = false;
    await fixture.pass(3 * SETTLE_MS);
    expect(fixture.patches).toBe(1);
  });

  test("is written in the end although address assignment never pauses", async () => {
    await begin(({ client: fresh }) => fresh.put(serviceL2Statuses, l2Status("web", "node1")));
    fixture.isBusy = true;
    await fixture.pass(MAX_DELAY_MS + 3 * SETTLE_MS);
    expect(fixture.patches).toBe(1);
  });

  test("becomes false in the end although the failure keeps changing", async () => {
    const { client } = await begin();
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    await fixture.pass(2 * SETTLE_MS);
    for (let step = 0; step * 5_000 <= MAX_DELAY_MS; step += 1) {
      const connected = step % 2 === 0 ? 8 : 24;
      const counts = { attempts: 32, connected, refused: 32 - connected };
      client.put(serviceL2Statuses, l2Status("web", "node1", "FirstInRank", "Partial", counts));
      await fixture.pass(5_000);
    }
    expect(fixture.condition).toMatch(/^False SomeConnectionsFail/);
  });

  test("is written less and less often while another program keeps removing it", async () => {
    const { client } = await begin(({ client: fresh }) =>
      fresh.put(serviceL2Statuses, l2Status("web", "node1")),
    );
    for (let seconds = 0; seconds < 6 * 3_600; seconds += 30) {
      const stored = client.peek(services, WEB);
      if (stored?.status?.conditions?.length === 1) {
        client.put(services, { ...stored, status: { ...stored.status, conditions: [] } });
      }
      await fixture.pass(30_000);
    }
    expect(fixture.patches).toBeGreaterThan(100);
    expect(fixture.patches).toBeLessThan(170);
  });

  test("backs off when another program removes it, and keeps that one's conditions", async () => {
    const { client } = await begin(({ client: fresh }) =>
      fresh.put(serviceL2Statuses, l2Status("web", "node1")),
    );
    await fixture.pass(2 * SETTLE_MS);
    const theirs = {
      type: "example.com/Theirs",
      status: "True" as const,
      reason: "R",
      message: "",
      lastTransitionTime: "2026-01-01T00:00:00Z",
    };
    for (let minute = 0; minute < 5; minute += 1) {
      const stored = client.peek(services, WEB);
      expect.assert(stored !== undefined);
      client.put(services, { ...stored, status: { ...stored.status, conditions: [theirs] } });
      await fixture.pass(60_000);
    }
    expect(fixture.patches).toBeLessThanOrEqual(6);
    await fixture.pass(120_000);
    expect(client.peek(services, WEB)?.status?.conditions?.map(({ type }) => type)).toEqual([
      theirs.type,
      ANNOUNCED,
    ]);
  });

  test("disappears when the Service isn't Herald's any more", async () => {
    const { client } = await begin(({ client: fresh }) =>
      fresh.put(serviceL2Statuses, l2Status("web", "node1")),
    );
    await fixture.pass(2 * SETTLE_MS);
    const stored = client.peek(services, WEB);
    expect.assert(stored !== undefined);
    client.put(services, { ...stored, spec: { type: "ClusterIP" } });
    await fixture.pass(2 * SETTLE_MS);
    expect(fixture.condition).toBeUndefined();
  });
});

describe("a VIP without a leader", () => {
  const STATUS = { namespace, name: "l2-web" };

  async function beginWithLeader(): Promise<ReporterFixture> {
    await begin(({ client }) => client.put(serviceL2Statuses, l2Status("web", "node1")));
    await fixture.pass(2 * SETTLE_MS);
    return fixture;
  }

  function report(status: SpeakerStatus): void {
    fixture.client.put(speakerStatuses, speakerStatus("node2", status));
  }

  test("says what to check within 10 seconds, even while speakers come and go", async () => {
    const { client } = await beginWithLeader();
    client.remove(serviceL2Statuses, STATUS);
    await fixture.pass(5_000);
    expect(fixture.condition).toMatch(/^True/);
    client.remove(pods, { namespace, name: "speaker-node3" });
    await fixture.pass(4_000);
    expect(fixture.condition).toMatch(/^Unknown NotAnnouncedYet: .*troubleshooting\.md#no-node/);
  });

  /** The VIP is new, and the speakers report a leader for another one every 5 seconds. */
  async function passWithBacklog(ms: number): Promise<void> {
    await begin(({ client }) => {
      const web = service("web", "10.0.0.1");
      const isNew = { type: ANNOUNCED, status: "False", reason: "NotAnnouncedYet" } as const;
      const conditions = [{ ...isNew, message: "", lastTransitionTime: "2026-01-01T00:00:00Z" }];
      client.put(services, { ...web, status: { ...web.status, conditions } });
    });
    for (let passed = 0; passed < ms; passed += 5_000) {
      fixture.client.put(serviceL2Statuses, l2Status(`other-${passed}`, "node1"));
      await fixture.pass(5_000);
    }
  }

  test("gets no warning while it's new and the speakers still report other leaders", async () => {
    await passWithBacklog(60_000);
    expect([fixture.patches, fixture.events]).toEqual([0, []]);
    await fixture.pass(5_000);
    expect(fixture.condition).toMatch(/^Unknown NotAnnouncedYet: .*troubleshooting\.md#no-node/);
  });

  test("gets a warning in the end, even if the speakers never stop reporting", async () => {
    await passWithBacklog(BACKLOG_MS + 5_000);
    expect(fixture.events).toEqual([expect.stringMatching(/^Warning NotAnnounced: /)]);
  });

  test("names the cause for a new VIP within 10 seconds, despite other reports", async () => {
    await passWithBacklog(10_000);
    report({ addressesWithoutInterface: ["10.0.0.1"] });
    await fixture.pass(2_000);
    expect(fixture.condition).toMatch(/^False NoUsableInterface: /);
  });

  test("names a missing interface", async () => {
    const { client } = await beginWithLeader();
    client.remove(serviceL2Statuses, STATUS);
    report({ addressesWithoutInterface: ["10.0.0.1"] });
    await fixture.pass(9_000);
    expect(fixture.condition).toMatch(/^False NoUsableInterface: /);
  });

  test("ignores a cause that has ended", async () => {
    const { client } = await beginWithLeader();
    report({ addressesWithoutInterface: ["10.0.0.1"] });
    await fixture.pass(2_000);
    report({});
    client.remove(serviceL2Statuses, STATUS);
    await fixture.pass(9_000);
    expect(fixture.condition).toMatch(/^Unknown NotAnnouncedYet: /);
  });

  test("names the host that has the address", async () => {
    await begin();
    report({ addressConflicts: [{ address: "10.0.0.1", mac: "02:00:00:00:00:77" }] });
    await fixture.pass(9_000);
    expect(fixture.condition).toMatch(/^False AddressConflict: .*02:00:00:00:00:77/);
  });

  test("isn't down while its speaker restarts, but is if no node takes over", async () => {
    const { client } = await beginWithLeader();
    client.remove(pods, { namespace, name: "speaker-node1" });
    await fixture.pass(25_000);
    expect(fixture.condition).toMatch(/^True/);
    await fixture.pass(10_000);
    expect(fixture.condition).toMatch(/^Unknown NotAnnouncedYet: /);
  });

  test("has the leader of a reported move, while its status names the dead node", async () => {
    const { client } = await beginWithLeader();
    const at = "2026-01-01T12:00:00Z";
    const moves = [{ at, reason: "LeaderDead", isCurrent: true, services: ["default/web"] }];
    client.remove(pods, { namespace, name: "speaker-node1" });
    client.put(speakerStatuses, speakerStatus("node2", { moves }));
    await fixture.pass(60_000);
    expect(fixture.condition).toMatch(/^True Announced: node2 announces /);
  });

  test("is down within 10 seconds if no speaker is left to be the proxy responder", async () => {
    const { client } = await beginWithLeader();
    for (const name of ["node1", "node2", "node3"]) {
      client.remove(pods, { namespace, name: `speaker-${name}` });
    }
    await fixture.pass(10_000);
    expect(fixture.condition).toMatch(/^False NoSpeaker: /);
  });
});

test("reports a refused condition until the Service no longer needs it", async () => {
  const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
  await begin(({ client }) => client.failNext({ verb: "patch", error, times: Infinity }));
  await fixture.pass(600_000);
  expect(fixture.refused).toEqual(["default/web"]);
  fixture.client.put(services, { metadata: WEB, spec: { type: "ClusterIP" } });
  await fixture.pass(10);
  expect(fixture.refused).toEqual([]);
});

test.each([
  [{ running: {} }, true, /^True Announced: node1 announces/],
  // It was ready for 10 seconds, and hangs.
  [{ running: { startedAt: "2025-12-31T23:59:50Z" } }, true, /^False NoSpeaker/],
  [{ running: {} }, false, /^False NoSpeaker/],
  [{ waiting: { reason: "CrashLoopBackOff" } }, true, /^False NoSpeaker/],
])("judges the only speaker, unready and %j, with a session: %s", async (state, waits, text) => {
  await begin(({ client }) => {
    for (const name of ["speaker-node2", "speaker-node3"]) client.remove(pods, { namespace, name });
    const lastTransitionTime = "2026-01-01T00:00:00Z";
    const conditions = [{ type: "Ready", status: "False", lastTransitionTime }];
    const status = {
      phase: "Running",
      conditions,
      containerStatuses: [{ name: "speaker", state }],
    };
    client.put(pods, { ...pod("speaker", "node1"), status });
    client.put(serviceL2Statuses, l2Status("web", "node1"));
    if (waits) client.put(bgpSessionStates, session("node1", "Connect"));
  });
  await fixture.pass(2 * TRANSIENT_MS);
  expect(fixture.condition).toMatch(text);
});

test("names a misspelled peer, without reading the BGPPeers", async () => {
  await begin(({ client }) => {
    client.remove(l2Advertisements, { namespace, name: "layer2" });
    client.put(bgpAdvertisements, resource("bgp", { peers: ["ruoter"] }));
    client.put(bgpSessionStates, session("node1", "Established"));
  });
  await fixture.pass(TRANSIENT_MS);
  expect(fixture.condition).toMatch(/^Unknown NoBgpSession: .* advertised only to "ruoter"/);
  expect(fixture.client.calls.map(({ plural }) => plural)).not.toContain("bgppeers");
});

test("corrects a condition at once if the address changed during its write", async () => {
  const { client } = await begin(({ client: fresh }) => {
    fresh.put(serviceL2Statuses, l2Status("web", "node1"));
  });
  const patch = client.patch.bind(client);
  client.patch = (...request) => {
    client.patch = patch;
    client.put(services, service("web", "10.0.0.2"));
    return patch(...request);
  };
  await fixture.pass(SETTLE_MS);
  expect(fixture.condition).toMatch(/^True Reachable: node1 announces 10.0.0.2 /);
});
