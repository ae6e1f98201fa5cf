/**
 * Tests different applications that share a dual-stack VIP, although one has the traffic policy
 * Local: an ingress controller with a single pod, and a Git server. test/lab/draining/ tests
 * connection draining for such a VIP.
 */

import assert from "node:assert/strict";
import { afterEach, onTestFinished, test } from "vitest";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT } from "../../../lab/lab.ts";
import {
  expectAddress,
  serviceOf,
  untilAnswerFrom,
  WITHIN,
} from "../../../lab/observers/observe.ts";
import { FREQUENT_PROBES, Traffic } from "../../../lab/observers/traffic.ts";
import { pause } from "../../../lab/poll.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { Bird, nextHops } from "../bgp/routers.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { deployment, PRE_STOP_SECONDS, service } from "../walkthrough/manifests.ts";

type Vips = readonly [ipv4: string, ipv6: string];

const ON_LINK: Vips = ["172.20.250.15", "fd00:20::2015"];
const ROUTED: Vips = ["192.168.10.15", "fd00:99::15"];
const CLIENT_ADDRESSES = ["172.20.0.100", "fd00:20::100"];
/** The TCP port of each application. Its UDP port is the next higher one. */
const PORTS = { git: 22, ingress: 80, early: 25 } as const;
const ASN = 64512;

type App = keyof typeof PORTS;

const OPTIONS = {
  name: "sharedapps",
  nodes: 3,
  // Kubernetes never notices a dead node, so only Herald can restore the other Service.
  nodeGraceSeconds: 3600,
  // With the calm profile, a busy machine doesn't make a node seem to be down.
  herald: { controllers: 1, controllersOnBackend: true, speakerArgs: ["--profile=calm"] },
};

describeOnLab("applications that share an IP", OPTIONS, (lab) => {
  const until = <T>(what: string, assertion: () => Promise<T>): Promise<T> =>
    eventually(assertion, { ...WITHIN, what });

  /** Runs the application's only pod on this host, by a rolling update if it has one. */
  async function runOn(name: App, nodeName: string, preStopSeconds = 3): Promise<void> {
    await lab().apply(deployment({ name, nodeName, replicas: 1, udp: true, preStopSeconds }));
    await lab().kubectl(["rollout", "status", `deployment/${name}`]);
  }

  const untilOldPodIsGone = (name: App): Promise<void> =>
    until(`the old pod of ${name} to end`, async () => {
      const pods = await lab().kubectl(["get", "pods", `--selector=app=${name}`, "--output=name"]);
      assert.equal(pods.trim().split("\n").length, 1, pods);
    });

  async function expose(name: App, vips: Vips): Promise<void> {
    const manifest = service({
      name,
      udp: true,
      externalTrafficPolicy: name === "git" ? "Cluster" : "Local",
      serviceSpec: ["ipFamilyPolicy: RequireDualStack"],
      annotations: {
        "metallb.io/allow-shared-ip": "key",
        "metallb.io/loadBalancerIPs": vips.join(),
      },
    });
    const port = PORTS[name];
    await lab().apply(
      manifest.replace("port: 80,", `port: ${port},`).replace("port: 81,", `port: ${port + 1},`),
    );
    await expectAddress(lab(), name, vips[0]);
  }

  /** Waits until the application answers on both VIPs. With Local, it sees the client's IP. */
  async function untilServed(name: App, vips: Vips): Promise<void> {
    for (const [index, host] of [vips[0], `[${vips[1]}]`].entries()) {
      await until(`${name} to answer at ${host}`, async () => {
        const { pod, client } = await lab().curl(CLIENT, `http://${host}:${PORTS[name]}/`);
        assert.ok(pod.startsWith(`${name}-`), pod);
        if (name !== "git") assert.equal(client, CLIENT_ADDRESSES[index]);
      });
    }
  }

  async function probe(name: App): Promise<Traffic> {
    const load = { addresses: [ON_LINK[0]], port: PORTS[name], udpPort: PORTS[name] + 1 };
    const traffic = await Traffic.served(lab(), { ...FREQUENT_PROBES, ...load });
    onTestFinished(async () => void (await traffic.stop()));
    return traffic;
  }

  const untilUnserved = (name: App): Promise<void> =>
    until(`${name} to say why it gets no traffic`, async () => {
      const { conditions = [] } = (await serviceOf(lab(), name)).status;
      const announced = conditions.find(({ type }) => type === "metallb.io/Announced");
      assert.equal(`${announced?.status} ${announced?.reason}`, "False NoPodOnLeader");
    });

  const configureLayer2 = (): Promise<void> =>
    lab().apply(pool("lan", [`${ON_LINK[0]}/32`, `${ON_LINK[1]}/128`]) + advertisement("all"));

  afterEach(() => clear(lab()));

  test("the VIP follows the Local pod, and no update disturbs the other Service", async () => {
    await configureLayer2();
    await Promise.all([runOn("git", "node2"), runOn("ingress", "node1", PRE_STOP_SECONDS)]);
    await expose("git", ON_LINK);
    await expose("ingress", ON_LINK);
    await untilServed("git", ON_LINK);
    await untilServed("ingress", ON_LINK);

    const [git, ingress] = await Promise.all([probe("git"), probe("ingress")]);
    await runOn("ingress", "node3");
    await untilAnswerFrom(lab(), ON_LINK[0], "node3");
    await untilServed("ingress", ON_LINK);
    await untilOldPodIsGone("ingress");
    // Git's client stops before Git's update. conntrack keeps its UDP flow on the old pod, so it
    // would lose packets when that pod ends, with any load balancer.
    assert.equal((await git.stop()).udpLost.length, 0);

    await runOn("git", "node1");
    await untilOldPodIsGone("git");
    await untilServed("git", ON_LINK);
    await untilAnswerFrom(lab(), ON_LINK[0], "node3");
    assert.equal((await ingress.stop()).udpLost.length, 0);
  });

  test("without a common node, the older Service is served, and the other says why", async () => {
    await configureLayer2();
    await Promise.all([runOn("ingress", "node1"), runOn("early", "node2")]);
    await expose("ingress", ON_LINK);
    await untilServed("ingress", ON_LINK);
    const traffic = await probe("ingress");
    // The newer Service's name sorts first, so the test fails if the name decides instead of the
    // age.
    await expose("early", ON_LINK);
    await untilUnserved("early");
    assert.match((await lab().herald(["doctor"])).stdout, /NoPodOnLeader[^]*DaemonSets/);

    await runOn("early", "node1");
    await untilServed("early", ON_LINK);
    assert.equal((await traffic.stop()).udpLost.length, 0);
  });

  test("the other Service survives the node of the Local pod, without the API server", async () => {
    await configureLayer2();
    await Promise.all([runOn("git", BACKEND_HOST), runOn("ingress", "node1")]);
    await expose("ingress", ON_LINK);
    await expose("git", ON_LINK);
    await untilServed("ingress", ON_LINK);
    await untilServed("git", ON_LINK);
    await lab().stopApiServer();
    try {
      await lab().powerOff("node1");
      await untilServed("git", ON_LINK);
    } finally {
      await lab().startApiServer();
      await lab().restore("node1");
    }
    await untilServed("ingress", ON_LINK);
  });

  test("routers prefer the node of the Local pod, over iBGP and eBGP", async () => {
    const routers = [
      { host: CLIENT, hostPart: 100, asn: ASN },
      { host: BACKEND_HOST, hostPart: 200, asn: ASN + 1 },
    ];
    onTestFinished(async () => {
      await lab().kubectl(["delete", "bgppeers", "--all", "--namespace=metallb-system"]);
    });
    for (const router of routers) {
      const bird = new Bird(lab(), router.host);
      onTestFinished(() => bird.stop());
      await bird.start(birdConfiguration(router));
      await lab().apply(peersOf(router));
    }
    const untilRoutedVia = (...nodes: number[]): Promise<void> =>
      until(`routes through the nodes ${nodes.join()}`, async () => {
        for (const { host } of routers) {
          const hops = await Promise.all(ROUTED.map((vip) => nextHops(lab(), host, vip)));
          const expected = ["172.20.0.1", "fd00:20::1"].map((start) => nodes.map((n) => start + n));
          assert.deepEqual(hops, expected, `${host}: ${hops.join()}`);
        }
      });
    await lab().apply(
      pool("routed", [`${ROUTED[0]}/32`, `${ROUTED[1]}/128`]) +
        resource("v1beta1", "BGPAdvertisement", "all", {}),
    );
    await Promise.all([runOn("git", "node3"), runOn("ingress", "node1"), runOn("early", "node2")]);
    await expose("git", ROUTED);
    await expose("ingress", ROUTED);
    await untilRoutedVia(1);
    await untilServed("ingress", ROUTED);
    await untilServed("git", ROUTED);

    // Make `early` the newer Service. Kubernetes records creation times in whole seconds, and among
    // Services of the same second, the name decides.
    await pause(1000);
    await expose("early", ROUTED);
    await untilUnserved("early");
    await untilRoutedVia(1);

    onTestFinished(() => lab().restore("node1"));
    await lab().powerOff("node1");
    await untilRoutedVia(2);
    await untilServed("git", ROUTED);
    await untilServed("early", ROUTED);
  });
});

interface Router {
  /** The last part of its IPv4 and IPv6 addresses. */
  readonly hostPart: number;
  readonly asn: number;
}

const FAMILIES = [
  { channel: "ipv4", prefix: "172.20.0." },
  { channel: "ipv6", prefix: "fd00:20::" },
];

/**
 * BIRD's configuration, with a session to each node for each IP family. BIRD installs the best
 * routes in the kernel, with ECMP.
 */
function birdConfiguration({ hostPart, asn }: Router): string {
  const protocols = FAMILIES.flatMap(({ channel, prefix }) => [
    `protocol kernel { merge paths on; ${channel} { export all; }; }`,
    ...[11, 12, 13].map(
      (node) =>
        `protocol bgp { local as ${asn}; neighbor ${prefix}${node} as ${ASN}; direct; passive; ` +
        `${channel} { import all; export none; }; }`,
    ),
  ]);
  return [`router id 172.20.0.${hostPart};`, "protocol device {}", ...protocols].join("\n");
}

function peersOf({ hostPart, asn }: Router): string {
  return FAMILIES.map(({ channel, prefix }) =>
    resource("v1beta2", "BGPPeer", `${channel}-${hostPart}`, {
      myASN: ASN,
      peerASN: asn,
      peerAddress: `${prefix}${hostPart}`,
      holdTime: "9s",
    }),
  ).join("\n---\n");
}

function resource(version: string, kind: string, name: string, spec: object): string {
  const metadata = { name, namespace: "metallb-system" };
  return JSON.stringify({ apiVersion: `metallb.io/${version}`, kind, metadata, spec });
}
