import { dump } from "js-yaml";
import { describe, expect, test } from "vitest";
import { LAST_APPLIED_SPEC } from "../../lib/config/annotations.ts";
import { ADDRESS_ASSIGNED } from "../../lib/config/service-conditions.ts";
import {
  l2Status,
  NOW,
  resource,
  service,
  speakerStatus,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { namespaces, type Service } from "../../lib/kube/objects.ts";
import { herald, type Result } from "../command-fake.ts";
import {
  CLUSTER,
  FOR_ALL_POOLS,
  IPS,
  judge,
  manifest,
  own,
  POOL,
  pool,
  run,
  stored,
  WITH_BGP,
} from "../simulate-change-fake.ts";

describe("simulate apply", () => {
  test.each<[string, object[], unknown[]]>([
    [
      "a split of a pool",
      [pool("upper", "10.0.0.128/25"), pool("pool", "10.0.0.0/25"), FOR_ALL_POOLS],
      [0],
    ],
    [
      "a split that the advertisement doesn't follow",
      [pool("upper", "10.0.0.128/25"), pool("pool", "10.0.0.0/25")],
      [1, "error db NoLongerAnnounced", "warning upper PoolNotAnnounced"],
    ],
    [
      "two new pools that overlap",
      [pool("red", "10.1.0.0/28"), pool("blue", "10.1.0.8/29"), FOR_ALL_POOLS],
      [1, "error blue Conflict"],
    ],
    ["a smaller pool", [pool("pool", "10.0.0.0/25")], [1, "error db ChangesAddress"]],
    [
      "an invalid pool, whose last version stays",
      [pool("pool", "10.0.0.300")],
      [1, "error pool Invalid"],
    ],
    ["a CIDR with host bits", [pool("pool", "10.0.0.240/24")], [0, "warning pool HostBits"]],
    [
      "a pool in another namespace",
      [{ ...pool("new", "10.1.0.0/28"), metadata: { name: "new" } }],
      [1, "error new WrongNamespace"],
    ],
    [
      "another Service with a VIP and its port in externalIPs",
      [manifest("rival", {}, { type: "ClusterIP", externalIPs: ["10.0.0.1"] })],
      [1, "error web ExternalIpConflict"],
    ],
    [
      "a misspelled preferred node",
      [manifest("web", { "metallb.io/preferred-node": "nod2" })],
      [0, "warning web UnknownPreferredNode"],
    ],
    [
      "a Service that fills a pool",
      [pool("one", "10.1.0.7/32"), FOR_ALL_POOLS, manifest("new", { [POOL]: "one" })],
      [0, "warning one PoolFull", "note new GetsAddress"],
    ],
    ["a new Service", [manifest("new")], [0, "note new GetsAddress"]],
    [
      "a mistyped annotation",
      [manifest("new", { "MetalLB.io/loadBalancerIPs": "10.0.0.9" })],
      [0, "warning new UnknownAnnotation", "note new GetsAddress"],
    ],
    [
      "a new Service that requests a used IP",
      [manifest("new", { [IPS]: "10.0.0.1" })],
      [1, "error new StaysPending"],
    ],
    [
      "a new Service in a pool without an advertisement",
      [pool("other", "10.1.0.0/28"), manifest("new", { [POOL]: "other" })],
      [1, "error new NotAnnounced", "warning other PoolNotAnnounced", "note new GetsAddress"],
    ],
    [
      "a request for a free IP",
      [manifest("web", { [IPS]: "10.0.0.9" })],
      [0, "note web ChangesAddress"],
    ],
    [
      "a request for a used IP",
      [manifest("web", { [IPS]: "10.0.0.200" })],
      [1, "error web RequestRefused"],
    ],
    [
      "a swap",
      [manifest("web", { [IPS]: "10.0.0.200" }), manifest("db", { [IPS]: "10.0.0.1" })],
      [0, "note db ChangesAddress", "note web ChangesAddress"],
    ],
    [
      "a Service that becomes a ClusterIP",
      [manifest("web", {}, { type: "ClusterIP" })],
      [0, "note web ReleasesAddress"],
    ],
    [
      "an unchanged manifest beside a smaller pool",
      [manifest("db"), pool("pool", "10.0.0.0/25")],
      [1, "error db ChangesAddress"],
    ],
  ])("%s", async (_, objects, expected) => {
    expect(await judge("apply -f file", objects)).toEqual(expected);
  });

  test("says what happens and why, but names no IP that Herald chooses", async () => {
    const deployment = { apiVersion: "apps/v1", kind: "Deployment" };
    const objects = [
      pool("pool", "10.0.0.0/25"),
      pool("other", "10.1.0.0/28"),
      manifest("new", { [POOL]: "other" }),
      deployment,
    ];
    const { out } = await run("apply -f file", objects);
    expect(out).toContain(
      "ERROR  Service default/db: ChangesAddress\n" +
        '  Would lose 10.0.0.200, and have a free IPv4 address from pool "other". ' +
        "10.0.0.200 isn't in any IPAddressPool.",
    );
    expect(out).toContain('No L2Advertisement or BGPAdvertisement includes pool "other"');
    expect(out).toContain("3 errors, 1 warning. Checked 3 objects against 3 Services. Skipped 1");
    expect(out).toMatch(/\nNot checked: .*firewall.*\n$/);
    expect(out).not.toMatch(/10\.1\.0\.|this command/);
  });

  test("the reason why a new Service isn't announced doesn't name its IP", async () => {
    const objects = [manifest("new"), own("BGPAdvertisement", "bgp", { peers: ["ruter"] })];
    const { out } = await run("apply -f file", objects, { ...WITH_BGP, l2Advertisements: [] });
    expect(out).toContain("No router gets a route to its new IP, because");
    expect(out).toContain("No router gets a route to 10.0.0.1, because");
  });

  test("the reason why a Service stays pending doesn't name the new IP of another", async () => {
    const sharing = { "metallb.io/allow-shared-ip": "key", [POOL]: "one" };
    const objects = [pool("one", "10.1.0.7/32"), manifest("a", sharing), manifest("b", sharing)];
    const { out } = await run("apply -f file", objects);
    expect(out).toContain("Port TCP/80 of an automatically chosen IP is used by default/a.");
    expect(out).not.toContain("10.1.0.7");
  });

  const KEY = { "metallb.io/allow-shared-ip": "key" };
  const HTTPS = { ports: [{ name: "http", port: 443, targetPort: 80 }] };
  test.each<[string, object, number]>([
    ["stays as it is", manifest("web", KEY), 0],
    ["drops its key too", manifest("web"), 2],
    ["takes its port", manifest("web", KEY, HTTPS), 2],
  ])("a Service gets a new sharing key, and the other on its IP %s", async (_, other, code) => {
    const db = stored("db", "10.0.0.1", KEY);
    const services = [stored("web", "10.0.0.1", KEY), { ...db, spec: { ...db.spec, ...HTTPS } }];
    const objects = [other, manifest("db", { "metallb.io/allow-shared-ip": "new" }, HTTPS)];
    expect(await judge("apply -f file", objects, { services })).toEqual([
      code,
      expect.stringMatching(code === 0 ? /^note db ChangesAddress/ : /^unknown .* ChangesAddress/),
    ]);
  });

  test("the broadcast address of a node's subnet is an error, also in a new pool", async () => {
    const interfaces = [{ name: "eth0", addresses: ["10.0.0.11/23"] }];
    const speakerStatuses = [speakerStatus("node1", { interfaces })];
    const objects = [pool("pool", "10.0.0.0/23"), manifest("web", { [IPS]: "10.0.1.255" })];
    expect(await judge("apply -f file", objects, { speakerStatuses })).toEqual([
      1,
      "error web BroadcastAddress",
      "note web ChangesAddress",
    ]);
  });

  test("an error of doctor is old by its object and its reason", async () => {
    const rival = (name: string): Service =>
      service(name, undefined, { type: "ClusterIP", externalIPs: ["10.0.0.1"] });
    const services = [stored("web", "10.0.0.1"), rival("first"), rival("second")];
    const repair = [manifest("first", {}, { type: "ClusterIP" })];
    expect(await judge("apply -f file", repair, { services })).toEqual([0]);
  });

  test("a Service that fails already gets an error only for a new reason", async () => {
    const stuck = stored("stuck", undefined, { [POOL]: "none" });
    const cluster = { services: [stored("web", "10.0.0.1"), stuck], l2Advertisements: [] };
    const stays = "warning stuck StaysPending";
    expect(await judge("apply -f file", [manifest("web")], cluster)).toEqual([0, stays]);
    const objects = [own("BGPAdvertisement", "bgp", {}), manifest("stuck", { [IPS]: "10.0.0.1" })];
    expect(await judge("apply -f file", objects, cluster)).toEqual([
      1,
      "error stuck StaysPending",
      "error web NotAnnounced",
    ]);
  });

  test("a misspelled peer is an error, also while layer 2 mode still serves", async () => {
    const misspelled = [own("BGPAdvertisement", "bgp", { peers: ["ruter"] })];
    for (const [l2Advertisements, reason] of [
      [[], "NoLongerAnnounced"],
      [[resource("all", {})], "LosesMode"],
    ] as const) {
      expect(await judge("apply -f file", misspelled, { ...WITH_BGP, l2Advertisements })).toEqual([
        1,
        `error db ${reason}`,
        `error web ${reason}`,
        "warning bgp UnknownName",
      ]);
    }
  });

  test("faults that exist already, and a swap that is under way, aren't the change's", async () => {
    const cluster = {
      pools: [
        resource("pool", { addresses: ["10.0.0.0/24"] }),
        resource("broken", { addresses: [] }),
      ],
      services: [
        stored("web", "10.0.0.1", { [IPS]: "10.0.0.200" }),
        stored("db", "10.0.0.200", { [IPS]: "10.0.0.1" }),
        stored("stuck", undefined, { [POOL]: "none" }),
      ],
    };
    expect(await judge("apply -f file", [FOR_ALL_POOLS], cluster)).toEqual([
      0,
      "warning broken Invalid",
      "warning stuck StaysPending",
    ]);
    expect((await run("apply -f file", [FOR_ALL_POOLS], cluster)).out).toContain(
      "the last valid version of IPAddressPool broken",
    );
  });

  test("a resource that applies despite its error has no last valid version", async () => {
    const pools = [
      resource("a", { addresses: ["10.0.0.0/25"] }),
      resource("b", { addresses: ["10.0.0.0/24"] }),
    ];
    const { out } = await run("apply -f file", [FOR_ALL_POOLS], { pools });
    expect(out).toContain("overlaps");
    expect(out).not.toContain("the last valid version of");
  });

  test("the end of an advertisement's last valid version can be harm", async () => {
    const invalid = { nodeSelectors: [{ matchExpressions: [{ key: "a", operator: "Is" }] }] };
    const cluster = {
      l2Advertisements: [resource("layer2", invalid)],
      l2Statuses: [l2Status("web", "node1")],
    };
    const harm = [1, "error web NoLongerAnnounced", "warning pool PoolNotAnnounced"];
    const forNoNode = { nodeSelectors: [{ matchLabels: { a: "b" } }] };
    const apply = (object: object): Promise<unknown[]> => judge("apply -f file", [object], cluster);
    expect(await judge("delete l2advertisement/layer2", [], cluster)).toEqual(harm);
    expect(await apply(own("L2Advertisement", "layer2", forNoNode))).toEqual([
      1,
      "error db NotAnnounced",
      "error web NoLongerAnnounced",
      "warning layer2 NoNodeSelected",
    ]);
    expect(await apply(FOR_ALL_POOLS)).toEqual([0]);
    expect(await apply(pool("new", "10.1.0.0/28"))).toEqual([0, "warning layer2 Invalid"]);
  });

  test("the repair of a pool during a grace period is no harm", async () => {
    const pools = [resource("pool", { addresses: ["10.0.0.0/25"] })];
    expect(await judge("apply -f file", [pool("pool", "10.0.0.0/24")], { pools })).toEqual([
      0,
      "note db GetsAddress",
    ]);
  });

  test("the return to an IP that a mistake has taken is no harm", async () => {
    const db = stored("db", "10.0.0.2");
    const message =
      '10.0.0.2 from pool "pool". The Service had 10.0.0.200 from pool "pool", ' +
      "and gets that back if a pool allows it.";
    const condition = {
      type: ADDRESS_ASSIGNED,
      reason: "Assigned",
      message,
      lastTransitionTime: NOW,
    };
    db.status = { ...db.status, conditions: [{ ...condition, status: "True" }] };
    const cluster = { services: [db], pools: [resource("pool", { addresses: ["10.0.0.0/25"] })] };
    const repair = [pool("pool", "10.0.0.0/24")];
    expect(await judge("apply -f file", repair, cluster)).toEqual([0, "note db GetsAddressBack"]);
  });

  test.each([
    [{}, "2999-01-01T00:00:00Z", '10.0.0.77 from pool "pool". It had that before.'],
    [{}, "2001-01-01T00:00:00Z", "a free IPv4 address"],
    [{ [POOL]: "pool" }, "2999-01-01T00:00:00Z", "a free IPv4 address"],
  ])(
    "a deleted Service with %j, remembered until %s, gets %s",
    async (request, until, expected) => {
      const rememberedAddresses = [{ service: "default/shop", addresses: ["10.0.0.77"], until }];
      const spec = { addresses: ["10.0.0.0/24"] };
      const pools = [{ ...resource("pool", spec), status: { rememberedAddresses } }];
      const { out } = await run("apply -f file", [manifest("shop", request)], { pools });
      expect(out.replaceAll(/\s+/g, " ")).toContain(`Would have ${expected}`);
    },
  );

  test("falling back to a younger replacement still changes a Service's IP", async () => {
    const db = stored("db", "10.0.0.2");
    const message =
      '10.0.0.2 from pool "pool". The Service had 10.9.0.1 from pool "pool", and gets that back ' +
      'if a pool allows it. It later had 10.0.0.2 from pool "pool". ' +
      'It later had 10.0.0.200 from pool "pool".';
    const condition = {
      type: ADDRESS_ASSIGNED,
      reason: "Assigned",
      message,
      lastTransitionTime: NOW,
    };
    db.status = { ...db.status, conditions: [{ ...condition, status: "True" }] };
    const typo = [pool("pool", "10.0.0.128/25")];
    expect(await judge("apply -f file", typo, { services: [db] })).toEqual([
      1,
      "error db ChangesAddress",
    ]);
  });

  test("a Service that requests its pool as before doesn't ask to move", async () => {
    const services = [stored("db", "10.0.0.200", { [POOL]: "pool" })];
    const split = [pool("upper", "10.0.0.128/25"), pool("pool", "10.0.0.0/25"), FOR_ALL_POOLS];
    expect(
      await judge("apply -f file", [...split, manifest("db", { [POOL]: "pool" })], { services }),
    ).toEqual([1, "error db ChangesAddress"]);
  });

  test("--prune judges a renaming as one change, and keeps the Helm value's pool", async () => {
    const ofHelm = resource("herald", { addresses: ["10.2.0.0/28"] });
    ofHelm.metadata.annotations = { [LAST_APPLIED_SPEC]: "{}" };
    const cluster = { pools: [resource("pool", { addresses: ["10.0.0.0/24"] }), ofHelm] };
    const renamed = [pool("lan", "10.0.0.0/24"), FOR_ALL_POOLS];
    expect(await judge("apply -f file", renamed, cluster)).toEqual([1, "error lan Conflict"]);
    const { code, out } = await run("apply -f file --prune -o json", renamed, cluster);
    expect([code, JSON.parse(out)]).toMatchObject([
      0,
      { safe: true, effects: [], deleted: ["IPAddressPool metallb-system/pool"] },
    ]);
  });

  test("lists as not checked only what concerns the change", async () => {
    const notChecked = async (words: string, objects: object[]): Promise<string[]> =>
      JSON.parse((await run(`${words} -o json`, objects)).out).notChecked;
    const accepts = "whether the API server accepts the change";
    expect(await notChecked("apply -f file", [FOR_ALL_POOLS, manifest("web")])).toEqual([accepts]);
    expect(await notChecked("apply -f file", [manifest("new")])).toEqual([
      accepts,
      "which pods the selector of default/new matches",
      "your routers and firewall",
    ]);
    expect((await run("delete svc/web")).out).not.toContain("Not checked");
  });

  test("says that the order decides which of two changed Services keeps their IP", async () => {
    const sharing = { "metallb.io/allow-shared-ip": "key" };
    const https = { ports: [{ port: 443 }] };
    const other = stored("b", "10.0.0.1", sharing);
    const cluster = {
      pools: [resource("pool", { addresses: ["10.0.0.1/32"] })],
      services: [stored("a", "10.0.0.1", sharing), { ...other, spec: { ...other.spec, ...https } }],
    };
    const objects = [manifest("a"), manifest("b", sharing)];
    const { out } = await run("apply -f file", objects, cluster);
    expect(out).toContain(": LosesAddress");
    expect(out).toMatch(/\nNot checked: .*the order in which the objects arrive/);
  });

  test("it needs the list of Namespaces only if a pool selects by their labels", async () => {
    const client = new FakeKubeClient();
    const list = client.list.bind(client);
    client.list = async (type, options) => {
      if (type.kind !== namespaces.kind || options?.fieldSelector !== undefined) {
        return list(type, options);
      }
      throw new KubeError({ code: 403, reason: "Forbidden", message: "can't list namespaces" });
    };
    const runWith = (spec: object): Promise<Result> =>
      herald("simulate apply -f -", CLUSTER, {
        client,
        files: { "-": dump(pool("new", "10.1.0.0/28", spec)) },
      });
    const serviceAllocation = { namespaceSelectors: [{ matchLabels: { team: "a" } }] };
    expect(await runWith({})).toMatchObject({ code: 0 });
    expect(await runWith({ serviceAllocation })).toMatchObject({
      code: 2,
      err: expect.stringContaining("can't list namespaces"),
    });
    expect(new Set(client.calls.map(({ verb }) => verb))).toEqual(new Set(["list"]));
  });
});

describe("simulate delete", () => {
  test.each<[string, Partial<Snapshot>, unknown[]]>([
    [
      "ipaddresspool/pool",
      {},
      [
        1,
        "error db LosesAddress",
        "error web LosesAddress",
        "warning layer2 UnknownName",
        "warning metallb-system NoPools",
      ],
    ],
    ["node/node2", {}, [1, "error db NoLongerAnnounced"]],
    [
      "L2Advertisement/layer2",
      {},
      [
        1,
        "error db NoLongerAnnounced",
        "error web NoLongerAnnounced",
        "warning pool PoolNotAnnounced",
      ],
    ],
    [
      "l2advertisements.metallb.io/layer2",
      WITH_BGP,
      [
        2,
        "unknown web Assumption",
        "unknown db Assumption",
        "warning db LosesMode",
        "warning web LosesMode",
      ],
    ],
    ["svc/web", {}, [0, "note web ReleasesAddress"]],
    [
      "ns/default svc/db",
      { namespaces: [{ metadata: { name: "default" } }] },
      [1, "error web LosesAddress", "note db ReleasesAddress"],
    ],
    ["-f file", {}, [0, "warning gone NotFound", "note web ReleasesAddress"]],
  ])("%s", async (words, cluster, expected) => {
    expect(await judge(`delete ${words}`, [manifest("web"), manifest("gone")], cluster)).toEqual(
      expected,
    );
  });
});

test.each([
  ["apply", "Name the manifests with -f"],
  ["apply -f file --prune", "Found no objects in file."],
  ["delete", "Name the objects"],
  ["delete pool", "Write KIND/NAME"],
  ["delete ipaddresspool/poll", "Can't find IPAddressPool metallb-system/poll."],
])("simulate %s has no result", async (words, message) => {
  expect(await run(words)).toEqual({ code: 2, out: "", err: expect.stringContaining(message) });
});
