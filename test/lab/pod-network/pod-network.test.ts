/**
 * Herald on a pod network like that of k3s: a namespace per pod, and a VXLAN overlay. The tests run
 * in order, because the last ones remove kube-proxy.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, onTestFinished, test } from "vitest";
import { API_SERVER_ADDRESS } from "../../../lab/cluster/hosts.ts";
import { VXLAN_PORT } from "../../../lab/cluster/overlay.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { WITHIN, answeringLeader, l2StatusesOf } from "../../../lab/observers/observe.ts";
import { advertisement, nodeNamed, pool } from "../../../lab/resources.ts";
import { Bird } from "../bgp/routers.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { deployment, service } from "../walkthrough/manifests.ts";

const POOL = ["172.20.250.10-172.20.250.99", "fd00:20::2010-fd00:20::2099"];
/**
 * Environment variables that point Herald to the API server's own address instead of its cluster
 * IP, as users of Cilium do. The speaker's check that kube-proxy forwards a VIP must work with them
 * too.
 */
const REAL_API_SERVER = { KUBERNETES_SERVICE_HOST: "172.20.0.2", KUBERNETES_SERVICE_PORT: "6443" };
const HERALD = { controllers: 1, controllersOnBackend: true, env: REAL_API_SERVER };

/**
 * The configuration of a BIRD on node1 that peers with the router, as Calico's does. `ROUTER_BIRD`
 * configures that router.
 */
const NODE_BIRD = `router id 172.20.0.11;
protocol device {}
protocol static { ipv4; route 10.244.1.0/24 blackhole; }
protocol bgp uplink {
  local as 64512; neighbor 172.20.0.100 as 64513; graceful restart; connect delay time 1;
  ipv4 { import none; export all; };
}`;
const ROUTER_BIRD = `router id 172.20.0.100;
protocol device {}
template bgp nodes { local as 64513; passive; ipv4 { import all; export none; }; }
protocol bgp cni from nodes { neighbor 172.20.0.11 as 64512; }
protocol bgp herald from nodes { neighbor 172.20.0.111 as 64512; }`;

describeOnLab(
  "a real pod network",
  {
    name: "podnetwork",
    nodes: 3,
    podNetwork: "overlay",
    herald: HERALD,
  },
  (lab) => {
    /**
     * The last byte of the next Service's address. Each Service gets a new one, because a retried
     * test needs new Services.
     */
    let next = 10;

    /** Creates a Service for the pods of `web`, with one address unless `isDualStack`. */
    async function expose(policy: "Cluster" | "Local", isDualStack = false): Promise<Exposed> {
      const exposed = { name: `web${next}`, vip: `172.20.250.${next}`, vip6: `fd00:20::20${next}` };
      next += 1;
      const addresses = isDualStack ? [exposed.vip, exposed.vip6] : [exposed.vip];
      await lab().apply(
        service({
          name: exposed.name,
          backend: "web",
          externalTrafficPolicy: policy,
          serviceSpec: isDualStack ? ["ipFamilyPolicy: RequireDualStack"] : [],
          annotations: { "metallb.io/loadBalancerIPs": addresses.join() },
        }),
      );
      return exposed;
    }

    /**
     * Creates a Service that plain DNAT rules forward. They imitate a data plane such as Cilium's,
     * which the speaker's check of kube-proxy's forwarding can't see.
     */
    async function exposeWithoutKubeProxy(): Promise<Exposed> {
      for (const [node, pod] of await podAddresses(lab())) {
        const match = `-d 172.20.250.${next} -p tcp`;
        await shell(lab(), node, `iptables -t nat -I PREROUTING ${match} -j DNAT --to ${pod}:8080`);
      }
      return expose("Local");
    }

    beforeAll(async () => {
      await lab().apply(
        `${pool("main", POOL)}${advertisement("all")}${deployment({ name: "web", replicas: 3 })}`,
      );
      await lab().kubectl(["rollout", "status", "deployment/web", "--timeout=120s"]);
    });

    test("clients reach every pod in both families, and only eth0 announces", async () => {
      const { name, vip, vip6 } = await expose("Cluster", true);
      for (const host of [vip, `[${vip6}]`]) {
        const nodes = new Set<string>();
        await eventually(
          async () => {
            nodes.add((await lab().curl(CLIENT, `http://${host}/`)).node);
            assert.equal(nodes.size, 3);
          },
          { ...WITHIN, intervalMs: 20, what: `answers of all nodes' pods at ${host}` },
        );
      }
      await answeringLeader(lab(), name, vip);
      const statuses = await l2StatusesOf(lab(), name);
      const interfaces = statuses.flatMap(({ status }) => status?.interfaces ?? []);
      assert.deepEqual(
        interfaces.filter((each) => each.name !== "eth0"),
        [],
      );
    });

    test("the connection test fails while a firewall blocks the overlay", async () => {
      const { name } = await expose("Cluster");
      const expectExitCode = (expected: number): Promise<void> =>
        eventually(
          async () => {
            const { code, stdout } = await lab().herald(["test", name]);
            assert.equal(code, expected, stdout);
          },
          { ...WITHIN, what: `'kubectl herald test' to exit with ${expected}` },
        );
      await expectExitCode(0);
      await addRule(lab(), `INPUT -p udp --dport ${VXLAN_PORT} -j DROP`);
      await expectExitCode(1);
    });

    test("Herald leaves the BGP session of the CNI plugin alone, and says what to do", async () => {
      const router = new Bird(lab(), CLIENT);
      const cni = new Bird(lab(), "node1");
      onTestFinished(async () => {
        await lab().kubectl(["delete", "bgppeers", "--all", "-n", "metallb-system"]);
        await shell(lab(), "node1", "ip address flush dev eth0 to 172.20.0.111");
        await Promise.all([cni.stop(), router.stop()]);
      });
      const expectOnRouter = (command: string, expected: RegExp): Promise<void> =>
        eventually(async () => assert.match(await router.show(command), expected), {
          ...WITHIN,
          what: `${expected} on the router`,
        });
      await router.start(ROUTER_BIRD);
      await cni.start(NODE_BIRD);
      await expectOnRouter("route", /10\.244\.1\.0/);

      await lab().apply(peerOfNode1({}));
      await eventually(
        async () => {
          const report = (await lab().herald(["doctor"])).stdout.replaceAll(/\s+/g, " ");
          assert.match(report, /another program on this node.*set sourceAddress/);
        },
        { ...WITHIN, what: "the doctor to report the other speaker" },
      );
      await expectOnRouter("route", /10\.244\.1\.0/);

      await shell(lab(), "node1", "ip address add 172.20.0.111/16 dev eth0");
      await lab().apply(peerOfNode1({ sourceAddress: "172.20.0.111" }));
      await expectOnRouter("protocols herald", /Established/);
      await expectOnRouter("route", /10\.244\.1\.0/);
    });

    test("a NetworkPolicy that admits only the LAN doesn't delay a failover", async () => {
      // Imitate the NetworkPolicy controller of k3s. It also filters packets that the node itself
      // sends, if their source address isn't one of the node's.
      const foreign = "! -s 172.20.0.0/16 -m addrtype ! --src-type LOCAL -j REJECT";
      for (const chain of ["OUTPUT", "FORWARD"]) {
        await addRule(lab(), `${chain} -d 10.244.0.0/16 ${foreign}`);
      }
      await expectFailoverWithoutWait(lab(), await expose("Local"));
    });

    test("the rules of a removed kube-proxy don't delay a failover", async () => {
      await removeKubeProxy(lab());
      await expectFailoverWithoutWait(lab(), await exposeWithoutKubeProxy());
    });

    test("with those rules, a node stops waiting after two Services, and says so", async () => {
      await removeKubeProxy(lab());
      await lab().apply(advertisement("all", { nodeSelectors: [nodeNamed("node1")] }));
      await restartHerald(lab());
      const before = timeoutsOf(lab(), "node1").length;
      for (let count = 0; count < 3; count += 1) {
        await untilServed(lab(), await exposeWithoutKubeProxy());
      }
      await eventually(
        () => {
          const timeouts = timeoutsOf(lab(), "node1").slice(before);
          assert.deepEqual(
            timeouts.map((line) => line.includes("no longer waits")),
            [false, true],
          );
        },
        { ...WITHIN, what: "two timeouts in the log" },
      );
    });

    test("a node without kube-proxy never waits", async () => {
      await lab().stopKubeProxy("node1");
      await shell(lab(), "node1", "nft flush ruleset");
      await lab().apply(advertisement("all", { nodeSelectors: [nodeNamed("node1")] }));
      await restartHerald(lab());
      const before = timeoutsOf(lab(), "node1");
      await untilServed(lab(), await exposeWithoutKubeProxy());
      assert.deepEqual(timeoutsOf(lab(), "node1"), before);
    });
  },
);

interface Exposed {
  readonly name: string;
  readonly vip: string;
  readonly vip6: string;
}

function peerOfNode1(spec: object): string {
  const router = { myASN: 64512, peerASN: 64513, peerAddress: "172.20.0.100" };
  return JSON.stringify({
    apiVersion: "metallb.io/v1beta2",
    kind: "BGPPeer",
    metadata: { name: "router", namespace: "metallb-system" },
    spec: { ...router, nodeSelectors: [nodeNamed("node1")], ...spec },
  });
}

async function shell(lab: Lab, host: string, command: string): Promise<string> {
  const { code, stdout, stderr } = await lab.exec(host, ["sh", "-c", command]);
  assert.equal(code, 0, `${command}: ${stderr}`);
  return stdout;
}

/** Adds a filter rule to every node until the test ends, or the node loses power. */
async function addRule(lab: Lab, rule: string): Promise<void> {
  for (const node of lab.nodes) {
    await shell(lab, node, `iptables -w -I ${rule}`);
    onTestFinished(async () => void (await lab.exec(node, ["sh", "-c", `iptables -w -D ${rule}`])));
  }
}

/** The IPv4 address of the pod on each node. */
async function podAddresses(lab: Lab): Promise<Map<string, string>> {
  const { items } = JSON.parse(await lab.kubectl(["get", "pods", "-o", "json"])) as {
    items: { spec: { nodeName: string }; status: { podIP: string } }[];
  };
  return new Map(items.map(({ spec, status }) => [spec.nodeName, status.podIP]));
}

/** The lines in a speaker's log about waits for kube-proxy that timed out. */
function timeoutsOf(lab: Lab, node: string): string[] {
  const log = readFileSync(join(lab.logFolder, `speaker-${node}.log`), "utf8");
  return log.split("\n").filter((line) => line.includes('"notForwarded"'));
}

/** Waits until a `Local` Service answers, and sees the client's address. Returns its leader. */
async function untilServed(lab: Lab, { name, vip }: Exposed, except?: string): Promise<string> {
  const leader = await answeringLeader(lab, name, vip, (node) => node !== except);
  const { client } = await eventually(() => lab.curl(CLIENT, `http://${vip}/`), {
    ...WITHIN,
    what: `an answer at ${vip}`,
  });
  assert.equal(client, "172.20.0.100");
  return leader;
}

/**
 * Turns the leader off until the test ends. Asserts that another node serves the VIP, and that no
 * speaker timed out while it waited for kube-proxy.
 */
async function expectFailoverWithoutWait(lab: Lab, exposed: Exposed): Promise<void> {
  const leader = await untilServed(lab, exposed);
  const others = lab.nodes.filter((node) => node !== leader);
  const timeouts = (): string[] =>
    others.flatMap((node) => timeoutsOf(lab, node)).filter((line) => line.includes(exposed.vip));
  const before = timeouts();
  await lab.powerOff(leader);
  onTestFinished(() => restore(lab, leader));
  await untilServed(lab, exposed, leader);
  assert.deepEqual(timeouts(), before);
}

/** Turns a node on, and waits until its pod has a new sandbox. */
async function restore(lab: Lab, node: string): Promise<void> {
  const before = (await podAddresses(lab)).get(node);
  await lab.restore(node);
  await eventually(async () => assert.notEqual((await podAddresses(lab)).get(node), before), {
    ...WITHIN,
    what: `a new address of the pod on ${node}`,
  });
}

/** Stops kube-proxy on all nodes, and leaves its rules. */
async function removeKubeProxy(lab: Lab): Promise<void> {
  for (const node of lab.nodes) {
    const hasRules = `iptables-save -t nat | grep -qF ${API_SERVER_ADDRESS}/32`;
    await eventually(() => shell(lab, node, hasRules), { ...WITHIN, what: `rules on ${node}` });
    await lab.stopKubeProxy(node);
  }
}

/**
 * Deletes all Services and restarts Herald, so that the speakers forget their earlier timeouts
 * while waiting for kube-proxy.
 */
async function restartHerald(lab: Lab): Promise<void> {
  await lab.kubectl(["delete", "services", "--field-selector=metadata.name!=kubernetes"]);
  await lab.stopHerald();
  await lab.startHerald(HERALD);
}
