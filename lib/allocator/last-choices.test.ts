/** What a Service gets when its first choice is taken, and what a refusal tells its user. */
import { describe, expect, test } from "vitest";
import { parseConfig } from "../config/parse-config.ts";
import { formatIpAddress, parseIpAddress } from "../net/ip-address.ts";
import type { AllocationRequest } from "./allocation.ts";
import { allocate, keep, sharingConfig } from "./allocator-fake.ts";
import { Allocator } from "./allocator.ts";

type Fields = Partial<AllocationRequest>;

const IP = "10.0.0.1";
const addresses = [parseIpAddress(IP)];
const DUAL: Fields = { families: ["IPv4", "IPv6"] };

function setPools(allocator: Allocator, ranges: Record<string, string[]>): Allocator {
  const pools = Object.entries(ranges).map(([name, own]) => ({
    metadata: { name },
    spec: { addresses: own },
  }));
  allocator.setPools(parseConfig({ pools, l2Advertisements: [] }).config.pools);
  return allocator;
}

function withPool(...ranges: string[]): Allocator {
  return setPools(new Allocator(), { p: ranges });
}

function request(service: string, fields: Fields = {}): AllocationRequest {
  const usual = { families: ["IPv4"], preferDualStack: false, addresses: [] } as const;
  return { service, ...usual, admits: () => true, ...fields };
}

/** The addresses, or the reason and the message of the refusal. */
function outcome(allocator: Allocator, service: string, fields?: Fields): string {
  const result = allocate(allocator, request(service, fields));
  if ("reason" in result) return `${result.reason}: ${result.message}`;
  return result.addresses.map(formatIpAddress).join();
}

function onPorts(...ports: number[]): Fields {
  return {
    sharing: sharingConfig(
      "k",
      "",
      ports.map((port) => `TCP/${port}`),
    ),
  };
}

describe("on an address that a and b share", () => {
  function shared(): Allocator {
    const allocator = withPool(`${IP}/32`);
    outcome(allocator, "a", onPorts(80, 443));
    outcome(allocator, "b", onPorts(22));
    return allocator;
  }

  test.each<[string, Fields, RegExp]>([
    ["the port, and only its user", onPorts(22), /TCP\/22 .* used by b\./],
    ["the key", { addresses, sharing: sharingConfig("other", "", []) }, /a, b .* sharing key\./],
    ["the traffic policy", { sharing: sharingConfig("k", "app", []) }, /a, b, .* other nodes/],
    ["a missing family first", { ...onPorts(22), ...DUAL }, /^PoolHasNoSuchFamily/],
    ["the pool of a requested address", { ...onPorts(), ...DUAL, addresses }, /Pool "p"/],
  ])("a refusal names %s", (_, fields, expected) => {
    expect(outcome(shared(), "c", fields)).toMatch(expected);
  });

  test("a change of one port frees the old one, and takes the new one", () => {
    const allocator = shared();
    outcome(allocator, "a", onPorts(80, 8443));
    expect(outcome(allocator, "c", onPorts(8443))).toMatch(/^SharingConflict/);
    expect(outcome(allocator, "c", onPorts(443))).toBe(IP);
  });

  test.each<[string, string, (allocator: Allocator) => unknown]>([
    ["b gives up", "a", (allocator) => outcome(allocator, "b", onPorts(22))],
    ["b is deleted", "a", (allocator) => allocator.release("b")],
    ["a gives way", "b", (allocator) => outcome(allocator, "a", onPorts(443))],
    ["a is deleted", "b", (allocator) => allocator.release("a")],
  ])("if b wants a's port, and %s, the port belongs to %s", (_, user, step) => {
    const allocator = shared();
    keep(allocator, request("b", onPorts(80)), true);
    step(allocator);
    expect(outcome(allocator, "c", onPorts(80))).toContain(`used by ${user}.`);
  });

  test("b may change its traffic policy once a requests the address", () => {
    const allocator = shared();
    outcome(allocator, "a", {
      addresses,
      sharing: sharingConfig("k", "", ["TCP/80", "TCP/443"], true),
    });
    expect(outcome(allocator, "b", { sharing: sharingConfig("k", "app", []) })).toBe(IP);
  });

  test("b loses for its new traffic policy, although a changes a port later", () => {
    const allocator = shared();
    const local = request("b", { sharing: sharingConfig("k", "app", []) });
    keep(allocator, local, true);
    const first = request("a", onPorts(81));
    keep(allocator, first);
    const graces = [first, local].map(
      (each) => allocator.decide(each, { isInGracePeriod: true }).grace,
    );
    expect(graces).toEqual([undefined, "losing"]);
  });

  test.each<[string, (allocator: Allocator) => unknown]>([
    ["no address is free", () => {}],
    [
      "the last free one is for a Service whose pool is gone",
      (allocator) => {
        setPools(allocator, { p: ["10.0.0.1-10.0.0.2"] });
        allocator.adopt("without-pool", [parseIpAddress("10.9.0.1")], { pool: "gone" });
      },
    ],
  ])("a third Service joins although a Node has the address, if %s", (_, step) => {
    const allocator = shared();
    allocator.observe("node1", { elsewhere: addresses });
    step(allocator);
    expect(outcome(allocator, "c", onPorts(53))).toBe(IP);
  });
});

test("a refusal says that the owner has no sharing key", () => {
  const allocator = withPool(`${IP}/32`);
  outcome(allocator, "a");
  expect(outcome(allocator, "b", { addresses, ...onPorts() })).toContain("without a sharing key");
});

test("if Nodes have all addresses, the first pool still comes first", () => {
  const allocator = setPools(new Allocator(), { p: [`${IP}/32`], q: ["10.1.0.1/32"] });
  allocator.observe("node1", { elsewhere: [IP, "10.1.0.1"].map(parseIpAddress) });
  expect(outcome(allocator, "a")).toBe(IP);
});

test("a requested address of any range comes before one that another host uses", () => {
  const allocator = withPool(`${IP}/32`, "10.1.0.1/32");
  allocator.avoid(parseIpAddress(IP), "mac");
  allocator.observe("a", { requested: addresses });
  allocator.observe("b", { requested: ["fd00::1", "10.1.0.1"].map(parseIpAddress) });
  expect(outcome(allocator, "c")).toBe("10.1.0.1");
});

test("a Node can move from an address outside of the pools into one", () => {
  const allocator = withPool("10.0.0.1-10.0.0.2");
  allocator.observe("node1", { elsewhere: [parseIpAddress("192.0.2.1")] });
  allocator.observe("node1", { elsewhere: addresses });
  expect(outcome(allocator, "a")).toBe("10.0.0.2");
});

test("a request reserves its address, although another Service has withdrawn the same one", () => {
  const allocator = withPool("10.0.0.1-10.0.0.2");
  for (const service of ["a", "b"]) allocator.observe(service, { requested: addresses });
  allocator.observe("a", { requested: [] });
  allocator.release("a");
  expect(outcome(allocator, "c")).toBe("10.0.0.2");
});

test("a host with many MAC addresses can push Services past 100 addresses at most", () => {
  const allocator = withPool("10.0.0.0/24");
  for (let host = 0; host < 200; host++) {
    allocator.avoid(parseIpAddress(`10.0.0.${host}`), `mac${host}`);
  }
  expect(outcome(allocator, "a")).toBe("10.0.0.100");
});

test("an IPv6 address isn't in the IPv4 pool that has its number", () => {
  const fields: Fields = { families: ["IPv6"], addresses: [parseIpAddress("::a00:1")] };
  expect(outcome(withPool(`${IP}/32`), "a", fields)).toMatch(/^AddressNotInPool/);
});

test("a pool with an error gives a Service no second address", () => {
  const allocator = withPool("x");
  allocator.adopt("a", addresses, { pool: "p" });
  const both = { ...DUAL, addresses: [IP, "fd00::1"].map(parseIpAddress) };
  setPools(allocator, { p: ["x"], q: ["fd00::/64"] });
  expect(outcome(allocator, "a", both)).toMatch(/^AddressesInDifferentPools/);
});

test("a pool whose range an older pool has is full, and not of the wrong family", () => {
  const allocator = setPools(new Allocator(), { p: [`${IP}/32`], q: [`${IP}/32`, "fd00::/64"] });
  expect(outcome(allocator, "a", { pool: "q" })).toMatch(/^NoFreeAddress/);
});

test("of the addresses that another program wrote, a Service keeps one of each family", () => {
  const allocator = withPool("10.0.0.0/24", "fd00::/64");
  allocator.adopt("a", [IP, "10.0.0.2", "fd00::9"].map(parseIpAddress));
  expect(outcome(allocator, "a", DUAL)).toBe(`${IP},fd00::9`);
});

test("a Service that drops a family isn't warned of a loss", () => {
  const allocator = withPool("10.0.0.0/24", "fd00::/64");
  outcome(allocator, "a", DUAL);
  expect(
    allocator.decide(request("a", { pool: "x" }), { isInGracePeriod: true }).grace,
  ).toBeUndefined();
});
