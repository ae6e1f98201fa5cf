/**
 * Functions that inject faults into a simulated cluster. Each fault begins now, and ends after a
 * given time, or when the returned function is called.
 */

import { PROFILES } from "../../speaker/election/timing.ts";
import { USUAL_LAG_MS } from "./api-server.ts";
import type { FaultKind } from "./cluster-state.ts";
import { type Cluster, OTHER_ADDRESS } from "./cluster.ts";
import { type NodeId, nodeName } from "./events.ts";
import { FIRST_INTERFACE, type Interfaces } from "./interfaces.ts";
import { GOOD_LINKS, type HostId, type LinkQuality } from "./links.ts";
import type { SimNode } from "./node.ts";

/** A function that ends the fault whose injection returned it. */
export type EndFault = () => void;

/**
 * The time that a new speaker gets to list its data, join the others, and become able to lead VIPs.
 * A restart counts as a fault until this time has passed.
 */
export const START_MS = 3500;

/** Pauses the node's speaker, as SIGSTOP or a busy CPU does. The kernel keeps running. */
export function pauseProcess(cluster: Cluster, node: NodeId, ms: number): void {
  if (cluster.node(node).state !== "running") return;
  const end = cluster.fault("pause", `${nodeName(node)} ${ms.toFixed(0)} ms`);
  cluster.node(node).pause(cluster.now);
  const { since } = cluster.node(node);
  cluster.at(cluster.now + ms, (now) => {
    // The process may have been killed and started again.
    if (cluster.node(node).state === "paused" && cluster.node(node).since === since) {
      cluster.node(node).resume(now);
    }
    end();
  });
}

/**
 * Pauses the node's speaker and its kernel, as the migration or snapshot of a virtual machine does.
 *
 * @param clockStands the node's clocks stop too, so that the speaker can't notice the pause
 */
export function pauseMachine(
  cluster: Cluster,
  node: NodeId,
  ms: number,
  clockStands = false,
): void {
  if (cluster.node(node).state !== "running") return;
  const end = cluster.fault("machinePause", `${nodeName(node)} ${ms.toFixed(0)} ms`);
  cluster.node(node).freeze(cluster.now);
  const { since } = cluster.node(node);
  cluster.at(cluster.now + ms, (now) => {
    if (cluster.node(node).state === "frozen" && cluster.node(node).since === since) {
      cluster.node(node).resume(now, clockStands);
    }
    end();
  });
}

/**
 * Ends the node's speaker, and starts a new one after `downMs`. The fault ends when the new speaker
 * has had time to join.
 *
 * @param way `kill` is a crash. With `stop`, the speaker hands over its VIPs first. With `update`,
 *   it announces that it will return. `powerOff` also stops the kernel.
 */
export function restart(
  cluster: Cluster,
  node: NodeId,
  downMs: number,
  way: "kill" | "stop" | "update" | "powerOff" = "kill",
): void {
  const { state } = cluster.node(node);
  if (state !== "running") return;
  const end = cluster.fault(way, `${nodeName(node)} ${downMs.toFixed(0)} ms`);
  if (way === "kill") cluster.node(node).kill(cluster.now);
  else if (way === "powerOff") cluster.node(node).powerOff(cluster.now);
  else cluster.node(node).stop(cluster.now, way === "stop");
  bootWhenGone(cluster, node, cluster.now + downMs, () => cluster.at(cluster.now + START_MS, end));
}

function bootWhenGone(cluster: Cluster, node: NodeId, at: number, booted: () => void): void {
  cluster.at(at, (now) => {
    if (cluster.node(node).hasProcess) {
      bootWhenGone(cluster, node, now + 100, booted);
      return;
    }
    cluster.boot(node, now);
    booted();
  });
}

/**
 * Turns the node off until `comeBack`, or forever. This doesn't count as an active fault, because
 * the other nodes must work without it.
 */
export function powerOffForGood(cluster: Cluster, node: NodeId): void {
  const end = cluster.fault("powerOff", `${nodeName(node)} for good`);
  cluster.node(node).powerOff(cluster.now);
  end();
}

/** Kills the node's speaker, and starts no new one. The kernel keeps forwarding traffic. */
export function killForGood(cluster: Cluster, node: NodeId): void {
  const end = cluster.fault("kill", `${nodeName(node)} for good`);
  cluster.node(node).kill(cluster.now);
  cluster.at(cluster.now + PROFILES.default.suspicionTimeoutMs - 2000, end);
}

/**
 * Stops Kubernetes on the node, as `k3s-killall.sh` does. The node's kernel still answers probes,
 * but no longer forwards the traffic of Services.
 */
export function killAll(cluster: Cluster, node: NodeId): void {
  killForGood(cluster, node);
  cluster.node(node).hasDataPlane = false;
}

/** The ways in which an overloaded speaker is slow. */
export interface Slowness {
  /** How long the speaker is paused in each second. */
  readonly stallMs: number;
  /** Time from the arrival of a packet until the speaker can read it. */
  readonly readDelayMs?: number;
  /** The factor by which each step of the speaker takes longer. */
  readonly slowdown?: number;
}

/** Makes the nodes' speakers stall, read their packets late, and get less CPU time. */
export function overload(
  cluster: Cluster,
  nodes: readonly NodeId[],
  { stallMs, readDelayMs = 0, slowdown = 1 }: Slowness,
): EndFault {
  const end = cluster.fault("busy", `${list(nodes)} for ${stallMs.toFixed(0)} ms in each second`);
  let isOver = false;
  const stall = (node: SimNode): void => {
    if (isOver) return;
    cluster.at(cluster.now + 1000, () => stall(node));
    if (node.state !== "running") return;
    node.pause(cluster.now);
    cluster.at(cluster.now + stallMs, (now) => node.resume(now));
  };
  for (const node of nodes.map((id) => cluster.node(id))) {
    Object.assign(node, { readDelayMs, slowdown });
    cluster.at(cluster.now + 1000 * cluster.random.next(), () => stall(node));
  }
  return () => {
    isOver = true;
    for (const id of nodes) Object.assign(cluster.node(id), { readDelayMs: 0, slowdown: 1 });
    cluster.at(cluster.now + stallMs, end);
  };
}

/** A replay attack: the client resends the node's last datagrams to all speakers every 200 ms. */
export function replay(cluster: Cluster, node: NodeId): EndFault {
  const end = cluster.fault("replay", nodeName(node));
  const recorded = [...cluster.node(node).lastSent];
  let isOver = false;
  const repeat = (): void => {
    if (isOver) return;
    cluster.at(cluster.now + 200, repeat);
    for (const { address: to } of cluster.nodes) {
      for (const bytes of recorded) {
        cluster.perform({ kind: "datagram", from: cluster.client, to, bytes });
      }
    }
  };
  repeat();
  return () => {
    isOver = true;
    end();
  };
}

/** Starts a node that has lost its speaker or its power. The fault ends after `START_MS`. */
export function comeBack(cluster: Cluster, node: NodeId): void {
  if (cluster.node(node).hasProcess) return;
  const end = cluster.fault("kill", `${nodeName(node)} is back`);
  cluster.boot(node);
  cluster.at(cluster.now + START_MS, end);
}

/** Drops all packets from the hosts `from` to the hosts `to`. The other direction still works. */
export function block(
  cluster: Cluster,
  from: readonly HostId[],
  to: readonly HostId[],
  kind: FaultKind = "oneWay",
): EndFault {
  return blockPairs(cluster, directed(from, to), { kind, text: `${list(from)} -> ${list(to)}` });
}

/** Drops all packets between two sets of hosts, in both directions. Other hosts reach both. */
export function partition(
  cluster: Cluster,
  left: readonly HostId[],
  right: readonly HostId[],
  kind: FaultKind = "partition",
): EndFault {
  return blockPairs(cluster, [...directed(left, right), ...directed(right, left)], {
    kind,
    text: `${list(left)} | ${list(right)}`,
  });
}

type Direction = readonly [from: HostId, to: HostId];

function directed(from: readonly HostId[], to: readonly HostId[]): Direction[] {
  return from.flatMap((left) =>
    to.filter((right) => right !== left).map((right) => [left, right] as const),
  );
}

function blockPairs(
  cluster: Cluster,
  pairs: readonly Direction[],
  { kind, text }: { readonly kind: FaultKind; readonly text: string },
): EndFault {
  for (const [left, right] of pairs) cluster.perform({ kind: "block", from: left, to: right });
  const end = cluster.fault(kind, text);
  let isOver = false;
  return () => {
    if (isOver) return;
    isOver = true;
    for (const [left, right] of pairs) cluster.perform({ kind: "unblock", from: left, to: right });
    end();
  };
}

/** Drops all packets between all hosts for `ms`, as a rebooting switch does. */
export function blackout(cluster: Cluster, ms: number): void {
  const hosts = [cluster.client, cluster.gateway, ...cluster.nodes.map(({ id }) => id)];
  cluster.at(cluster.now + ms, block(cluster, hosts, hosts, "blackout"));
}

/** A broadcast storm: the client sends 5,000 ARP requests per second for `ms`. */
export function flood(cluster: Cluster, ms: number): void {
  for (let at = 0; at < ms; at += 0.2) {
    cluster.at(cluster.now + at, () => cluster.resolve(OTHER_ADDRESS));
  }
}

/** The details of a link failure. */
export interface UnplugOptions {
  /** If true, the interface loses its carrier, so that the speaker learns of the failure. */
  readonly carrier?: boolean;
  /** If true, only the switch's uplink fails: the gateway and the client stay reachable. */
  readonly uplink?: boolean;
  /** The kind of fault in the log. The default is `flap`. */
  readonly kind?: FaultKind;
}

/** Disconnects the node's cable, or the uplink of its switch. */
export function unplug(
  cluster: Cluster,
  node: NodeId,
  { carrier = false, uplink = false, kind = "flap" }: UnplugOptions,
): EndFault {
  const unreachable = otherHosts(cluster, node).filter(
    (host) => !uplink || host < cluster.nodes.length,
  );
  const end = partition(cluster, [node], unreachable, kind);
  if (carrier) cluster.node(node).setCarrier(false, cluster.now);
  let isOver = false;
  return () => {
    if (isOver) return;
    isOver = true;
    end();
    if (carrier) cluster.node(node).setCarrier(true, cluster.now);
  };
}

/** For how long, from now, a node's port in one network lacks each of the things that it needs. */
export interface PortFault {
  /** The index of the node's interface. */
  readonly network: number;
  readonly noCarrierMs?: number;
  /** The switch forwards nothing, as while spanning tree blocks a port that has a link. */
  readonly blockedMs?: number;
  /** The interface has no IPv4 address, as while it waits for a DHCP lease. */
  readonly noAddressMs?: number;
}

/** Breaks a port of the node. In the first network, the node's watches hang meanwhile. */
export function breakPort(cluster: Cluster, node: NodeId, fault: PortFault): void {
  const { network, noCarrierMs = 0, blockedMs = 0, noAddressMs = 0 } = fault;
  const hold = (what: string, ms: number, set: (of: Interfaces, works: boolean) => void): void => {
    if (ms === 0) return;
    const change = (works: boolean): void =>
      cluster.node(node).changeInterfaces((each) => set(each, works), cluster.now);
    change(false);
    cluster.hold(`${what} ${node} ${network}`, ms, () => change(true));
  };
  const isFirst = network === FIRST_INTERFACE;
  hold("carrier", noCarrierMs, (each, works) => each.setCarrier(network, works));
  hold("port", blockedMs, (each, works) => each.blockedPorts[works ? "delete" : "add"](network));
  hold("address", noAddressMs, (each, works) => {
    each[isFirst ? "hasNodeAddress" : "hasSecondAddress"] = works;
  });
  const ms = Math.max(noCarrierMs, blockedMs, noAddressMs);
  cluster.at(cluster.now + ms, cluster.fault("port", `${nodeName(node)} ${JSON.stringify(fault)}`));
  if (isFirst) loseApi(cluster, [node], ms, "hung");
}

/** Isolates the node: it receives no packets, but can still send. */
export function dropInbound(cluster: Cluster, node: NodeId): EndFault {
  return block(cluster, otherHosts(cluster, node), [node], "inbound");
}

/** Makes all links lose, repeat, or delay packets. */
export function degradeLinks(cluster: Cluster, quality: Partial<LinkQuality>): EndFault {
  cluster.perform({ kind: "quality", quality: { ...GOOD_LINKS, ...quality } });
  const end = cluster.fault("loss", JSON.stringify(quality));
  return () => {
    cluster.perform({ kind: "quality", quality: GOOD_LINKS });
    end();
  };
}

/** Closes the nodes' watches of the API server (`away`), or makes them hang, for `ms`. */
export function loseApi(
  cluster: Cluster,
  nodes: readonly NodeId[],
  ms: number,
  way: "away" | "hung",
): void {
  const end = cluster.fault(
    way === "away" ? "apiAway" : "apiHung",
    `${list(nodes)} ${ms.toFixed(0)} ms`,
  );
  for (const node of nodes) {
    if (way === "away") cluster.api.disconnect(node, cluster.now);
    else cluster.api.hang(node, cluster.now);
    cluster.hold(`watch ${node}`, ms, () => cluster.api.reconnect(node, cluster.now));
  }
  cluster.at(cluster.now + ms, end);
}

/** Delays the node's watch events by `lagMs`, for the next `ms`. */
export function delayApi(
  cluster: Cluster,
  node: NodeId,
  { lagMs, ms }: { readonly lagMs: number; readonly ms: number },
): void {
  const end = cluster.fault("apiLag", `${nodeName(node)} ${lagMs.toFixed(0)} ms`);
  cluster.api.setLag(node, lagMs);
  cluster.at(cluster.now + ms, () => cluster.api.setLag(node, USUAL_LAG_MS));
  cluster.at(cluster.now + ms + lagMs, end);
}

/** Sets the node's wall clock ahead, or back if `byMs` is negative. */
export function stepClock(cluster: Cluster, node: NodeId, byMs: number): void {
  const end = cluster.fault("clockStep", `${nodeName(node)} by ${byMs.toFixed(0)} ms`);
  cluster.node(node).clock.wallOffsetMs += byMs;
  end();
}

/** Returns all hosts of the network: the nodes, the gateway, and the client. */
export function allHosts(cluster: Cluster): HostId[] {
  return Array.from({ length: cluster.nodes.length + 2 }, (_, host) => host);
}

/** Returns all hosts except this node: the other nodes, the gateway, and the client. */
export function otherHosts(cluster: Cluster, node: NodeId): readonly HostId[] {
  return allHosts(cluster).filter((host) => host !== node);
}

function list(hosts: readonly HostId[]): string {
  return hosts.length > 8 ? `${hosts.length} hosts` : hosts.join(",");
}
