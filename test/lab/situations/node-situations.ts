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
  pauseNode,
  powerOff,
  replayDatagrams,
  reportNotReady,
  split,
  throttle,
} from "./fixture/faults.ts";
import { SETUP_MS, type SituationFixture } from "./fixture/fixture.ts";
import { addAddresses } from "./fixture/networks.ts";
import { WEB } from "./fixture/testbed.ts";
import type { Expectation, Situation } from "./situation.ts";

/** The label with which Kubernetes excludes a Node from load balancers. */
export const EXCLUDE_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

/** The layer 2 situations in which a node loses power, is partitioned, or stops forwarding. */
export const NODE_SITUATIONS: readonly Situation[] = [
  {
    name: "power-loss",
    title: "The leader loses power",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    fault: async (fixture) => powerOff(fixture, await fixture.busiestNode()),
  },
  {
    name: "node-returns",
    title: "The leader loses power, and returns",
    mayCut: "busiest node",
    async fault(fixture, client) {
      const { lab, testbed } = fixture;
      const former = await fixture.busiestNode();
      await powerOff(fixture, former);
      await Promise.all([client.untilServed(SETUP_MS), client.untilOpen()]);
      fixture.startClock();
      await lab.restore(former);
      await testbed.untilSpeakersReady([former]);
      return async () => {
        await client.untilOpen();
        const { length } = client.results(fixture.clockStartMs).cuts;
        assert.ok(length === 0, `its return cut ${length} connections`);
      };
    },
    watchSeconds: 15,
  },
  {
    name: "reboot",
    title: "A former leader boots, and its kube-proxy is 10 s late",
    mayCut: "busiest node",
    async fault(fixture, client) {
      const {
        lab,
        testbed,
        vips: [vip = ""],
      } = fixture;
      const node = await fixture.busiestNode();
      await powerOff(fixture, node);
      await client.untilServed(SETUP_MS);
      fixture.startClock();
      await lab.restore(node, { kubeProxy: false });
      await testbed.untilSpeakersReady([node]);
      await pause(10_000);
      const early = await nextHops(lab, ROUTER, vip);
      await lab.restore(node);
      return async () => {
        if (fixture.mode !== "bgp") return;
        assert.ok(!early.includes(testbed.addressOf(node)), "the router used the node too early");
        await expectNextHops(fixture, lab.nodes.length);
      };
    },
  },
  {
    name: "idle-pause",
    title: "The leader pauses for 10 s, while its connections are idle",
    mayBeNamedDead: "busiest node",
    mayCut: "busiest node",
    async fault(fixture, client) {
      const leader = await fixture.busiestNode();
      await client.idleFor(14_000);
      fixture.startClock();
      await pauseNode(fixture, leader, 10_000);
    },
    watchSeconds: 5,
  },
  {
    name: "partition",
    title: "The leader is cut off from all other hosts",
    mayBeNamedDead: "busiest node",
    mayCut: "busiest node",
    // The finding isn't NodeDown, because the lab's kubelet doesn't use the switch, and so keeps
    // renewing the node's Lease.
    findings: ["warning NodeUnreachable"],
    fault: async (fixture) => split(fixture, [await fixture.busiestNode()]),
  },
  {
    name: "healed-partition",
    title: "A partition heals, and then the node on the router's side loses power",
    // No node is isolated, so each side reports the other.
    mayBeNamedDead: "all",
    mayCut: "all",
    findings: ["warning NodeDown"],
    async fault(fixture) {
      // Wait until the gratuitous ARPs of the first election have ended. They would repair the
      // router's cache by chance, and hide a missing announcement.
      await pause(28_000);
      const [node = ""] = fixture.nodesExcept(await fixture.busiestNode());
      const side = [node, CLIENT, BACKEND_HOST];
      const healOutbound = await dropFrom(fixture, side);
      const healInbound = await dropTo(fixture, side);
      await untilClientUses(fixture, node);
      // Heal one direction first. The node then gives up the VIPs before the other leaders can
      // notice that it led them too.
      await healInbound();
      await pause(2000);
      await healOutbound();
      await fixture.leaders();
      await pause(3000);
      fixture.startClock();
      await powerOff(fixture, node);
    },
  },
  {
    name: "receives-nothing",
    title: "The leader sends, but receives nothing",
    mayBeNamedDead: "busiest node",
    // A node that receives nothing announces all VIPs once, and their leaders correct that a moment
    // later. So any connection can break.
    mayCut: "all",
    findings: ["warning NodeUnreachable"],
    async fault(fixture) {
      const leader = await fixture.busiestNode();
      await pinNeighbors(fixture, leader);
      await fixture.filter([`oifname ${leader} drop`]);
    },
  },
  {
    name: "receives-no-ip",
    title: "The leader receives ARP, but no IP packets",
    // The leader hears the gateway, so it isn't isolated, and reports the others too.
    mayBeNamedDead: "all",
    mayCut: "busiest node",
    findings: ["warning NodeUnreachable"],
    async fault(fixture) {
      await fixture.filter([`oifname ${await fixture.busiestNode()} ether type != arp drop`]);
    },
  },
  {
    name: "killall",
    title: "`k3s-killall.sh` runs on the leader",
    mayCut: "busiest node",
    findings: ["warning SpeakersUnreachable"],
    async fault(fixture) {
      const leader = await fixture.busiestNode();
      fixture.onUndo(() => fixture.lab.restore(leader));
      await fixture.lab.killAll(leader);
    },
  },
  {
    name: "stopped-agent",
    title: "The leader is NotReady without kubelet and kube-proxy, and the pod is replaced",
    mayCut: "all",
    tolerated: ["warning NodeNotReady"],
    async fault(fixture) {
      const { lab, testbed } = fixture;
      const leader = await fixture.busiestNode();
      fixture.onUndo(() => lab.restore(leader));
      await lab.stopAgent(leader);
      await reportNotReady(fixture, leader);
      const oldPod = await lab.kubectl(["get", "pods", `--selector=app=${WEB}`, "-o", "name"]);
      await lab.kubectl(["delete", oldPod.trim()]);
      await testbed.deploy(WEB, BACKEND_HOST);
    },
  },
  {
    name: "not-ready",
    title: "The leader is NotReady for 25 s, and still forwards",
    fault: async (fixture) => beNotReady(fixture, await fixture.busiestNode(), 25_000),
    watchSeconds: 3,
  },
  {
    name: "many-addresses",
    title: "A leader with 70 more IP addresses is excluded from load balancers",
    mayCut: "busiest node",
    cache: "flush",
    async fault(fixture) {
      const node = await fixture.busiestNode();
      const addresses = Array.from({ length: 70 }, (_, index) => `172.20.255.${index + 1}`);
      await addAddresses(fixture, { node, device: "eth0" }, addresses);
      // Let the speaker notice the new addresses before the node is excluded.
      await pause(3000);
      fixture.onUndo(() => fixture.lab.kubectl(["label", "node", node, `${EXCLUDE_LABEL}-`]));
      await fixture.lab.kubectl(["label", "node", node, `${EXCLUDE_LABEL}=`]);
      return leadsNothing(fixture, node);
    },
  },
  {
    name: "stalling-survivors",
    title: "The leader loses power, and the other speakers stall half of the time",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    async fault(fixture) {
      const leader = await fixture.busiestNode();
      throttle(fixture, fixture.nodesExcept(leader), { pauseMs: 400, runMs: 400 });
      await powerOff(fixture, leader);
    },
  },
  {
    name: "replay",
    title: "The leader loses power, and another host replays its datagrams",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    async fault(fixture) {
      const leader = await fixture.busiestNode();
      await replayDatagrams(fixture, leader);
      await powerOff(fixture, leader);
    },
  },
  {
    name: "hundred-vips",
    title: "A node with 100 VIPs loses power, and each VIP is taken once",
    mayCut: "busiest node",
    findings: ["warning NodeDown"],
    // 150 dual-stack Services have 300 VIPs, so the busiest of three nodes leads at least 100.
    services: { count: 150 },
    async fault(fixture) {
      const leader = await fixture.busiestNode();
      const vips = [...(await fixture.leaders())].flatMap(([vip, node]) =>
        node === leader ? vip : [],
      );
      const stopRecording = await recordAnnouncements(fixture.lab);
      fixture.onUndo(stopRecording);
      // The other speakers run only half of the time, as on busy nodes.
      throttle(fixture, fixture.nodesExcept(leader), { pauseMs: 50, runMs: 50 });
      await powerOff(fixture, leader);
      return async () => {
        await leadersOf(fixture.lab, vips);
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

/**
 * Returns a check that exactly one node answers for each VIP, and that this is never the given
 * node.
 */
export function leadsNothing(fixture: SituationFixture, node: string): Expectation {
  return async () => {
    const leaders = await leadersOf(fixture.lab, fixture.vips);
    assert.ok(![...leaders.values()].includes(node), "the old leader keeps its VIPs");
  };
}

async function untilClientUses(fixture: SituationFixture, node: string): Promise<void> {
  const usesNode = async (): Promise<boolean> => {
    const cached = await cachedHosts(fixture.lab, fixture.vips);
    return fixture.vips.every((vip) => cached.get(vip) === node);
  };
  await poll(usesNode, { timeoutMs: SETUP_MS, what: `the client to send all VIPs to ${node}` });
}

/**
 * Gives a node permanent ARP entries for the other nodes. Without them, a node that receives
 * nothing also stops sending when its ARP cache expires.
 */
async function pinNeighbors(fixture: SituationFixture, node: string): Promise<void> {
  fixture.onUndo(() => fixture.shell(node, "ip neigh flush dev eth0 nud permanent"));
  for (const other of fixture.nodesExcept(node)) {
    const entry = `${fixture.testbed.addressOf(other)} lladdr ${await fixture.lab.nodeMac(other)}`;
    await fixture.shell(node, `ip neigh replace ${entry} dev eth0 nud permanent`);
  }
}
