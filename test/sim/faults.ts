/**
 * All failures, as functions. Each failure begins now, and ends after a time, or when the returned
 * function is called. The cluster counts them by kind, and checkers ask which ones are active.
 */

import { PROFILES } from "../../speaker/election/timing.ts";
import type { FaultKind } from "./cluster-state.ts";
import type { Cluster } from "./cluster.ts";
import { type NodeId, nodeName } from "./events.ts";
import { GOOD_LINKS, type HostId, type LinkQuality } from "./links.ts";
import type { SimNode } from "./node.ts";

/** Ends a failure. Calling it again has no effect. */
export type EndFault = () => void;

/**
 * Time from the start of a process until it can take part: it lists, joins, and waits for its data
 * to be complete.
 */
export const START_MS = 3500;

/** The process is paused (SIGSTOP, a busy CPU), but the kernel continues. */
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

/** The whole machine is paused (a migration, a snapshot). Its clocks can stand still meanwhile. */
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
 * The process is killed, and starts again after a time. The failure ends when the new process can
 * take part.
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
 * The node loses power permanently. This doesn't count as an active failure, because the other
 * nodes must work without it.
 */
export function powerOffForGood(cluster: Cluster, node: NodeId): void {
  const end = cluster.fault("powerOff", `${nodeName(node)} for good`);
  cluster.node(node).powerOff(cluster.now);
  end();
}

/** The process is killed, and doesn't start again. */
export function killForGood(cluster: Cluster, node: NodeId): void {
  const end = cluster.fault("kill", `${nodeName(node)} for good`);
  cluster.node(node).kill(cluster.now);
  cluster.at(cluster.now + PROFILES.default.suspicionTimeoutMs - 2000, end);
}

/** Kubernetes is stopped on the node, as by `k3s-killall.sh`. Only its kernel still answers. */
export function killAll(cluster: Cluster, node: NodeId): void {
  killForGood(cluster, node);
  cluster.node(node).hasDataPlane = false;
}

export interface Slowness {
  /** In each second. */
  readonly stallMs: number;
  readonly readDelayMs?: number;
  /** How many times longer each step takes. */
  readonly slowdown?: number;
}

/** The speakers stall, read what they receive late, and get less CPU time. */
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

/** The client repeats the node's last datagrams to all speakers, five times per second. */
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

/** A node gets its process or its power back. The failure ends when the process can take part. */
export function comeBack(cluster: Cluster, node: NodeId): void {
  if (cluster.node(node).hasProcess) return;
  const end = cluster.fault("kill", `${nodeName(node)} is back`);
  cluster.boot(node);
  cluster.at(cluster.now + START_MS, end);
}

/** No packet gets from one set of hosts to the other, in this direction. */
export function block(
  cluster: Cluster,
  from: readonly HostId[],
  to: readonly HostId[],
  kind: FaultKind = "oneWay",
): EndFault {
  return blockPairs(cluster, directed(from, to), { kind, text: `${list(from)} -> ${list(to)}` });
}

/** Two sides that can't reach each other. Other hosts can reach both. */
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

/** The switch forwards nothing. */
export function blackout(cluster: Cluster, ms: number): void {
  const hosts = [cluster.client, cluster.gateway, ...cluster.nodes.map(({ id }) => id)];
  cluster.at(cluster.now + ms, block(cluster, hosts, hosts, "blackout"));
}

/**
 * The effect of a flapping link. With `carrier`, the kernel notices it and informs the process.
 * With `uplink`, the gateway and the client stay reachable.
 */
export interface UnplugOptions {
  readonly carrier?: boolean;
  readonly uplink?: boolean;
  readonly kind?: FaultKind;
}

/** The node's cable is disconnected, or that of its switch. */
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

/** The node can send, but receives nothing. */
export function dropInbound(cluster: Cluster, node: NodeId): EndFault {
  return block(cluster, otherHosts(cluster, node), [node], "inbound");
}

/** The links lose and delay packets. */
export function degradeLinks(cluster: Cluster, quality: Partial<LinkQuality>): EndFault {
  cluster.perform({ kind: "quality", quality: { ...GOOD_LINKS, ...quality } });
  const end = cluster.fault("loss", JSON.stringify(quality));
  return () => {
    cluster.perform({ kind: "quality", quality: GOOD_LINKS });
    end();
  };
}

/** The node's watch ends or hangs for a time. */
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
  }
  cluster.at(cluster.now + ms, (now) => {
    for (const node of nodes) cluster.api.reconnect(node, now);
    end();
  });
}

/** Events of the API are late at the node for a time. */
export function delayApi(
  cluster: Cluster,
  node: NodeId,
  { lagMs, ms }: { readonly lagMs: number; readonly ms: number },
): void {
  const end = cluster.fault("apiLag", `${nodeName(node)} ${lagMs.toFixed(0)} ms`);
  cluster.api.setLag(node, lagMs);
  cluster.at(cluster.now + ms, () => cluster.api.setLag(node, 20));
  cluster.at(cluster.now + ms + lagMs, end);
}

/** Sets the node's wall clock. */
export function stepClock(cluster: Cluster, node: NodeId, byMs: number): void {
  const end = cluster.fault("clockStep", `${nodeName(node)} by ${byMs.toFixed(0)} ms`);
  cluster.node(node).clock.wallOffsetMs += byMs;
  end();
}

/** The nodes, the gateway, and the client. */
export function allHosts(cluster: Cluster): HostId[] {
  return Array.from({ length: cluster.nodes.length + 2 }, (_, host) => host);
}

/** All hosts except one. */
export function otherHosts(cluster: Cluster, node: NodeId): readonly HostId[] {
  return allHosts(cluster).filter((host) => host !== node);
}

function list(hosts: readonly HostId[]): string {
  return hosts.length > 8 ? `${hosts.length} hosts` : hosts.join(",");
}
