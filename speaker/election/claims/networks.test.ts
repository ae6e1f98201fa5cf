import { describe, expect, test } from "vitest";
import type { PeerInterface } from "./claims-protocol.ts";
import { fitOf, FOREIGN_FIT, neighborOf, stationsFor } from "./networks.ts";

const station = (
  name: string,
  addresses: readonly string[],
  change: Partial<PeerInterface> = {},
): PeerInterface => ({
  name,
  mac: `mac of ${name}`,
  addresses,
  hasIpv6: true,
  isSecondary: false,
  ...change,
});
const row = (
  address: string,
  interfaces: readonly string[] | "all" = "all",
): Parameters<typeof stationsFor>[1] => ({ address, group: address, interfaces, candidates: [] });
const names = (...args: Parameters<typeof stationsFor>): string[] =>
  stationsFor(...args).stations.map(({ name }) => name);

const management = station("eth0", ["10.0.0.5/24", "fd00:1::5/64"]);
const publicVlan = station("vlan40", ["203.0.113.5/24"]);
/** Cabled, but without an address: a spare port, or the parent of other interfaces. */
const spare = station("eth1", []);

describe("an address", () => {
  test("is announced only in its own network", () => {
    expect(names([management, publicVlan], row("203.0.113.80"))).toEqual(["vlan40"]);
    expect(names([management, publicVlan], row("fd00:1::80"))).toEqual(["eth0"]);
  });

  test("that a router sends to the nodes is announced everywhere, also on a VLAN without a node address", () => {
    expect(names([management, publicVlan, spare], row("192.0.2.80"))).toEqual([
      "eth0",
      "vlan40",
      "eth1",
    ]);
  });

  test("follows the interfaces that the user names", () => {
    expect(names([management, publicVlan, spare], row("203.0.113.80", ["eth1"]))).toEqual(["eth1"]);
    expect(names([management], row("203.0.113.80", ["eth1"]))).toEqual([]);
  });

  test("is announced on every interface that the user names, also outside of its network", () => {
    expect(names([management, publicVlan], row("10.0.0.80", ["eth0", "vlan40"]))).toEqual([
      "eth0",
      "vlan40",
    ]);
  });

  test("isn't announced on a second interface in the same network", () => {
    expect(
      names(
        [management, station("eth2", ["10.0.0.6/24"], { isSecondary: true })],
        row("10.0.0.80"),
      ),
    ).toEqual(["eth0"]);
  });

  test("of IPv6 needs a link-local address", () => {
    expect(
      names([station("eth0", ["fd00:1::5/64"], { hasIpv6: false })], row("fd00:1::80")),
    ).toEqual([]);
  });
});

test("a node in the network of an address comes before others, and one without interfaces can't announce it", () => {
  expect(
    [[publicVlan], [management], []].map((stations) => fitOf(stations, row("203.0.113.80"))),
  ).toEqual([1, FOREIGN_FIT, 0]);
});

test("an interface knows its neighbor on the other node", () => {
  expect(neighborOf(management, [publicVlan, station("ens3", ["10.0.0.9/24"])])?.name).toBe("ens3");
  expect(neighborOf(management, [publicVlan])).toBeUndefined();
});
