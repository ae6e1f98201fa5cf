/**
 * The situations in which the nodes announce the VIPs to a router with BGP. They need a testbed
 * with three nodes, and FRR and BIRD.
 */
import assert from "node:assert/strict";
import { beNotReady } from "../fixture/faults.ts";
import type { Situation } from "../situation.ts";
import { SITUATIONS } from "../situations.ts";
import { RESTART_SITUATIONS } from "./restart-situations.ts";
import { behindRouter } from "./routed-network.ts";
import { ROUTER_SITUATIONS } from "./router-situations.ts";

/**
 * The number of VIPs. The client connects to all VIPs at once, and the router hashes each
 * connection to one of three nodes. With 12 VIPs, a given node gets at least one of them 99% of the
 * time, so the client notices its failure at once.
 */
const VIP_COUNT = 12;

const VARIANTS = {
  guide: { suffix: "", title: "BGP with a hold time of 9 s" },
  bfd: { suffix: "-bfd", title: "BGP with BFD" },
} as const;

/** The BGP variants of those layer 2 situations in which a node or a speaker fails. */
export const BGP_NODE_SITUATIONS: readonly Situation[] = [
  overBgp("power-loss", "a node loses power"),
  ...(["guide", "bfd"] as const).flatMap((peer) => [
    overBgp("pod-power-loss", "a node with one of two pods loses power", peer),
    overBgp("upgrade-then-power-loss", "after an upgrade, a node with a pod loses power", peer),
  ]),
  overBgp("reboot", "a node boots, and its kube-proxy is 10 s late"),
  overBgp("killall", "`k3s-killall.sh` runs on a node"),
  {
    ...overBgp("stopped-agent", "a node is NotReady without kube-proxy, and the pod is replaced"),
    findings: ["warning BackupRoutes"],
  },
  {
    ...overBgp("not-ready", "a node is NotReady for 22 s, and still forwards"),
    fault: (fixture) => beNotReady(fixture, "node1", 22_000),
  },
  { ...overBgp("pause", "a node with one of two pods pauses for 2 s"), mayCut: "none" },
  overBgp("stuck-upgrade", "an upgrade is stuck, because a new speaker doesn't start"),
];

/** All situations with BGP: the faults of nodes and speakers, and those of the router. */
export const BGP_SITUATIONS: readonly Situation[] = [
  ...BGP_NODE_SITUATIONS,
  ...RESTART_SITUATIONS,
  ...ROUTER_SITUATIONS,
];

/** The layer 2 situation with this name, changed to run behind a BGP router. */
function overBgp(name: string, title: string, peer: keyof typeof VARIANTS = "guide"): Situation {
  const situation = SITUATIONS.find((each) => each.name === name);
  assert.ok(situation, `there is no situation ${name}`);
  const variant = VARIANTS[peer];
  const changes = {
    name: `bgp-${name}${variant.suffix}`,
    title: `${variant.title}: ${title}`,
    services: { ...situation.services, count: VIP_COUNT },
  };
  return behindRouter({ ...situation, ...changes }, { peer });
}
