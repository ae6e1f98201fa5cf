import { describe, expect, onTestFinished, test, vi } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { nodes, serviceCidrs } from "../../lib/kube/objects.ts";
import { type Kind, object, Cluster, types } from "./cluster-fake.ts";

const peer = (spec: object = {}): object => ({
  myASN: 64512,
  peerASN: 64513,
  peerAddress: "10.0.0.1",
  ...spec,
});
const pool = (...addresses: string[]): object => ({ addresses });

describe("each refusal names object and field", () => {
  test.each<[Kind, unknown, string]>([
    [
      "ipaddresspool",
      { addresses: [] },
      'IPAddressPool "new": spec.addresses: pool has no prefixes defined. ' +
        "Add a range, for example 192.168.1.240-192.168.1.250",
    ],
    [
      "ipaddresspool",
      pool("10.0.0.300/24"),
      'IPAddressPool "new": spec.addresses[0]: invalid CIDR "10.0.0.300/24"',
    ],
    [
      "ipaddresspool",
      pool("10.0.0.1\u201310.0.0.9"),
      'invalid IP range "10.0.0.1\\u201310.0.0.9" (it contains U+2013, an en dash instead of "-")',
    ],
    ["ipaddresspool", pool("10.0.0.1 - 10.0.0.9,"), '"10.0.0.9," (it ends with a comma)'],
    ["ipaddresspool", pool("10.0.0.0/24\u200b"), "U+200B, an invisible character"],
    ["bgppeer", peer({ peerAddress: "10.0.0.1 " }), "it ends with a space"],
    ["bgppeer", peer({ keepaliveTime: "3\u00a0s" }), "U+00A0, a no-break space"],
    ["bgpadvertisement", { communities: ["1:2,"] }, "it ends with a comma"],
    ["l2advertisement", { nodeSelectors: [{ matchLabels: { a: "b\u2011c" } }] }, "another dash"],
    ["ipaddresspool", pool("10.0.0.9-10.0.0.1"), "spec.addresses[0]: invalid IP range"],
    [
      "ipaddresspool",
      pool("10.0.0.0/24", "10.0.0.7-10.0.0.9"),
      'CIDR "10.0.0.7-10.0.0.9" overlaps with already defined CIDR "10.0.0.0/24" of the same pool',
    ],
    [
      "ipaddresspool",
      { ...pool("10.0.0.0/24"), serviceAllocation: { namespaces: ["a", "a"] } },
      'spec.serviceAllocation.namespaces[1]: duplicate definition of namespaces "a"',
    ],
    [
      "ipaddresspool",
      { ...pool("10.0.0.0/24"), serviceAllocation: { serviceSelectors: [{}, {}] } },
      "spec.serviceAllocation.serviceSelectors[1]: duplicate definition of serviceSelectors",
    ],
    [
      "l2advertisement",
      { ipAddressPools: ["a", "a"] },
      'L2Advertisement "new": spec.ipAddressPools[1]: duplicate definition of ipAddressPools "a"',
    ],
    [
      "l2advertisement",
      { nodeSelectors: [{ matchExpressions: [{ key: "a", operator: "In", values: ["b", "b"] }] }] },
      "duplicate definition of match expression value",
    ],
    [
      "l2advertisement",
      { nodeSelectors: [{ matchLabels: { "a/b/c": "d" } }] },
      "invalid label key",
    ],
    ["bgpadvertisement", { serviceSelectors: [{}], aggregationLength: 24 }, "mutually exclusive"],
    [
      "bgpadvertisement",
      { communities: ["1:99999"] },
      'spec.communities[0]: invalid community value: invalid section "99999"',
    ],
    ["bgpadvertisement", { peers: ["a", "a"] }, "duplicate definition of peers"],
    ["bgpadvertisement", { communities: ["a", "a"] }, "duplicate definition of community"],
    [
      "bgppeer",
      { peerASN: 1, peerAddress: "10.0.0.9" },
      'BGPPeer "new": spec.myASN: missing local ASN',
    ],
    ["bgppeer", peer({ dynamicASN: "internal" }), "set either peerASN or dynamicASN, not both"],
    [
      "bgppeer",
      peer({ peerASN: 64512, ebgpMultiHop: true }),
      "spec.ebgpMultiHop: invalid for an iBGP peer",
    ],
    ["bgppeer", peer({ interface: "eth0" }), "set either peerAddress or interface, not both"],
    [
      "bgppeer",
      peer({ peerAddress: "router" }),
      'spec.peerAddress: invalid BGPPeer address "router"',
    ],
    ["bgppeer", peer({ routerID: "x" }), 'invalid router ID "x"'],
    ["bgppeer", peer({ sourceAddress: "x" }), 'invalid source IP "x"'],
    ["bgppeer", peer({ holdTime: "2s" }), "invalid hold time of 2 s"],
    [
      "bgppeer",
      peer({ password: "p", passwordSecret: { name: "s" } }),
      "set either password or passwordSecret, not both",
    ],
    [
      "community",
      { communities: [{ name: "a", value: "1:2:3" }] },
      'Community "new": spec.communities[0].value: invalid community value: expected community',
    ],
    [
      "bfdprofile",
      { receiveInterval: 1 },
      'BFDProfile "new": spec.receiveInterval: must be from 10 to 60000, not 1',
    ],
  ])("%s %j", async (kind, spec, message) => {
    const answer = await new Cluster().create(kind, "new", spec);
    expect(answer).toMatchObject({
      allowed: false,
      status: { code: 403, reason: "Forbidden", message: expect.stringContaining(message) },
    });
  });

  test.each<[Kind, unknown, string]>([
    [
      "bgpadvertisement",
      { aggregationLength: 26, ipAddressPools: ["small"] },
      'BGPAdvertisement "new": spec.aggregationLength: invalid aggregation length 26: prefix ' +
        "28 in this pool is more specific than the aggregation length for addresses 172.16.1.0/28",
    ],
    [
      "bgpadvertisement",
      { localPref: 7, ipAddressPools: ["small"] },
      "spec.localPref: invalid local preference 7: " +
        'BGPAdvertisement "existing" gives 100 to the same prefixes',
    ],
    [
      "bgppeer",
      peer({ peerAddress: "10.0.0.7" }),
      'BGPPeer "existing" already exists for address 10.0.0.7, and both select the same node',
    ],
    [
      "community",
      { communities: [{ name: "taken", value: "1:2" }] },
      'duplicate definition of community "taken"',
    ],
    [
      "ipaddresspool",
      pool("172.16.1.0/24"),
      'IPAddressPool "new": spec.addresses[0]: ' +
        'CIDR "172.16.1.0/24" overlaps with already defined CIDR "172.16.1.0/28" of pool "small"',
    ],
    [
      "bgppeer",
      peer({ bfdProfile: "of-later" }),
      'BGPPeer "new": spec.bfdProfile: unknown BFDProfile "of-later"',
    ],
    [
      "bgpadvertisement",
      { communities: ["of-later"] },
      'spec.communities[0]: unknown community "of-later"',
    ],
  ])(
    "a conflict with others, which the next change may solve, is a warning: %s %j",
    async (kind, spec, message) => {
      const cluster = new Cluster()
        .has("ipaddresspool", "small", pool("172.16.1.0/28"))
        .node("n", {});
      cluster
        .has("bgpadvertisement", "existing", { localPref: 100 })
        .has("bgppeer", "existing", peer({ peerAddress: "10.0.0.7" }))
        .has("community", "existing", { communities: [{ name: "taken", value: "1:1" }] });
      expect(await cluster.create(kind, "new", spec)).toMatchObject({
        allowed: true,
        warnings: [expect.stringContaining(message)],
      });
    },
  );

  test.each<[Kind, unknown]>([
    ["ipaddresspool", pool("10.0.0.0/24", "fd00::/64")],
    ["l2advertisement", undefined],
    ["l2advertisement", { ipAddressPools: ["of-later"] }],
    [
      "bgpadvertisement",
      { communities: ["of-later"], peers: ["of-later"], ipAddressPools: ["of-later"] },
    ],
    [
      "bgppeer",
      peer({ bfdProfile: "of-later", passwordSecret: { name: "of-later" }, holdTime: "90s" }),
    ],
    [
      "bgppeer",
      {
        myASN: 1,
        dynamicASN: "external",
        interface: "eth0",
        localASN: 2,
        vrf: "red",
        connectTime: "5s",
        enableGracefulRestart: true,
        dualStackAddressFamily: true,
      },
    ],
    ["community", { communities: [{ name: "a", value: "large:1:2:3" }] }],
    ["bfdprofile", {}],
  ])("a valid resource is accepted: %s %j", async (kind, spec) => {
    expect(await new Cluster().create(kind, "new", spec)).toMatchObject({
      uid: "u-1",
      allowed: true,
    });
  });

  test.each(Object.keys(types) as Kind[])("%s belongs into Herald's namespace", async (kind) => {
    const cluster = new Cluster();
    const request = {
      operation: "CREATE",
      namespace: "default",
      name: "new",
      object: object("new", {}, { namespace: "default" }),
    };
    const answer = await cluster.sendReview(kind, request);
    expect(answer).toMatchObject({
      allowed: false,
      status: {
        message: expect.stringContaining("resource must be created in metallb-system namespace"),
      },
    });
    expect(
      await cluster.sendReview(kind, {
        ...request,
        operation: "UPDATE",
        oldObject: request.object,
      }),
      "what lies there already may be cleaned up",
    ).toMatchObject({ allowed: true });
    expect(
      await cluster.sendReview(kind, { operation: "DELETE", namespace: "default", name: "new" }),
    ).toMatchObject({ allowed: true });
  });

  test("a long list of errors is truncated", async () => {
    const answer = await new Cluster().create(
      "ipaddresspool",
      "new",
      pool(...Array.from({ length: 30 }, () => "x")),
    );
    expect(answer.status?.message).toMatch(/and 20 more$/);
  });
});

describe("only errors that a change introduces are rejected", () => {
  test("a pool that takes from another gets the warning, whichever was created first", async () => {
    const cluster = new Cluster().has("ipaddresspool", "m", pool("10.0.0.0/24"), {
      creationTimestamp: "2026-01-02T00:00:00Z",
    });
    const warnings = [
      expect.stringMatching(
        /^IPAddressPool "a": .* overlaps with already defined CIDR "10.0.0.0\/24" of pool "m"/,
      ),
    ];
    expect(await cluster.create("ipaddresspool", "a", pool("10.0.0.128/25"))).toMatchObject({
      allowed: true,
      warnings,
    });
    const from = pool("10.1.0.0/24");
    expect(
      (await cluster.update("ipaddresspool", "a", { from, to: pool("10.1.0.0/25") })).warnings,
    ).toBeUndefined();
    expect(
      await cluster.update("ipaddresspool", "a", {
        from,
        to: pool("10.0.0.0/25"),
        metadata: { creationTimestamp: "2026-01-01T00:00:00Z" },
      }),
    ).toMatchObject({ allowed: true, warnings });
  });

  test("what was wrong before elsewhere does not stand in the way", async () => {
    const cluster = new Cluster()
      .has("ipaddresspool", "b", pool("10.0.0.0/24"))
      .has("ipaddresspool", "c", pool("10.0.0.0/24"));
    expect(await cluster.create("ipaddresspool", "a", pool("10.9.0.0/24"))).toMatchObject({
      allowed: true,
    });
    expect(
      await cluster.update("ipaddresspool", "c", {
        from: pool("10.0.0.0/24"),
        to: pool("10.8.0.0/24"),
      }),
      "it fixes itself",
    ).toMatchObject({ allowed: true });
  });

  test("an invalid object may lose its finalizer, gain an annotation, and go", async () => {
    const cluster = new Cluster();
    expect(
      await cluster.update("ipaddresspool", "a", {
        from: pool("x"),
        to: pool("x"),
        metadata: { annotations: { a: "b" } },
      }),
    ).toMatchObject({ allowed: true });
    expect(
      await cluster.update("ipaddresspool", "a", {
        from: pool("x"),
        to: pool("y"),
        metadata: { deletionTimestamp: "2026-01-01T00:00:00Z" },
      }),
    ).toMatchObject({ allowed: true });
    expect(
      await cluster.update("ipaddresspool", "a", { from: pool("x"), to: pool("y") }),
      "but not be changed into another invalid one",
    ).toMatchObject({ allowed: false });
  });

  test("the labels of a pool count: an advertisement may select by them", async () => {
    const cluster = new Cluster().has("ipaddresspool", "p", pool("10.0.0.0/28"), {
      labels: { tier: "gold" },
    });
    const spec = {
      ipAddressPoolSelectors: [{ matchLabels: { tier: "gold" } }],
      aggregationLength: 24,
    };
    expect((await cluster.create("bgpadvertisement", "a", spec)).warnings).toHaveLength(1);
    expect(
      (
        await cluster.create("bgpadvertisement", "a", {
          ...spec,
          ipAddressPoolSelectors: [{ matchLabels: { tier: "silver" } }],
        })
      ).warnings,
    ).toBeUndefined();
  });
});

test("a pool inside of the cluster's own networks gets a warning", async () => {
  const cluster = new Cluster();
  cluster.client.put(nodes, {
    metadata: { name: "n1" },
    spec: { podCIDRs: ["10.244.1.0/24", "fd01:1::/64"] },
  });
  cluster.client.put(serviceCidrs, {
    metadata: { name: "kubernetes" },
    spec: { cidrs: ["10.96.0.0/12"] },
  });
  const warning = async (address: string): Promise<unknown> =>
    (await cluster.create("ipaddresspool", "new", pool("192.168.1.0/24", address))).warnings;
  expect(await warning("10.100.0.1-10.100.0.9")).toEqual([
    "The pool contains addresses of 10.96.0.0/12, which the cluster uses for cluster IPs. " +
      "Move the Services to a new pool of free LAN IPs with an advertisement, then remove this " +
      "range. If this CIDR covers your LAN, you need another Service CIDR.",
  ]);
  expect(await warning("fd01:1::/112")).toEqual([
    expect.stringMatching(/fd01:1::\/64, which the cluster uses for pods.* another pod CIDR/),
  ]);
  expect(await warning("10.244.2.0/24")).toBeUndefined();
});

test.each(["servicecidrs", "nodes"])(
  "a pool is accepted without the warning if Herald can't read %s",
  async (plural) => {
    const cluster = new Cluster();
    cluster.client.failNext({
      verb: "list",
      plural,
      error: new KubeError({ code: 403, reason: "Forbidden", message: "forbidden" }),
    });
    expect(await cluster.create("ipaddresspool", "new", pool("192.168.1.0/24"))).toMatchObject({
      allowed: true,
    });
  },
);

test("a pool is accepted without the warning if the list of nodes takes too long", async () => {
  vi.useFakeTimers();
  const cluster = new Cluster();
  vi.spyOn(cluster.client, "list").mockReturnValueOnce(new Promise(() => {}));
  const answer = cluster.create("ipaddresspool", "new", pool("192.168.1.0/24"));
  await vi.advanceTimersByTimeAsync(2_000);
  vi.useRealTimers();
  expect(await answer).toMatchObject({ allowed: true });
});

describe("a second peer at one address", () => {
  const zone = (name: string): object => ({ nodeSelectors: [{ matchLabels: { zone: name } }] });

  test("gets a warning on a shared node and none on others; nodes are read only then", async () => {
    const cluster = new Cluster()
      .node("n1", { zone: "a" })
      .node("n2", { zone: "b" })
      .has("bgppeer", "one", peer(zone("a")));
    const listed = (): number =>
      cluster.client.calls.filter(({ verb, plural }) => verb === "list" && plural === "nodes")
        .length;
    expect(
      await cluster.create("bgppeer", "two", peer({ ...zone("b"), peerAddress: "10.0.0.2" })),
    ).toMatchObject({ allowed: true });
    expect(listed()).toBe(0);
    expect(await cluster.create("bgppeer", "two", peer(zone("b")))).toMatchObject({
      allowed: true,
    });
    expect(listed()).toBe(1);
    cluster.node("n3", { zone: "b", rack: "1" });
    expect(
      await cluster.create(
        "bgppeer",
        "two",
        peer({ nodeSelectors: [{ matchLabels: { rack: "1" } }, { matchLabels: { zone: "a" } }] }),
      ),
    ).toMatchObject({
      allowed: true,
      warnings: [expect.stringContaining('BGPPeer "one" already exists for address 10.0.0.1')],
    });
  });
});

describe("deleting a BFDProfile", () => {
  const request = {
    operation: "DELETE",
    name: "fast",
    object: null,
    oldObject: object("fast", {}),
  };

  test("is refused while a peer uses it, and not for one that is on its way out", async () => {
    const cluster = new Cluster()
      .has("bgppeer", "p1", peer())
      .has("bgppeer", "p2", peer({ bfdProfile: "fast" }));
    expect(await cluster.sendReview("bfdprofile", request)).toMatchObject({
      allowed: false,
      status: {
        message:
          'failed to delete BFDProfile "fast", used by BGPPeer "p2". ' +
          "Remove spec.bfdProfile from that BGPPeer first",
      },
    });
    expect(await cluster.sendReview("bfdprofile", { ...request, name: "slow" })).toMatchObject({
      allowed: true,
    });
    cluster.has("bgppeer", "p2", peer({ bfdProfile: "fast" }), {
      deletionTimestamp: "2026-01-01T00:00:00Z",
    });
    expect(await cluster.sendReview("bfdprofile", request)).toMatchObject({ allowed: true });
  });

  test("takes the name from the object when many are deleted at once", async () => {
    const cluster = new Cluster().has("bgppeer", "p2", peer({ bfdProfile: "fast" }));
    expect(
      await cluster.sendReview("bfdprofile", {
        operation: "DELETE",
        oldObject: object("fast", {}),
      }),
    ).toMatchObject({ allowed: false });
  });
});

test("disableMP gets a warning, and the other checks still run", async () => {
  const cluster = new Cluster();
  expect(await cluster.create("bgppeer", "p", peer({ disableMP: true }))).toMatchObject({
    uid: "u-1",
    allowed: true,
    warnings: [expect.stringContaining("spec.disableMP is deprecated and has no effect")],
  });
  expect(
    await cluster.create("bgppeer", "p", peer({ disableMP: true, peerAddress: "x" })),
  ).toMatchObject({ allowed: false });
});

test("nothing is validated without the existing objects", async () => {
  const cluster = new Cluster();
  cluster.client.failNext({
    verb: "list",
    plural: "ipaddresspools",
    error: new KubeError({ code: 503, reason: "ServiceUnavailable", message: "away" }),
  });
  await expect(cluster.create("ipaddresspool", "p", pool("10.0.0.0/24"))).rejects.toThrow("away");
});

describe("concurrent reviews", () => {
  test("share their lists, and list only the kinds that can conflict", async () => {
    const cluster = new Cluster();
    const reviews = Array.from({ length: 100 }, (_, index) =>
      cluster.create("bgppeer", `p${index}`, peer({ peerAddress: `10.0.${index}.1` })),
    );
    expect((await Promise.all(reviews)).filter(({ allowed }) => allowed)).toHaveLength(100);
    expect(cluster.client.calls.map(({ plural }) => plural)).toEqual(["bgppeers", "bfdprofiles"]);
  });

  test.each(["succeeds", "fails"])("don't use an earlier list, which %s", async (outcome) => {
    const cluster = new Cluster();
    const slow = Promise.withResolvers<{ items: []; resourceVersion: string }>();
    // Make the first list request hang, which is the one for the pools.
    const list = vi.spyOn(cluster.client, "list").mockReturnValueOnce(slow.promise);
    const first = cluster.create("l2advertisement", "first", {}).catch(() => undefined);
    await expect.poll(() => list.mock.calls.length).toBeGreaterThan(0);
    cluster.has("ipaddresspool", "stored", pool("10.0.0.0/24"));
    const later: Promise<unknown>[] = [];
    for (const name of ["a", "b", "c"]) {
      later.push(cluster.create("ipaddresspool", name, pool("10.0.0.0/28")));
      await new Promise(setImmediate);
    }
    if (outcome === "fails") slow.reject(new Error("away"));
    else slow.resolve({ items: [], resourceVersion: "1" });
    await first;
    const overlapping = { warnings: [expect.stringContaining("overlaps")] };
    expect(await Promise.all(later)).toMatchObject(later.map(() => overlapping));
    expect(list.mock.calls.filter(([type]) => type === types.ipaddresspool)).toHaveLength(2);
  });

  test("don't wait forever for an earlier list that never ends", async () => {
    const cluster = new Cluster();
    const deadline = new AbortController();
    const timeout = vi.spyOn(AbortSignal, "timeout").mockReturnValueOnce(deadline.signal);
    onTestFinished(() => timeout.mockRestore());
    const list = vi
      .spyOn(cluster.client, "list")
      .mockImplementationOnce(
        (_type, options) =>
          new Promise((_resolve, reject) => options?.signal?.addEventListener("abort", reject)),
      );
    const first = cluster.create("l2advertisement", "first", {}).catch(() => undefined);
    await expect.poll(() => list.mock.calls.length).toBeGreaterThan(0);
    const later = cluster.create("ipaddresspool", "later", pool("10.0.0.0/28"));
    deadline.abort();
    await first;
    expect(await later).toMatchObject({ allowed: true });
  });
});
