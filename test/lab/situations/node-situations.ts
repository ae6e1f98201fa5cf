/** Situations in which a node or its link fails. */
import assert from "node:assert/strict";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { pause, poll } from "../../../lab/poll.ts";
import { nextHops } from "../bgp/routers.ts";
import { expectNextHops, ROUTER } from "./bgp/routed-network.ts";
import { cachedHosts, leadersOf, recordAnnouncements } from "./client/wire.ts";
import {
  beNotReady,
  dropFrom,
  dropTo,
  powerOff,
  replayDatagrams,
  reportNotReady,
  split,
  throttle,
} from "./scene/faults.ts";
import { addAddresses } from "./scene/networks.ts";
import { SETUP_MS, type SituationScene } from "./scene/scene.ts";
import { WEB } from "./scene/testbed.ts";
import type { Expectation, Situation } from "./situation.ts";

export const EXCLUDE_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

export const NODE_SITUATIONS: readonly Situation[] = [
  {
    name: "power-loss",
    title: "The leader loses power",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    fault: async (scene) => powerOff(scene, await scene.busiestNode()),
  },
  {
    name: "node-returns",
    title: "A former leader returns after a power loss, and open connections stay open",
    mayCut: "busiest node",
    async fault(scene, client) {
      const { lab, testbed } = scene;
      const former = await scene.busiestNode();
      await powerOff(scene, former);
      await Promise.all([client.untilServed(SETUP_MS), client.untilOpen()]);
      scene.startClock();
      await lab.restore(former);
      await testbed.untilSpeakersReady([former]);
      return async () => {
        await client.untilOpen();
        const { length } = client.results(scene.clockStartMs).cuts;
        assert.ok(length === 0, `its return cut ${length} connections`);
      };
    },
    watchSeconds: 15,
  },
  {
    name: "reboot",
    title: "A former leader boots, and its kube-proxy is 10 s late",
    mayCut: "busiest node",
    async fault(scene, client) {
      const {
        lab,
        testbed,
        vips: [vip = ""],
      } = scene;
      const node = await scene.busiestNode();
      await powerOff(scene, node);
      await client.untilServed(SETUP_MS);
      scene.startClock();
      await lab.restore(node, { kubeProxy: false });
      await testbed.untilSpeakersReady([node]);
      await pause(10_000);
      const early = await nextHops(lab, ROUTER, vip);
      await lab.restore(node);
      return async () => {
        if (scene.mode !== "bgp") return;
        assert.ok(!early.includes(testbed.addressOf(node)), "the router used the node too early");
        await expectNextHops(scene, lab.nodes.length);
      };
    },
  },
  {
    name: "partition",
    title: "The leader is cut off from all other hosts",
    mayCut: "busiest node",
    // The lab's kubelet doesn't use the switch, so it keeps renewing the node's Lease.
    findings: ["warning NodeUnreachable"],
    fault: async (scene) => split(scene, [await scene.busiestNode()]),
  },
  {
    name: "healed-partition",
    title: "A partition heals, and then the node on the router's side loses power",
    mayCut: "all",
    findings: ["warning NodeDown"],
    async fault(scene) {
      // The gratuitous ARPs of the first election would repair the router's cache by chance.
      await pause(28_000);
      const [node = ""] = scene.nodesExcept(await scene.busiestNode());
      const side = [node, CLIENT, BACKEND_HOST];
      const healOutbound = await dropFrom(scene, side);
      const healInbound = await dropTo(scene, side);
      await untilClientUses(scene, node);
      // The node yields before the other leaders can notice that it was their rival.
      await healInbound();
      await pause(2000);
      await healOutbound();
      await scene.leaders();
      await pause(3000);
      scene.startClock();
      await powerOff(scene, node);
    },
  },
  {
    name: "receives-nothing",
    title: "The leader sends, but receives nothing",
    // A deaf node announces all VIPs once, and their leaders correct that a moment later.
    mayCut: "all",
    findings: ["warning NodeUnreachable"],
    async fault(scene) {
      const leader = await scene.busiestNode();
      await pinNeighbors(scene, leader);
      await scene.filter([`oifname ${leader} drop`]);
    },
  },
  {
    name: "receives-no-ip",
    title: "The leader receives ARP, but no IP packets",
    mayCut: "busiest node",
    findings: ["warning NodeUnreachable"],
    async fault(scene) {
      await scene.filter([`oifname ${await scene.busiestNode()} ether type != arp drop`]);
    },
  },
  {
    name: "killall",
    title: "`k3s-killall.sh` runs on the leader",
    mayCut: "busiest node",
    findings: ["warning SpeakersUnreachable"],
    async fault(scene) {
      const leader = await scene.busiestNode();
      scene.onUndo(() => scene.lab.restore(leader));
      await scene.lab.killAll(leader);
    },
  },
  {
    name: "stopped-agent",
    title: "The leader is NotReady without kubelet and kube-proxy, and the pod is replaced",
    mayCut: "all",
    tolerated: ["warning NodeNotReady"],
    async fault(scene) {
      const { lab, testbed } = scene;
      const leader = await scene.busiestNode();
      scene.onUndo(() => lab.restore(leader));
      await lab.stopAgent(leader);
      await reportNotReady(scene, leader);
      const oldPod = await lab.kubectl(["get", "pods", `--selector=app=${WEB}`, "-o", "name"]);
      await lab.kubectl(["delete", oldPod.trim()]);
      await testbed.deploy(WEB, BACKEND_HOST);
    },
  },
  {
    name: "not-ready",
    title: "The leader is NotReady for 25 s, and still forwards",
    fault: async (scene) => beNotReady(scene, await scene.busiestNode(), 25_000),
    watchSeconds: 3,
  },
  {
    name: "many-addresses",
    title: "A leader with 70 more IP addresses is excluded from load balancers",
    mayCut: "busiest node",
    cache: "flush",
    async fault(scene) {
      const node = await scene.busiestNode();
      const addresses = Array.from({ length: 70 }, (_, index) => `172.20.255.${index + 1}`);
      await addAddresses(scene, { node, device: "eth0" }, addresses);
      // The speaker notices the addresses first.
      await pause(3000);
      scene.onUndo(() => scene.lab.kubectl(["label", "node", node, `${EXCLUDE_LABEL}-`]));
      await scene.lab.kubectl(["label", "node", node, `${EXCLUDE_LABEL}=`]);
      return leadsNothing(scene, node);
    },
  },
  {
    name: "stalling-survivors",
    title: "The leader loses power, and the other speakers stall half of the time",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    async fault(scene) {
      const leader = await scene.busiestNode();
      throttle(scene, scene.nodesExcept(leader), { pauseMs: 400, runMs: 400 });
      await powerOff(scene, leader);
    },
  },
  {
    name: "replay",
    title: "The leader loses power, and another host replays its datagrams",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    async fault(scene) {
      const leader = await scene.busiestNode();
      await replayDatagrams(scene, leader);
      await powerOff(scene, leader);
    },
  },
  {
    name: "hundred-vips",
    title: "A node with 100 VIPs loses power, and each VIP is taken once",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    // The busiest of three nodes has at least a third of the 300 VIPs.
    services: { count: 150 },
    async fault(scene) {
      const leader = await scene.busiestNode();
      const vips = [...(await scene.leaders())].flatMap(([vip, node]) =>
        node === leader ? vip : [],
      );
      const stopRecording = await recordAnnouncements(scene.lab);
      scene.onUndo(stopRecording);
      // As on busy nodes, the survivors run only half of the time.
      throttle(scene, scene.nodesExcept(leader), { pauseMs: 50, runMs: 50 });
      await powerOff(scene, leader);
      return async () => {
        await leadersOf(scene.lab, vips);
        const takeovers = (await stopRecording()).filter(({ sender }) => sender !== leader);
        const wrong = vips.filter((vip) => {
          const senders = takeovers.filter((each) => each.vip === vip).map(({ sender }) => sender);
          return new Set(senders).size !== 1;
        });
        assert.ok(wrong.length === 0, `${wrong.length} of ${vips.length} VIPs weren't taken once`);
      };
    },
    watchSeconds: 8,
  },
];

/** Exactly one node answers for each VIP, and it's never this one. */
export function leadsNothing(scene: SituationScene, node: string): Expectation {
  return async () => {
    const leaders = await leadersOf(scene.lab, scene.vips);
    assert.ok(![...leaders.values()].includes(node), "the old leader keeps its VIPs");
  };
}

async function untilClientUses(scene: SituationScene, node: string): Promise<void> {
  const usesNode = async (): Promise<boolean> => {
    const cached = await cachedHosts(scene.lab, scene.vips);
    return scene.vips.every((vip) => cached.get(vip) === node);
  };
  await poll(usesNode, { timeoutMs: SETUP_MS, what: `the client to send all VIPs to ${node}` });
}

/** Without this, a node that receives nothing stops sending when its own ARP cache expires. */
async function pinNeighbors(scene: SituationScene, node: string): Promise<void> {
  scene.onUndo(() => scene.shell(node, "ip neigh flush dev eth0 nud permanent"));
  for (const other of scene.nodesExcept(node)) {
    const entry = `${scene.testbed.addressOf(other)} lladdr ${await scene.lab.nodeMac(other)}`;
    await scene.shell(node, `ip neigh replace ${entry} dev eth0 nud permanent`);
  }
}
