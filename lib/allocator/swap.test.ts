import { expect, test } from "vitest";
import { parseConfig } from "../config/parse-config.ts";
import { parseIpAddress } from "../net/ip-address.ts";
import type { AllocationRequest } from "./allocation.ts";
import { allocate, sharingConfig } from "./allocator-fake.ts";
import { Allocator } from "./allocator.ts";

function setPool(allocator: Allocator, name: string, range: string): void {
  const pools = [{ metadata: { name }, spec: { addresses: [range, "fd00::/64"] } }];
  allocator.setPools(parseConfig({ pools, l2Advertisements: [] }).config.pools);
}

function request(service: string, ...ips: string[]): AllocationRequest {
  const addresses = ips.map(parseIpAddress);
  const families = addresses.map(({ family }) => family);
  const sharing = sharingConfig("key", "", service === "c" ? [] : ["TCP/80"], true);
  return { service, addresses, families, sharing, preferDualStack: false, admits: () => true };
}

const OF_A = ["10.0.0.1", "fd00::1"];
const OF_B = ["10.0.0.2", "fd00::2"];

test.each<[string, boolean, Partial<AllocationRequest>, ((allocator: Allocator) => unknown)?]>([
  ["each requests the other's", true, {}],
  ["one requests a third address", false, request("b", "10.0.0.1", "fd00::3")],
  ["one may not use the pool", false, { admits: () => false }],
  ["one requests another pool", false, { pool: "q" }],
  ["one has no address", false, {}, (allocator) => allocator.release("b")],
  [
    "one would lack a family",
    false,
    {},
    (allocator) => allocate(allocator, request("a", "10.0.0.1")),
  ],
  [
    "a third Service shares one",
    false,
    {},
    (allocator) => allocate(allocator, request("c", "10.0.0.1")),
  ],
  ["one has left the pool", false, {}, (allocator) => setPool(allocator, "p", "10.0.0.2/32")],
  ["the pool is gone", false, {}, (allocator) => setPool(allocator, "q", "10.1.0.0/24")],
])("whether two Services swap their addresses if %s: %s", (_, expected, ofB, change) => {
  for (const isReversed of [false, true]) {
    const allocator = new Allocator();
    setPool(allocator, "p", "10.0.0.0/24");
    allocate(allocator, request("a", ...OF_A));
    allocate(allocator, request("b", ...OF_B));
    change?.(allocator);

    const [a, b] = [request("a", ...OF_B), { ...request("b", ...OF_A), ...ofB }];
    const { partner } = allocator.decide(isReversed ? b : a, {
      requestOf: () => (isReversed ? a : b),
    });
    expect(partner !== undefined).toBe(expected);
  }
});
