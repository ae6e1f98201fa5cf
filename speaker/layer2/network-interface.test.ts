import { expect, test } from "vitest";
import { parseMacAddress, ZERO_MAC } from "../wire/mac-address.ts";
import { type Link, MAX_ANNOUNCING_INTERFACES, networkInterfaces } from "./network-interface.ts";

const good: Link = {
  index: 2,
  name: "eth0",
  up: true,
  carrier: true,
  broadcast: true,
  noArp: false,
  mac: parseMacAddress("02:00:00:00:00:0a"),
};
const { mac: _mac, ...withoutMac } = good;

test.each<[string | undefined, Link]>([
  [undefined, good],
  ["down", { ...good, up: false, carrier: false }],
  ["noCarrier", { ...good, carrier: false }],
  ["enslaved", { ...good, master: 7 }],
  ["noArp", { ...good, noArp: true }],
  ["noBroadcast", { ...good, broadcast: false }],
  ["noMac", withoutMac],
  ["noMac", { ...good, mac: ZERO_MAC }],
  ["excluded", { ...good, name: "veth7", up: false }],
])("reason %s", (reason, link) => {
  const [nic] = networkInterfaces([link], [/^lo$/, /veth/]);
  expect(nic?.reason).toBe(reason);
  expect(nic?.usable).toBe(reason === undefined);
});

test("no more interfaces announce than there may be sockets", () => {
  const links = Array.from({ length: MAX_ANNOUNCING_INTERFACES + 1 }, (_, index) => ({
    ...good,
    index: index + 1,
    name: `eth${index}`,
  }));
  const interfaces = networkInterfaces(links, []);
  expect(interfaces.filter(({ usable }) => usable)).toHaveLength(MAX_ANNOUNCING_INTERFACES);
  expect(interfaces.at(-1)?.reason).toBe("tooMany");
});

test.each([
  ["no port", [], true],
  ["a container", [{ name: "veth3f2a", driver: "veth" }], true],
  ["a VM", [{ name: "vnet0", driver: "tun" }], true],
  ["a NIC without a carrier", [{ name: "eno1", carrier: false }], true],
  ["a NIC and a VM", [{ name: "eno1" }, { name: "vnet0", driver: "tun" }], undefined],
  ["a VLAN", [{ name: "eno1.40", driver: "vlan" }], undefined],
  ["the NIC of a node that is a container", [{ name: "eth1", driver: "veth" }], undefined],
])("whether a bridge is host-only, with %s", (_, ports, isHostOnly) => {
  const flags = { up: true, carrier: true, broadcast: true, noArp: false };
  const links = [
    { ...flags, index: 1, name: "br0", driver: "bridge" },
    ...ports.map((port, position) => ({ ...flags, index: 2 + position, master: 1, ...port })),
  ];
  expect(networkInterfaces(links, [])[0]?.isHostOnly).toBe(isHostOnly);
});
