import { describe, expect, test, vi } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { bgpPeers } from "../../lib/kube/objects.ts";
import { Cluster, type Kind, object } from "./cluster-fake.ts";

function cluster(): Cluster {
  return new Cluster()
    .has("ipaddresspool", "lan", { addresses: ["10.0.0.0/24"] })
    .has("bgppeer", "tor", { myASN: 1, peerASN: 2, peerAddress: "10.0.1.1" });
}

describe("a name that refers to nothing", () => {
  test.each<[Kind, object, string]>([
    [
      "l2advertisement",
      { ipAddressPools: ["lan", "lna"] },
      `spec.ipAddressPools: IPAddressPool "lna" doesn't exist yet.`,
    ],
    ["bgpadvertisement", { ipAddressPools: ["tor"] }, `IPAddressPool "tor" doesn't exist yet.`],
    ["bgpadvertisement", { peers: ["tor", "lan"] }, `spec.peers: BGPPeer "lan" doesn't exist yet.`],
    ["bgpadvertisement", { peers: ["ToR"] }, "Write the name in lowercase."],
    ["l2advertisement", { ipAddressPools: ["lan "] }, '"lan " (it ends with a space)'],
  ])("gets a warning, except in a dry run: %s %j", async (kind, spec, warning) => {
    const answer = { allowed: true, warnings: [expect.stringContaining(warning)] };
    expect(await cluster().create(kind, "x", spec)).toMatchObject(answer);
    expect(await cluster().update(kind, "x", { from: {}, to: spec })).toMatchObject(answer);
    const dryRun = { operation: "CREATE", dryRun: true, object: object("x", spec) };
    expect(await cluster().sendReview(kind, dryRun)).toEqual({ uid: "u-1", allowed: true });
  });

  test("isn't reported if the peers can't be listed", async () => {
    const failing = cluster();
    const list = failing.client.list.bind(failing.client);
    const error = new KubeError({ code: 500, reason: "InternalError", message: "broken" });
    vi.spyOn(failing.client, "list").mockImplementation((type, options) =>
      type.plural === bgpPeers.plural ? Promise.reject(error) : list(type, options),
    );
    const answer = await failing.create("bgpadvertisement", "x", { peers: ["tor"] });
    expect(answer).toEqual({ uid: "u-1", allowed: true });
  });

  test("is one of at most ten warnings", async () => {
    const peers = Array.from({ length: 100 }, (_, index) => `p${index}`);
    expect((await cluster().create("bgpadvertisement", "x", { peers })).warnings).toHaveLength(10);
  });
});

describe("a pool", () => {
  test.each([
    ["172.20.201.240/24", "172.20.201.0-172.20.201.255. Write 172.20.201.0/24 if"],
    [" FD00::10/120", "fd00::-fd00::ff. Write fd00::/120 if"],
    ["::ffff:10.1.0.9/125", "10.1.0.8-10.1.0.15. Write 10.1.0.8/29 if"],
  ])("with host bits in %s gets a warning with the real range", async (entry, range) => {
    expect(await cluster().create("ipaddresspool", "x", { addresses: [entry] })).toMatchObject({
      allowed: true,
      warnings: [expect.stringContaining(`has host bits, so it means all of ${range}`)],
    });
  });

  test("without host bits gets none", async () => {
    const addresses = ["10.1.0.0/24", "10.2.0.7/32", "10.3.0.7", "10.4.0.7-10.4.0.9", "fd00::/64"];
    const answer = await cluster().create("ipaddresspool", "x", { addresses });
    expect(answer).toEqual({ uid: "u-1", allowed: true });
  });
});

test.each<[Kind, object, string]>([
  ["l2advertisement", { interfaces: ["eth0", "eth1,"] }, '"eth1," (it ends with a comma)'],
  [
    "ipaddresspool",
    { addresses: ["10.1.0.0/24"], serviceAllocation: { namespaces: ["a\u2013b"] } },
    "U+2013, an en dash",
  ],
])("a mistyped name in a %s gets a warning", async (kind, spec, warning) => {
  expect(await cluster().create(kind, "x", spec)).toMatchObject({
    allowed: true,
    warnings: [expect.stringContaining(warning)],
  });
});
