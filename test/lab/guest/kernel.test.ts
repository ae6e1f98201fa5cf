/**
 * Tests layer 2 mode on a node with IPVS, VLANs, bonds, and netem. That node is a guest, a QEMU
 * virtual machine with Debian's kernel. The other nodes are ordinary network namespaces.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, onTestFinished, test } from "vitest";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { answererOtherThan } from "../../../lab/observers/leaders.ts";
import { expectNdpAnswerFrom } from "../../../lab/observers/neighbors.ts";
import {
  WITHIN,
  eventsOf,
  expectLeader,
  leaderOf,
  untilAnswerFrom,
} from "../../../lab/observers/observe.ts";
import { Traffic } from "../../../lab/observers/traffic.ts";
import { advertisement, nodeNamed, pool } from "../../../lab/resources.ts";
import { ADD_FOREIGN_SET, CURRENT_NFT } from "../../netns/current-nft.ts";
import { type AppOptions, deployment, service } from "../walkthrough/manifests.ts";
import { describeWithGuest } from "./describe-with-guest.ts";
import { GUEST, SECOND_MAC } from "./guest.ts";

/** The addresses of each Service. Each has a pool with its own name. */
const VIPS = {
  web: ["172.20.250.1", "fd00:20::250:1"],
  local: ["172.20.250.2", "fd00:20::250:2"],
  pinned: ["172.20.250.3", "fd00:20::250:3"],
  alb: ["172.20.250.4", "fd00:20::250:4"],
  vlan: ["192.168.50.10"],
} as const;
type Name = keyof typeof VIPS;

const ONLY_GUEST = { nodeSelectors: [nodeNamed(GUEST)] };
/**
 * Matches the events that would appear if a node mistook its own second network card for another
 * host.
 */
const CONFLICT = /Conflict|ClearAssignment|Another machine/;
const CLIENT_ADDRESSES = ["172.20.0.100", "fd00:20::100"];

function poolAndService(name: Name, options: Partial<AppOptions> = {}): string {
  const ranges = VIPS[name].map((address) => `${address}-${address}`);
  const manifest = service({
    name,
    backend: "web",
    annotations: { "metallb.io/address-pool": name },
    serviceSpec: [
      `ipFamilyPolicy: ${ranges.length === 2 ? "RequireDualStack" : "SingleStack"}`,
      "allocateLoadBalancerNodePorts: false",
    ],
    ...options,
  });
  return `${pool(name, ranges)}${manifest}`;
}

function urlOf(address: string): string {
  return address.includes(":") ? `http://[${address}]/` : `http://${address}/`;
}

const LAB = { name: "kernel", nodes: 3, usesNftables: true } as const;

describeWithGuest("a node", LAB, (lab, guest) => {
  const until = <T>(what: string, assertion: () => Promise<T>): Promise<T> =>
    eventually(assertion, { ...WITHIN, what });

  const advertise = (name: Name, spec: object = {}): Promise<void> =>
    lab().apply(advertisement(name, { ipAddressPools: [name], ...spec }));

  const pullCable = (): Promise<void> => guest().ipOnSwitch("link set port0 down");

  /** Sends one ARP request from the client, and returns the MAC addresses in the replies. */
  async function ask(address: string, ...flags: string[]): Promise<string> {
    const arping = ["arping", "-i", "eth0", "-c", "1", "-r", "-p", ...flags, address];
    return (await lab().exec(CLIENT, arping)).stdout;
  }

  const untilLeads = (node: string | undefined, name: Name): Promise<void> =>
    until(`${node ?? "no node"} to lead ${name}`, async () =>
      assert.equal(await leaderOf(lab(), name), node),
    );

  async function untilConnects(name: Name): Promise<void> {
    for (const address of VIPS[name]) {
      await until(`a connection to ${address}`, () => lab().curl(CLIENT, urlOf(address)));
    }
  }

  /** Waits until only this node answers ARP and NDP for the Service, and the client can connect. */
  async function untilServes(node: string, name: Exclude<Name, "vlan">): Promise<void> {
    const [ipv4, ipv6] = VIPS[name];
    await Promise.all([
      expectLeader(lab(), name, ipv4, node),
      expectNdpAnswerFrom(lab(), ipv6, node),
    ]);
    await untilConnects(name);
  }

  /** Makes this node serve the Service web, and then lets all nodes be its backups. */
  async function moveWebTo(node: string): Promise<void> {
    await advertise("web", { nodeSelectors: [nodeNamed(node)] });
    await untilServes(node, "web");
    await advertise("web", { nodeSelectors: [] });
  }

  /**
   * Waits until the client's neighbor cache has this MAC address for the Service's VIPs. The client
   * sends no request, so an announcement must update its cache.
   */
  async function untilCached(name: Name, mac: string): Promise<void> {
    for (const address of VIPS[name]) {
      await until(`the client to have ${mac} for ${address}`, async () => {
        const { stdout } = await lab().exec(CLIENT, ["ip", "neighbor", "show", address]);
        assert.ok(stdout.includes(mac), stdout);
      });
    }
  }

  async function startTraffic(): Promise<Traffic> {
    const addresses = [...VIPS.web, ...VIPS.local];
    const load = { addresses, openConnections: addresses.length, pauseMs: 10 };
    const traffic = await Traffic.served(lab(), load);
    onTestFinished(async () => void (await traffic.stop()));
    return traffic;
  }

  /**
   * Moves the Services `web` and `local` to `node`, and waits until the node `other` has the
   * draining rules that it needs to take them back.
   */
  async function moveBothTo(node: string, other: string): Promise<void> {
    const names = ["web", "local"] as const;
    for (const name of names) await advertise(name, { nodeSelectors: [nodeNamed(node)] });
    for (const name of names) {
      await untilLeads(node, name);
      await untilConnects(name);
      await untilCached(name, await lab().nodeMac(node));
    }
    const list = "nft list map ip herald latest; nft list map ip6 herald latest";
    const entry = new RegExp(`250[.:][12] [^,}]* : \\S+1${node.at(-1)}\\b`, "g");
    await until(`${other} to forward to ${node}`, async () => {
      const maps =
        other === GUEST
          ? await guest().run(list)
          : (await lab().exec(other, ["sh", "-c", list])).stdout;
      assert.equal(maps.match(entry)?.length, 4, maps);
    });
  }

  const ping = async (address: string): Promise<string> =>
    (await lab().exec(CLIENT, ["ping", "-c", "1", "-W", "2", address])).stdout;

  async function expectFailover(): Promise<void> {
    await moveWebTo(GUEST);
    await pullCable();
    onTestFinished(() => guest().ipOnSwitch("link set port0 up"));
    const leader = await answererOtherThan(lab(), "web", VIPS.web[0], [GUEST]);
    await untilCached("web", await lab().nodeMac(leader));
    await untilConnects("web");
  }

  /** Waits until a client in VLAN 50 can connect to the Service `vlan`. */
  async function untilConnectsInVlan(): Promise<void> {
    await guest().ipOnSwitch("neighbor flush dev vlan50");
    const curl = `curl -sSf --max-time 5 ${urlOf(VIPS.vlan[0])}`;
    await until("a connection in the VLAN", () => guest().runOnSwitch(curl));
  }

  // All Services exist before kube-proxy starts, so that it syncs only once.
  beforeAll(async () => {
    // Draining and ping must work on a node whose own nft is newer than Herald's.
    await guest().run(ADD_FOREIGN_SET);
    const manifests = [
      deployment({ name: "web", replicas: 1, nodeName: BACKEND_HOST }),
      deployment({ name: "local", replicas: 3 }),
      poolAndService("web"),
      poolAndService("local", { backend: "local", externalTrafficPolicy: "Local" }),
      poolAndService("pinned"),
      poolAndService("alb"),
      poolAndService("vlan"),
    ];
    await lab().apply(manifests.join("---\n"));
    await guest().ipOnSwitch(
      "link add vlan50 up link br0 type vlan id 50",
      "address add 192.168.50.1/24 dev vlan50",
    );
    await guest().startKubeProxy("--proxy-mode=ipvs", "--ipvs-strict-arp");
  });

  describe("with kube-proxy in IPVS mode, without strictARP,", () => {
    // Imitate kube-proxy without strictARP by resetting the only two sysctls that it changes.
    // Restarting kube-proxy would take a minute.
    beforeAll(async () => {
      const strict = await guest().run("sysctl net.ipv4.conf.all.arp_{ignore,announce}");
      await guest().run("sysctl net.ipv4.conf.all.arp_{ignore,announce}=0");
      await untilAnswerFrom(lab(), VIPS.web[0], GUEST);
      return () => guest().run(`sysctl --load=- <<<'${strict}'`);
    });

    test("doesn't keep another node from leading", async () => {
      await advertise("web", { nodeSelectors: [nodeNamed("node2")] });
      await untilLeads("node2", "web");
      await untilConnects("web");
    });

    test("is named in an event, in the condition, and by doctor", async () => {
      // A speaker listens for only 0.1 s before it takes a VIP, and the emulated kernel can take
      // longer to reply. So node2 takes the VIP anew for each attempt.
      await until("the event", async () => {
        await advertise("web", { nodeSelectors: [nodeNamed("none")] });
        await untilLeads(undefined, "web");
        await advertise("web", { nodeSelectors: [nodeNamed("node2")] });
        await untilLeads("node2", "web");
        const events = await eventsOf(lab(), "web");
        assert.match(events.join("\n"), /UnexpectedARPReply .* node node1 .*strictARP/);
      });
      // node3 runs the connection test for this Service. The guest couldn't find the fault, because
      // it doesn't receive the replies of its own kernel.
      const advice = /names node node1 .*strictARP: true/;
      await until("the condition", async () => {
        const output = "--output=jsonpath={.status.conditions[*].message}";
        assert.match(await lab().kubectl(["get", "service", "web", output]), advice);
      });
      await until("doctor's advice", async () => {
        const { stdout } = await lab().herald(["doctor"]);
        assert.match(stdout.replaceAll(/\s+/g, " "), advice);
        assert.doesNotMatch(stdout, /Another machine/);
      });
    });

    test("takes over a VIP, and loses it with its cable", expectFailover);
  });

  describe("with kube-proxy in IPVS mode, with strictARP,", () => {
    // The remaining tests need only kube-proxy's rules, and its syncs would slow them down.
    afterAll(() => guest().stopKubeProxy());

    test("is silent while another node leads", async () => {
      await moveWebTo("node2");
    });

    test("takes over a VIP, and loses it with its cable", expectFailover);

    test("keeps the client's address with the policy Local", async () => {
      await advertise("local", ONLY_GUEST);
      await untilServes(GUEST, "local");
      for (const [index, address] of VIPS.local.entries()) {
        const answer = await until("an answer", () => lab().curl(CLIENT, urlOf(address)));
        assert.equal(answer.client, CLIENT_ADDRESSES[index]);
      }
    });

    test("announces VIPs of both families without waiting for kube-proxy", async () => {
      await advertise("pinned", ONLY_GUEST);
      await untilServes(GUEST, "pinned");
      const log = readFileSync(join(lab().logFolder, `speaker-${GUEST}.log`), "utf8");
      assert.deepEqual(log.match(/.*notForwarded.*/g), null);
    });

    // This relies on the tests above: they have moved VIPs to the guest, so it has tried to drain
    // connections.
    test("can't drain connections without the modules, and doctor says why", async () => {
      await until("doctor's warning", async () => {
        const text = (await lab().herald(["doctor"])).stdout.replaceAll(/\s+/g, " ");
        assert.match(text, /draining doesn't work on node node1, because nft failed.*nft_dup_ipv4/);
        assert.doesNotMatch(text, /draining doesn't work on node node2/);
      });
    });

    test("keeps connections from A to B to A, as A and as B, with both policies", async () => {
      await guest().run("modprobe --all nft_dup_ipv4 nft_dup_ipv6");
      await moveBothTo("node2", GUEST);
      const onOther = await startTraffic();
      await moveBothTo(GUEST, "node2");
      await onOther.expectNoCut();
      const onGuest = await startTraffic();
      await moveBothTo("node2", GUEST);
      await Promise.all([onOther.expectNoCut(), onGuest.expectNoCut()]);
      await moveBothTo(GUEST, "node2");
      await Promise.all([onOther.expectNoCut(), onGuest.expectNoCut()]);
    });

    test("answers ping only for the VIPs that it leads", async () => {
      await moveWebTo(GUEST);
      for (const address of VIPS.web) {
        await until(`a reply from ${address}`, async () =>
          assert.match(await ping(address), /ttl=/),
        );
      }
      assert.match(await guest().run(`${CURRENT_NFT} list ruleset`), /set led .*172\.20\.250\.1 /s);
      await moveWebTo("node2");
      const mac = await lab().nodeMac(GUEST);
      for (const address of VIPS.web) {
        const neighbor = (verb: string): Promise<unknown> =>
          lab().exec(CLIENT, ["ip", "neighbor", verb, address, "dev", "eth0", "lladdr", mac]);
        await neighbor("replace");
        onTestFinished(async () => void (await neighbor("delete")));
        // The VIP is still on kube-ipvs0, but kube-proxy rejects the request.
        await until("an error", async () => assert.match(await ping(address), /Port unreachable/i));
      }
    });

    test("gets no other complaint from doctor", async () => {
      await until("doctor to report no wrong reply", async () => {
        const { stdout } = await lab().herald(["doctor"]);
        assert.match(stdout, /Checked \d+ Services/);
        assert.doesNotMatch(stdout, /UnexpectedARPReply|AddressConflict|NotForwarded/);
      });
    });
  });

  describe("with a VLAN", () => {
    beforeAll(async () => {
      await guest().ip("link add vlan50 up link eth0 type vlan id 50");
      await advertise("vlan", ONLY_GUEST);
      await advertise("pinned", ONLY_GUEST);
    });

    test("serves it without an address there", async () => {
      await guest().ip("route replace 192.168.50.0/24 dev vlan50");
      await untilConnectsInVlan();
    });

    test("serves it with an address there", async () => {
      await guest().ip("address replace 192.168.50.11/24 dev vlan50");
      await untilConnectsInVlan();
    });

    test("gives a tagged request no untagged reply", async () => {
      const [vip] = VIPS.pinned;
      await untilServes(GUEST, "pinned");
      const capture = await lab().capture(CLIENT, `arp and arp[6:2] == 2 and src host ${vip}`);
      await ask(vip, "-V", "50", "-S", "172.20.8.50", "-s", "02:00:00:00:00:50");
      // The speaker answers in order, so a wrong reply would come before this one.
      await until("the reply to an untagged request", async () => {
        await ask(vip, "-S", "172.20.8.10", "-s", "02:00:00:00:00:10");
        assert.match((await capture.frames()).join("\n"), /> 02:00:00:00:00:10/);
      });
      assert.doesNotMatch((await capture.stop()).join("\n"), /> 02:00:00:00:00:50/);
    });
  });

  describe("with a bond", () => {
    test("in the mode active-backup, announces the MAC address of the other card", async () => {
      await guest().bond("active-backup");
      await untilServes(GUEST, "pinned");
      await pullCable();
      await untilCached("pinned", SECOND_MAC);
      await untilConnects("pinned");
    });

    test("in the mode balance-alb, doesn't take its second card for another host", async () => {
      await guest().bond("balance-alb");
      await advertise("alb", ONLY_GUEST);
      await untilLeads(GUEST, "alb");
      // The bond gives each new client the MAC address of one of its cards.
      let client = 0;
      await until("a reply that names the second card", async () => {
        client += 1;
        assert.ok((await ask(VIPS.alb[0], "-S", `172.20.9.${client}`)).includes(SECOND_MAC));
      });
      await untilConnects("alb");
      await pullCable();
      await untilConnects("alb");
      assert.doesNotMatch((await eventsOf(lab(), "alb")).join("\n"), CONFLICT);
    });

    test.each(["balance-tlb", "balance-rr", "balance-xor", "broadcast"] as const)(
      "in the mode %s, serves a VIP with two cables and with one",
      async (mode) => {
        await guest().bond(mode);
        await untilConnects("pinned");
        await pullCable();
        await lab().exec(CLIENT, ["ip", "neighbor", "flush", "dev", "eth0"]);
        await untilConnects("pinned");
        assert.doesNotMatch((await eventsOf(lab(), "pinned")).join("\n"), CONFLICT);
      },
    );

    test("in the mode 802.3ad, also serves a bridge on a VLAN on the bond", async () => {
      await guest().bond("802.3ad");
      await guest().ip(
        "link add br50 up type bridge",
        "link add vlan50 up link bond0 master br50 type vlan id 50",
        "address add 192.168.50.11/24 dev br50",
      );
      await untilServes(GUEST, "pinned");
      await untilConnectsInVlan();
      await pullCable();
      await untilServes(GUEST, "pinned");
      await untilConnectsInVlan();
    });
  });

  test("takes over and hands over a VIP on a link that delays and reorders", async () => {
    await guest().run("tc qdisc replace dev bond0 root netem delay 80ms 60ms reorder 25%");
    await moveWebTo(GUEST);
    await moveWebTo("node2");
  });
});
