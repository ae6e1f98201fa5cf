import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { CustomResource } from "../../kube/objects.ts";
import { parseIpRange } from "../../net/ip-address.ts";
import { FieldErrors } from "../field-errors.ts";
import { shortestPrefix } from "./bgp-advertisement.ts";
import { formatCommunity, readCommunityValue, type BgpCommunity } from "./community.ts";
import { errorsOf, everywhere, object, valid, zone } from "./parse-bgp-fake.ts";
import { parseBgp } from "./parse-bgp.ts";

function readCommunity(value: string): BgpCommunity {
  const community = readCommunityValue({
    value,
    path: "",
    errors: new FieldErrors({ kind: "Community", name: "" }),
  });
  expect.assert(community !== undefined);
  return community;
}

describe("a Community", () => {
  test.each(["0:0", "65535:65282", "large:1:2:3", "large:4294967295:0:4294967295"])(
    "may be %s",
    (text) => {
      expect(formatCommunity(readCommunity(text))).toBe(text);
    },
  );

  test("is read back as it was written, whatever its numbers", () => {
    const half = fc.nat(0xffff);
    const whole = fc.nat(0xffff_ffff);
    fc.assert(
      fc.property(half, half, (high, low) => {
        expect(readCommunity(`${high}:${low}`)).toStrictEqual({
          kind: "standard",
          numbers: [high, low],
        });
      }),
    );
    fc.assert(
      fc.property(whole, whole, whole, (a, b, c) => {
        expect(readCommunity(`large:${a}:${b}:${c}`)).toStrictEqual({
          kind: "large",
          numbers: [a, b, c],
        });
      }),
    );
  });

  test.each([
    ["65536:1", 'invalid community value: invalid section "65536" of community "65536:1"'],
    ["1:x", 'invalid section "x"'],
    ["1:", 'invalid section ""'],
    ["1:-1", 'invalid section "-1"'],
    ["1", "expected community to be of format"],
    ["1:2:3", "expected community to be of format"],
    ["large:1:2", "expected community to be of format"],
    ["large:1:2:4294967296", 'invalid section "4294967296"'],
  ])("is refused as %j: %s", (value, message) => {
    expect(errorsOf({ communities: [object({ communities: [{ name: "a", value }] })] })).toEqual([
      {
        kind: "Community",
        name: "x",
        path: "spec.communities[0].value",
        message: expect.stringContaining(message),
      },
    ]);
  });

  test("gives each name once, in all objects together", () => {
    const one = object({ communities: [{ name: "a", value: "1:1" }] }, "one");
    const two = object(
      {
        communities: [
          { name: "b", value: "1:2" },
          { name: "a", value: "1:1" },
        ],
      },
      "two",
    );
    expect(errorsOf({ communities: [two, one] })).toEqual([
      {
        kind: "Community",
        name: "two",
        path: "spec.communities",
        message: 'duplicate definition of community "a"',
      },
    ]);
    expect(
      errorsOf({
        communities: [object({ communities: [{ name: "", value: "1:1" }, 7, { value: "1:1" }] })],
      }).map(({ path }) => path),
    ).toEqual(["spec.communities[0].name", "spec.communities[1]", "spec.communities[2].name"]);
  });
});

describe("a BGPAdvertisement", () => {
  const pools = [
    object({ addresses: ["10.0.0.0/24", "10.1.0.0/28"] }, "v4", { tier: "gold" }),
    object({ addresses: ["fd00::/64"] }, "v6"),
  ];
  const ad = (spec: unknown, name = "x"): CustomResource => object(spec, name);

  test("has defaults, and reaches every pool", () => {
    expect(valid({ advertisements: [ad(undefined)], pools }).advertisements).toEqual([
      {
        name: "x",
        pools: ["v4", "v6"],
        peers: [],
        aggregationLength: { IPv4: 32, IPv6: 128 },
        localPref: 0,
        asPathPrepend: 0,
        communities: [],
        weightByPods: false,
        nodeSelectors: [],
        serviceSelectors: [],
      },
    ]);
  });

  test("keeps what its author says, with communities by value and by name", () => {
    const spec = {
      ipAddressPoolSelectors: [{ matchLabels: { tier: "gold" } }],
      aggregationLength: 28,
      localPref: 4294967295,
      asPathPrepend: 10,
      communities: ["noexport", "7:7", "large:1:2:3"],
      peers: ["b", "a"],
      nodeSelectors: [zone("a")],
    };
    const communities = [object({ communities: [{ name: "noexport", value: "65535:65281" }] })];
    expect(valid({ advertisements: [ad(spec)], pools, communities }).advertisements).toMatchObject([
      {
        pools: ["v4"],
        aggregationLength: { IPv4: 28, IPv6: 128 },
        localPref: 4294967295,
        asPathPrepend: 10,
        communities: ["65535:65281", "7:7", "large:1:2:3"].map(readCommunity),
        peers: ["b", "a"],
      },
    ]);
  });

  test.each([
    [
      { aggregationLength: 33 },
      "spec.aggregationLength",
      "invalid aggregation length 33: must be from 1 to 32",
    ],
    [{ aggregationLengthV6: 129 }, "spec.aggregationLengthV6", "invalid aggregation length 129"],
    [
      { aggregationLength: 26 },
      "spec.aggregationLength",
      "invalid aggregation length 26: prefix 28 in this pool is more specific than the " +
        "aggregation length for addresses 10.1.0.0/28",
    ],
    [
      { ipAddressPools: ["v6"], aggregationLengthV6: 63 },
      "spec.aggregationLengthV6",
      "prefix 64 in this pool",
    ],
    [
      { serviceSelectors: [{}], aggregationLength: 28 },
      "spec.aggregationLength",
      "mutually exclusive",
    ],
    [
      { serviceSelectors: [{}], aggregationLengthV6: 64 },
      "spec.aggregationLengthV6",
      "mutually exclusive",
    ],
    [{ localPref: -1 }, "spec.localPref", "invalid local preference -1"],
    [{ localPref: 4294967296 }, "spec.localPref", "invalid local preference 4294967296"],
    [
      { asPathPrepend: -1 },
      "spec.asPathPrepend",
      "invalid AS path prepend -1: must be from 0 to 10",
    ],
    [{ asPathPrepend: 11 }, "spec.asPathPrepend", "invalid AS path prepend 11"],
    [
      { communities: ["1:2", "1:2"] },
      "spec.communities[1]",
      'duplicate definition of community "1:2"',
    ],
    [{ communities: ["1:x"] }, "spec.communities[0]", 'invalid section "x"'],
    [{ communities: ["nobody"] }, "spec.communities[0]", 'unknown community "nobody"'],
    [
      { communities: Array.from({ length: 64 }, (_, low) => `1:${low}`) },
      "spec.communities",
      "at most 63",
    ],
    [
      { ipAddressPools: ["v4", "v4"] },
      "spec.ipAddressPools[1]",
      'duplicate definition of ipAddressPools "v4"',
    ],
    [{ peers: ["a", "a"] }, "spec.peers[1]", 'duplicate definition of peers "a"'],
    [{ nodeSelectors: [{}, {}] }, "spec.nodeSelectors[1]", "duplicate definition of nodeSelectors"],
    [
      { ipAddressPoolSelectors: [{ matchLabels: { "a b": "c" } }] },
      'spec.ipAddressPoolSelectors[0].matchLabels["a b"]',
      "invalid label key",
    ],
  ])("with %j is refused at %s: %s", (spec, path, message) => {
    expect(errorsOf({ advertisements: [ad(spec)], pools })).toEqual([
      { kind: "BGPAdvertisement", name: "x", path, message: expect.stringContaining(message) },
    ]);
  });

  test("may name a pool, a peer, and later a community that do not exist yet", () => {
    const advertisements = [
      ad({ ipAddressPools: ["none"], peers: ["none"], communities: ["nobody"] }),
    ];
    expect(valid({ advertisements }).advertisements).toMatchObject([
      { pools: [], peers: ["none"], communities: [] },
    ]);
  });

  test("agrees with the others on the LOCAL_PREF of a prefix", () => {
    const errors = errorsOf({
      advertisements: [ad({ localPref: 100 }, "a"), ad({ localPref: 200, peers: ["r"] }, "b")],
      pools,
    });
    expect(errors).toEqual([
      {
        kind: "BGPAdvertisement",
        name: "b",
        path: "spec.localPref",
        message:
          'invalid local preference 200: BGPAdvertisement "a" gives 100 to the same prefixes, ' +
          "peers and nodes",
      },
    ]);
  });

  test("that conflicts still announces its other pools after a restart", () => {
    const advertisements = [
      ad({ ipAddressPools: ["v4"], localPref: 100 }, "a"),
      ad({ ipAddressPools: ["v4", "v6"] }, "b"),
    ];
    const { config } = parseBgp({ advertisements, pools }, everywhere);
    expect(config.advertisements.map((each) => [each.name, each.pools])).toEqual([
      ["a", ["v4"]],
      ["b", ["v6"]],
    ]);
    expect(parseBgp({ advertisements, pools }, everywhere, config).config).toStrictEqual(config);
  });

  test("keeps its prefixes if another one contradicts it, also when its communities change", () => {
    const first = valid({
      advertisements: [ad({ ipAddressPools: ["v4"] }, "a"), ad({}, "b")],
      pools,
    });
    const wrong = ad({ ipAddressPools: ["v4"], localPref: 100, peers: ["r"] }, "a");
    const second = parseBgp(
      { advertisements: [wrong, ad({}, "b")], pools },
      everywhere,
      first,
    ).config;
    const { advertisements } = parseBgp(
      { advertisements: [wrong, ad({ communities: ["1:2"] }, "b")], pools },
      everywhere,
      second,
    ).config;
    expect(advertisements).toMatchObject([
      { localPref: 0, peers: [] },
      { pools: ["v4", "v6"], communities: [{ numbers: [1, 2] }] },
    ]);
  });

  test("agrees with the others on the AS_PATH of a prefix", () => {
    const errors = errorsOf({
      advertisements: [
        ad({}, "a"),
        ad({ asPathPrepend: 3 }, "b"),
        ad({ localPref: 1, asPathPrepend: 2 }, "c"),
      ],
      pools,
    });
    expect(errors.map(({ name, path, message }) => [name, path, message])).toEqual([
      [
        "b",
        "spec.asPathPrepend",
        'invalid AS path prepend 3: BGPAdvertisement "a" gives 0 to the same prefixes, ' +
          "peers and nodes",
      ],
      [
        "c",
        "spec.localPref",
        'invalid local preference 1: BGPAdvertisement "a" gives 0 to the same prefixes, ' +
          "peers and nodes",
      ],
      [
        "c",
        "spec.asPathPrepend",
        'invalid AS path prepend 2: BGPAdvertisement "a" gives 0 to the same prefixes, ' +
          "peers and nodes",
      ],
    ]);
  });

  test.each([
    [
      "peers are others",
      [
        { localPref: 1, peers: ["a"] },
        { localPref: 2, peers: ["b"] },
      ],
    ],
    [
      "pools are others",
      [
        { localPref: 1, ipAddressPools: ["v4"] },
        { localPref: 2, ipAddressPools: ["v6"] },
      ],
    ],
    [
      "nodes are others",
      [
        { localPref: 1, nodeSelectors: [zone("a")] },
        { localPref: 2, nodeSelectors: [zone("b")] },
      ],
    ],
    [
      "lengths differ",
      [
        { localPref: 1, ipAddressPools: ["v4"], aggregationLength: 28 },
        { localPref: 2, ipAddressPools: ["v4"] },
      ],
    ],
    ["one is for certain Services", [{ localPref: 1, serviceSelectors: [{}] }, { localPref: 2 }]],
    [
      "lengths differ, as for the local preference",
      [
        { asPathPrepend: 1, ipAddressPools: ["v4"], aggregationLength: 28 },
        { asPathPrepend: 2, ipAddressPools: ["v4"] },
      ],
    ],
    ["both say the same", [{ localPref: 1 }, { localPref: 1, peers: ["b"] }]],
  ])("need not agree when %s", (_why, specs) => {
    const advertisements = specs.map((spec, index) => ad(spec, `a${index}`));
    expect(errorsOf({ advertisements, pools }, [{ zone: "a" }, { zone: "b" }])).toEqual([]);
  });

  test.each([
    ["10.0.0.0/24", 24],
    ["10.0.0.0-10.0.0.10", 29],
    ["10.0.0.1-10.0.0.2", 32],
    ["10.0.0.255-10.0.1.255", 24],
    ["0.0.0.0/0", 0],
    ["fd00::/64", 64],
    ["::/0", 0],
    ["fd00::1-fd00::1", 128],
  ])("sees in %s a shortest prefix of %i", (entry, length) => {
    expect(shortestPrefix(parseIpRange(entry))).toBe(length);
  });
});

describe("a BFDProfile", () => {
  test("has defaults", () => {
    expect(valid({ bfdProfiles: [object(undefined)] }).bfdProfiles.get("x")).toEqual({
      name: "x",
      receiveIntervalMs: 300,
      transmitIntervalMs: 300,
      detectMultiplier: 3,
      echoMode: false,
      passiveMode: false,
      minimumTtl: 1,
    });
  });

  test.each([
    ["receiveInterval", 9, 60001],
    ["transmitInterval", 9, 60001],
    ["echoInterval", 9, 60001],
    ["detectMultiplier", 1, 256],
    ["minimumTtl", 0, 255],
  ])("bounds %s", (field, below, above) => {
    for (const value of [below, above]) {
      expect(errorsOf({ bfdProfiles: [object({ [field]: value })] })).toEqual([
        {
          kind: "BFDProfile",
          name: "x",
          path: `spec.${field}`,
          message: expect.stringContaining(`not ${value}`),
        },
      ]);
    }
    expect(
      errorsOf({
        bfdProfiles: [object({ [field]: below + 1 }), object({ [field]: above - 1 }, "y")],
      }),
    ).toEqual([]);
  });
});

test("never throws, whatever the resources contain", () => {
  const anything = fc.array(
    fc.record({ metadata: fc.record({ name: fc.string() }), spec: fc.jsonValue() }),
    { maxLength: 3 },
  );
  const spec = fc.dictionary(
    fc.constantFrom(
      "peerAddress",
      "myASN",
      "peerASN",
      "holdTime",
      "keepaliveTime",
      "communities",
      "aggregationLength",
      "addresses",
      "nodeSelectors",
      "localPref",
    ),
    fc.jsonValue(),
  );
  const likely = fc.array(fc.record({ metadata: fc.record({ name: fc.string() }), spec }), {
    maxLength: 3,
  });
  fc.assert(
    fc.property(fc.oneof(anything, likely), (objects) => {
      const resources = {
        peers: objects,
        advertisements: objects,
        communities: objects,
        bfdProfiles: objects,
        pools: objects,
      };
      const { config } = parseBgp(resources, everywhere);
      expect(parseBgp(resources, everywhere, config).config).toStrictEqual(config);
    }),
  );
});
