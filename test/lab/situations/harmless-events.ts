/**
 * Everyday changes in a cluster that must break no connection, such as a reapplied manifest or a
 * restart of the controller. Each run has one event of each kind. Its seed determines their times
 * and details.
 */
import { eventually } from "../../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { pause } from "../../../lab/poll.ts";
import { pool } from "../../../lab/resources.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import type { Random } from "../../../lib/runtime/random.ts";
import { service } from "../walkthrough/manifests.ts";
import { behindRouter, bgpManifests } from "./bgp/routed-network.ts";
import { beNotReady } from "./fixture/faults.ts";
import { type Mode, SETUP_MS, type SituationFixture } from "./fixture/fixture.ts";
import { oneOf, pick } from "./fixture/random-choice.ts";
import { WEB } from "./fixture/testbed.ts";
import type { Situation } from "./situation.ts";

/** Makes one change in the cluster. Returns a function that reverts the change, if it needs one. */
type HarmlessEvent = (fixture: SituationFixture, random: Random) => Promise<Revert | undefined>;
type Revert = () => Promise<unknown>;

const EVENTS: readonly HarmlessEvent[] = [
  applyUnchanged,
  writeDefaults,
  editMetadata,
  addOtherServices,
  restartControllers,
  joinSubnet,
];

/** In layer 2 mode, the IPv6 VIPs start with this prefix. At first, no node is in its subnet. */
const IPV6_PREFIX = "2001:db8::";

/**
 * How long one Node stays NotReady. It's longer than the 15 s that speakers wait before they act on
 * a Node's readiness.
 */
const NOT_READY_MS = 18_000;
const IN_HERALD = ["-n", HERALD_NAMESPACE];

/**
 * For each mode and resource, the optional fields that the API server doesn't fill in, with their
 * default values. Writing them out must have no effect.
 */
const DEFAULTS: Readonly<Record<Mode, Readonly<Record<string, object>>>> = {
  layer2: {
    "l2advertisement/situation": {
      ipAddressPools: [],
      nodeSelectors: [],
      serviceSelectors: [],
      preferredNodeSelectors: [],
      interfaces: [],
    },
  },
  bgp: {
    "bgppeer/router": {
      holdTime: "90s",
      keepaliveTime: "30s",
      nodeSelectors: [],
      password: "",
      vrf: "",
      ebgpMultiHop: false,
    },
    "bgpadvertisement/router": { peers: [], communities: [], localPref: 0, weightByPods: false },
  },
};

/**
 * A situation in which one Node is NotReady but still forwards. Meanwhile, all other harmless
 * events happen at random times and are reverted, so that they overlap.
 */
export function harmlessSituation(seed: number, mode: Mode): Situation {
  const situation: Situation = {
    name: `seed ${seed}`,
    title: `harmless events in ${mode} mode`,
    async fault(fixture) {
      const random = seededRandom(seed);
      const node = oneOf(random, mode === "bgp" ? fixture.lab.nodes : await leadingNodes(fixture));
      const events = EVENTS.map((event) =>
        play(event, fixture, seededRandom(random.next() * 2 ** 32)),
      );
      // Wait for all events, even if one fails: the fixture must not be undone while an event still
      // runs.
      const all = [...events, beNotReady(fixture, node, NOT_READY_MS)];
      await Promise.allSettled(all);
      await Promise.all(all);
    },
    watchSeconds: 2,
  };
  if (mode === "bgp") return behindRouter(situation, { peer: "default" });
  return {
    ...situation,
    services: { prefixes: { ipv4: "172.20.250.", ipv6: IPV6_PREFIX } },
    async network(fixture) {
      await fixture.shell(CLIENT, `ip route add ${IPV6_PREFIX}/64 dev eth0`);
      fixture.onUndo(() => fixture.shell(CLIENT, `ip route del ${IPV6_PREFIX}/64 dev eth0`));
    },
  };
}

async function play(
  event: HarmlessEvent,
  fixture: SituationFixture,
  random: Random,
): Promise<void> {
  await pause(random.next() * 8000);
  const revert = await event(fixture, random);
  await pause(1000 + random.next() * 4000);
  await revert?.();
}

/**
 * Runs kubectl until it succeeds. It fails if Herald or another event changes or deletes the same
 * object at the same time.
 */
function retry(lab: Lab, args: readonly string[], input = ""): Promise<string> {
  const what = `kubectl ${args.join(" ")}`;
  return eventually(() => lab.kubectl(args, { input }), { timeoutMs: SETUP_MS, what });
}

/**
 * The nodes that lead an IPv4 VIP. The IPv6 VIPs are left out, because the host that sends the
 * requests isn't in their subnet.
 */
async function leadingNodes(fixture: SituationFixture): Promise<string[]> {
  const leaders = await fixture.leaders(fixture.vips.filter((vip) => !vip.startsWith(IPV6_PREFIX)));
  return [...new Set(leaders.values())].toSorted();
}

/**
 * Applies all manifests again without a change, as GitOps tools do. `kubectl replace` also removes
 * the annotations that Herald has added.
 */
async function applyUnchanged(fixture: SituationFixture, random: Random): Promise<undefined> {
  const verb = oneOf(random, ["apply", "apply --server-side --force-conflicts", "replace"]);
  const input = fixture.manifests() + (fixture.mode === "bgp" ? bgpManifests("default") : "");
  await retry(fixture.lab, [...verb.split(" "), "-f", "-"], input);
}

async function writeDefaults({ lab, mode }: SituationFixture, random: Random): Promise<Revert> {
  const write = async (valueOf: (value: unknown) => unknown): Promise<void> => {
    for (const [resource, defaults] of Object.entries(DEFAULTS[mode])) {
      const fields = Object.entries(defaults).map(([name, value]) => [name, valueOf(value)]);
      const patch = JSON.stringify({ spec: Object.fromEntries(fields) });
      await lab.kubectl(["patch", resource, ...IN_HERALD, "--type=merge", "-p", patch]);
    }
  };
  await write((value) => (random.next() < 0.7 ? value : null));
  return () => write(() => null);
}

async function editMetadata({ lab }: SituationFixture, random: Random): Promise<Revert> {
  const verb = oneOf(random, ["label", "annotate"]);
  const groups = [
    ["nodes"],
    ["namespaces,services"],
    ["ipaddresspools,l2advertisements,bgpadvertisements,bgppeers", ...IN_HERALD],
    ["secrets,pods", ...IN_HERALD],
  ];
  const chosen = pick(random, groups, 2);
  const edit = (change: string): Promise<unknown> =>
    Promise.all(
      chosen.map((group) => retry(lab, [verb, ...group, "--all", "--overwrite", change])),
    );
  await edit("example.org/team=blue");
  return () => edit("example.org/team-");
}

/**
 * Creates more Services. They get a pool of their own, which the fixture's advertisement selects
 * too.
 */
async function addOtherServices(fixture: SituationFixture, random: Random): Promise<Revert> {
  const { lab, mode } = fixture;
  const cidr = mode === "bgp" ? "192.168.11.0/24" : "172.20.251.0/24";
  const services = Array.from({ length: oneOf(random, [1, 4, 8]) }, (_, index) =>
    service({ name: `other-${index}`, backend: WEB }),
  ).join("---\n");
  const input = `${services}---\n${pool("other", [cidr])}`;
  const remove: Revert = () => lab.kubectl(["delete", "--ignore-not-found", "-f", "-"], { input });
  fixture.onUndo(remove);
  await lab.apply(input);
  const hasAddress = "--for=jsonpath={.status.loadBalancer.ingress}";
  await lab.kubectl(["wait", hasAddress, "--timeout=90s", "service/other-0"]);
  return remove;
}

/**
 * Gives the nodes an address in the subnet of the IPv6 VIPs, one after another. Reverting removes
 * the addresses in the same way. The pauses between the nodes are longer than the delays with which
 * speakers react to a new link and to a lost one.
 */
async function joinSubnet(fixture: SituationFixture, random: Random): Promise<Revert> {
  const { nodes } = fixture.lab;
  for (const [index, node] of pick(random, nodes, nodes.length).entries()) {
    if (index > 0) await pause(4000);
    fixture.onUndo(() => leaveSubnet(fixture, node));
    await fixture.shell(node, `ip addr add ${IPV6_PREFIX}a:${index + 1}/64 dev eth0`);
  }
  return async () => {
    for (const [index, node] of pick(random, nodes, nodes.length).entries()) {
      if (index > 0) await pause(1500);
      await leaveSubnet(fixture, node);
    }
  };
}

function leaveSubnet(fixture: SituationFixture, node: string): Promise<void> {
  return fixture.shell(node, `ip -6 addr flush dev eth0 to ${IPV6_PREFIX}/64`);
}

/**
 * Replaces the controller's pods. It scales to zero first, because the lab's controllers use their
 * host's ports, so a new pod can't start beside the old one.
 */
async function restartControllers({ lab }: SituationFixture): Promise<undefined> {
  const selector = "app.kubernetes.io/name=herald,app.kubernetes.io/component=controller";
  const deployment = ["deployment/controller", ...IN_HERALD];
  const replicas = await lab.kubectl(["get", ...deployment, "--output=jsonpath={.spec.replicas}"]);
  await lab.kubectl(["scale", ...deployment, "--replicas=0"]);
  await retry(lab, ["delete", "pods", ...IN_HERALD, `--selector=${selector}`]);
  await lab.kubectl(["scale", ...deployment, `--replicas=${replicas.trim()}`]);
  await lab.kubectl(["rollout", "status", ...deployment]);
}
