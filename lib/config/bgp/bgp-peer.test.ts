import { describe, expect, test } from "vitest";
import type { CustomResource } from "../../kube/objects.ts";
import { parseIpAddress } from "../../net/ip-address.ts";
import { parseGoDuration } from "./bgp-peer.ts";
import { errorsOf, everywhere, object, valid, zone } from "./parse-bgp-fake.ts";
import { parseBgp } from "./parse-bgp.ts";

const base = { myASN: 64512, peerASN: 64513, peerAddress: "10.0.0.1" };
const peer = (spec: object, name = "x"): CustomResource => object({ ...base, ...spec }, name);

describe("a BGPPeer", () => {
  test("has defaults", () => {
    expect(valid({ peers: [peer({})] }).peers.get("x")).toEqual({
      name: "x",
      myAsn: 64512,
      peerAsn: 64513,
      localAsn: undefined,
      endpoint: { kind: "address", address: parseIpAddress("10.0.0.1") },
      port: 179,
      sourceAddress: undefined,
      routerId: undefined,
      holdTimeSeconds: 90,
      keepaliveTimeSeconds: 30,
      connectTimeSeconds: undefined,
      nodeSelectors: [],
      password: undefined,
      bfdProfile: undefined,
      gracefulRestart: undefined,
      ebgpMultiHop: false,
      vrf: undefined,
      dualStackAddressFamily: false,
    });
  });

  test("keeps what its author says", () => {
    const spec = {
      localASN: 65000,
      sourceAddress: "10.0.0.9",
      peerPort: 1790,
      holdTime: "1m30s",
      keepaliveTime: "10s",
      connectTime: "5s",
      routerID: "1.1.1.1",
      nodeSelectors: [zone("a")],
      passwordSecret: { name: "s" },
      bfdProfile: "fast",
      enableGracefulRestart: true,
      ebgpMultiHop: true,
      vrf: "red",
      disableMP: true,
      dualStackAddressFamily: true,
    };
    expect(
      valid({ peers: [peer(spec)], bfdProfiles: [object({}, "fast")] }).peers.get("x"),
    ).toMatchObject({
      localAsn: 65000,
      sourceAddress: parseIpAddress("10.0.0.9"),
      port: 1790,
      holdTimeSeconds: 90,
      keepaliveTimeSeconds: 10,
      connectTimeSeconds: 5,
      routerId: parseIpAddress("1.1.1.1"),
      nodeSelectors: [{ matchLabels: { zone: "a" } }],
      password: { kind: "secret", name: "s" },
      bfdProfile: "fast",
      gracefulRestart: true,
      ebgpMultiHop: true,
      vrf: "red",
      dualStackAddressFamily: true,
    });
  });

  test.each([
    [{ peerASN: undefined, dynamicASN: "external" }, { peerAsn: "external" }],
    [
      { peerASN: 0, dynamicASN: "internal", ebgpMultiHop: true },
      { peerAsn: "internal", ebgpMultiHop: true },
    ],
    [{ peerASN: 64512 }, { peerAsn: 64512 }],
    [
      { peerAddress: "", interface: "eth0.100" },
      { endpoint: { kind: "interface", name: "eth0.100" } },
    ],
    [
      { peerAddress: "fd00::1" },
      { endpoint: { kind: "address", address: parseIpAddress("fd00::1") } },
    ],
    [{ peerPort: 0 }, { port: 179 }],
    [{ password: "p", passwordSecret: {} }, { password: { kind: "text", text: "p" } }],
    [{ password: " p \r\n" }, { password: { kind: "text", text: " p " } }],
    [{ password: `${"x".repeat(80)}\n` }, { password: { kind: "text", text: "x".repeat(80) } }],
    [{ password: "\n" }, { password: undefined }],
    [{ holdTime: "9s" }, { holdTimeSeconds: 9, keepaliveTimeSeconds: 3 }],
    [{ keepaliveTime: "10s" }, { holdTimeSeconds: 30, keepaliveTimeSeconds: 10 }],
    [
      { holdTime: "3s", keepaliveTime: "3s" },
      { holdTimeSeconds: 3, keepaliveTimeSeconds: 3 },
    ],
    [
      { holdTime: "9s", keepaliveTime: "0s" },
      { holdTimeSeconds: 9, keepaliveTimeSeconds: 3 },
    ],
  ])("with %j is read as one means it", (spec, expected) => {
    expect(valid({ peers: [peer(spec)] }).peers.get("x")).toMatchObject(expected);
  });

  test.each([
    [{ myASN: undefined }, "spec.myASN", "missing local ASN"],
    [{ myASN: 0 }, "spec.myASN", "missing local ASN"],
    [{ myASN: 4294967296 }, "spec.myASN", "must be from 1 to 4294967295, not 4294967296"],
    [{ peerASN: undefined }, "spec.peerASN", "exactly one of peerASN and dynamicASN must be set"],
    [{ dynamicASN: "external" }, "spec.dynamicASN", "set either"],
    [
      { peerASN: undefined, dynamicASN: "both" },
      "spec.dynamicASN",
      'must be internal or external, not "both"',
    ],
    [{ localASN: -1 }, "spec.localASN", "must be from 1"],
    [{ peerASN: 64512, ebgpMultiHop: true }, "spec.ebgpMultiHop", "invalid for an iBGP peer"],
    [{ peerAddress: "10.0.0.300" }, "spec.peerAddress", 'invalid BGPPeer address "10.0.0.300"'],
    [{ peerAddress: "fe80::1%eth0" }, "spec.peerAddress", "invalid BGPPeer address"],
    [
      { peerAddress: undefined },
      "spec.peerAddress",
      "exactly one of peerAddress and interface must be set",
    ],
    [{ interface: "eth0" }, "spec.interface", "set either"],
    [
      { peerAddress: undefined, interface: "an-interface-too-long" },
      "spec.interface",
      "invalid interface",
    ],
    [{ vrf: "no spaces" }, "spec.vrf", "invalid VRF"],
    [{ sourceAddress: "here" }, "spec.sourceAddress", 'invalid source IP "here"'],
    [{ routerID: "fd00::1" }, "spec.routerID", "must be an IPv4 address"],
    [{ routerID: "0.0.0.0" }, "spec.routerID", "must be an IPv4 address other than 0.0.0.0"],
    [{ routerID: "7" }, "spec.routerID", 'invalid router ID "7"'],
    [{ peerPort: 65536 }, "spec.peerPort", "must be from 1 to 65535"],
    [{ holdTime: "2s" }, "spec.holdTime", "invalid hold time of 2 s"],
    [{ holdTime: "20h" }, "spec.holdTime", "invalid hold time of 72000 s"],
    [{ holdTime: "soon" }, "spec.holdTime", '"soon" is not a duration'],
    [{ holdTime: "-9s" }, "spec.holdTime", '"-9s" is not a duration'],
    [
      { holdTime: "9s", keepaliveTime: "10s" },
      "spec.keepaliveTime",
      "must not exceed the hold time of 9 s",
    ],
    [{ connectTime: "1500ms" }, "spec.connectTime", "invalid connect time"],
    [{ connectTime: "0s" }, "spec.connectTime", "invalid connect time"],
    [{ password: "p", passwordSecret: { name: "s" } }, "spec.passwordSecret", "set either"],
    [{ password: "x".repeat(81) }, "spec.password", "80 bytes"],
    [
      { nodeSelectors: [zone("a"), zone("a")] },
      "spec.nodeSelectors[1]",
      'duplicate definition of nodeSelectors "zone=a"',
    ],
    [
      { nodeSelectors: [{ matchExpressions: [{ key: "a", operator: "Is" }] }] },
      "spec.nodeSelectors[0].matchExpressions[0].operator",
      "not a valid label selector operator",
    ],
    [{ bfdProfile: "none" }, "spec.bfdProfile", 'unknown BFDProfile "none"'],
  ])("with %j is refused at %s: %s", (spec, path, message) => {
    expect(errorsOf({ peers: [peer(spec)] })).toEqual([
      { kind: "BGPPeer", name: "x", path, message: expect.stringContaining(message) },
    ]);
  });

  test.each([
    ["0s", undefined, 90, 30],
    [undefined, "0s", 90, 30],
    ["0s", "0s", 90, 30],
    ["0", "-0h0m", 90, 30],
    ["0s", "10s", 30, 10],
    [undefined, "300ms", 3, 1],
    ["0s", "300ms", 3, 1],
    ["0s", "900ms", 3, 1],
    [undefined, "900ms", 3, 1],
    ["900ms", undefined, 3, 1],
    ["900ms", "300ms", 3, 1],
    ["1ns", "0s", 3, 1],
    ["9s", "300ms", 9, 3],
  ])("keeps its hold timer with the times %s and %s", (holdTime, keepaliveTime, ...expected) => {
    const read = valid({ peers: [peer({ holdTime, keepaliveTime })] }).peers.get("x");
    expect([read?.holdTimeSeconds, read?.keepaliveTimeSeconds]).toEqual(expected);
  });

  test("may refer to a BFD profile that comes later", () => {
    expect(parseBgp({ peers: [peer({ bfdProfile: "none" })] }, []).errors).toEqual([]);
  });

  test("is in use without BFD while its profile has an error, also after a restart", () => {
    const { config } = parseBgp(
      {
        peers: [peer({ bfdProfile: "fast" })],
        bfdProfiles: [object({ receiveInterval: 1 }, "fast")],
      },
      [],
    );
    expect([[...config.peers.keys()], config.bfdProfiles.size]).toEqual([["x"], 0]);
    const former = valid({ peers: [peer({})] });
    expect(
      parseBgp({ peers: [peer({ bfdProfile: "none" })], bfdProfiles: [] }, [], former).config.peers,
    ).toEqual(former.peers);
  });

  test("is never quoted with its password", () => {
    expect(
      JSON.stringify(
        errorsOf({
          peers: [peer({ password: "hunter2".repeat(20), passwordSecret: { name: "s" } })],
        }),
      ),
    ).not.toContain("hunter2");
  });

  test.each([
    [[{}, {}], [], "address 10.0.0.1"],
    [[{ peerAddress: "fd00::1" }, { peerAddress: "FD00:0::1" }], [], "address fd00::1"],
    [
      [
        { peerAddress: "", interface: "eth0" },
        { peerAddress: "", interface: "eth0" },
      ],
      [],
      "interface eth0",
    ],
    [[{}, { nodeSelectors: [zone("a")] }], [{ zone: "a" }], "address 10.0.0.1"],
    [
      [
        { nodeSelectors: [zone("a"), zone("b")] },
        { nodeSelectors: [{ matchLabels: { disk: "ssd" } }] },
      ],
      [{ zone: "b", disk: "ssd" }],
      "address 10.0.0.1",
    ],
  ])("twice at one end on one node is refused: %j on nodes %j", (specs, nodes, what) => {
    const peers = specs.map((spec, index) => peer(spec, `p${index}`));
    expect(errorsOf({ peers }, nodes)).toEqual([
      expect.objectContaining({
        name: "p1",
        message: `BGPPeer "p0" already exists for ${what}, and both select the same node`,
      }),
    ]);
  });

  test("keeps its session if another one requests it too, even if its other fields change", () => {
    const first = valid({ peers: [peer({}, "a"), peer({ peerAddress: "10.0.0.2" }, "b")] });
    const wrong = peer({ peerAddress: "10.0.0.2", peerASN: 7 }, "a");
    const second = parseBgp(
      { peers: [wrong, peer({ peerAddress: "10.0.0.2" }, "b")] },
      everywhere,
      first,
    ).config;
    const { peers } = parseBgp(
      { peers: [wrong, peer({ peerAddress: "10.0.0.2", holdTime: "30s" }, "b")] },
      everywhere,
      second,
    ).config;
    expect([first.peers.get("a"), 30]).toEqual([peers.get("a"), peers.get("b")?.holdTimeSeconds]);
  });

  test("may share a node with every other while the nodes are not known", () => {
    const peers = ["a", "b"].map((name) => peer({ nodeSelectors: [zone(name)] }, name));
    expect(errorsOf({ peers }, "any")).toHaveLength(1);
    expect(
      errorsOf({ peers: [peer({}, "a"), peer({ peerAddress: "10.0.0.2" }, "b")] }, "any"),
    ).toEqual([]);
  });

  test.each([
    [
      [{ nodeSelectors: [zone("a")] }, { nodeSelectors: [zone("b")] }],
      [{ zone: "a" }, { zone: "b" }],
    ],
    [[{}, { nodeSelectors: [zone("c")] }], [{ zone: "a" }]],
    [[{}, { vrf: "red" }], [{}]],
    [[{}, { peerPort: 1179 }], [{}]],
    [[{ sourceAddress: "10.0.0.8" }, { sourceAddress: "10.0.0.9" }], [{}]],
    [[{ routerID: "1.1.1.1" }, { routerID: "2.2.2.2", myASN: 7, peerAddress: "10.0.0.2" }], [{}]],
  ])("may be a second one elsewhere: %j on nodes %j", (specs, nodes) => {
    expect(errorsOf({ peers: specs.map((spec, index) => peer(spec, `p${index}`)) }, nodes)).toEqual(
      [],
    );
  });
});

test.each([
  ["300ms", 300],
  ["1.5s", 1_500],
  ["1m30s", 90_000],
  ["-2h", -7_200_000],
  ["0", 0],
  ["10us", 0.01],
  [".5s", 500],
  ["5", undefined],
  ["s", undefined],
  ["", undefined],
  ["1d", undefined],
])("parseGoDuration(%j)", (text, expected) => {
  expect(parseGoDuration(text)).toBe(expected);
});
