import { expect, onTestFinished, test, vi } from "vitest";
import type { Pool } from "../config/config.ts";
import { parseIpAddress, parseIpRange } from "../net/ip-address.ts";
import type { AllocationRequest, Allocation, Refusal } from "./allocation.ts";
import { allocate, sharingConfig } from "./allocator-fake.ts";
import { Allocator } from "./allocator.ts";
import { PoolRange } from "./pool-range.ts";

const DUAL = { families: ["IPv4", "IPv6"], preferDualStack: false } as const;
const IPV4 = { families: ["IPv4"], preferDualStack: false } as const;
const IPV6 = { families: ["IPv6"], preferDualStack: false } as const;

function allocatorWith(...addresses: string[]): Allocator {
  const pool: Pool = {
    name: "p",
    ranges: addresses.map(parseIpRange),
    autoAssign: true,
    avoidBuggyIps: false,
  };
  const allocator = new Allocator();
  allocator.setPools(new Map([["p", pool]]));
  return allocator;
}

function assign(
  allocator: Allocator,
  service: string,
  rest: Pick<AllocationRequest, "families" | "preferDualStack" | "pool"> & {
    readonly key?: string;
  },
): Allocation | Refusal {
  const { key, ...families } = rest;
  return allocate(allocator, {
    service,
    addresses: [],
    admits: () => true,
    ...families,
    ...(key === undefined ? {} : { sharing: sharingConfig(key, "", ["TCP/80"]) }),
  });
}

test("a Service on a free family isn't named as a conflict when the other family runs out", () => {
  const allocator = allocatorWith("10.0.0.1-10.0.0.9", "fd00::1/128");
  assign(allocator, "owner-of-ipv6", IPV6);
  assign(allocator, "namesake", { ...IPV4, key: "k" });
  expect(assign(allocator, "s", { ...DUAL, key: "k" })).toEqual({
    reason: "NoFreeAddress",
    message:
      "No pool that can serve this Service has free IPv4 and IPv6 addresses. " +
      "Add a range to a pool, or delete a Service that you don't need. " +
      "To share an address, give both Services the same annotation metallb.io/allow-shared-ip.",
  });
});

test("a Service on the family that has run out is named", () => {
  const allocator = allocatorWith("10.0.0.1-10.0.0.9", "fd00::1/128");
  assign(allocator, "namesake", { ...DUAL, key: "k" });
  expect(assign(allocator, "s", { ...DUAL, key: "k" })).toMatchObject({
    reason: "SharingConflict",
    message:
      "No free address is left. Port TCP/80 of fd00::1 is used by namesake. " +
      "Change the port, or request another address.",
  });
});

test("pools without the family are not exhausted: no address that becomes free would help", () => {
  const ofIpv4 = allocatorWith("10.0.0.1/32");
  expect(assign(ofIpv4, "six", IPV6)).toEqual({
    reason: "PoolHasNoSuchFamily",
    message:
      "No pool that can serve this Service has IPv6 addresses. " +
      "Add a range to a pool, or request another pool.",
  });
  expect(assign(ofIpv4, "both", DUAL)).toEqual({
    reason: "PoolHasNoSuchFamily",
    message:
      "No pool that can serve this Service has IPv4 and IPv6 addresses. " +
      "Add a range to a pool, or request another pool.",
  });
  expect(assign(ofIpv4, "both", { ...DUAL, pool: "p" })).toEqual({
    reason: "PoolHasNoSuchFamily",
    message:
      'Pool "p" doesn\'t have IPv4 and IPv6 addresses. ' +
      "Add a range to a pool, or request another pool.",
  });
  expect(assign(ofIpv4, "six", { ...IPV6, pool: "p" })).toEqual({
    reason: "PoolHasNoSuchFamily",
    message:
      'Pool "p" doesn\'t have IPv6 addresses. Add a range to a pool, or request another pool.',
  });
  assign(ofIpv4, "owner", IPV4);
  expect(assign(ofIpv4, "late", { ...DUAL, preferDualStack: true })).toMatchObject({
    reason: "NoFreeAddress",
  });
});

test("the refusal for a full pool takes no longer if many Services have lost their IPs", () => {
  const allocator = allocatorWith("10.0.0.1/32");
  assign(allocator, "owner", IPV4);
  const owns = vi.spyOn(PoolRange.prototype, "owns");
  onTestFinished(() => owns.mockRestore());
  const checksOfRefusal = (): number => {
    owns.mockClear();
    expect(assign(allocator, "s", IPV4)).toMatchObject({ reason: "NoFreeAddress" });
    return owns.mock.calls.length;
  };
  const before = checksOfRefusal();
  for (let number = 1; number <= 100; number++) {
    const addresses = [parseIpAddress(`10.0.1.${number}`)];
    allocator.setFormer(`s${number}`, { addresses, pool: "p", request: undefined });
  }
  expect(checksOfRefusal()).toBe(before);
});
