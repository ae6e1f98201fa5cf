/**
 * Situations in which no node can serve the client for some seconds. No other node would be better
 * than the leader, so each VIP must stay where its open connections are.
 */
import assert from "node:assert/strict";
import { CONTROL_HOST, hostsOf } from "../../../lab/cluster/hosts.ts";
import { reconfigureHost } from "../../../lab/cluster/topology.ts";
import { eventually } from "../../../lab/eventually.ts";
import { READY_ANNOTATION } from "../../../lab/kubelet/pods.ts";
import { pause } from "../../../lab/poll.ts";
import { HANDOVER_MS } from "../../../speaker/election/timing.ts";
import { cachedHosts, resolve } from "./client/wire.ts";
import { type EndFault, nftSet } from "./fixture/faults.ts";
import { SETUP_MS, type SituationFixture } from "./fixture/fixture.ts";
import { addSecondNetwork } from "./fixture/networks.ts";
import { WEB } from "./fixture/testbed.ts";
import { LOCAL_PODS, runPods } from "./pod-situations.ts";
import type { Situation } from "./situation.ts";

/**
 * TCP doubles the time between its retransmissions, so after an outage of 7 s, a connection is
 * silent for 13 s.
 */
const SILENCE_SECONDS = 30;

/** The situations in which a switch reboots, or a Service has no ready pod for a while. */
export const SHARED_LOSS_SITUATIONS: readonly Situation[] = [
  clientsSwitch("clients-switch", "The clients' switch reboots, and its ports return 2 s apart"),
  clientsSwitch("clients-switch-named", "The switch of a named interface reboots", ["lan"]),
  {
    name: "nodes-switch",
    title: "The nodes' switch reboots, and the port of the leader of `Local` Services is late",
    services: { ipv4Only: true, spec: LOCAL_PODS },
    silenceSeconds: SILENCE_SECONDS,
    network: runPods,
    untilReady: (fixture) => moveVipsTo(fixture, "node2"),
    async fault(fixture) {
      const forwardOthers = await blockPorts(fixture, fixture.lab.nodes);
      const forwardLeader = await blockPorts(fixture, ["node2"]);
      // After 4 s, each node declares the others down, and takes all VIPs.
      await pause(6_000);
      await forwardOthers();
      // This time is enough for the controller to mark the leader's pod.
      await pause(1_500);
      await forwardLeader();
    },
    watchSeconds: 3,
  },
  {
    name: "dhcp-switch",
    title: "The nodes' switch reboots, and they lose their IP addresses until DHCP answers",
    // Linux forgets the masqueraded connections of an address that it loses, whatever the load
    // balancer does. Those of a `Local` Service aren't masqueraded.
    services: { ipv4Only: true, spec: LOCAL_PODS },
    silenceSeconds: SILENCE_SECONDS,
    network: runPods,
    untilReady: (fixture) => moveVipsTo(fixture, "node2"),
    async fault(fixture) {
      const { nodes, name } = fixture.lab;
      const renewLeases = (): Promise<unknown> =>
        Promise.all(nodes.map((node) => reconfigureHost(name, hostsOf(nodes.length), node)));
      fixture.onUndo(renewLeases);
      await fixture.shell("switch", ...setPorts(nodes, "down"));
      // By default, systemd-networkd drops the addresses of a link that loses its carrier.
      await Promise.all(nodes.map((node) => fixture.shell(node, "ip -4 addr flush dev eth0")));
      // Spanning tree blocks the ports for longer than the suspicion timeout, so each node takes
      // all VIPs. Then ARP works before IP does.
      const ports = nftSet(nodes);
      const forward = await fixture.filter([`iifname ${ports} drop`, `oifname ${ports} drop`]);
      await fixture.shell("switch", ...setPorts(nodes, "up"), "sleep 5");
      await forward();
      await pause(4_000);
      await renewLeases();
    },
    watchSeconds: 4,
  },
  {
    name: "unready-pod",
    title: "The only pod is unready for 3 s, and the VIPs aren't on their first node in rank",
    untilReady: (fixture) => moveVipsTo(fixture, "node3"),
    async fault(fixture) {
      const annotate = (change: string): Promise<string> =>
        fixture.lab.kubectl(["annotate", "pods", `--selector=app=${WEB}`, change]);
      fixture.onUndo(() => annotate(`${READY_ANNOTATION}-`));
      await annotate(`${READY_ANNOTATION}=false`);
      await Promise.all([untilWithdrawn(fixture), pause(3_000)]);
      await annotate(`${READY_ANNOTATION}-`);
      await fixture.leaders();
    },
    watchSeconds: 2,
  },
];

/**
 * A reboot of the switch of a second network, which has the VIPs and the client. The speakers'
 * own network stays up. The leader is the first node to lose its link, and the last to get it back.
 */
function clientsSwitch(name: string, title: string, interfaces: string[] = []): Situation {
  // Speakers remember the leaders of deleted VIPs, so each variant has its own.
  const firstHost = interfaces.length === 0 ? 100 : 200;
  return {
    name,
    title,
    services: {
      addresses: Array.from({ length: 6 }, (_, index) => `172.21.0.${firstHost + index}`),
      advertisement: { interfaces },
    },
    silenceSeconds: SILENCE_SECONDS,
    network: (fixture) =>
      addSecondNetwork(fixture, (host) => [`172.21.0.${fixture.hosts.indexOf(host) + 1}/24`]),
    untilReady: (fixture) => moveVipsTo(fixture, "node3"),
    fault: (fixture) =>
      fixture.shell(
        "switch",
        ...setPorts(["node3-lan"], "down"),
        "sleep 0.1",
        ...setPorts(["node1-lan", "node2-lan"], "down"),
        "sleep 3",
        ...setPorts(["node1-lan", "node2-lan"], "up"),
        "sleep 2",
        ...setPorts(["node3-lan"], "up"),
      ),
    watchSeconds: 3,
  };
}

/**
 * Blocks the ports of these nodes, as spanning tree does. They still reach the API server, as a
 * control plane node does, so whatever they report has its effect at once.
 */
function blockPorts(fixture: SituationFixture, nodes: readonly string[]): Promise<EndFault> {
  return fixture.filter([
    `iifname ${nftSet(nodes)} oifname != ${CONTROL_HOST} drop`,
    `oifname ${nftSet(nodes)} iifname != ${CONTROL_HOST} drop`,
  ]);
}

function setPorts(ports: readonly string[], state: "up" | "down"): string[] {
  return ports.map((port) => `ip link set ${port} ${state}`);
}

/**
 * Hands all VIPs over to this node, and then makes the others eligible again. Without a handover, a
 * VIP in its first minute returns to its first node in rank, which can hide a needless move.
 */
async function moveVipsTo(fixture: SituationFixture, node: string): Promise<void> {
  const untilCached = (what: string, maxHosts: number): Promise<void> =>
    eventually(
      async () => {
        const cached = await cachedHosts(fixture.lab, fixture.vips);
        assert.equal(cached.size, fixture.vips.length);
        assert.ok(new Set(cached.values()).size <= maxHosts);
      },
      { timeoutMs: SETUP_MS, what },
    );
  await untilCached("the first leaders", Infinity);
  await fixture.selectNodes([node]);
  await untilCached(`the handover to ${node}`, 1);
  await fixture.selectNodes([]);
  // A new leader keeps its VIPs for this time in any case.
  await pause(HANDOVER_MS);
}

async function untilWithdrawn({ lab, vips }: SituationFixture): Promise<void> {
  await eventually(
    async () => assert.deepEqual([...(await resolve(lab, vips)).values()].flat(), []),
    { timeoutMs: SETUP_MS, what: "the VIPs to be withdrawn" },
  );
}
