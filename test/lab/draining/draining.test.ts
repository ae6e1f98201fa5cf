/**
 * Tests connection draining and ping, for both IP families and both traffic policies. node2 runs
 * kube-proxy in nftables mode, and the other nodes in iptables mode. test/lab/guest/kernel.test.ts
 * covers IPVS, an older kernel, and a kernel without the needed modules.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { beforeAll, beforeEach, onTestFinished, test } from "vitest";
import { kubeProxyArgv } from "../../../lab/cluster/control-plane.ts";
import { nsenterArgv, ProcessTable } from "../../../lab/cluster/processes.ts";
import { labFolder } from "../../../lab/cluster/state.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab, whyNoLab } from "../../../lab/lab.ts";
import { metricsOf } from "../../../lab/observers/metrics.ts";
import {
  l2StatusesOf,
  untilAnswerFrom,
  untilCaptured,
  WITHIN,
} from "../../../lab/observers/observe.ts";
import { Traffic } from "../../../lab/observers/traffic.ts";
import { searchPath } from "../../../lab/programs.ts";
import { advertisement, nodeNamed, pool } from "../../../lab/resources.ts";
import { drainingRules, pingRules } from "../../../speaker/main-thread/nftables/rule-scripts.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { deployment, service } from "../walkthrough/manifests.ts";

const CLUSTER = ["172.20.250.1", "fd00:20::250:1"] as const;
const LOCAL = ["172.20.250.2", "fd00:20::250:2"] as const;
const VIPS = [...CLUSTER, ...LOCAL];

async function useNftablesMode(lab: Lab): Promise<void> {
  const folder = labFolder(lab.name);
  await lab.stopKubeProxy("node2");
  await lab.exec("node2", ["nft", "flush", "ruleset"]);
  new ProcessTable(folder.path).start({
    name: "kube-proxy-node2",
    namespace: lab.namespace("node2"),
    env: { PATH: searchPath() },
    argv: [...kubeProxyArgv(folder, "node2"), "--proxy-mode=nftables"],
  });
}

function dualStack(policy: "Cluster" | "Local", addresses: readonly string[]): string {
  return service({
    name: policy.toLowerCase(),
    backend: "web",
    externalTrafficPolicy: policy,
    annotations: { "metallb.io/loadBalancerIPs": addresses.join(",") },
    serviceSpec: ["ipFamilyPolicy: RequireDualStack"],
  });
}

const OPTIONS = {
  // The name is in the kubeconfig's path, which `doctor` prints, so it must not be "draining".
  name: "drain",
  nodes: 3,
  nodeGraceSeconds: 3600,
  herald: {
    controllers: 1,
    controllersOnBackend: true,
    // With the calm profile, a busy machine doesn't make a node seem to be down.
    speakerArgs: ["--connection-draining", "--answer-ping", "--profile=calm"],
  },
  prepare: useNftablesMode,
};

describeOnLab("connection draining", OPTIONS, (lab) => {
  const until = <T>(what: string, assertion: () => Promise<T>): Promise<T> =>
    eventually(assertion, { ...WITHIN, what });

  async function run(host: string, command: string): Promise<string> {
    const { code, stdout, stderr } = await lab().exec(host, ["sh", "-ec", command]);
    assert.equal(code, 0, `${command}: ${stdout}${stderr}`);
    return stdout;
  }

  /** Waits until this node alone leads both Services, and the client knows that. */
  async function untilLeads(node: string): Promise<void> {
    const mac = await lab().nodeMac(node);
    await until(`${node} to lead`, async () => {
      const leaders = (await l2StatusesOf(lab())).map(({ status }) => status?.node);
      assert.deepEqual(leaders, [node, node]);
      const neighbors = await run(CLIENT, "ip neighbor show");
      for (const line of neighbors.split("\n").filter((each) => /250[.:].*lladdr/.test(each))) {
        assert.ok(line.includes(mac), line);
      }
    });
  }

  const untilLeaves = (node: string): Promise<void> =>
    until(`another leader than ${node}`, async () => {
      const leaders = (await l2StatusesOf(lab())).map(({ status }) => status?.node);
      assert.ok(leaders.length === 2 && !leaders.includes(node), leaders.join());
    });

  /**
   * Moves the VIPs to this node with a node selector. It then removes the selector, so that the
   * other nodes are backups.
   */
  async function moveTo(node: string): Promise<void> {
    await lab().apply(advertisement("all", { nodeSelectors: [nodeNamed(node)] }));
    await untilLeads(node);
    await lab().apply(advertisement("all", { nodeSelectors: [] }));
  }

  /** Opens a busy connection to each address, so that packets are in flight when a VIP moves. */
  async function startTraffic(addresses: readonly string[] = VIPS): Promise<Traffic> {
    // Don't give up on a silent connection early: its reset may come only in reply to a late
    // retransmission.
    const silenceMs = WITHIN.timeoutMs;
    const load = { addresses, openConnections: addresses.length, pauseMs: 10, silenceMs };
    const traffic = await Traffic.served(lab(), load);
    onTestFinished(async () => void (await traffic.stop()));
    return traffic;
  }

  async function expectResets(traffic: Traffic, addresses: readonly string[]): Promise<void> {
    await until("a reset of each connection", async () => {
      const resets = traffic.results().cuts.filter(({ error }) => error === "ECONNRESET");
      assert.deepEqual(new Set(resets.map(({ address }) => address)), new Set(addresses));
    });
  }

  async function forwardedPackets(): Promise<number> {
    let sum = 0;
    for (const node of lab().nodes) {
      const metrics = await metricsOf(lab(), { node, program: "speaker" });
      sum += Number(/^herald_draining_packets_total (\d+)/m.exec(metrics)?.[1]);
    }
    return sum;
  }

  const untilForwards = (node: string, to: string): Promise<void> =>
    until(`${node} to forward to ${to}`, async () => {
      for (const family of ["ip", "ip6"]) {
        const map = await run(node, `nft list map ${family} herald latest`);
        assert.equal(map.match(new RegExp(`expires \\S+ : \\S+1${to.at(-1)}\\b`, "g"))?.length, 2);
      }
    });

  beforeAll(async () => {
    const manifests = [
      pool("main", ["172.20.250.0/24", "fd00:20::250:0/120"]) +
        deployment({ name: "web", replicas: 3 }),
      dualStack("Cluster", CLUSTER),
      dualStack("Local", LOCAL),
    ];
    await lab().apply(manifests.join("---\n"));
    await lab().kubectl(["rollout", "status", "deployment/web"]);
    // The first leader of a new VIP can hand it to another node by itself. Move the VIPs once, so
    // that this doesn't happen during a test.
    await moveTo("node2");
  });

  beforeEach(() => moveTo("node1"));

  test("keeps connections from A to B to C, and shows it", async () => {
    const onFirst = await startTraffic();
    await moveTo("node2");
    const onSecond = await startTraffic();
    await moveTo("node3");
    await onFirst.expectNoCut();
    await onSecond.expectNoCut();

    const metrics = await metricsOf(lab(), { node: "node3", program: "speaker" });
    assert.match(metrics, /^herald_draining\{ip="172.20.250.1",former_leader="node2"\} 1$/m);
    assert.match(metrics, /^herald_draining_packets_total [1-9]/m);
    await until("explain to show it", async () => {
      assert.match((await lab().herald(["explain", "local"])).stdout, /continue through node2/);
    });
    assert.doesNotMatch((await lab().herald(["doctor"])).stdout, /draining|ping/);
  });

  test("keeps connections from A to B to A", async () => {
    const onFirst = await startTraffic();
    await moveTo("node2");
    const onSecond = await startTraffic();
    await moveTo("node1");
    await onFirst.expectNoCut();
    await onSecond.expectNoCut();
  });

  test("moves the VIPs off a cordoned node, and keeps their connections", async () => {
    const traffic = await startTraffic();
    onTestFinished(async () => void (await lab().kubectl(["uncordon", "node1"])));
    await lab().kubectl(["cordon", "node1"]);
    await untilLeaves("node1");
    await traffic.expectNoCut();
  });

  test("keeps connections when a shared VIP follows the pod of a Local Service", async () => {
    const shared = "172.20.250.3";
    const annotations = { "metallb.io/allow-shared-ip": "k", "metallb.io/loadBalancerIPs": shared };
    const ingress = { name: "ingress", replicas: 1, annotations };
    onTestFinished(async () => {
      await lab().kubectl(["delete", "service/git", "service/ingress", "deployment/ingress"]);
      await run(CLIENT, `ip neighbor flush to ${shared}`);
    });
    const manifests = [
      deployment({ ...ingress, nodeName: "node2" }),
      service({ ...ingress, externalTrafficPolicy: "Local" }).replace("port: 80,", "port: 443,"),
      service({ name: "git", backend: "web", annotations }),
    ];
    await lab().apply(manifests.join("---\n"));
    await until("the ingress to answer", () => lab().curl(CLIENT, `http://${shared}:443/`));
    const traffic = await startTraffic([shared]);
    await lab().apply(deployment({ ...ingress, nodeName: "node3" }));
    await untilAnswerFrom(lab(), shared, "node3");
    await traffic.expectNoCut();
  });

  test("keeps connections from a second network, with strict reverse path filtering", async () => {
    const hosts = [...lab().nodes, CLIENT];
    onTestFinished(async () => {
      for (const link of [...hosts.map((host) => `${host}-lan`), "br1"]) {
        await lab().exec("switch", ["ip", "link", "delete", link]);
      }
    });
    await run("switch", "ip link add br1 up type bridge mcast_snooping 0");
    for (const [index, host] of hosts.entries()) {
      // Like a VLAN, the interface has the MAC address of eth0.
      const mac = host === CLIENT ? "" : `address ${await lab().nodeMac(host)}`;
      const peer = `peer name lan ${mac} netns ${lab().namespace(host)}`;
      await run("switch", `ip link add ${host}-lan up master br1 type veth ${peer}`);
      await run(host, `ip address add 172.21.0.${index + 1}/24 dev lan; ip link set lan up`);
    }
    for (const node of lab().nodes) {
      const before = await run(node, "sysctl net.ipv4.conf.all.rp_filter");
      onTestFinished(async () => void (await run(node, `sysctl -w ${before.replaceAll(" ", "")}`)));
      await run(node, "sysctl -w net.ipv4.conf.all.rp_filter=1");
    }
    const addresses = [CLUSTER[0], LOCAL[0]];
    for (const address of addresses) await run(CLIENT, `ip route add ${address} dev lan`);
    await until("node2 to know node1 in that network", async () => {
      assert.match(await run("node2", "nft list map ip herald latest"), /: 172\.21\.0\.1\b/);
    });
    const traffic = await startTraffic(addresses);
    await moveTo("node2");
    await traffic.expectNoCut();
  });

  test("resets a connection that no node knows, without a loop", async () => {
    await moveTo("node2");
    await moveTo("node1");
    // Now each of the two nodes forwards unknown connections to the other, which could cause a
    // loop.
    await untilForwards("node1", "node2");
    await untilForwards("node2", "node1");
    const traffic = await startTraffic(CLUSTER);
    const before = await forwardedPackets();
    // Make node1 forget the connections. Delete only established entries, because conntrack fails
    // if an entry expires meanwhile, as a closed one can.
    const forget = CLUSTER.map(
      (address) => `conntrack -D -p tcp --state ESTABLISHED -d ${address}`,
    );
    await run("node1", forget.join("; "));
    await expectResets(traffic, CLUSTER);
    // Each connection sends a few packets, and each is forwarded three times. In a loop, the TTL
    // would let each be forwarded 64 times.
    const forwarded = (await forwardedPackets()) - before;
    assert.ok(forwarded >= 6 && forwarded < 60, `${forwarded} packets were forwarded`);
  });

  test("keeps connections while all speakers are replaced", async () => {
    const traffic = await startTraffic();
    await moveTo("node2");
    await moveTo("node3");
    const speakers = ["-n", "metallb-system"];
    await lab().kubectl(["rollout", "restart", "daemonset/speaker", ...speakers]);
    await lab().kubectl(["rollout", "status", "daemonset/speaker", ...speakers]);
    // The new speaker can know the former leader only if it has read the nftables maps that the old
    // speaker left.
    await until("the new speaker to drain", async () => {
      const metrics = await metricsOf(lab(), { node: "node3", program: "speaker" });
      assert.match(metrics, /^herald_draining\{.*former_leader="node2"/m);
    });
    await traffic.expectNoCut();
  });

  test("keeps connections when the leader's speaker stops, until its node is down", async () => {
    const traffic = await startTraffic(LOCAL);
    onTestFinished(() => lab().restore("node1"));
    await lab().stopSpeaker("node1");
    await untilLeaves("node1");
    await traffic.expectNoCut();
    await lab().powerOff("node1");
    await expectResets(traffic, LOCAL);
  });

  test("keeps connections while the leader's link is out, and resets them if it dies", async () => {
    await untilForwards("node2", "node1");
    await untilForwards("node3", "node1");
    const traffic = await startTraffic(LOCAL);
    onTestFinished(() => lab().restore("node1"));
    const mac = await lab().nodeMac("node1");
    await lab().partition(["node1"]);
    await until("a takeover", async () => {
      assert.ok(!(await run(CLIENT, `ip neighbor show ${LOCAL[0]}`)).includes(mac));
    });
    await lab().restore("node1");
    await untilLeaves("node1");
    await traffic.expectNoCut();
    await lab().powerOff("node1");
    await expectResets(traffic, LOCAL);
  });

  test("makes only the leader answer ping, also one that runs during a move", async () => {
    const [first, second] = [await lab().nodeMac("node1"), await lab().nodeMac("node2")];
    for (const address of CLUSTER) {
      for (const host of [CLIENT, "node1", "node3"]) {
        await until(`an answer to ${host}`, () => run(host, `ping -c 1 -W 5 ${address}`));
      }
      // Send the echo requests to node2 before it leads, as can happen during a move.
      const entry = `${address} dev eth0`;
      await run(CLIENT, `ip neighbor replace ${entry} lladdr ${second} nud permanent`);
      onTestFinished(async () => void (await run(CLIENT, `ip neighbor delete ${entry}`)));
    }
    const capture = await lab().capture(CLIENT, "icmp or icmp6");
    const untilReplies = async (mac: string): Promise<void> => {
      for (const address of CLUSTER) {
        const reply = new RegExp(`^\\S+ ${mac} > .* ${address} > .*echo reply`);
        await untilCaptured(capture, (line) => reply.test(line), 2, `replies from ${mac}`);
      }
    };
    for (const address of CLUSTER) {
      const argv = ["ping", "-i", "0.2", "-c", "1000", address];
      const ping = spawn("nsenter", nsenterArgv(lab().namespace(CLIENT), argv), {
        stdio: "ignore",
      });
      onTestFinished(() => void ping.kill());
    }
    await untilReplies(first);
    const early = new RegExp(`^\\S+ ${second} > .*250.* > .*echo reply`);
    assert.ok(!(await capture.frames()).some((line) => early.test(line)), "a backup answered");
    await moveTo("node2");
    await untilReplies(second);
  });

  test("repairs its rules after nft flush ruleset", async () => {
    const traffic = await startTraffic();
    await run("node3", "nft flush ruleset");
    await untilForwards("node3", "node1");
    await moveTo("node3");
    await traffic.expectNoCut();
  });
});

test.skipIf(whyNoLab())("the rules match nothing after their elements expire", () => {
  const hops = [{ vip: "192.0.2.1", interfaceIndex: 7, address: "192.0.2.2" }];
  const input =
    drainingRules("IPv4", { latest: hops, predecessor: hops }, 1) +
    pingRules("IPv4", ["192.0.2.1"], 1);
  const script = "nft -f -; sleep 1.5; nft list table ip herald";
  const table = execFileSync("unshare", ["--net", "sh", "-ec", script], {
    input,
    encoding: "utf8",
    env: { PATH: searchPath() },
  });
  assert.doesNotMatch(table, /elements/);
  const rules = table.split("\n").filter((line) => /goto|dup|redirect|zone set/.test(line));
  assert.ok(rules.length > 0 && rules.every((rule) => /daddr (\. iif )?@/.test(rule)));
});
