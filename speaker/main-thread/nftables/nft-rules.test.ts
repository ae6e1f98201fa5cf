import { describe, expect, test } from "vitest";
import type { CustomResource, Node } from "../../../lib/kube/objects.ts";
import { AddressTable } from "../../../lib/placement/address-table.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import type { SpeakerStatus } from "../../../lib/status/speaker-status.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import { infoOf, addressesOf, macOf } from "../../election/context-fake.ts";
import type { PeerState } from "../../election/election-protocol.ts";
import { serviceStatus } from "../status/writers/status-objects.ts";
import { NftRules, RESUME_TIMEOUT_MS } from "./nft-rules.ts";
import { FakeNftables } from "./nftables-fake.ts";
import { PAUSE_GRACE_MS } from "./node-presence.ts";
import { REWRITE_MS } from "./rule-reconciler.ts";
import { ELEMENT_LIFETIME_SECONDS } from "./rule-scripts.ts";

const VIP = "10.0.0.100";
const ADDRESSES = { a: "10.0.0.1", b: "10.0.0.2", c: "10.0.0.3", remote: "10.9.0.1" };
const ETH0 = {
  name: "eth0",
  index: 2,
  mac: "02:00:00:00:00:03",
  usable: true,
  addresses: [{ address: ADDRESSES.c, prefixLength: 24 }],
};
const ETH1 = {
  ...ETH0,
  name: "eth1",
  index: 3,
  addresses: [{ address: "10.1.0.3", prefixLength: 24 }],
};

/** The `NftRules` of node c, with a fake nftables and a fake clock. */
class NftRulesFixture {
  readonly clock = new FakeClock();
  readonly table = new AddressTable();
  readonly nftables: FakeNftables;
  readonly nftRules: NftRules;
  readonly nodes: Node[] = Object.entries(ADDRESSES).map(([name, address]) => ({
    metadata: { name },
    status: {
      addresses: [
        { type: "Hostname", address: name },
        { type: "InternalIP", address },
      ],
    },
  }));
  statuses: CustomResource[] = [];
  status: SpeakerStatus = {};
  warnings = 0;
  hasKubeProxy: boolean | undefined = true;

  constructor(nftables = new FakeNftables(), { isSettled = true } = {}) {
    this.nftables = nftables;
    const candidates = [{ node: "c", score: 0 }];
    this.table.apply([["default/web", { kind: "announce", addresses: [VIP], candidates }]]);
    this.nftRules = new NftRules({
      node: "c",
      connectionDraining: true,
      answerPing: true,
      clock: this.clock,
      log: { ...silentLogger, warn: () => void (this.warnings += 1) },
      nftables,
      table: this.table,
      nodes: {
        list: () => this.nodes,
        get: (name) => this.nodes.find(({ metadata }) => metadata.name === name),
      },
      leaders: { list: () => this.statuses },
      hasKubeProxy: () => this.hasKubeProxy,
      report: (status) => (this.status = status),
    });
    this.nftRules.onThreadMessage({ kind: "started", interfaces: [ETH0] });
    this.nftRules.onThreadMessage({ kind: "tableApplied" });
    if (isSettled) this.nftRules.onThreadMessage({ kind: "settled" });
  }

  /** Makes the speaker of node a publish its interfaces: eth0, and eth1 with these addresses. */
  publish(...addresses: string[]): Promise<void> {
    const flags = { mac: macOf("a"), hasIpv6: false, isSecondary: false };
    const interfaces = [
      { ...flags, name: "eth0", addresses: addressesOf(`${ADDRESSES.a}/24`) },
      { ...flags, name: "eth1", addresses: addressesOf(...addresses) },
    ];
    const info = { ...infoOf("a"), interfaces };
    return this.onThreadMessage({ kind: "memberInfo", node: "a", info });
  }

  async onThreadMessage(message: FromPacketThread): Promise<void> {
    this.nftRules.onThreadMessage(message);
    await this.clock.advance(100);
  }

  lead(previous?: string, address = VIP): Promise<void> {
    const leads = { kind: "leads", address, sinceUnixMs: 0, reason: "HandedOver" } as const;
    return this.onThreadMessage({ ...leads, previous, interfaces: [ETH0] });
  }

  /** Sets the ServiceL2Statuses to one for each of these nodes, the newest first. */
  async leadersAre(...nodes: string[]): Promise<void> {
    this.statuses = nodes.map((node, age) => {
      const since = `2026-01-01T00:00:0${9 - age}Z`;
      const { labels, status } = serviceStatus(node, "default/web", { since });
      return { metadata: { name: node, labels }, status };
    });
    this.nftRules.changed();
    await this.clock.advance(100);
  }

  /** The VIP's next hops in the nftables maps `latest` and `predecessor`. */
  async nextHops(): Promise<(string | undefined)[]> {
    const maps = (["latest", "predecessor"] as const).map((name) =>
      this.nftables.readMap("IPv4", name),
    );
    return (await Promise.all(maps)).map((map) => map.get(VIP));
  }

  get answersPing(): boolean {
    return this.nftables.scripts.findLast((each) => each.includes("led"))?.includes(VIP) === true;
  }
}

describe("connection draining", () => {
  test("has the rule in place before the VIP arrives", async () => {
    const fixture = new NftRulesFixture();
    await fixture.leadersAre("a");
    expect(await fixture.nextHops()).toEqual([ADDRESSES.a, undefined]);
    expect(fixture.status.draining).toEqual([]);
    await fixture.leadersAre("b", "a");
    await fixture.leadersAre();
    expect(await fixture.nextHops()).toEqual([ADDRESSES.b, undefined]);
    await fixture.lead();
    expect(fixture.status.draining).toEqual([{ address: VIP, formerLeader: "b" }]);
  });

  test("believes the election, and not a status that is late", async () => {
    const fixture = new NftRulesFixture();
    await fixture.leadersAre("a");
    await fixture.lead("b");
    expect(await fixture.nextHops()).toEqual([ADDRESSES.b, ADDRESSES.b]);
  });

  test("remembers its predecessor after the VIP has moved on, and after a restart", async () => {
    const fixture = new NftRulesFixture();
    await fixture.lead("a");
    await fixture.onThreadMessage({ kind: "lost", address: VIP, reason: "HandedOver" });
    await fixture.leadersAre("b", "c");
    fixture.nftRules.stop();
    const next = new NftRulesFixture(fixture.nftables);
    const written = fixture.nftables.scripts.length;
    await next.leadersAre();
    expect(next.nftables.scripts.length).toBeGreaterThan(written);
    expect(await next.nextHops()).toEqual([ADDRESSES.b, ADDRESSES.a]);
  });

  test("forgets a node that has shut down, but not one whose speaker is away", async () => {
    const fixture = new NftRulesFixture();
    await fixture.lead("a");
    await fixture.onThreadMessage({ kind: "member", node: "a", state: "away", before: "alive" });
    expect(await fixture.nextHops()).toEqual([ADDRESSES.a, ADDRESSES.a]);
    await fixture.onThreadMessage({ kind: "member", node: "a", state: "down", before: "away" });
    await fixture.onThreadMessage({ kind: "member", node: "a", state: "alive", before: "down" });
    expect(await fixture.nextHops()).toEqual([undefined, undefined]);
  });

  test("forwards to a node that has vanished for 4 s, and again when it's back", async () => {
    const fixture = new NftRulesFixture();
    const becomes = (state: PeerState, before: PeerState): Promise<void> =>
      fixture.onThreadMessage({ kind: "member", node: "a", state, before });
    await becomes("down", "alive");
    await fixture.lead("a");
    expect(await fixture.nextHops()).toEqual([ADDRESSES.a, ADDRESSES.a]);
    expect(fixture.nftRules.draining()).toEqual([]);
    await fixture.clock.advance(PAUSE_GRACE_MS);
    expect(await fixture.nextHops()).toEqual([undefined, undefined]);
    await becomes("away", "down");
    await becomes("down", "away");
    await becomes("away", "down");
    expect(await fixture.nextHops()).toEqual([undefined, undefined]);
    await becomes("alive", "away");
    expect(await fixture.nextHops()).toEqual([ADDRESSES.a, ADDRESSES.a]);
    expect(fixture.nftRules.draining()).toEqual([{ address: VIP, formerLeader: "a" }]);
  });

  test.each([
    ["forgets a node that has vanished", "down", undefined],
    ["keeps a node whose speaker has left", "away", ADDRESSES.a],
  ] as const)("%s, if it returns with a new speaker", async (_, state, hop) => {
    const fixture = new NftRulesFixture();
    const member = { kind: "member", node: "a" } as const;
    await fixture.onThreadMessage({ ...member, state, before: "alive" });
    await fixture.lead("a");
    await fixture.onThreadMessage({ ...member, state: "alive", before: state, isRestarted: true });
    expect(await fixture.nextHops()).toEqual([hop, hop]);
    expect(fixture.nftRules.draining()).toHaveLength(hop === undefined ? 0 : 1);
  });

  test("never suspends a node that is back in time", async () => {
    const fixture = new NftRulesFixture();
    await fixture.onThreadMessage({ kind: "member", node: "a", state: "down", before: "alive" });
    await fixture.lead("a");
    await fixture.onThreadMessage({ kind: "member", node: "a", state: "alive", before: "down" });
    await fixture.clock.advance(2 * PAUSE_GRACE_MS);
    expect(await fixture.nextHops()).toEqual([ADDRESSES.a, ADDRESSES.a]);
  });

  test("forgets a Node that isn't ready, unless its speaker is alive", async () => {
    const fixture = new NftRulesFixture();
    await fixture.lead("a");
    await fixture.onThreadMessage({ kind: "member", node: "a", state: "alive", before: undefined });
    Object.assign(fixture.nodes[0]?.status ?? {}, {
      conditions: [{ type: "Ready", status: "Unknown" }],
    });
    await fixture.leadersAre("c");
    expect(await fixture.nextHops()).toEqual([ADDRESSES.a, ADDRESSES.a]);
    await fixture.onThreadMessage({ kind: "member", node: "a", state: "away", before: "alive" });
    expect(await fixture.nextHops()).toEqual([undefined, undefined]);
  });

  test("forgets a VIP that is gone", async () => {
    const fixture = new NftRulesFixture();
    await fixture.leadersAre("a");
    fixture.table.apply([["default/web", undefined]]);
    await fixture.onThreadMessage({ kind: "tableApplied" });
    expect(await fixture.nextHops()).toEqual([undefined, undefined]);
  });

  test("doesn't forward through a router, and says so", async () => {
    const fixture = new NftRulesFixture();
    await fixture.lead("remote");
    expect(await fixture.nextHops()).toEqual([undefined, undefined]);
    expect(fixture.status).toMatchObject({
      draining: [],
      firewallProblems: [
        { reason: "NoNodeAddress", detail: "IPv4 address of remote in a subnet of eth0" },
      ],
    });
  });

  test("forwards a packet in the network that it came from, also after a restart", async () => {
    const fixture = new NftRulesFixture();
    await fixture.onThreadMessage({ kind: "interfaces", interfaces: [ETH0, ETH1] });
    await fixture.publish("10.1.0.1/24");
    await fixture.lead("a");
    const elements = `${VIP} . 2 timeout 120s : 10.0.0.1,\n${VIP} . 3 timeout 120s : 10.1.0.1`;
    expect(fixture.nftables.elementsOf("IPv4", "latest")).toBe(elements);

    fixture.nftRules.stop();
    const next = new NftRulesFixture(fixture.nftables, { isSettled: false });
    await next.onThreadMessage({ kind: "interfaces", interfaces: [ETH0, ETH1] });
    expect(next.nftables.elementsOf("IPv4", "latest")).toBe(elements);
    await next.publish("10.1.0.1/24");
    next.nftables.scripts.length = 0;
    await next.onThreadMessage({ kind: "settled" });
    expect(next.nftables.elementsOf("IPv4", "latest")).toBe(elements);
  });

  test.each([
    ["the former leader has no address there", "10.1.0.100", ETH1, []],
    ["both nodes have the same address there", "10.1.0.100", ETH1, ["10.1.0.3/24"]],
    ["it's a VLAN without addresses", "192.0.2.1", { ...ETH1, addresses: [] }, []],
  ])("doesn't forward from the VIP's network, and says so, if %s", async (_, vip, eth1, cidrs) => {
    const fixture = new NftRulesFixture();
    const candidates = [{ node: "c", score: 0 }];
    fixture.table.apply([["default/web", { kind: "announce", addresses: [vip], candidates }]]);
    await fixture.onThreadMessage({ kind: "interfaces", interfaces: [ETH0, eth1] });
    await fixture.publish(...cidrs);
    await fixture.lead("a", vip);
    expect(fixture.nftables.elementsOf("IPv4", "latest")).toBe(
      `${vip} . 2 timeout 120s : 10.0.0.1`,
    );
    expect(fixture.status).toMatchObject({
      draining: [],
      firewallProblems: [{ detail: "IPv4 address of a in a subnet of eth1" }],
    });
  });

  test("reports a node without kube-proxy until it has one", async () => {
    const fixture = new NftRulesFixture();
    fixture.hasKubeProxy = false;
    await fixture.lead("a");
    expect(fixture.status.firewallProblems).toMatchObject([{ reason: "NoKubeProxy" }]);
    fixture.hasKubeProxy = true;
    await fixture.clock.advance(REWRITE_MS);
    expect(fixture.status.firewallProblems).toEqual([]);
  });

  test("doesn't blame kube-proxy if the probe can't tell", async () => {
    const fixture = new NftRulesFixture();
    fixture.hasKubeProxy = undefined;
    await fixture.lead("a");
    expect(fixture.status.firewallProblems).toEqual([]);
  });

  test("warns once about a missing module, answers ping anyway, and recovers", async () => {
    const fixture = new NftRulesFixture();
    fixture.nftables.unsupported = "dup";
    await fixture.lead("a");
    await fixture.clock.advance(3 * REWRITE_MS);
    const detail = "Could not process rule: No such file";
    expect(fixture.status).toEqual({
      draining: [],
      firewallProblems: [{ feature: "connectionDraining", reason: "NftablesFailed", detail }],
    });
    expect([fixture.warnings, fixture.answersPing]).toEqual([1, true]);
    fixture.nftables.unsupported = undefined;
    await fixture.clock.advance(REWRITE_MS);
    expect(fixture.status.firewallProblems).toEqual([]);
  });

  test("renews the elements of the families in use until it stops", async () => {
    const fixture = new NftRulesFixture();
    await fixture.lead("a");
    fixture.nftables.scripts.length = 0;
    await fixture.clock.advance((ELEMENT_LIFETIME_SECONDS * 1000) / 2);
    expect(await fixture.nextHops()).toEqual([ADDRESSES.a, ADDRESSES.a]);
    expect(fixture.nftables.scripts.join("")).not.toContain("ip6");
    fixture.nftRules.stop();
    expect(fixture.clock.timers).toBe(0);
  });
});

describe("ping", () => {
  test.each([true, false])(
    "continues during a restart. The VIP is resumed: %s",
    async (resumes) => {
      const fixture = new NftRulesFixture();
      await fixture.lead();
      fixture.nftRules.stop();
      const written = fixture.nftables.scripts.length;
      const next = new NftRulesFixture(fixture.nftables, { isSettled: false });
      await next.clock.advance(1_000);
      await next.onThreadMessage({ kind: "settled" });
      await next.clock.advance(1_000);
      if (resumes) await next.lead();
      const scripts = next.nftables.scripts.slice(written).filter((each) => each.includes("@led"));
      expect(scripts.length).toBeGreaterThan(0);
      expect(scripts.filter((script) => !script.includes(VIP))).toEqual([]);
      await next.clock.advance(RESUME_TIMEOUT_MS);
      expect(next.answersPing).toBe(resumes);
    },
  );

  test("is answered only while this node leads", async () => {
    const fixture = new NftRulesFixture();
    await fixture.leadersAre("a");
    expect(fixture.answersPing).toBe(false);
    await fixture.lead("a");
    expect(fixture.answersPing).toBe(true);
    await fixture.onThreadMessage({ kind: "lost", address: VIP, reason: "HandedOver" });
    expect(fixture.answersPing).toBe(false);
  });
});
