import { describe, expect, test } from "vitest";
import { advertisement, errorsOf, pool, valid } from "./parse-config-fake.ts";

describe("an advertisement", () => {
  const pools = [
    pool("red", { addresses: ["10.0.0.0/24"] }, { color: "red" }),
    pool("blue", { addresses: ["10.0.1.0/24"] }, { color: "blue" }),
    pool("plain", { addresses: ["10.0.2.0/24"] }),
  ];
  test.each([
    [undefined, ["blue", "plain", "red"]],
    [{}, ["blue", "plain", "red"]],
    [{ ipAddressPools: [], ipAddressPoolSelectors: null }, ["blue", "plain", "red"]],
    [{ ipAddressPools: ["plain", "unknown"] }, ["plain"]],
    [{ ipAddressPools: ["unknown"] }, []],
    [{ ipAddressPoolSelectors: [{ matchLabels: { color: "green" } }] }, []],
    [
      { ipAddressPools: ["plain"], ipAddressPoolSelectors: [{ matchLabels: { color: "red" } }] },
      ["plain", "red"],
    ],
    [
      {
        ipAddressPools: ["red"],
        ipAddressPoolSelectors: [{ matchExpressions: [{ key: "color", operator: "Exists" }] }],
      },
      ["blue", "red"],
    ],
  ])("with spec %j reaches the pools %j", (spec, names) => {
    expect(valid(pools, [advertisement(spec)]).l2Advertisements[0]?.pools).toEqual(names);
  });

  test("keeps selectors, interfaces and preferences", () => {
    const selector = {
      matchLabels: { a: "b" },
      matchExpressions: [{ key: "c", operator: "In", values: ["d"] }],
    };
    expect(
      valid(pools, [
        advertisement({
          nodeSelectors: [selector],
          serviceSelectors: [{}],
          interfaces: ["eth1", "eth0", "eth1"],
          preferredNodeSelectors: [{ weight: 100, preference: selector }],
        }),
      ]).l2Advertisements[0],
    ).toMatchObject({
      name: "ad",
      nodeSelectors: [selector],
      serviceSelectors: [{ matchLabels: {}, matchExpressions: [] }],
      interfaces: ["eth1", "eth0"],
      preferredNodes: [{ weight: 100, preference: selector }],
    });
  });

  test.each([
    [
      { ipAddressPools: ["red", "red"] },
      "spec.ipAddressPools[1]",
      'duplicate definition of ipAddressPools "red"',
    ],
    [
      { nodeSelectors: [{ matchLabels: { a: "b" } }, {}, { matchLabels: { a: "b" } }] },
      "spec.nodeSelectors[2]",
      'duplicate definition of nodeSelectors "a=b"',
    ],
    [
      { ipAddressPoolSelectors: [{}, {}] },
      "spec.ipAddressPoolSelectors[1]",
      "duplicate definition of ipAddressPoolSelectors",
    ],
    [
      { preferredNodeSelectors: [{ weight: 0, preference: {} }] },
      "spec.preferredNodeSelectors[0].weight",
      "weight must be from 1 to 100, not 0",
    ],
    [
      { preferredNodeSelectors: [{ weight: 101, preference: {} }] },
      "spec.preferredNodeSelectors[0].weight",
      "weight must be from 1 to 100, not 101",
    ],
    [
      { preferredNodeSelectors: [{ preference: {} }] },
      "spec.preferredNodeSelectors[0].weight",
      "weight must be from 1 to 100",
    ],
    [
      { preferredNodeSelectors: [{ weight: 3 }] },
      "spec.preferredNodeSelectors[0].preference",
      "must be an object, not null",
    ],
    [{ interfaces: [3] }, "spec.interfaces[0]", "must be a string, not a number"],
    ["x", "spec", "must be an object, not a string"],
  ])("with spec %j has an error at %s", (spec, path, message) => {
    expect(errorsOf(pools, [advertisement(spec)])).toEqual([
      { kind: "L2Advertisement", name: "ad", path, message: expect.stringContaining(message) },
    ]);
  });
});
