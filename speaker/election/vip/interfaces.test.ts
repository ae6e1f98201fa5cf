import { describe, expect, test } from "vitest";
import { withInterfaceRoles } from "../../layer2/interface-roles.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { macAddressFromBytes } from "../../wire/mac-address.ts";
import { OwnClaims } from "../claims/own-claims.ts";
import { addressesOf, macOf } from "../context-fake.ts";
import {
  decodeMessage,
  encodeMessage,
  type Message,
  type MemberInfo,
  type PeerInterface,
} from "../messages/message.ts";
import { describeInterfaces, interfaceInSameNetwork, selectInterfaces } from "./interfaces.ts";

function peerInterface(name: string, cidrs: readonly string[]): PeerInterface {
  return {
    name,
    mac: macOf(name),
    addresses: addressesOf(...cidrs),
    hasIpv6: true,
    isSecondary: false,
  };
}

const eth0 = peerInterface("eth0", ["10.0.0.5/24", "fd00:1::5/64"]);
const vlan40 = peerInterface("vlan40", ["203.0.113.5/24"]);
/** Cabled, but without an address: a spare port, or the parent of other interfaces. */
const eth1 = peerInterface("eth1", []);
const secondary = { ...peerInterface("eth2", ["10.0.0.6/24"]), isSecondary: true };

describe("a VIP", () => {
  function select(all: PeerInterface[], address: string, named?: string[]): string {
    const { interfaces, match } = selectInterfaces(all, address, named ?? "all");
    return [match, ...interfaces.map(({ name }) => name)].join(" ");
  }

  test("is announced only in its own subnet", () => {
    expect(select([eth0, vlan40], "203.0.113.80")).toBe("inSubnet vlan40");
    expect(select([eth0, vlan40], "fd00:1::80")).toBe("inSubnet eth0");
  });

  test("in no subnet of the node is announced everywhere, also without a node address", () => {
    expect(select([eth0, vlan40, eth1], "192.0.2.80")).toBe("routed eth0 vlan40 eth1");
  });

  test("is announced on exactly the interfaces that the user names", () => {
    expect(select([eth0, vlan40, eth1], "203.0.113.80", ["eth1"])).toBe("inSubnet eth1");
    expect(select([eth0, vlan40], "10.0.0.80", ["eth0", "vlan40"])).toBe("inSubnet eth0 vlan40");
    expect(select([eth0], "203.0.113.80", ["eth1"])).toBe("none");
  });

  test("is announced on a second interface in the same subnet only if the user names it", () => {
    expect(select([eth0, secondary], "10.0.0.80")).toBe("inSubnet eth0");
    expect(select([eth0, secondary], "10.0.0.80", ["eth2"])).toBe("inSubnet eth2");
  });

  const LINK_LOCAL = ["169.254.0.1/16", "169.254.0.2/16"];
  const SHARED_IPV4 = ["10.7.0.1/24", "10.7.0.2/24 fd00:2::2/64", "10.7.0.3/24 fd00:2::3/64"];
  const SHARED_IPV6 = ["fd00:7::1/64 10.1.0.1/24", "fd00:7::2/64 10.2.0.2/24 fd00:2::2/64"];

  test.each([
    ["192.0.2.80", LINK_LOCAL, "routed eth0 eth1"],
    ["2001:db8::80", LINK_LOCAL, "routed eth0 eth1"],
    ["169.254.0.80", LINK_LOCAL, "inSubnet eth0"],
    ["fd00:2::80", SHARED_IPV4, "inSubnet eth1"],
    ["10.7.0.80", SHARED_IPV4, "inSubnet eth0"],
    ["192.0.2.80", SHARED_IPV4, "routed eth0"],
    ["10.2.0.80", SHARED_IPV6, "inSubnet eth1"],
    ["fd00:2::80", SHARED_IPV6, "inSubnet eth1"],
    ["fd00:7::80", SHARED_IPV6, "inSubnet eth0"],
  ])("%s is announced once per network on interfaces with %j", (address, cidrs, expected) => {
    const links = cidrs.map((text, index) => {
      const { name, mac, addresses } = peerInterface(`eth${index}`, text.split(" "));
      return { name, mac, addresses, index, usable: true, hasIpv6: true } as const;
    });
    const { interfaces } = describeInterfaces(withInterfaceRoles(links, "10.9.0.1"));
    expect(select([...interfaces], address)).toBe(expected);
  });

  test("needs a link-local address only for IPv6", () => {
    expect(select([{ ...eth0, hasIpv6: false }], "fd00:1::80")).toBe("none");
    expect(select([{ ...eth0, hasIpv6: false }], "10.0.0.80")).toBe("inSubnet eth0");
  });
});

test("an interface finds its neighbor on another node by subnet, or else by name", () => {
  const ens3 = peerInterface("ens3", ["10.0.0.9/24"]);
  expect(interfaceInSameNetwork(eth0, [vlan40, ens3])).toBe(ens3);
  expect(interfaceInSameNetwork(eth0, [vlan40, { ...vlan40, name: "eth0" }])).toBeUndefined();
  expect(interfaceInSameNetwork(eth1, [vlan40, { ...ens3, name: "eth1" }])?.name).toBe("eth1");
  expect(interfaceInSameNetwork({ ...ens3, name: "eth1" }, [vlan40, eth1])).toBe(eth1);
});

test("link-local addresses don't make two VLANs one network", () => {
  const others = [20, 30].map((id) => peerInterface(`vlan${id}`, [`169.254.${id}.2/16`]));
  const own = peerInterface("vlan30", ["169.254.30.1/16"]);
  expect(interfaceInSameNetwork(own, others)?.name).toBe("vlan30");
});

describe("what a node publishes", () => {
  function macAt(index: number): string {
    return macAddressFromBytes(Uint8Array.of(2, 0, 0, 0, index >> 8, index));
  }

  function link(index: number, cidrs: readonly string[] = []): NetworkInterface {
    const addresses = addressesOf(...cidrs);
    return { name: `eth${index}`, index, mac: macAt(index), usable: true, addresses };
  }

  /** What another speaker reads. Undefined if it refuses the message. */
  function received(links: readonly NetworkInterface[]): MemberInfo | undefined {
    const own = new OwnClaims("node1");
    own.setInfo(describeInterfaces(links));
    const update = own.fullUpdate();
    const message: Message = { sender: "node1", records: [], body: { kind: "update", update } };
    const body = decodeMessage(encodeMessage(message))?.body;
    return body?.kind === "update" ? body.update.info : undefined;
  }

  test("has the usable interfaces, and also the MAC addresses of a bond's ports", () => {
    const info = received([
      { ...link(1, ["fe80::1/64", "10.0.0.5/24"]), hasIpv6: true },
      { ...link(2), isSecondary: true },
      { ...link(3), usable: false, reason: "enslaved" },
      { ...link(4), usable: false, reason: "down" },
    ]);
    const addresses = addressesOf("10.0.0.5/24");
    expect(info?.interfaces).toEqual([
      { name: "eth1", mac: macAt(1), addresses, hasIpv6: true, isSecondary: false },
      { name: "eth2", mac: macAt(2), addresses: [], hasIpv6: false, isSecondary: true },
    ]);
    expect(info?.macs).toEqual([1, 2, 3].map(macAt));
  });

  test("lets a bridge without an uplink neither attract a VIP nor silence an interface", () => {
    const docker = { ...link(2, ["192.168.16.1/20"]), isHostOnly: true } as const;
    const select = (...links: NetworkInterface[]): unknown[] => {
      const all = received(links)?.interfaces ?? [];
      const { match, interfaces } = selectInterfaces(all, "192.168.20.1", "all");
      return [match, ...interfaces.map(({ name }) => name)];
    };
    expect(select(link(1, ["10.0.0.5/24"]), docker)).toEqual(["routed", "eth1", "eth2"]);
    expect(select(docker)).toEqual(["hostOnly", "eth2"]);
  });

  test("is shortened from 300 interfaces, and keeps the one with an address", () => {
    const bare = Array.from({ length: 299 }, (_, index) => link(index));
    const port = { ...link(300), usable: false, reason: "enslaved" } as const;
    const info = received([...bare, link(299, ["10.0.0.5/24"]), port]);
    expect(info?.interfaces).toHaveLength(256);
    expect(info?.interfaces[0]?.name).toBe("eth299");
    expect(info?.macs).toHaveLength(256);
  });

  test("has the largest subnets first, in both families", () => {
    const cidrs = ["fd00::1/64", "10.0.0.1/8", "fd00:1::1/112", "192.0.2.1/24"];
    expect(received([link(1, cidrs.toReversed())])?.interfaces[0]?.addresses).toEqual(
      addressesOf(...cidrs),
    );
  });

  test.each([
    ["host addresses", (index: number) => `10.0.0.${index}/32`],
    ["IPv6 host addresses", (index: number) => `fd00::1:${index}/128`],
    ["addresses of one larger subnet", (index: number) => `10.0.0.${index}/16`],
  ])("is shortened from 70 %s, and keeps another subnet", (_, cidrOf) => {
    const many = Array.from({ length: 70 }, (_unused, index) => cidrOf(index + 1));
    const addresses = received([link(1, [...many, "192.0.2.5/24"])])?.interfaces[0]?.addresses;
    expect(addresses).toHaveLength(16);
    expect(addresses).toContainEqual({ address: "192.0.2.5", prefixLength: 24 });
  });
});
