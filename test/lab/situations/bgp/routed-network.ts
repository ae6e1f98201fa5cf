/** A router between the nodes and the client. Each change lasts until the fixture is undone. */
import assert from "node:assert/strict";
import { namespaceOf } from "../../../../lab/cluster/hosts.ts";
import { batch } from "../../../../lab/cluster/topology.ts";
import { eventually } from "../../../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../../../lab/kubelet/pods.ts";
import { CLIENT } from "../../../../lab/lab.ts";
import { Bird, fileOfGuide, Frr, nextHops, withoutHoldTime } from "../../bgp/routers.ts";
import { type SituationFixture, SETUP_MS } from "../fixture/fixture.ts";
import type { Situation } from "../situation.ts";

/** The nodes' default gateway. */
export const ROUTER = CLIENT;
/** A host in another subnet. Only the router's routes lead from it to the VIPs. */
export const REMOTE_CLIENT = "remote";

const ADDRESSES_AND_PORTS = 0x37;

/** A routing daemon on `ROUTER`. */
export interface Router {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Runs commands of the daemon's shell. */
  run(...commands: string[]): Promise<unknown>;
}

/**
 * The guide's configuration without its route maps. FRR applies those 5 seconds after its start,
 * and then needs a route refresh, which MetalLB's native mode doesn't support.
 */
const FRR_CONFIGURATION = `router bgp 64513
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 bgp listen range 172.20.0.0/16 peer-group nodes
exit
`;

/** FRR with dynamic neighbors, and then these lines. */
export function frrOf({ lab }: SituationFixture, more = ""): Router {
  const frr = new Frr(lab, ROUTER);
  return {
    start: () => frr.start(FRR_CONFIGURATION + more),
    stop: () => frr.stop(),
    run: (...commands) => frr.run(...commands),
  };
}

/** BIRD with the configuration of the guide. */
export function birdOf({ lab }: SituationFixture): Router {
  const bird = new Bird(lab, ROUTER);
  return {
    start: () => bird.start(fileOfGuide("bird.conf")),
    stop: () => bird.stop(),
    run: async (...commands) => {
      for (const command of commands) await bird.run(command);
    },
  };
}

/** The BGPPeer: without timers, as in the guide's first example, or with the guide's BFDProfile. */
export type Peer = "default" | "guide" | "bfd";

export interface Routing {
  readonly peer: Peer;
  /** The default is `frrFor(peer)`. */
  readonly router?: (fixture: SituationFixture) => Router;
  /** Number of nodes that advertise the VIPs before the fault. The default is all. */
  readonly hops?: number;
}

/** FRR with dynamic neighbors, and with BFD if the peer has it. */
export function frrFor(peer: Peer): (fixture: SituationFixture) => Router {
  return (fixture) => frrOf(fixture, peer === "bfd" ? fileOfGuide("frr-bfd.conf") : "");
}

/** The same situation in BGP mode. Its fault starts when the router has all next hops. */
export function behindRouter(situation: Situation, routing: Routing): Situation {
  const { peer, router = frrFor(peer), hops } = routing;
  // MetalLB's native mode has neither BFD nor IPv6. The pool is that of the guide.
  const prefixes = { ipv4: "192.168.10.", ipv6: "" };
  return {
    ...situation,
    isHeraldOnly: peer === "bfd",
    services: { ...situation.services, mode: "bgp", ipv4Only: true, prefixes },
    client: REMOTE_CLIENT,
    cache: "keep",
    async network(fixture) {
      await routeOverBgp(fixture, router(fixture), peer);
      await situation.network?.(fixture);
    },
    async untilReady(fixture) {
      await untilNextHops(fixture, hops ?? fixture.lab.nodes.length);
      if (peer === "bfd") await untilBfdIsUp(fixture);
    },
  };
}

/** Starts the router with the client behind it, and advertises all pools to it. */
async function routeOverBgp(fixture: SituationFixture, router: Router, peer: Peer): Promise<void> {
  const { lab } = fixture;
  await addRemoteClient(fixture);
  // All scenes have the same VIPs. The conntrack entry of a failed connection of an earlier one
  // would also make a new connection from that port fail.
  for (const node of lab.nodes) {
    await lab.exec(node, ["conntrack", "--delete", "--src=198.51.100.2"]);
  }
  // By default, Linux sends everything from one address over the same node. The policy 1 would
  // use the hash of the client's socket, which a veth passes on, and a retransmission changes.
  await fixture.sysctl(ROUTER, "net.ipv4.fib_multipath_hash_fields", ADDRESSES_AND_PORTS);
  await fixture.sysctl(ROUTER, "net.ipv4.fib_multipath_hash_policy", 3);
  fixture.onUndo(() => router.stop());
  await router.start();
  const kinds = "bgppeers,bgpadvertisements,bfdprofiles";
  fixture.onUndo(() => lab.kubectl(["delete", kinds, "--all", "-n", HERALD_NAMESPACE]));
  await lab.apply(bgpManifests(peer));
}

/** The BGPPeer and the BGPAdvertisement, which are both named `router`. */
export function bgpManifests(peer: Peer): string {
  const metadata = { name: "router", namespace: HERALD_NAMESPACE };
  const advertisement = { apiVersion: "metallb.io/v1beta1", kind: "BGPAdvertisement", metadata };
  return `${manifestOf(peer)}\n---\n${JSON.stringify(advertisement)}`;
}

/** Changes these fields in the spec of the BGPPeer. */
export async function editPeer({ lab }: SituationFixture, spec: object): Promise<void> {
  const patch = ["--type=merge", "-p", JSON.stringify({ spec })];
  await lab.kubectl(["patch", "bgppeer/router", "-n", HERALD_NAMESPACE, ...patch]);
}

function manifestOf(peer: Peer): string {
  if (peer === "bfd") return fileOfGuide("bfd.yaml");
  const [ofGuide = ""] = fileOfGuide("bgp.yaml").split("---");
  return peer === "guide" ? ofGuide : withoutHoldTime(ofGuide);
}

function untilBfdIsUp({ lab }: SituationFixture): Promise<void> {
  const list = ["get", "bgpsessionstates", "-n", HERALD_NAMESPACE];
  return eventually(
    async () => {
      const states = await lab.kubectl([...list, "-o", "jsonpath={.items[*].status.bfdStatus}"]);
      assert.equal(states, lab.nodes.map(() => "Up").join(" "));
    },
    { timeoutMs: SETUP_MS, what: "BFD to be up" },
  );
}

/** @throws AssertionError unless the router has this many next hops for each VIP. */
export async function expectNextHops(
  { lab, vips }: SituationFixture,
  count: number,
): Promise<void> {
  for (const vip of vips) {
    const { length } = await nextHops(lab, ROUTER, vip);
    assert.ok(length === count, `the route to ${vip} has ${length} of ${count} next hops`);
  }
}

/** Waits until the router has this many next hops for each VIP. */
function untilNextHops(fixture: SituationFixture, count: number): Promise<void> {
  return eventually(() => expectNextHops(fixture, count), {
    timeoutMs: SETUP_MS,
    what: "the router's routes",
  });
}

async function addRemoteClient(fixture: SituationFixture): Promise<void> {
  const namespace = namespaceOf(fixture.lab.name, REMOTE_CLIENT);
  await batch(undefined, [`netns add ${namespace}`]);
  fixture.onUndo(() => batch(undefined, [`netns del ${namespace}`]));
  await fixture.shell(ROUTER, `ip link add lan up type veth peer name eth0 netns ${namespace}`);
  fixture.onUndo(() => fixture.shell(ROUTER, "ip link del lan"));
  await fixture.shell(ROUTER, "ip addr add 198.51.100.1/24 dev lan");
  await batch(namespace, [
    "link set eth0 up",
    "addr add 198.51.100.2/24 dev eth0",
    "route add default via 198.51.100.1",
  ]);
}
