/** Situations in which the network differs from a plain switch. */
import { CLIENT } from "../../../lab/lab.ts";
import { pause } from "../../../lab/poll.ts";
import { nodeNamed } from "../../../lab/resources.ts";
import { cachedHosts } from "./client/wire.ts";
import { breakUpgrade, powerOff } from "./fixture/faults.ts";
import { type SituationFixture, mostFrequent } from "./fixture/fixture.ts";
import {
  addSecondNetwork,
  addVipsToAllNodes,
  enableLocalProxyArp,
  filterSpoofing,
  imitateBalanceAlb,
  imitateWifiBridge,
  suppressArp,
} from "./fixture/networks.ts";
import type { Situation } from "./situation.ts";

const LOCAL_APP = "local";
/** Spec fields for a Service with the traffic policy Local. `deployLocalApp` starts its pod. */
export const LOCAL_SERVICE = { externalTrafficPolicy: "Local", selector: { app: LOCAL_APP } };
const ONLY_NODE1 = { nodeSelectors: [nodeNamed("node1")] };

/** The situations with an unusual network, such as ARP suppression, proxy ARP, or a bond. */
export const NETWORK_SITUATIONS: readonly Situation[] = [
  {
    name: "arp-suppression",
    title: "The switch suppresses ARP, and the pod of a `Local` Service moves",
    mayCut: "all",
    services: { count: 1, ipv4Only: true, spec: LOCAL_SERVICE },
    cache: "flush",
    async network(fixture) {
      await suppressArp(fixture);
      await deployLocalApp(fixture, "node1");
    },
    async fault(fixture) {
      await fixture.testbed.undeploy(LOCAL_APP);
      // Leave the VIP without a pod, and so without a leader, for a while. The next leader then
      // gets it without a handover.
      await pause(2000);
      fixture.startClock();
      await fixture.testbed.deploy(LOCAL_APP, "node2");
    },
  },
  {
    name: "proxy-arp",
    title: "New Services, and the router has local proxy ARP",
    tolerated: ["warning AddressConflict"],
    services: { ipv4Only: true },
    network: enableLocalProxyArp,
  },
  {
    name: "proxy-arp-restart",
    title: "All speakers restart, and the router has local proxy ARP",
    mayCut: "all",
    tolerated: ["warning AddressConflict"],
    services: { ipv4Only: true },
    cache: "flush",
    async fault(fixture) {
      await enableLocalProxyArp(fixture);
      fixture.testbed.signalSpeakers(fixture.lab.nodes, "SIGKILL");
      await fixture.testbed.untilSpeakersReady();
    },
  },
  {
    name: "spoofing-filter",
    title: "An upgrade is stuck, and the hypervisor filters foreign MAC addresses",
    mayCut: "busiest node",
    findings: ["warning NoSpeaker"],
    cache: "flush",
    network: filterSpoofing,
    fault: async (fixture) => breakUpgrade(fixture, await fixture.busiestNode()),
    watchSeconds: 3,
  },
  {
    name: "vlan-without-address",
    title: "New Services in a network in which the nodes have no address",
    tolerated: ["warning PoolOutsideNetwork"],
    services: { prefixes: { ipv4: "203.0.113.", ipv6: "2001:db8::" } },
    network: (fixture) =>
      addSecondNetwork(fixture, (host) =>
        host === CLIENT ? ["203.0.113.100/24", "2001:db8::100/64"] : [],
      ),
  },
  {
    name: "two-interfaces",
    title: "New Services on two named interfaces, one of them outside of the VIPs' subnet",
    services: { advertisement: { interfaces: ["eth0", "lan"] } },
    async network(fixture) {
      await addSecondNetwork(fixture, (host) => {
        const number = fixture.hosts.indexOf(host) + 1;
        return [`172.21.0.${number}/24`, `fd00:21::${number}/64`];
      });
      const half = fixture.vips.filter((_, index) => index % 2 === 0);
      await fixture.shell(CLIENT, ...half.map((vip) => `ip route add ${vip} dev lan`));
    },
  },
  {
    name: "vip-on-all-nodes",
    title: "A new `Local` Service whose VIP is also configured on all nodes",
    findings: ["error UnexpectedARPReply", "warning NodeAddressInPool"],
    services: { count: 1, spec: LOCAL_SERVICE },
    async network(fixture) {
      await addVipsToAllNodes(fixture);
      await deployLocalApp(fixture, "node2");
      // Pretend that the kernel of node1, which has no pod, answered the client first. Only an
      // announcement of the leader corrects that entry.
      const entry = `lladdr ${await fixture.lab.nodeMac("node1")} dev eth0 nud reachable`;
      await fixture.shell(CLIENT, ...fixture.vips.map((vip) => `ip neigh replace ${vip} ${entry}`));
    },
  },
  {
    name: "ipvs",
    title: "A node loses power, with IPVS without `strictARP` (imitated)",
    mayCut: "all",
    findings: ["warning NodeDown"],
    // This imitation of IPVS puts the VIPs on lo, which causes these warnings. Herald doesn't warn
    // about the VIPs that real IPVS puts on kube-ipvs0.
    toleratedOfNetwork: ["warning UnexpectedARPReply", "warning NodeAddressInPool"],
    services: { ipv4Only: true },
    network: addVipsToAllNodes,
    async fault(fixture) {
      // The nodes' kernels answer ARP for the VIPs, so the client is served before the speakers
      // have elected leaders. Give them time for that.
      await pause(3000);
      const cached = await cachedHosts(fixture.lab, fixture.vips);
      await powerOff(fixture, mostFrequent([...cached.values()]));
    },
  },
  {
    name: "balance-alb",
    title: "New Services on a bond in the mode balance-alb (imitated)",
    services: { ipv4Only: true, advertisement: ONLY_NODE1 },
    cache: "flush",
    network: (fixture) => imitateBalanceAlb(fixture, "node1"),
    watchSeconds: 8,
  },
  {
    name: "wifi-bridge",
    title: "New Services on a node behind a Wi-Fi bridge (imitated)",
    services: { ipv4Only: true, advertisement: ONLY_NODE1 },
    cache: "flush",
    network: (fixture) => imitateWifiBridge(fixture, "node1"),
    watchSeconds: 12,
  },
];

/** Runs the pod of `LOCAL_SERVICE` on this node. */
export async function deployLocalApp(fixture: SituationFixture, node: string): Promise<void> {
  fixture.onUndo(() => fixture.testbed.undeploy(LOCAL_APP));
  await fixture.testbed.deploy(LOCAL_APP, node);
}
