import type { NetworkInterfaceInfo } from "node:os";
import { expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../../lib/net/ip-address.ts";
import { findLocalEnd } from "./local-end.ts";
import { parseUnstableAddresses } from "./unstable-addresses.ts";

function on(internal: boolean, ...cidrs: string[]): NetworkInterfaceInfo[] {
  return cidrs.map(
    (cidr) =>
      ({
        address: cidr.split("/", 1).join(),
        cidr,
        netmask: "",
        mac: "",
        internal,
        ...(cidr.includes(":") ? { family: "IPv6", scopeid: 0 } : { family: "IPv4" }),
      }) as NetworkInterfaceInfo,
  );
}

const lo = on(true, "127.0.0.1/8", "::1/128", "10.9.9.9/32");
const eth0 = on(false, "10.0.0.2/24", "fe80::2/64", "fd00::2/64");
const eth1 = on(false, "10.1.0.2/24", "fe80::2/64");

test.each([
  ["an IPv4 session", "10.0.0.2", "10.0.0.1", "10.0.0.2 fd00::2"],
  ["an IPv6 session", "fd00::2", "fd00::1", "10.0.0.2 fd00::2"],
  ["a router several hops away", "10.0.0.2", "192.0.2.1", "10.0.0.2 fd00::2"],
  ["an IPv4 address on lo", "10.9.9.9", "10.0.0.1", "10.9.9.9 fd00::2"],
  [
    "an IPv4 address on lo, and a router several hops away",
    "10.9.9.9",
    "192.0.2.1",
    "10.9.9.9 none",
  ],
  ["a router without an address", "fe80::2%eth1", "fe80::1%eth1", "10.1.0.2 fe80::2"],
  [
    "an interface that only has a link-local IPv6 address",
    "10.1.0.2",
    "10.1.0.1",
    "10.1.0.2 fe80::2",
  ],
  ["an address that no interface has", "10.0.0.99", "10.0.0.1", "10.0.0.99 fd00::2"],
])("finds the next hops for %s", (_what, own, router, expected) => {
  const {
    addresses: { IPv4, IPv6 },
  } = findLocalEnd(own, router, { lo, eth0, eth1 }) ?? { addresses: {} };
  expect(
    [IPv4, IPv6]
      .map((address) => (address === undefined ? "none" : formatIpAddress(address)))
      .join(" "),
  ).toBe(expected);
});

test("keeps the next hop while the node has it, whatever address comes first", () => {
  const before = findLocalEnd("10.0.0.2", "10.0.0.1", { eth0 });
  const more = on(false, "10.0.0.2/24", "fd00::3/64", "fe80::2/64", "fd00::2/64");
  expect(findLocalEnd("10.0.0.2", "10.0.0.1", { eth0: more }, { before })).toEqual(before);
  expect(
    findLocalEnd("10.0.0.2", "10.0.0.1", { eth0: more.slice(0, 3) }, { before })?.addresses.IPv6,
  ).toEqual(parseIpAddress("fd00::3"));
});

test.each([
  ["the InternalIP", "fd00::9/64", ["fd00::1/64", "2001:db8::1/48"], ["fd00::9"], []],
  ["an InternalIP from DHCPv6", "fd00::9/128", ["fd69::2/112"], ["fd00::9"], []],
  ["the widest subnet", "fd70::9/64", ["fd69::2/112", "fd00::1/128"], [], []],
  [
    "a stable address",
    "fd00::9/64",
    ["fd00::1/64", "fd00::2/64"],
    ["fd00::1"],
    ["fd00::1", "fd00::2"],
  ],
  ["the lowest of equal addresses", "fd00::1/64", ["fd00::2/64"], [], []],
  ["any address before a link-local one", "fd00::1/128", ["fe80::2/64"], [], ["fd00::1"]],
])("chooses %s, whatever the kernel's order", (_what, best, others, nodeAddresses, unstable) => {
  for (const cidrs of [
    [best, ...others],
    [...others, best],
  ]) {
    const interfaces = { eth0: on(false, "10.0.0.2/24", ...cidrs) };
    const hints = { nodeAddresses, unstable: new Set(unstable) };
    expect(findLocalEnd("10.0.0.2", "10.0.0.1", interfaces, hints)?.addresses.IPv6).toEqual(
      parseIpAddress(best.split("/", 1).join()),
    );
  }
});

test("reads which addresses are temporary or deprecated", () => {
  const row = (last: number, flags: string): string =>
    `fd00${"0".repeat(27)}${last} 02 40 00 ${flags}     eth0\n`;
  const table = row(1, "80") + row(2, "01") + row(3, "a0") + row(4, "00");
  expect([...parseUnstableAddresses(table)]).toEqual(["fd00::2", "fd00::3"]);
});

test("finds none while the interface is down", () => {
  expect(findLocalEnd("10.0.0.2", "10.0.0.1", { lo })).toBeUndefined();
});

test.each([
  ["127.0.0.2", true],
  ["10.9.9.9", true],
  ["10.0.0.2", true],
  ["10.0.0.1", undefined],
])("knows whether the router %s is on this node", (router, expected) => {
  expect(findLocalEnd("10.0.0.2", router, { lo, eth0 })?.hasRouter).toBe(expected);
});
