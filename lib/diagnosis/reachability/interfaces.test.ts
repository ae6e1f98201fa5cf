import { describe, expect, test } from "vitest";
import type { SpeakerStatus } from "../../status/speaker-status.ts";
import {
  bgpStatus,
  l2Status,
  node,
  resource,
  service,
  snapshotWith,
  speakerStatus,
} from "../cluster/snapshot-fake.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { judge, webWith } from "./reachability-fake.ts";

describe("a dual-stack Service with a leader", () => {
  const lan = { name: "eth0", addresses: ["10.0.0.11/24"] };
  const blocked = { addressesWithoutInterface: ["fd00::1"] };

  function webIf(status: SpeakerStatus, more: Partial<Snapshot> = {}): string {
    const ingress = [{ ip: "10.0.0.1" }, { ip: "fd00::1" }];
    const changes = {
      services: [{ ...service("web"), status: { loadBalancer: { ingress } } }],
      pools: [resource("pool", { addresses: ["10.0.0.0/24", "fd00::/120"] })],
      l2Statuses: [l2Status("web", "node1")],
      speakerStatuses: [speakerStatus("node1", status)],
      ...more,
    };
    return `${judge(snapshotWith(changes)).services[0]?.state} ${webWith(changes)}`;
  }

  test("is degraded if IPv6 is off on its leader", () => {
    expect(webIf(blocked)).toMatch(/^degraded NoUsableInterface: node1 .* can announce fd00::1\./);
  });

  test("is degraded if IPv6 is off only in its network", () => {
    const other = { name: "eth1", addresses: ["10.9.0.11/24"], hasIpv6: true };
    expect(webIf({ interfaces: [lan, other] })).toMatch(
      /^degraded NoUsableInterface: node1 can't announce fd00::1 on eth0, because IPv6 is off/,
    );
  });

  test.each([
    [[{ ...lan, hasIpv6: true }]],
    [[lan, { name: "eth1", addresses: ["fd00::11/64"], hasIpv6: true }]],
  ])("is reachable with the interfaces %j", (interfaces) => {
    expect(webIf({ interfaces })).toMatch(/^reachable/);
  });

  test("is uncertain if a router may lead to another interface, until a test shows it", () => {
    const interfaces = [lan, { name: "eth1", addresses: ["fd09::11/64"], hasIpv6: true }];
    const l2Statuses = [l2Status("web", "node1", "FirstInRank", "OtherNetwork")];
    expect(webIf({ interfaces }, { l2Statuses })).toMatch(/^uncertain NoUsableInterface: .* eth0/);
    expect(webIf({ interfaces })).toMatch(/^reachable/);
  });

  test("is untested if BGP announces what the leader can't", () => {
    expect(webIf(blocked, { bgpStatuses: [bgpStatus("web", "node2", "router")] })).toMatch(
      /^untested .*node1 announces 10.0.0.1 over layer 2.* only BGP announces fd00::1/,
    );
  });
});

test("the advice for a node without an interface is about that node's advertisement", () => {
  const forRack = (rack: string, name: string): ReturnType<typeof resource> =>
    resource(rack, { interfaces: [name], nodeSelectors: [{ matchLabels: { rack } }] });
  const snapshot = snapshotWith({
    nodes: [node("node1", { rack: "a" }), node("node2", { rack: "b" })],
    l2Advertisements: [forRack("a", "eth0"), forRack("b", "eth9")],
    l2Statuses: [],
    speakerStatuses: [speakerStatus("node2", { addressesWithoutInterface: ["10.0.0.1"] })],
  });
  const { message, command } = judge(snapshot).services[0]?.problem ?? {};
  expect(message).toMatch(/^node2 .* L2Advertisement: eth9\.$/);
  expect(command).toBe("kubectl edit l2advertisements.metallb.io b --namespace metallb-system");
});

test("the problem for a wrong network shows the interface's address of the VIP's family", () => {
  const interfaces = [
    { name: "eth0", addresses: ["10.0.0.11/24"] },
    { name: "eth1", addresses: ["fd09::11/64", "10.9.0.11/24"] },
  ];
  const changes = {
    l2Advertisements: [resource("lan", { interfaces: ["eth1"] })],
    l2Statuses: [l2Status("web", "node1", "FirstInRank", "NoHost")],
    speakerStatuses: [speakerStatus("node1", { interfaces })],
  };
  expect(webWith(changes)).toContain("only on eth1 (10.9.0.11/24), but");
});
