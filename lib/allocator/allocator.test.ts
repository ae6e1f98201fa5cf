import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Pool } from "../config/config.ts";
import { formatIpAddress, type IpFamily, parseIpAddress, parseIpRange } from "../net/ip-address.ts";
import type { AllocationRequest } from "./allocation.ts";
import { allocate, keep } from "./allocator-fake.ts";
import { Allocator } from "./allocator.ts";
import { MAX_COUNT } from "./pool-set.ts";

function pool(name: string, addresses: string[], rest: Partial<Pool> = {}): Pool {
  return {
    name,
    ranges: addresses.map(parseIpRange),
    autoAssign: true,
    avoidBuggyIps: false,
    ...rest,
  };
}

function withPools(...pools: Pool[]): Allocator {
  const allocator = new Allocator();
  allocator.setPools(poolMap(pools));
  return allocator;
}

function poolMap(pools: Pool[]): Map<string, Pool> {
  return new Map(pools.sort((a, b) => (a.name < b.name ? -1 : 1)).map((each) => [each.name, each]));
}

function request(
  service: string,
  rest: Partial<Omit<AllocationRequest, "addresses">> & { addresses?: string[] } = {},
): AllocationRequest {
  const { addresses = [], ...others } = rest;
  return {
    service,
    families: ["IPv4"],
    preferDualStack: false,
    admits: () => true,
    ...others,
    addresses: addresses.map(parseIpAddress),
  };
}

function outcome(allocator: Allocator, requested: AllocationRequest): string {
  const result = allocate(allocator, requested);
  allocator.free(requested.service);
  return "reason" in result ? result.reason : result.addresses.map(formatIpAddress).join(",");
}

describe("automatic assignment", () => {
  test("gives the lowest free address, ranges in the order of the spec", () => {
    const allocator = withPools(pool("p", ["10.0.1.1-10.0.1.2", "10.0.0.7/32"]));
    expect(["a", "b", "c", "d"].map((name) => outcome(allocator, request(name)))).toEqual([
      "10.0.1.1",
      "10.0.1.2",
      "10.0.0.7",
      "NoFreeAddress",
    ]);
    allocator.release("a");
    expect(outcome(allocator, request("d"))).toBe("10.0.1.1");
  });

  test("skips .0 and .255 where the pool says so, and counts without them", () => {
    const allocator = withPools(
      pool("p", ["10.0.0.255-10.0.2.0", "10.9.0.0/32", "10.9.0.255/32"], { avoidBuggyIps: true }),
    );
    expect(outcome(allocator, request("a"))).toBe("10.0.1.1");
    expect(allocator.pools.count("p", "IPv4")).toEqual({ total: 254n, inUse: 1n, available: 253n });
    expect(outcome(allocator, request("b", { addresses: ["10.0.2.0"] }))).toBe("AddressNotInPool");
  });

  test("handles a /8 and a /64 without walking them", () => {
    const allocator = withPools(pool("p", ["10.0.0.0/8", "fd00::/64"]));
    for (let index = 0; index < 3000; index++) {
      allocate(allocator, request(`s${index}`, { families: ["IPv6"] }));
    }
    expect(outcome(allocator, request("last", { addresses: ["10.255.255.255"] }))).toBe(
      "10.255.255.255",
    );
    expect(
      outcome(
        allocator,
        request("far", { families: ["IPv6"], addresses: ["fd00::ffff:ffff:ffff:ffff"] }),
      ),
    ).toBe("fd00::ffff:ffff:ffff:ffff");
    expect(allocator.pools.count("p", "IPv6")).toEqual({
      total: MAX_COUNT,
      inUse: 3001n,
      available: MAX_COUNT - 3001n,
    });
    expect(allocator.pools.count("p", "IPv4").available).toBe(2n ** 24n - 1n);
  });

  test("tries restricted pools by priority, then others by name, if autoAssign is set", () => {
    const pinned = { namespaces: [], namespaceSelectors: [], serviceSelectors: [] };
    const allocator = withPools(
      pool("a-manual", ["10.1.0.1/32"], { autoAssign: false }),
      pool("b-plain", ["10.2.0.1/32"]),
      pool("c-unordered", ["10.3.0.1/32"], { serviceAllocation: { ...pinned, priority: 0 } }),
      pool("d-second", ["10.4.0.1/32"], { serviceAllocation: { ...pinned, priority: 1000 } }),
      pool("e-first", ["10.5.0.1/32"], { serviceAllocation: { ...pinned, priority: 20 } }),
      pool("f-foreign", ["10.6.0.1/32"], {
        serviceAllocation: { ...pinned, priority: 1, namespaces: ["other"] },
      }),
    );
    const admits = (each: Pool): boolean => each.name !== "f-foreign";
    const order = ["1", "2", "3", "4", "5"].map((name) =>
      outcome(allocator, request(name, { admits })),
    );
    expect(order).toEqual(["10.5.0.1", "10.4.0.1", "10.3.0.1", "10.2.0.1", "NoFreeAddress"]);
    expect(outcome(allocator, request("6", { pool: "a-manual" }))).toBe("10.1.0.1");
    expect(outcome(allocator, request("7", { pool: "f-foreign", admits }))).toBe("PoolNotAllowed");
  });

  test("takes both dual-stack addresses from one pool, or one if that is enough", () => {
    const allocator = withPools(
      pool("a", ["10.0.0.1/32"]),
      pool("b", ["10.0.0.2/32", "fd00::2/128"]),
      pool("c", ["fd00::3/128"]),
    );
    const both: IpFamily[] = ["IPv6", "IPv4"];
    expect(outcome(allocator, request("x", { families: both }))).toBe("10.0.0.2,fd00::2");
    expect(outcome(allocator, request("y", { families: both }))).toBe("NoFreeAddress");
    expect(outcome(allocator, request("y", { families: both, preferDualStack: true }))).toBe(
      "fd00::3",
    );
  });
});

describe("requests", () => {
  const pools = [pool("p", ["10.0.0.1-10.0.0.9"]), pool("q", ["10.1.0.1-10.1.0.9"])];

  test("refuses with the reason", () => {
    const allocator = withPools(...pools);
    allocate(allocator, request("owner", { addresses: ["10.0.0.5"] }));
    const ask = (rest: Parameters<typeof request>[1]): string =>
      outcome(allocator, request("asker", rest));
    expect(ask({ addresses: ["10.0.0.5"] })).toBe("AddressInUse");
    expect(ask({ addresses: ["192.0.2.1"] })).toBe("AddressNotInPool");
    expect(ask({ addresses: ["fd00::1"] })).toBe("FamilyMismatch");
    expect(ask({ addresses: ["10.0.0.6"], pool: "q" })).toBe("AddressNotInRequestedPool");
    expect(ask({ pool: "nowhere" })).toBe("UnknownPool");
    expect(ask({ pool: "p", families: ["IPv6"] })).toBe("PoolHasNoSuchFamily");
    expect(outcome(new Allocator(), request("asker"))).toBe("NoPools");
    expect(allocator.allocations.get("asker")).toBeUndefined();
  });

  test("keeps the address while a new request is refused, and replaces it when granted", () => {
    const allocator = withPools(...pools);
    allocate(allocator, request("a"));
    allocate(allocator, request("b"));
    expect(outcome(allocator, request("a", { addresses: ["10.0.0.2"] }))).toBe("AddressInUse");
    expect(allocator.allocations.get("a")?.addresses.map(formatIpAddress)).toEqual(["10.0.0.1"]);
    expect(outcome(allocator, request("a", { pool: "q" }))).toBe("10.1.0.1");
    expect(allocator.servicesOn(parseIpAddress("10.0.0.1")).names()).toEqual([]);
  });

  test("reserves a replaced address for its owner until it is freed", () => {
    const allocator = withPools(...pools);
    allocate(allocator, request("a"));
    allocate(allocator, request("a", { addresses: ["10.0.0.5"] }));
    expect(outcome(allocator, request("b", { addresses: ["10.0.0.1"] }))).toBe("AddressInUse");
    allocate(allocator, request("a", { addresses: ["10.0.0.1"] }));
    expect(outcome(allocator, request("b", { addresses: ["10.0.0.5"] }))).toBe("AddressInUse");
    expect(allocator.free("a", [parseIpAddress("10.0.0.5")])).toEqual([]);
    expect(outcome(allocator, request("b", { addresses: ["10.0.0.5"] }))).toBe("AddressInUse");
    expect(allocator.free("a").map(formatIpAddress)).toEqual(["10.0.0.5"]);
    expect(outcome(allocator, request("b", { addresses: ["10.0.0.5"] }))).toBe("10.0.0.5");
    expect(allocator.free("a")).toEqual([]);
  });
});

describe("new pools", () => {
  test("leave the allocations unchanged until the next decision about each Service", () => {
    const allocator = withPools(pool("old", ["10.0.0.1-10.0.0.4"]));
    for (const name of ["a", "b", "c"]) allocate(allocator, request(name));
    allocator.setPools(poolMap([pool("new", ["10.0.0.1-10.0.0.2"])]));
    expect([...allocator.allocations.keys()]).toEqual(["a", "b", "c"]);
    const decisions = ["b", "c"].map((name) =>
      allocator.decide(request(name), { isInGracePeriod: true }),
    );
    expect(decisions.map(({ refusal }) => refusal?.reason)).toEqual([
      undefined,
      "AddressNotInPool",
    ]);
    for (const name of ["a", "b", "c"]) keep(allocator, request(name));
    expect([...allocator.allocations].map(([name, allocation]) => [name, allocation.pool])).toEqual(
      [
        ["a", "new"],
        ["b", "new"],
      ],
    );
    expect(allocator.pools.count("new", "IPv4").inUse).toBe(2n);
  });
});

describe("wide ranges", () => {
  const ranges = ["fd00::/64", "fd00::/16", "fd00::ffff:ffff:ffff:fff0-fd01::f", "::/0"].map(
    parseIpRange,
  );

  /**
   * Distances from the first address around powers of two, where a wrong representation of numbers
   * would show.
   */
  function distancesBelow(size: bigint): bigint[] {
    const edges = [0, 31, 32, 53, 63, 64, 96, 127].map((bits) => 2n ** BigInt(bits));
    const all = [...edges, 3n * 2n ** 32n, 3n * 2n ** 64n, size].flatMap((edge) => [
      edge - 2n,
      edge - 1n,
      edge,
      edge + 1n,
    ]);
    return [...new Set(all)].filter((distance) => distance >= 0n && distance < size);
  }

  for (const range of ranges) {
    const textOf = (value: bigint): string => formatIpAddress({ family: "IPv6", value });
    const name = `${textOf(range.first)}-${textOf(range.last)}`;
    const values = distancesBelow(range.last - range.first + 1n).map(
      (distance) => range.first + distance,
    );

    test(`each address of ${name} has its own owner, and is free again after its release`, () => {
      const allocator = withPools({ ...pool("p", []), ranges: [range] });
      const requestFor = (value: bigint, service: string): AllocationRequest => ({
        ...request(service, { families: ["IPv6"] }),
        addresses: [{ family: "IPv6", value }],
      });
      for (const value of values) {
        const text = formatIpAddress({ family: "IPv6", value });
        expect(outcome(allocator, requestFor(value, text))).toBe(text);
        expect(outcome(allocator, requestFor(value, "late"))).toBe("AddressInUse");
      }
      expect(allocator.pools.count("p", "IPv6").inUse).toBe(BigInt(values.length));
      for (const value of values) {
        const address = { family: "IPv6" as const, value };
        expect(allocator.allocations.get(formatIpAddress(address))?.addresses).toEqual([address]);
        expect(allocator.servicesOn(address).names()).toEqual([formatIpAddress(address)]);
        expect(allocator.release(formatIpAddress(address))).toEqual([address]);
        expect(allocator.servicesOn(address).names()).toEqual([]);
      }
      expect(allocator.pools.count("p", "IPv6").inUse).toBe(0n);
    });

    test(`automatic assignment in ${name} passes over what others asked for`, () => {
      const allocator = withPools({ ...pool("p", []), ranges: [range] });
      for (const value of values) {
        allocate(allocator, {
          ...request(`far ${value}`, { families: ["IPv6"] }),
          addresses: [{ family: "IPv6", value }],
        });
      }
      const free = Array.from({ length: 1000 }, (_, index) => range.first + BigInt(index)).filter(
        (value) => !values.includes(value),
      );
      for (const value of free) {
        expect(outcome(allocator, request(`${value}`, { families: ["IPv6"] }))).toBe(
          formatIpAddress({ family: "IPv6", value }),
        );
      }
      for (const value of free) allocator.release(`${value}`);
      for (const value of values) {
        expect(allocator.servicesOn({ family: "IPv6", value }).names()).toEqual([`far ${value}`]);
      }
      expect(outcome(allocator, request("again", { families: ["IPv6"] }))).toBe(
        formatIpAddress({ family: "IPv6", value: free[0] ?? 0n }),
      );
    });
  }
});

/** A reference model with the allocator's rules in the simplest form: it tries every IP. */
class Model {
  allocated = new Map<string, string>();
  /** The addresses that each Service has lost with its pool, the oldest first. */
  former = new Map<string, string[]>();
  /** Those of `former` that the Service lacks now. The Service whose set changed last is last. */
  lost = new Map<string, string[]>();
  pools: { name: string; addresses: string[] }[];

  constructor(pools: { name: string; addresses: string[] }[]) {
    this.pools = pools;
  }

  allocate(service: string, requested: { address?: string; pool?: string }): string {
    const taken = new Map([...this.allocated].map(([owner, address]) => [address, owner]));
    let found: string | undefined;
    if (requested.address !== undefined) {
      const owner = this.pools.find((each) => each.addresses.includes(requested.address ?? ""));
      if (owner === undefined) return "AddressNotInPool";
      if (requested.pool !== undefined && requested.pool !== owner.name) {
        return "AddressNotInRequestedPool";
      }
      if ((taken.get(requested.address) ?? service) !== service) return "AddressInUse";
      found = requested.address;
    } else {
      const candidates = this.pools.filter(
        (each) => requested.pool === undefined || each.name === requested.pool,
      );
      if (candidates.length === 0) return requested.pool === undefined ? "NoPools" : "UnknownPool";
      const mine = this.allocated.get(service);
      const former = requested.pool === undefined ? this.former.get(service) : [];
      const all = candidates.flatMap((each) => each.addresses);
      const lost = [...this.lost.values()].flat();
      found =
        former?.find((address) => all.includes(address)) ??
        all.find((address) => address === mine) ??
        all.find((address) => !taken.has(address) && !lost.includes(address));
      for (const each of candidates) {
        found ??= lost.find((address) => each.addresses.includes(address));
      }
      if (found === undefined) return "NoFreeAddress";
    }
    const isBack = this.former.get(service)?.[0] === found;
    if (isBack || (requested.address ?? requested.pool) !== undefined) this.former.delete(service);
    this.assign(service, found);
    return found;
  }

  assign(service: string, address: string): void {
    this.allocated.set(service, address);
    for (const [other, former] of this.former) {
      if (other !== service) {
        this.setFormer(
          other,
          former.filter((each) => each !== address),
        );
      }
    }
    this.setFormer(service, this.former.get(service) ?? []);
  }

  setFormer(service: string, former: string[]): void {
    this.former.set(service, former);
    const lost = former.filter((each) => each !== this.allocated.get(service));
    if (lost.join() !== this.lost.get(service)?.join()) this.lost.delete(service);
    this.lost.set(service, lost);
  }

  adopt(service: string, address: string): void {
    if (this.allocated.has(service) || [...this.allocated.values()].includes(address)) return;
    if (this.pools.some((each) => each.addresses.includes(address))) {
      this.assign(service, address);
    }
  }

  /** Replaces the pools. Then each Service that has an address asks for any address. */
  setPools(pools: { name: string; addresses: string[] }[]): void {
    this.pools = pools;
    for (const [service, address] of [...this.allocated].sort()) {
      if (!pools.some((each) => each.addresses.includes(address))) {
        this.allocated.delete(service);
        const former = new Set([...(this.former.get(service) ?? []), address]);
        this.former.set(service, [...former].slice(0, 4));
      }
      this.allocate(service, {});
      this.setFormer(service, this.former.get(service) ?? []);
    }
  }
}

type Layout = { from: number; to: number }[][];

function buggy(octet: number): boolean {
  return octet === 0 || octet === 255;
}

/**
 * Pools for both the allocator and the model: a pool is a list of spans in 10.0.0.0/16 from .250
 * on, so that spans cross .255 and .0.
 */
function poolsOf(
  layout: Layout,
  avoidBuggyIps: boolean,
): { real: Map<string, Pool>; model: { name: string; addresses: string[] }[] } {
  const text = (value: number): string =>
    formatIpAddress({ family: "IPv4", value: 0x0a0000fan + BigInt(value) });
  const named = layout.map((spans, index) => ({ name: `p${index}`, spans }));
  return {
    real: poolMap(
      named.map(({ name, spans }) =>
        pool(
          name,
          spans.map(({ from, to }) => `${text(from)}-${text(to)}`),
          { avoidBuggyIps },
        ),
      ),
    ),
    model: named.map(({ name, spans }) => ({
      name,
      addresses: spans.flatMap(({ from, to }) => {
        const all = Array.from({ length: to - from + 1 }, (_, index) => from + index);
        return all.filter((value) => !avoidBuggyIps || !buggy((0xfa + value) % 256)).map(text);
      }),
    })),
  };
}

const layouts: fc.Arbitrary<Layout> = fc
  .uniqueArray(fc.integer({ min: 0, max: 15 }), { minLength: 0, maxLength: 12 })
  .chain((bounds) => {
    const sorted = bounds.toSorted((a, b) => a - b);
    const spans: { from: number; to: number }[] = [];
    for (let index = 0; index + 1 < sorted.length; index += 2) {
      spans.push({ from: sorted[index] ?? 0, to: sorted[index + 1] ?? 0 });
    }
    return fc
      .tuple(
        fc.shuffledSubarray(spans, { minLength: spans.length }),
        fc.integer({ min: 1, max: 3 }),
      )
      .map(([shuffled, size]) => {
        const layout: Layout = [];
        for (let index = 0; index < shuffled.length; index += size) {
          layout.push(shuffled.slice(index, index + size));
        }
        return layout;
      });
  });

const services = fc.constantFrom("a", "b", "c", "d", "e", "f", "g", "h");
const addresses = fc
  .integer({ min: 0, max: 16 })
  .map((value) => formatIpAddress({ family: "IPv4", value: 0x0a0000fan + BigInt(value) }));
const operations = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ kind: fc.constant("allocate" as const), service: services }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("release" as const), service: services }) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("request" as const),
      service: services,
      address: addresses,
      pool: fc.option(fc.constantFrom("p0", "p1"), { nil: undefined }),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("fromPool" as const),
      service: services,
      pool: fc.constantFrom("p0", "p1", "p2"),
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("adopt" as const),
      service: services,
      address: addresses,
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("setPools" as const),
      layout: layouts,
      avoidBuggyIps: fc.boolean(),
    }),
  },
);

describe("against a model that walks every address", () => {
  test("the same operations give the same answers, owners and counts", () => {
    fc.assert(
      fc.property(
        layouts,
        fc.boolean(),
        fc.array(operations, { maxLength: 60, size: "max" }),
        (layout, avoidBuggyIps, steps) => {
          const start = poolsOf(layout, avoidBuggyIps);
          const allocator = new Allocator();
          allocator.setPools(start.real);
          const model = new Model(start.model);
          for (const step of steps) {
            switch (step.kind) {
              case "allocate":
                expect(outcome(allocator, request(step.service))).toBe(
                  model.allocate(step.service, {}),
                );
                break;
              case "request": {
                const rest = step.pool === undefined ? {} : { pool: step.pool };
                expect(
                  outcome(allocator, request(step.service, { addresses: [step.address], ...rest })),
                ).toBe(model.allocate(step.service, { address: step.address, ...rest }));
                break;
              }
              case "fromPool": {
                expect(outcome(allocator, request(step.service, { pool: step.pool }))).toBe(
                  model.allocate(step.service, { pool: step.pool }),
                );
                break;
              }
              case "release":
                allocator.release(step.service);
                model.allocated.delete(step.service);
                model.setFormer(step.service, []);
                break;
              case "adopt":
                if (allocator.allocations.get(step.service) === undefined) {
                  allocator.adopt(step.service, [parseIpAddress(step.address)]);
                }
                model.adopt(step.service, step.address);
                break;
              case "setPools": {
                const next = poolsOf(step.layout, step.avoidBuggyIps);
                allocator.setPools(next.real);
                for (const service of [...allocator.allocations.keys()].sort()) {
                  allocator.commit(allocator.decide(request(service)));
                  allocator.free(service);
                }
                model.setPools(next.model);
                break;
              }
            }
            const allocated = [...allocator.allocations].map(
              ([
                service,
                {
                  addresses: [first],
                },
              ]) => [service, formatIpAddress(first ?? parseIpAddress("::"))],
            );
            expect(allocated.toSorted()).toEqual([...model.allocated].toSorted());
            for (const each of model.pools) {
              const inUse = each.addresses.filter((address) =>
                [...model.allocated.values()].includes(address),
              ).length;
              expect(allocator.pools.count(each.name, "IPv4")).toEqual({
                total: BigInt(each.addresses.length),
                inUse: BigInt(inUse),
                available: BigInt(each.addresses.length - inUse),
              });
            }
          }
        },
      ),
      { numRuns: 300 },
    );
  });
});
