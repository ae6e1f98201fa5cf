/**
 * Tests each kind of BGP session with one FRR router: with a password, over IPv6, iBGP, and
 * unnumbered.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { afterAll, beforeAll, onTestFinished, test } from "vitest";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { pause } from "../../../lab/poll.ts";
import { nodeNamed, pool } from "../../../lab/resources.ts";
import { clear } from "../describe-on-lab.ts";
import { app } from "../walkthrough/manifests.ts";
import { patch, replaceSpeaker, sessions } from "./resources.ts";
import { Bird, Frr } from "./routers.ts";

const IPV4 = "192.168.10.1";
const IPV6 = "fd00:10::1";

/** The node's end of the cable. Node.js refuses a link-local address with this name as its zone. */
const UPLINK = "to_tor";

const ROUTER = `interface cable
 ipv6 nd ra-lifetime 0
 ipv6 nd ra-hop-limit 0
exit
router bgp 64513
 no bgp ebgp-requires-policy
 neighbor 172.20.0.11 remote-as 64512
 neighbor 172.20.0.11 password s3cret
 neighbor 172.20.0.11 ttl-security hops 1
 neighbor fd00:20::12 remote-as 64512
 neighbor 172.20.0.13 remote-as 64513
 neighbor 172.20.0.13 extended-optional-parameters
 neighbor cable interface remote-as external
 neighbor cable password c4ble
 neighbor cable bfd
 address-family ipv6 unicast
  neighbor fd00:20::12 activate
  neighbor cable activate
 exit-address-family
exit
`;

/**
 * FRR commands that turn on BFD for node3's iBGP session. They aren't part of `ROUTER`, because FRR
 * 10.3 would refuse the node until its BGPPeer has a BFDProfile.
 */
const INTERNAL_BFD = ["router bgp 64513", "neighbor 172.20.0.13 bfd"];

/**
 * BIRD's configuration for a multihop session with BFD. BIRD sends its multihop BFD packets with a
 * TTL of 64, which the speaker must accept.
 */
const MULTIHOP_ROUTER = `protocol device {}
protocol bfd {}
protocol bgp {
  local 172.20.0.200 as 64513;
  neighbor 172.20.0.13 as 64512;
  multihop;
  bfd on;
  error wait time 1, 5;
  ipv4 { import all; export none; };
}
`;

/**
 * A BIRD on node2, with the node's address as its router ID. It waits for iBGP sessions from the
 * speaker, and for a session that the host `backend` opens, as a CNI plugin does.
 */
const ON_NODE = `router id 172.20.0.12;
protocol device {}
template bgp waiting { local as 64512; passive on; ipv4 { import all; export none; }; }
protocol bgp loopback from waiting { neighbor 127.0.0.1 as 64512; }
protocol bgp own from waiting { neighbor 172.20.0.12 as 64512; }
protocol bgp cni from waiting { neighbor 172.20.0.200 as 64513; }
`;

/** A BIRD on the host `backend` that has a session with node2. */
function routerOfNode2(port: number, option: string): string {
  return `protocol device {}
protocol bgp {
  local 172.20.0.200 port ${port} as 64513;
  neighbor 172.20.0.12 as 64512;
  ${option};
  ipv4 { import all; export none; };
}
`;
}

function peer(name: string, node: string, spec: object): string {
  return JSON.stringify({
    apiVersion: "metallb.io/v1beta2",
    kind: "BGPPeer",
    metadata: { name, namespace: "metallb-system" },
    spec: { myASN: 64512, peerASN: 64513, nodeSelectors: [nodeNamed(node)], ...spec },
  });
}

const PEERS = [
  peer("password", "node1", {
    peerAddress: "172.20.0.100",
    passwordSecret: { name: "password" },
    holdTime: "30s",
  }),
  peer("ipv6", "node2", {
    peerAddress: "fd00:20::100",
    dualStackAddressFamily: true,
    bfdProfile: "calm",
  }),
  peer("internal", "node3", { peerAddress: "172.20.0.100", myASN: 64513 }),
  peer("unnumbered", "node1", {
    interface: UPLINK,
    peerASN: undefined,
    dynamicASN: "external",
    password: "c4ble",
    bfdProfile: "calm",
  }),
];
const PASSWORD = {
  apiVersion: "v1",
  kind: "Secret",
  type: "kubernetes.io/basic-auth",
  metadata: { name: "password", namespace: "metallb-system" },
  stringData: { username: "unused", password: "s3cret" },
};
/** A BFDProfile with intervals so long that a busy machine doesn't look like a failure. */
const CALM = {
  apiVersion: "metallb.io/v1beta1",
  kind: "BFDProfile",
  metadata: { name: "calm", namespace: "metallb-system" },
  spec: { receiveInterval: 1000, transmitInterval: 1000 },
};
const ADVERTISEMENT = {
  apiVersion: "metallb.io/v1beta1",
  kind: "BGPAdvertisement",
  metadata: { name: "all", namespace: "metallb-system" },
  spec: { communities: ["64512:7", "large:64512:1:2"], localPref: 200 },
};

interface Path {
  readonly peer: { readonly peerId: string };
  readonly locPrf?: number;
  readonly aspath: { readonly string: string };
  readonly community?: { readonly string: string };
  readonly largeCommunity?: { readonly string: string };
}

/**
 * Declares the tests of each kind of BGP session, in the caller's lab. They leave the lab as they
 * found it.
 */
export function testSessionKinds(lab: () => Lab): void {
  let frr: Frr;

  beforeAll(async () => {
    const router = lab().namespace(CLIENT);
    const node = lab().namespace("node1");
    for (const command of [
      `-n ${router} link add cable type veth peer name ${UPLINK} netns ${node}`,
      `-n ${router} link set cable up`,
      `-n ${node} link set ${UPLINK} up`,
      // Give node3 a second IPv6 address, as OVN-Kubernetes does. The kernel lists this newest
      // address first, but it must not become the next hop.
      `-n ${lab().namespace("node3")} address add fd69::2/112 dev eth0`,
    ]) {
      execFileSync("ip", command.split(" "));
    }
    frr = new Frr(lab(), CLIENT);
    await frr.start(ROUTER);
    const web = app({ name: "kinds", serviceSpec: ["ipFamilyPolicy: RequireDualStack"] });
    const objects = [PASSWORD, ADVERTISEMENT, CALM].map((each) => JSON.stringify(each));
    await lab().apply(
      pool("routed", [`${IPV4}/32`, `${IPV6}/128`]) + [...objects, ...PEERS, web].join("\n---\n"),
    );
  });
  afterAll(async () => {
    const kinds = "bgppeers,bgpadvertisements,bfdprofiles";
    await lab().kubectl(["delete", kinds, "--all", "-n", "metallb-system"]);
    await frr?.stop();
    await clear(lab());
    await lab().exec("node1", ["ip", "link", "delete", UPLINK]);
    await lab().exec("node3", ["ip", "address", "delete", "fd69::2/112", "dev", "eth0"]);
  });

  test("come up, with the attributes of the advertisement", async () => {
    const paths = await eventually(
      async () => {
        const { paths: found } = JSON.parse(await frr.show(`bgp ipv4 unicast ${IPV4}/32 json`)) as {
          paths: Path[];
        };
        assert.deepEqual(
          found.map(({ peer: { peerId } }) => peerId.replace(/^fe80:.*/, "link-local")).sort(),
          ["172.20.0.11", "172.20.0.13", "fd00:20::12", "link-local"],
        );
        return found;
      },
      { ...WITHIN, what: "the IPv4 route from each session" },
    );
    for (const path of paths) {
      const isInternal = path.peer.peerId === "172.20.0.13";
      assert.equal(path.aspath.string, isInternal ? "Local" : "64512");
      assert.equal(path.locPrf, isInternal ? 200 : undefined);
      assert.equal(path.community?.string, "64512:7");
      assert.equal(path.largeCommunity?.string, "64512:1:2");
    }
    await eventually(
      async () => {
        const { paths: found } = JSON.parse(
          await frr.show(`bgp ipv6 unicast ${IPV6}/128 json`),
        ) as { paths: Path[] };
        assert.equal(found.length, 2);
      },
      { ...WITHIN, what: "the IPv6 route from two sessions" },
    );
    for (const address of [IPV4, `[${IPV6}]`]) {
      await eventually(
        async () => assert.match((await lab().curl(CLIENT, `http://${address}`)).pod, /^kinds-/),
        { ...WITHIN, what: `an answer at ${address}` },
      );
    }
  });

  test("BFD watches a router without an address", async () => {
    await eventually(
      async () => {
        const text = await lab().kubectl([
          "get",
          "bgpsessionstates",
          "-n",
          "metallb-system",
          "-o",
          "jsonpath={range .items[*]}" +
            `{.status.peer} {.status.bfdStatus} {.status.lastError}{"\\n"}{end}`,
        ]);
        assert.match(text, /^to_tor Up $/m);
        // FRR has no BFD for this neighbor.
        assert.match(text, /^fd00:20::100 Down The router doesn't answer BFD packets, /m);
      },
      { ...WITHIN, what: "a BFD session over the cable, and a warning about the other one" },
    );
    assert.match(await frr.show("bfd peers brief"), /fe80::\S+\s+fe80::\S+\s+up/);
  });

  test("the session state reports an address family that the router rejects", async () => {
    await patch(lab(), "bgppeer/internal", { spec: { dualStackAddressFamily: true } });
    await expectSession(
      "node3",
      true,
      "The router doesn't accept IPv6 routes. Activate this address family for the neighbor.",
    );
  });

  test("IPv6 routes over an IPv4 session have the InternalIP as their next hop", async () => {
    await patch(lab(), "bgppeer/internal", { spec: { dualStackAddressFamily: true } });
    const family = ["configure terminal", "router bgp 64513", "address-family ipv6 unicast"];
    await frr.run(...family, "neighbor 172.20.0.13 activate");
    await eventually(
      async () => {
        assert.match(await frr.show(`bgp ipv6 unicast ${IPV6}/128`), /fd00:20::13 from /);
        const found = (await sessions(lab())).find(({ node }) => node === "node3");
        assert.deepEqual(
          found?.addressFamilies.map(({ nextHop }) => nextHop),
          ["172.20.0.13", "fd00:20::13"],
        );
      },
      { ...WITHIN, what: "the next hop of node3" },
    );
  });

  test("the session state reports a router too far away for its TTL security", async () => {
    // Lower the TTL of node1's BGP packets, as routers on the path would. Changing the router ID
    // then makes the node connect again.
    for (const command of [
      "add table ip distance",
      "add chain ip distance out { type filter hook output priority mangle; }",
      "add rule ip distance out tcp dport 179 ip ttl set 64",
      // FRR checks the TTL only after it has accepted the connection, and then sends its OPEN. So
      // drop the node's data until then.
      "add rule ip distance out tcp dport 179 tcp flags psh ct reply packets < 2 drop",
    ]) {
      await nft(command);
    }
    onTestFinished(() => nft("delete table ip distance"));
    await patch(lab(), "bgppeer/password", { spec: { routerID: "10.0.0.1" } });
    await expectSession(
      "node1",
      false,
      "The router doesn't receive this node's messages. Check its TTL security.",
    );
    await nft("flush table ip distance");
    await expectSession("node1", true, "");
  });

  test("the session state and doctor report a router without this neighbor", async () => {
    // The router knows node2 only by its IPv6 address.
    await lab().apply(peer("stranger", "node2", { peerAddress: "172.20.0.100" }));
    onTestFinished(() => deletePeers("stranger"));
    const error =
      "The connection ended before the router started a session. " +
      "Check that the router has this node as a neighbor, and isn't pausing after an error. " +
      "If it waits for BFD, the BGPPeer needs a bfdProfile.";
    await expectSession("node2", false, error);
    const { stdout } = await lab().herald(["doctor"]);
    assert.ok(stdout.replaceAll(/\s+/g, " ").includes(error), stdout);
  });

  test("a router on the node gets the routes, and so does a second daemon elsewhere", async () => {
    const onNode = new Bird(lab(), "node2");
    const first = new Bird(lab(), BACKEND_HOST, "first");
    const second = new Bird(lab(), BACKEND_HOST, "second");
    for (const bird of [onNode, first, second]) onTestFinished(() => bird.stop());
    await onNode.start(ON_NODE);
    await first.start(routerOfNode2(179, "connect delay time 1"));
    await second.start(routerOfNode2(1179, "passive on"));
    const expectEstablished = async (name: string): Promise<void> =>
      assert.match(await onNode.show(`protocols ${name}`), /Established/);
    await eventually(() => expectEstablished("cni"), { ...WITHIN, what: "the CNI's session" });

    onTestFinished(() => deletePeers("loopback", "own", "second"));
    const peers = [
      peer("loopback", "node2", { peerAddress: "127.0.0.1", peerASN: 64512 }),
      peer("own", "node2", { peerAddress: "172.20.0.12", peerASN: 64512 }),
      peer("second", "node2", { peerAddress: "172.20.0.200", peerPort: 1179 }),
    ];
    await lab().apply(peers.join("\n---\n"));
    await eventually(
      async () => {
        for (const name of ["loopback", "own"]) {
          assert.match(await onNode.show(`route protocol ${name}`), /192\.168\.10\.1\/32/);
        }
        assert.match(await second.show("route"), /192\.168\.10\.1\/32/);
      },
      { ...WITHIN, what: "the route from each new session" },
    );
    await expectEstablished("cni");
  });

  test("a new password only concerns the sessions that use it", async () => {
    const others = async (): Promise<string[]> =>
      (await sessions(lab()))
        .filter(({ node, peer: router }) => node !== "node1" || router === UPLINK)
        .map(({ node, bgpStatus, since }) => `${node} ${bgpStatus} ${since}`)
        .sort();
    const before = await others();
    assert.equal(before.filter((each) => each.includes("Established")).length, 3);
    await patch(lab(), "secret/password", { stringData: { password: "wrong" } });
    await expectSession(
      "node1",
      false,
      "No answer. Check the address, the password, and the TTL security of the router.",
    );
    await patch(lab(), "secret/password", { stringData: { password: "s3cret" } });
    await expectSession("node1", true, "");
    assert.deepEqual(await others(), before);
  });

  test("routers have the hold time and passive BFD after an edit and after restarts", async () => {
    const bird = new Bird(lab(), BACKEND_HOST, "multihop");
    onTestFinished(() => bird.stop());
    await bird.start(MULTIHOP_ROUTER);
    const spec = { holdTime: "12s", bfdProfile: "calm" };
    const profile = {
      passiveMode: true,
      detectMultiplier: 4,
      transmitInterval: 700,
      receiveInterval: 800,
    };
    await frr.run("configure terminal", ...INTERNAL_BFD);
    await patch(lab(), "bfdprofile/calm", { spec: profile });
    await patch(lab(), "bgppeer/internal", { spec });
    await lab().apply(
      peer("multihop", "node3", { ...spec, peerAddress: "172.20.0.200", ebgpMultiHop: true }),
    );

    const discriminators = new Set<string>();
    const expectSettings = async (): Promise<void> => {
      const all = JSON.parse(await frr.show("bfd peers json")) as Record<string, unknown>[];
      const bfd = all.find((each) => each["peer"] === "172.20.0.13") ?? {};
      assert.partialDeepStrictEqual(bfd, {
        status: "up",
        "remote-detect-multiplier": 4,
        "remote-transmit-interval": 700,
        "remote-receive-interval": 800,
      });
      const pair = JSON.stringify([bfd["id"], bfd["remote-id"]]);
      assert.ok(!discriminators.has(pair), "FRR still shows the former BFD session");
      assert.match(
        await frr.show("bgp neighbors 172.20.0.13"),
        /= Established[^]*Hold time is 12\b/,
      );
      // The last two columns of BIRD's table are the transmit interval and the detection time, in
      // seconds.
      assert.match(await bird.show("bfd sessions"), / Up .* 0\.800 +2\.800/);
      assert.match(await bird.show("protocols all"), /Hold timer: .*\/12$/m);
      assert.match(await frr.show(`bgp ipv4 unicast ${IPV4}/32`), /from 172\.20\.0\.13/);
      const state = { node: "node3", bfdStatus: "Up", holdTimeSeconds: 12 };
      assert.partialDeepStrictEqual(await sessions(lab()), [state, state]);
      discriminators.add(pair);
    };
    await eventually(expectSettings, { ...WITHIN, what: "the settings after the edit" });
    await replaceSpeaker(lab(), "node3");
    await eventually(expectSettings, { ...WITHIN, what: "the settings after an upgrade" });
    await lab().crashSpeaker("node3");
    await eventually(expectSettings, { ...WITHIN, what: "the settings after a crash" });
    await Promise.all([frr.stop(), bird.stop()]);
    const withBfd = [ROUTER, ...INTERNAL_BFD, "exit", ""].join("\n");
    await Promise.all([frr.start(withBfd), bird.start(MULTIHOP_ROUTER)]);
    await eventually(expectSettings, {
      ...WITHIN,
      what: "the settings after the routers' restart",
    });
  });

  test("without BFD, a rolling update takes no route from any kind of session", async () => {
    const withoutBfd = ["no neighbor cable bfd", "no neighbor 172.20.0.13 bfd"];
    await frr.run("configure terminal", "router bgp 64513", ...withoutBfd);
    await deletePeers("multihop");
    for (const name of ["ipv6", "internal", "unnumbered"]) {
      await patch(lab(), `bgppeer/${name}`, { spec: { bfdProfile: null } });
    }
    const expectPaths = async (): Promise<void> => {
      for (const [route, count] of [
        [`ipv4 unicast ${IPV4}/32`, 4],
        [`ipv6 unicast ${IPV6}/128`, 2],
      ]) {
        const { paths = [] } = JSON.parse(await frr.show(`bgp ${route} json`)) as {
          paths?: Path[];
        };
        assert.equal(paths.length, count, `paths of ${route}`);
      }
    };
    const expectSessions = async (): Promise<void> => {
      const times = (await sessions(lab())).map(({ restartTimeSeconds }) => restartTimeSeconds);
      assert.deepEqual(times, [4, 4, 4, 4]);
      await expectPaths();
    };
    await eventually(expectSessions, { ...WITHIN, what: "sessions with graceful restart" });

    const workload = ["daemonset/speaker", "-n", "metallb-system"];
    await lab().kubectl(["rollout", "restart", ...workload]);
    const rolledOut = lab().kubectl(["rollout", "status", ...workload, "--timeout=120s"]);
    onTestFinished(async () => void (await rolledOut));
    do await expectPaths();
    while ((await Promise.race([rolledOut, pause(100)])) === undefined);
  });

  async function deletePeers(...names: string[]): Promise<void> {
    await lab().kubectl([
      "delete",
      "bgppeer",
      ...names,
      "--ignore-not-found",
      "-n",
      "metallb-system",
    ]);
    await eventually(async () => assert.equal((await sessions(lab())).length, PEERS.length), {
      ...WITHIN,
      what: "the end of their sessions",
    });
  }

  async function nft(command: string): Promise<void> {
    const { code, stderr } = await lab().exec("node1", ["nft", command]);
    assert.equal(code, 0, stderr);
  }

  /** Waits for this state of the node's session with the router's IPv4 address. */
  async function expectSession(
    node: string,
    isEstablished: boolean,
    lastError: string,
  ): Promise<void> {
    await eventually(
      async () => {
        const found = (await sessions(lab())).find(
          (session) => session.node === node && session.peer === "172.20.0.100",
        );
        assert.deepEqual(
          [found?.bgpStatus === "Established", found?.lastError],
          [isEstablished, lastError],
        );
      },
      { ...WITHIN, what: `${isEstablished ? "an" : "no"} established session of ${node}` },
    );
  }
}
