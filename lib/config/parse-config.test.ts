import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { CustomResource } from "../kube/objects.ts";
import {
  formatIpAddress,
  formatIpRange,
  parseIpAddress,
  parseIpRange,
  rangeContains,
} from "../net/ip-address.ts";
import type { Config, ParseResult } from "./config.ts";
import { MAX_ENTRIES } from "./field-errors.ts";
import { advertisement, errorsOf, pool, valid } from "./parse-config-fake.ts";
import { parseConfig } from "./parse-config.ts";

function rangesOf(entry: string): string[] | undefined {
  return valid([pool("p", { addresses: [entry] })])
    .pools.get("p")
    ?.ranges.map(
      ({ family, first, last }) =>
        `${formatIpAddress({ family, value: first })}-${formatIpAddress({ family, value: last })}`,
    );
}

describe("a pool", () => {
  test("has defaults, and ranges in the order of the spec", () => {
    const config = valid([
      pool("p", { addresses: ["192.168.9.1-192.168.9.5", "10.0.0.0/30"], laterField: {} }),
    ]);
    expect(config.pools.get("p")).toEqual({
      name: "p",
      autoAssign: true,
      avoidBuggyIps: false,
      ranges: [parseIpRange("192.168.9.1-192.168.9.5"), parseIpRange("10.0.0.0/30")],
    });
  });

  test("has a bounded list of addresses, so that parsing can't block for seconds", () => {
    const addresses = (count: number): string[] =>
      Array.from(
        { length: count },
        (_, index) => `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}/32`,
      );
    expect(
      valid([pool("p", { addresses: addresses(MAX_ENTRIES) })]).pools.get("p")?.ranges.length,
    ).toBe(MAX_ENTRIES);
    expect(errorsOf([pool("p", { addresses: addresses(MAX_ENTRIES + 1) })])).toEqual([
      {
        kind: "IPAddressPool",
        name: "p",
        path: "spec.addresses",
        message: "has 10001 entries, but at most 10000 are allowed",
      },
    ]);
  });

  test("keeps what its author says", () => {
    const serviceAllocation = {
      priority: 5,
      namespaces: ["a"],
      namespaceSelectors: [{ matchLabels: { team: "x" } }],
    };
    expect(
      valid([
        pool("p", {
          addresses: ["10.0.0.0/30"],
          autoAssign: false,
          avoidBuggyIPs: true,
          serviceAllocation,
        }),
      ]).pools.get("p"),
    ).toMatchObject({
      autoAssign: false,
      avoidBuggyIps: true,
      serviceAllocation: {
        priority: 5,
        namespaces: ["a"],
        namespaceSelectors: [{ matchLabels: { team: "x" }, matchExpressions: [] }],
        serviceSelectors: [],
      },
    });
    expect(
      valid([pool("p", { addresses: ["10.0.0.0/30"], serviceAllocation: {} })]).pools.get("p")
        ?.serviceAllocation,
    ).toEqual({ priority: 0, namespaces: [], namespaceSelectors: [], serviceSelectors: [] });
  });

  test.each([
    ["192.168.1.7/24", "192.168.1.0-192.168.1.255"],
    ["10.0.0.1  -  10.0.0.3", "10.0.0.1-10.0.0.3"],
    ["10.0.0.1-10.0.0.1", "10.0.0.1-10.0.0.1"],
    ["10.0.0.1/32", "10.0.0.1-10.0.0.1"],
    ["10.0.0.1", "10.0.0.1-10.0.0.1"],
    ["10.0.0.0/024", "10.0.0.0-10.0.0.255"],
    ["::ffff:10.0.0.1-::ffff:10.0.0.2", "10.0.0.1-10.0.0.2"],
    ["::ffff:10.0.0.0/126", "10.0.0.0-10.0.0.3"],
    ["fc00:F853:CCD:E799::/124", "fc00:f853:ccd:e799::-fc00:f853:ccd:e799::f"],
    ["0.0.0.0/0", "0.0.0.0-255.255.255.255"],
  ])("takes %s as %s", (entry, range) => {
    expect(rangesOf(entry)).toEqual([range]);
  });

  test.each([
    ["10.0.0.0/33", "invalid CIDR"],
    ["::/129", "invalid CIDR"],
    ["::ffff:10.0.0.0/90", "invalid CIDR"],
    ["10.0.0/24", "invalid CIDR"],
    ["", "invalid CIDR"],
    ["10.0.0.5-10.0.0.1", "invalid IP range"],
    ["10.0.0.5-", "invalid IP range"],
    ["10.0.0.1-10.0.0.2-10.0.0.3", "invalid IP range"],
    ["10.0.0.1-::1", "invalid IP range"],
  ])("refuses the entry %j: %s", (entry, message) => {
    expect(errorsOf([pool("p", { addresses: ["10.9.0.0/24", entry] })])).toEqual([
      {
        kind: "IPAddressPool",
        name: "p",
        path: "spec.addresses[1]",
        message: expect.stringContaining(message),
      },
    ]);
  });

  test.each([
    [
      {},
      "spec.addresses",
      "pool has no prefixes defined. Add a range, for example 192.168.1.240-192.168.1.250",
    ],
    [
      undefined,
      "spec.addresses",
      "pool has no prefixes defined. Add a range, for example 192.168.1.240-192.168.1.250",
    ],
    [
      { addresses: [] },
      "spec.addresses",
      "pool has no prefixes defined. Add a range, for example 192.168.1.240-192.168.1.250",
    ],
    [{ addresses: "10.0.0.0/24" }, "spec.addresses", "must be a list, not a string"],
    [{ addresses: ["10.0.0.0/24", 7] }, "spec.addresses[1]", "must be a string, not a number"],
    [
      { addresses: ["10.0.0.0/24"], autoAssign: "yes" },
      "spec.autoAssign",
      "must be true or false, not a string",
    ],
    [
      { addresses: ["10.0.0.0/24"], serviceAllocation: [] },
      "spec.serviceAllocation",
      "must be an object, not a list",
    ],
    [
      { addresses: ["10.0.0.0/24"], serviceAllocation: { priority: 1.5 } },
      "spec.serviceAllocation.priority",
      "must be a whole number, not 1.5",
    ],
    [
      { addresses: ["10.0.0.0/24"], serviceAllocation: { namespaces: ["a", "b", "a"] } },
      "spec.serviceAllocation.namespaces[2]",
      'duplicate definition of namespaces "a"',
    ],
    [
      {
        addresses: ["10.0.0.0/24"],
        serviceAllocation: {
          serviceSelectors: [{ matchLabels: { a: "1" } }, { matchLabels: { a: "1" } }],
        },
      },
      "spec.serviceAllocation.serviceSelectors[1]",
      'duplicate definition of serviceSelectors "a=1"',
    ],
  ])("with spec %j has an error at %s", (spec, path, message) => {
    expect(errorsOf([pool("p", spec)])).toEqual([
      { kind: "IPAddressPool", name: "p", path, message },
    ]);
  });

  test("of a name that exists already is refused", () => {
    expect(
      errorsOf([
        pool("p", { addresses: ["10.0.0.0/24"] }),
        pool("p", { addresses: ["10.0.1.0/24"] }),
      ]),
    ).toEqual([expect.objectContaining({ path: "metadata.name" })]);
  });
});

describe("overlap", () => {
  test("is refused inside a pool, by the entries as written", () => {
    expect(errorsOf([pool("a", { addresses: ["10.0.0.7/24", "10.0.0.1 - 10.0.0.2"] })])).toEqual([
      {
        kind: "IPAddressPool",
        name: "a",
        path: "spec.addresses[1]",
        message:
          'CIDR "10.0.0.1 - 10.0.0.2" overlaps with already defined CIDR "10.0.0.7/24" of the ' +
          "same pool. Keep each address in only one range",
      },
    ]);
  });

  test("is taken from the pool that changed, or from the newer one after a restart", () => {
    const made = (name: string, addresses: string[], day: number): CustomResource => ({
      metadata: { name, creationTimestamp: `2026-01-0${day}T00:00:00Z` },
      spec: { addresses },
    });
    const before = valid([made("a", ["10.0.0.0/25"], 2), made("b", ["10.0.1.0/25"], 1)]);
    const next = {
      pools: [made("a", ["10.0.0.0/25"], 2), made("b", ["10.0.0.64/26", "10.0.1.0/25"], 1)],
      l2Advertisements: [],
    };
    const ranges = ({ config }: ParseResult<Config>): string[] =>
      [...config.pools.values()].map(
        ({ name, ranges: all }) => `${name} ${all.map(formatIpRange).join(" ")}`,
      );
    const running = parseConfig(next, before);
    expect(running.errors).toEqual([
      {
        isApplied: true,
        kind: "IPAddressPool",
        name: "b",
        path: "spec.addresses[0]",
        isConflict: true,
        message:
          'CIDR "10.0.0.64/26" overlaps with already defined CIDR "10.0.0.0/25" of pool "a", ' +
          "which keeps the common addresses. Keep each address in only one pool",
      },
    ]);
    expect(ranges(running)).toEqual(["a 10.0.0.0/25", "b 10.0.1.0/25"]);
    expect(parseConfig(next, running.config)).toEqual(running);
    expect(ranges(parseConfig(next))).toEqual(["a 10.0.0.0/26", "b 10.0.0.64/26 10.0.1.0/25"]);
  });

  test("is seen through the mapped form, and not between families", () => {
    expect(
      errorsOf([pool("p", { addresses: ["10.0.0.0/24", "::ffff:10.0.0.9/128"] })]),
    ).toHaveLength(1);
    expect(errorsOf([pool("p", { addresses: ["0.0.0.0/0", "::/0"] })])).toEqual([]);
  });

  test("leaves each address to the first pool that has it", () => {
    const entry = fc
      .tuple(fc.nat(40), fc.nat(12))
      .map(([start, length]) => [start, start + length] as const);
    fc.assert(
      fc.property(fc.array(entry, { minLength: 1, maxLength: 9 }), (entries) => {
        const { config, errors } = parseConfig({
          pools: entries.map(([first, last], index) =>
            pool(`p${index}`, { addresses: [`10.0.0.${first}-10.0.0.${last}`] }),
          ),
          l2Advertisements: [],
        });
        for (let last = 0; last <= 52; last++) {
          const owners = [...config.pools.values()].filter(({ ranges }) =>
            ranges.some((range) => rangeContains(range, parseIpAddress(`10.0.0.${last}`))),
          );
          expect(owners.map(({ name }) => name)).toEqual(
            entries
              .flatMap(([from, to], index) => (from <= last && last <= to ? [`p${index}`] : []))
              .slice(0, 1),
          );
        }
        expect(errors.map(({ name }) => name)).toEqual(
          entries.flatMap(([from, to], index) =>
            entries.slice(0, index).some(([first, last]) => first <= to && from <= last)
              ? [`p${index}`]
              : [],
          ),
        );
      }),
    );
  });
});

describe("an object with an error", () => {
  test("costs only itself, and what it was before stays in use until a restart", () => {
    const good = pool("good", { addresses: ["10.0.0.0/24"] });
    const ad = advertisement({}, "ad");
    const before = valid([good, pool("bad", { addresses: ["10.0.1.0/24"] })], [ad]);
    const next = {
      pools: [good, pool("bad", { addresses: ["10.0.1.0/24", "x"] })],
      l2Advertisements: [ad, advertisement({ interfaces: 1 }, "wrong")],
    };
    expect(parseConfig(next, before).config).toEqual(before);
    const fresh = parseConfig(next);
    expect(
      [...fresh.config.pools.values()].map(({ name, ranges }) => [name, ranges.length]),
    ).toEqual([
      ["bad", 0],
      ["good", 1],
    ]);
    expect(fresh.config.l2Advertisements).toEqual(before.l2Advertisements);
    expect(fresh.errors.map(({ name }) => name)).toEqual(["bad", "wrong"]);
  });
});

describe("the whole", () => {
  test("collects the errors of all objects, whatever their order", () => {
    const pools = [
      pool("z", { addresses: ["x", "y"] }),
      pool("a", { addresses: [] }),
      pool("m", { addresses: ["10.0.0.0/8"] }),
    ];
    const ads = [advertisement({ interfaces: {} }, "b"), advertisement({ nodeSelectors: 1 }, "a")];
    const errors = errorsOf(pools, ads);
    expect(errors.map(({ name, path }) => `${name} ${path}`)).toEqual([
      "a spec.addresses",
      "z spec.addresses[0]",
      "z spec.addresses[1]",
      "a spec.nodeSelectors",
      "b spec.interfaces",
    ]);
    expect(errorsOf(pools.toReversed(), ads.toReversed())).toEqual(errors);
  });

  test("gives pools in the order of their names", () => {
    expect([
      ...valid([
        pool("b", { addresses: ["10.0.0.0/30"] }),
        pool("a", { addresses: ["10.0.1.0/30"] }),
      ]).pools.keys(),
    ]).toEqual(["a", "b"]);
  });

  test("truncates a message that quotes megabytes", () => {
    expect(
      errorsOf([pool("p", { addresses: ["x".repeat(1_000_000)] })])[0]?.message.length,
    ).toBeLessThan(600);
  });

  test("answers any JSON with a config or with errors, never with an exception", () => {
    const fields = [
      "addresses",
      "autoAssign",
      "serviceAllocation",
      "namespaces",
      "serviceSelectors",
      "ipAddressPools",
      "ipAddressPoolSelectors",
      "nodeSelectors",
      "preferredNodeSelectors",
      "weight",
      "preference",
      "interfaces",
      "matchLabels",
      "matchExpressions",
      "key",
      "operator",
      "values",
      "__proto__",
      "constructor",
    ];
    const { json } = fc.letrec<{ json: unknown }>((tie) => ({
      json: fc.oneof(
        { maxDepth: 5 },
        fc.constantFrom<unknown>(
          null,
          true,
          1,
          -0.5,
          "",
          "10.0.0.0/24",
          "10.0.0.0-10.0.0.9",
          "In",
          "Exists",
          "a",
          "é",
          "x".repeat(70),
        ),
        fc.array(tie("json"), { maxLength: 4 }),
        fc
          .array(fc.tuple(fc.constantFrom(...fields), tie("json")), { maxLength: 6 })
          .map((entries) => Object.fromEntries(entries)),
      ),
    }));
    let invalid = 0;
    let total = 0;
    fc.assert(
      fc.property(json, json, (poolSpec, adSpec) => {
        const result = parseConfig({
          pools: [pool("p", poolSpec)],
          l2Advertisements: [advertisement(adSpec)],
        });
        total++;
        if (result.errors.length > 0) invalid++;
        for (const error of result.errors) expect(error.path).toMatch(/^spec/);
      }),
      { numRuns: 2_000 },
    );
    expect(invalid).toBeGreaterThan(total / 2);
  });
});
