import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { Pool } from "../config/config.ts";
import {
  formatIpAddress,
  type IpAddress,
  parseIpAddress,
  parseIpRange,
} from "../net/ip-address.ts";
import { allocate, keep, sharingConfig } from "./allocator-fake.ts";
import { Allocator } from "./allocator.ts";
import type { SharingConfig } from "./sharing.ts";

/** One Service on one address, as the model remembers it. */
interface Part {
  readonly service: string;
  readonly address: string;
  readonly config: SharingConfig | undefined;
  readonly isReleasing: boolean;
}

type ModelPools = readonly { readonly name: string; readonly addresses: readonly string[] }[];

/** A simple reference model of sharing: a list of which Service is on which address. */
class Model {
  parts: Part[] = [];
  pools: ModelPools = [];

  poolOf(address: string): string | undefined {
    return this.pools.find(({ addresses }) => addresses.includes(address))?.name;
  }

  allocated(service: string): Part | undefined {
    return this.parts.find((part) => part.service === service && !part.isReleasing);
  }

  canUse(
    address: string,
    service: string,
    config: SharingConfig | undefined,
    isThere: boolean,
  ): boolean {
    const others = this.parts.filter(
      (part) =>
        part.address === address && part.service !== service && !(isThere && part.isReleasing),
    );
    const mayMix = isThere || config?.isRequested === true;
    return others.every(
      (other) =>
        !other.isReleasing &&
        mayShare(other.config, config) &&
        (mayMix || other.config?.backend === config?.backend),
    );
  }

  allocate(
    service: string,
    config: SharingConfig | undefined,
    requested: { address?: string; pool?: string },
  ): string | undefined {
    const mine = this.allocated(service);
    let found: string | undefined;
    if (requested.address !== undefined) {
      const pool = this.poolOf(requested.address);
      const isMet =
        pool !== undefined &&
        (requested.pool ?? pool) === pool &&
        this.canUse(requested.address, service, config, mine?.address === requested.address);
      found = isMet ? requested.address : undefined;
    } else {
      const current = mine === undefined ? undefined : this.poolOf(mine.address);
      const pools = this.pools
        .filter(({ name }) => (requested.pool ?? name) === name)
        .toSorted((a, b) => Number(b.name === current) - Number(a.name === current));
      for (const { name, addresses } of pools) {
        if (
          name === current &&
          mine !== undefined &&
          this.canUse(mine.address, service, config, true)
        ) {
          found ??= mine.address;
        }
        found ??= addresses
          .toSorted()
          .find(
            (address) =>
              this.parts.some((part) => part.address === address && part.service !== service) &&
              this.canUse(address, service, config, false),
          );
        // An address that only this Service is releasing is neither free nor shared.
        found ??= addresses.find(
          (address) =>
            this.canUse(address, service, config, false) &&
            this.parts
              .filter((part) => part.address === address)
              .every((part, _, { length }) => part.service !== service || length > 1),
        );
      }
    }
    if (found !== undefined) this.assign(service, found, config);
    return found;
  }

  assign(service: string, address: string, config: SharingConfig | undefined): void {
    this.startRelease(service);
    this.parts = [
      ...this.parts.filter((part) => part.service !== service || part.address !== address),
      { service, address, config, isReleasing: false },
    ];
  }

  startRelease(service: string): void {
    this.parts = this.parts.map((part) =>
      part.service === service ? { ...part, isReleasing: true } : part,
    );
  }

  free(service: string): void {
    this.parts = this.parts.filter((part) => part.service !== service || !part.isReleasing);
  }

  setPools(pools: ModelPools): void {
    this.pools = pools;
    this.parts = this.parts.map((part) =>
      this.poolOf(part.address) === undefined ? { ...part, isReleasing: true } : part,
    );
  }
}

function mayShare(a: SharingConfig | undefined, b: SharingConfig | undefined): boolean {
  return (
    a !== undefined &&
    b !== undefined &&
    a.key === b.key &&
    (a.backend === b.backend || a.isRequested || b.isRequested) &&
    ![...a.ports].some((port) => b.ports.has(port))
  );
}

const LAYOUTS: readonly Readonly<Record<string, readonly string[]>>[] = [
  { p: ["10.0.0.1-10.0.0.3"], q: ["10.0.1.1-10.0.1.2"] },
  { p: ["10.0.0.3/32", "10.0.0.1-10.0.0.2"], q: ["10.0.1.2/32"] },
  { renamed: ["10.0.0.1-10.0.0.3"], q: ["10.0.1.1-10.0.1.2"] },
  { p: ["10.0.0.2-10.0.0.3"] },
  {},
];

function poolsOf(layout: Readonly<Record<string, readonly string[]>>): {
  real: Map<string, Pool>;
  model: ModelPools;
} {
  const names = Object.keys(layout).sort();
  const ranges = (name: string): Pool["ranges"] => (layout[name] ?? []).map(parseIpRange);
  return {
    real: new Map(
      names.map((name) => [
        name,
        { name, ranges: ranges(name), autoAssign: true, avoidBuggyIps: false },
      ]),
    ),
    model: names.map((name) => ({
      name,
      addresses: ranges(name).flatMap(({ family, first, last }) =>
        Array.from({ length: Number(last - first) + 1 }, (_, index) =>
          formatIpAddress({ family, value: first + BigInt(index) }),
        ),
      ),
    })),
  };
}

const services = fc.constantFrom("a", "b", "c", "d", "e", "f", "g");
const addresses = fc.constantFrom(
  "10.0.0.1",
  "10.0.0.2",
  "10.0.0.3",
  "10.0.1.1",
  "10.0.1.2",
  "192.0.2.1",
);
const config = fc.oneof(
  { weight: 1, arbitrary: fc.constant(undefined) },
  {
    weight: 5,
    arbitrary: fc
      .record({
        key: fc.constantFrom("k", "k", "k", "k", "j"),
        backend: fc.constantFrom("", "", "app=a"),
        ports: fc.constantFrom(["TCP/80"], ["TCP/80"], ["TCP/443"], ["TCP/443", "TCP/80"]),
      })
      .map(({ key, backend, ports }) => sharingConfig(key, backend, ports)),
  },
);
const operations = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ kind: fc.constant("allocate" as const), service: services, config }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("allocate" as const),
      service: services,
      config,
      address: addresses,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("allocate" as const),
      service: services,
      config,
      pool: fc.constantFrom("p", "q", "none"),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("keep" as const), service: services, config }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("adopt" as const),
      service: services,
      config,
      address: addresses,
    }),
  },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("reserve" as const),
      service: services,
      address: addresses,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant("startRelease" as const), service: services }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("free" as const), service: services }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("release" as const), service: services }) },
  {
    weight: 1,
    arbitrary: fc.record({
      kind: fc.constant("pools" as const),
      layout: fc.constantFrom(...LAYOUTS),
    }),
  },
);
type Operation = typeof operations extends fc.Arbitrary<infer O> ? O : never;

/** Makes the same call on the allocator and on the model, and compares the results. */
function perform(step: Operation, allocator: Allocator, model: Model): void {
  switch (step.kind) {
    case "allocate": {
      const { service } = step;
      const sharing = step.config && { ...step.config, isRequested: "address" in step };
      const requested = {
        ...("address" in step ? { address: step.address } : {}),
        ...("pool" in step ? { pool: step.pool } : {}),
      };
      const result = allocate(allocator, {
        service,
        families: ["IPv4"],
        preferDualStack: false,
        admits: () => true,
        addresses: requested.address === undefined ? [] : [parseIpAddress(requested.address)],
        ...(requested.pool === undefined ? {} : { pool: requested.pool }),
        ...(sharing === undefined ? {} : { sharing }),
      });
      expect("reason" in result ? [] : texts(result.addresses)).toEqual(
        [model.allocate(service, sharing, requested)].filter((found) => found !== undefined),
      );
      return;
    }
    case "keep": {
      const mine = model.allocated(step.service);
      keep(allocator, {
        service: step.service,
        families: ["IPv4"],
        preferDualStack: false,
        admits: () => true,
        ...(step.config === undefined ? {} : { sharing: step.config }),
      });
      if (mine !== undefined && model.canUse(mine.address, step.service, step.config, true)) {
        model.assign(step.service, mine.address, step.config);
      } else {
        model.startRelease(step.service);
      }
      return;
    }
    case "adopt":
      if (model.allocated(step.service) !== undefined) return;
      allocator.adopt(step.service, [parseIpAddress(step.address)], { sharing: step.config });
      if (
        model.poolOf(step.address) !== undefined &&
        model.canUse(step.address, step.service, step.config, true)
      ) {
        model.assign(step.service, step.address, step.config);
      }
      return;
    case "reserve":
      allocator.observe(step.service, { inStatus: [parseIpAddress(step.address)] });
      if (
        !model.parts.some(
          ({ service, address }) => service === step.service && address === step.address,
        )
      ) {
        model.parts.push({
          service: step.service,
          address: step.address,
          config: undefined,
          isReleasing: true,
        });
      }
      return;
    case "startRelease":
      allocator.commit({ service: step.service });
      return model.startRelease(step.service);
    case "free":
      allocator.free(step.service);
      return model.free(step.service);
    case "release":
      allocator.release(step.service);
      model.startRelease(step.service);
      return model.free(step.service);
    case "pools": {
      const next = poolsOf(step.layout);
      allocator.setPools(next.real);
      for (const [service, { sharing }] of allocator.allocations) {
        keep(allocator, {
          service,
          families: ["IPv4"],
          preferDualStack: false,
          admits: () => true,
          ...(sharing === undefined ? {} : { sharing }),
        });
      }
      // This model is only about sharing. former-addresses.test.ts has the return to a shared IP.
      for (const { service } of model.parts) allocator.setFormer(service, undefined);
      return model.setPools(next.model);
    }
  }
}

function texts(list: readonly IpAddress[]): string[] {
  return list.map(formatIpAddress);
}

describe("sharing, against a model of one list", () => {
  test("gives the same results, owners, and counts, and never shares illegally", () => {
    fc.assert(
      fc.property(fc.array(operations, { maxLength: 80, size: "max" }), (steps) => {
        const start = poolsOf(LAYOUTS[0] ?? {});
        const allocator = new Allocator();
        allocator.setPools(start.real);
        const model = new Model();
        model.setPools(start.model);
        for (const step of steps) {
          perform(step, allocator, model);
          const allocated = [...allocator.allocations].map(
            ([service, { addresses: allocated, pool }]) =>
              `${service} ${texts(allocated).join()} ${pool}`,
          );
          expect(allocated.toSorted()).toEqual(
            model.parts
              .filter(({ isReleasing }) => !isReleasing)
              .map(({ service, address }) => `${service} ${address} ${model.poolOf(address)}`)
              .toSorted(),
          );
          for (const { name, addresses: all } of model.pools) {
            for (const address of all) {
              expect(allocator.servicesOn(parseIpAddress(address)).names()).toEqual(
                model.parts
                  .filter((part) => part.address === address)
                  .map(({ service }) => service)
                  .toSorted(),
              );
            }
            expect(allocator.pools.count(name, "IPv4").inUse).toBe(
              BigInt(
                all.filter((address) => model.parts.some((part) => part.address === address))
                  .length,
              ),
            );
          }
          const owners = model.parts.filter(({ isReleasing }) => !isReleasing);
          for (const one of owners) {
            for (const other of owners) {
              expect(
                one === other ||
                  one.address !== other.address ||
                  mayShare(one.config, other.config),
              ).toBe(true);
            }
          }
        }
      }),
    );
  });
});

test("a refusal names the first five Services, and says how many more there are", () => {
  const allocator = new Allocator();
  allocator.setPools(poolsOf({ p: ["10.0.0.1/32"] }).real);
  const assign = (service: string, sharing?: SharingConfig): string => {
    const result = allocate(allocator, {
      service,
      families: ["IPv4"],
      preferDualStack: false,
      admits: () => true,
      addresses: [parseIpAddress("10.0.0.1")],
      ...(sharing === undefined ? {} : { sharing }),
    });
    return "reason" in result ? result.message : "assigned";
  };
  for (let port = 1; port <= 3000; port++) {
    expect(assign(`sharer-${port}`, sharingConfig("k", "", [`TCP/${port}`]))).toBe("assigned");
  }
  expect(assign("asking")).toMatch(
    /^10\.0\.0\.1 is used by sharer-1, sharer-2, sharer-3, sharer-4, sharer-5 and 2995 more\. /,
  );
  expect(assign("sharer-1")).toMatch(/ is used by sharer-2, .*, sharer-6 and 2994 more\. /);
});
