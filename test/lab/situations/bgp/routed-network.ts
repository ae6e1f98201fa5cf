/**
 * Puts a BGP router between the nodes and the client. Each change to the lab lasts until
 * `fixture.undo`.
 */
import assert from "node:assert/strict";
import { namespaceOf } from "../../../../lab/cluster/hosts.ts";
import { batch } from "../../../../lab/cluster/topology.ts";
import { eventually } from "../../../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../../../lab/kubelet/pods.ts";
import { CLIENT } from "../../../../lab/lab.ts";
import { Bird, fileOfGuide, Frr, nextHops, withoutHoldTime } from "../../bgp/routers.ts";
import { type SituationFixture, SETUP_MS } from "../fixture/fixture.ts";
import type { Situation } from "../situation.ts";

/**
 * The host that runs the BGP router. It's the nodes' default gateway, which is the client in the
 * layer 2 tests.
 */
export const ROUTER = CLIENT;
/**
 * The host of the client: it's in another subnet, and reaches the VIPs only through the routes that
 * the router learns with BGP.
 */
export const REMOTE_CLIENT = "remote";

/**
 * The sysctls with which Linux chooses an ECMP next hop by both IP addresses, the protocol, and
 * both ports. By default, it routes all traffic between two addresses to the same next hop. Policy
 * 1 would use the hash of the client's socket, which a veth passes on, and which changes with a
 * retransmission.
 */
export const ECMP_BY_PORTS = {
  "net.ipv4.fib_multipath_hash_fields": 0x37,
  "net.ipv4.fib_multipath_hash_policy": 3,
} as const;

/** A routing daemon, FRR or BIRD, on the router's host. */
export interface Router {
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Runs commands of the daemon's shell. */
  run(...commands: string[]): Promise<unknown>;
}

/**
 * FRR's configuration from the guide "Configure BGP", without its route maps. FRR applies route
 * maps 5 seconds after its start, and then needs a route refresh, which MetalLB's native mode
 * doesn't support.
 */
const FRR_CONFIGURATION = `router bgp 64513
 no bgp ebgp-requires-policy
 neighbor nodes peer-group
 neighbor nodes remote-as 64512
 neighbor 172.20.0.11 peer-group nodes
 neighbor 172.20.0.12 peer-group nodes
 neighbor 172.20.0.13 peer-group nodes
 bgp listen range 172.20.0.0/16 peer-group nodes
exit
`;

/** An FRR router for all nodes. `more` is appended to its configuration. */
export function frrOf({ lab }: SituationFixture, more = ""): Router {
  const frr = new Frr(lab, ROUTER);
  return {
    start: () => frr.start(FRR_CONFIGURATION + more),
    stop: () => frr.stop(),
    run: (...commands) => frr.run(...commands),
  };
}

/** A BIRD router with the configuration from the guide "Configure BGP". */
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

/**
 * Selects the BGPPeer that the speakers get. `guide` is the first example of the guide "Configure
 * BGP", `default` is that example without its hold time, and `bfd` is the guide's example with a
 * BFDProfile.
 */
export type Peer = "default" | "guide" | "bfd";

/** The BGP setup of a situation: the BGPPeer, the router, and the routes that it should have. */
export interface Routing {
  readonly peer: Peer;
  /** Creates the router. The default is FRR, with BFD if the peer has it. */
  readonly router?: (fixture: SituationFixture) => Router;
  /** Number of nodes that advertise the VIPs before the fault. The default is all. */
  readonly hops?: number;
}

/**
 * Returns a function that creates an FRR router for this kind of BGPPeer: with dynamic neighbors,
 * and with BFD if the peer has it.
 */
export function frrFor(peer: Peer): (fixture: SituationFixture) => Router {
  return (fixture) => frrOf(fixture, peer === "bfd" ? fileOfGuide("frr-bfd.conf") : "");
}

/**
 * Turns a layer 2 situation into one in BGP mode, with the client behind a router. Its fault starts
 * when the router has all expected next hops.
 */
export function behindRouter(situation: Situation, routing: Routing): Situation {
  const { peer, router = frrFor(peer), hops } = routing;
  // The VIPs come from the guide's IPv4 pool. MetalLB's native mode supports neither IPv6 nor BFD,
  // so situations with BFD run only against Herald.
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
  // All BGP situations use the same VIPs. If a node still had the conntrack entry of a failed
  // connection from an earlier situation, a new connection from the same port would fail too.
  for (const node of lab.nodes) {
    await lab.exec(node, ["conntrack", "--delete", "--src=198.51.100.2"]);
  }
  for (const [name, value] of Object.entries(ECMP_BY_PORTS)) {
    await fixture.sysctl(ROUTER, name, value);
  }
  fixture.onUndo(() => router.stop());
  await router.start();
  const kinds = "bgppeers,bgpadvertisements,bfdprofiles";
  fixture.onUndo(() => lab.kubectl(["delete", kinds, "--all", "-n", HERALD_NAMESPACE]));
  await lab.apply(bgpManifests(peer));
}

/** The manifests of the BGPPeer and the BGPAdvertisement, which are both named `router`. */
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

/** Asserts that the router has this many next hops for each VIP right now. */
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
export function untilNextHops(
  fixture: SituationFixture,
  count: number,
  timeoutMs = SETUP_MS,
): Promise<void> {
  return eventually(() => expectNextHops(fixture, count), {
    timeoutMs,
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
