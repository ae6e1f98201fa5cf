/**
 * What the connection tester knows about the cluster: which speakers run, which node leads each
 * Service, and, from these two, which speaker tests it. It also has this node's interfaces.
 */
import { ObjectsByService } from "../../../lib/kube/objects-by-service.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { rank } from "../../../lib/placement/rank.ts";
import { leaderAmong } from "../../../lib/status/leader.ts";
import type { FromPacketThread } from "../../both-threads/thread-protocol.ts";
import type { PeerState } from "../../election/election-protocol.ts";
import type { MemberInfo } from "../../election/messages/message.ts";
import { RESTART_TIMEOUT_MS } from "../../election/timing.ts";
import { describeInterfaces, interfacesAs, isInSubnet } from "../../election/vip/interfaces.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { LOST_PODS_MS, PODS_START_MS } from "../status/writers/down-nodes.ts";
import { serviceOf } from "../status/writers/leader-statuses.ts";
import type { ConnectionTesterOptions } from "./options.ts";
import type { TestStatus } from "./service-outcome.ts";

/**
 * A ServiceL2Status: its metadata, and the fields of its `status`. Those are all optional, because
 * another program may be the writer.
 */
export interface LeaderStatus extends Pick<CustomResource, "metadata"> {
  readonly node?: string;
  readonly since?: string;
  readonly mac?: string;
  readonly interfaces?: readonly unknown[];
  readonly test?: TestStatus | undefined;
}

/**
 * Tracks the other speakers and the ServiceL2Statuses of all nodes. In its methods, a Service is
 * named "namespace/name".
 */
export class TesterView {
  /** This node's network interfaces. */
  interfaces: readonly NetworkInterface[] = [];
  /** This node receives no frames, so its tests would fail whether a Service works or not. */
  isIsolated = false;
  /** The ServiceL2Statuses of all nodes. A Service has several while its VIP moves. */
  readonly statuses = new ObjectsByService<CustomResource>(serviceOf);
  /** The other nodes whose speakers are alive. */
  readonly alive = new Set<string>();
  /** The other nodes that are down, or that this node can't reach. */
  readonly #down = new Set<string>();
  /** Until when the pods of each node that has gone down are expected to fail. */
  readonly #podsLostUntil = new Map<string, number>();
  /** When the speaker of each other node last went away while its node stayed up. */
  readonly #stoppedAt = new Map<string, number>();
  /** The other nodes whose speakers have lost the API server, and so can't write a result. */
  readonly #unsynced = new Set<string>();
  /** The interfaces and MAC addresses that the other nodes have last published. */
  readonly #infos = new Map<string, MemberInfo>();
  readonly #options: ConnectionTesterOptions;

  constructor(options: ConnectionTesterOptions) {
    this.#options = options;
  }

  /** Applies the packet thread's news about interfaces and other speakers, and ignores the rest. */
  onThreadMessage(message: FromPacketThread): void {
    if (message.kind === "started" || message.kind === "interfaces") {
      this.interfaces = message.interfaces;
    } else if (message.kind === "isolation") {
      this.isIsolated = message.isIsolated;
    } else if (message.kind === "memberInfo") {
      this.#infos.set(message.node, message.info);
      setIncluded(this.#unsynced, message.node, !message.info.isSynced);
    } else if (message.kind === "member") {
      this.#notePods(message.node, message.state);
      setIncluded(this.#down, message.node, message.state === "down");
      setIncluded(this.alive, message.node, message.state === "alive");
      if (message.state === "down") this.#stoppedAt.delete(message.node);
      if (message.state === "away" && message.before !== "down") {
        this.#stoppedAt.set(message.node, this.#options.clock.now());
      }
    }
  }

  #notePods(node: string, state: PeerState): void {
    const now = this.#options.clock.now();
    const until = this.podsLostUntil(node);
    if (state === "down") this.#podsLostUntil.set(node, now + LOST_PODS_MS);
    if (state === "alive") this.#podsLostUntil.set(node, Math.min(until, now + PODS_START_MS));
  }

  /** Until when the node's pods are expected to fail, because it went down. */
  podsLostUntil(node: string): number {
    return this.#podsLostUntil.get(node) ?? -Infinity;
  }

  /** Whether the time that the leader's speaker gets for a restart has run at or after `since`. */
  mayHaveRestarted({ node = "" }: LeaderStatus, since: number): boolean {
    return since < (this.#stoppedAt.get(node) ?? -Infinity) + RESTART_TIMEOUT_MS;
  }

  /** The other node that has this MAC address and isn't down, if there is one. */
  nodeWithMac(mac: string): string | undefined {
    const up = this.#infos.entries().filter(([node]) => !this.#down.has(node));
    return up.find(([, { macs }]) => macs.includes(mac))?.[0];
  }

  /**
   * The ServiceL2Status of the Service's leader. If the Service has several, the one of a live
   * speaker is preferred.
   */
  leaderOf(service: string): LeaderStatus | undefined {
    const objects = this.statuses.objectsOf(service);
    const statuses = objects.map(({ metadata, status }) => ({ ...Object(status), metadata }));
    const isAlive = (node: string): boolean => node === this.#options.node || this.alive.has(node);
    return leaderAmong<LeaderStatus>(statuses, (node) => (isAlive(node) ? 0 : 1));
  }

  /**
   * Whether the ServiceL2Status still belongs to the Service's leader, and the leader is another
   * node with the same interfaces. If not, a test that began before says nothing about the VIP.
   */
  isStillLeader(service: string, leader: LeaderStatus): boolean {
    const current = this.leaderOf(service);
    if (current === undefined || this.#options.leads(service)) return false;
    const { name, uid } = leader.metadata;
    const isSameObject = current.metadata.name === name && current.metadata.uid === uid;
    return isSameObject && hasSameInterfaces(current, leader);
  }

  /**
   * Whether this speaker tests the Service. All speakers rank the live speakers other than the
   * leader by the same hash, so they agree on the tester without exchanging messages. Nodes in the
   * subnets of the VIPs come first, because no firewall on a router affects their test.
   */
  isTester(service: string, { node: leader = "", test }: LeaderStatus): boolean {
    const { node: self } = this.#options;
    // A speaker in another network sees the leader as down, ranks itself first, and would overwrite
    // the results of the real tester. So only its former tester tests a leader that is down.
    if (this.#down.has(leader) && test?.from !== self) return false;
    // If the Service has no result yet, skip speakers that have lost the API server, because they
    // can't write one.
    const others = test === undefined ? this.alive.difference(this.#unsynced) : this.alive;
    const nodes = [self, ...others].filter((node) => node !== leader);
    const vips = this.#options.table.announcementOf(service)?.addresses ?? [];
    const own = describeInterfaces(this.interfaces);
    const candidates = nodes.map((node) => {
      // A node that has published nothing yet counts as having the same subnets as this one.
      const interfaces = interfacesAs("backup", (this.#infos.get(node) ?? own).interfaces);
      const onLink = vips.filter((vip) => interfaces.some((each) => isInSubnet(each, vip)));
      return { node, score: onLink.length };
    });
    return rank(service, candidates)[0] === self;
  }
}

/** Whether two versions of a ServiceL2Status have the VIP on the same interfaces. */
export function hasSameInterfaces(
  a: Pick<LeaderStatus, "mac" | "interfaces">,
  b: Pick<LeaderStatus, "mac" | "interfaces">,
): boolean {
  return a.mac === b.mac && JSON.stringify(a.interfaces) === JSON.stringify(b.interfaces);
}

function setIncluded(nodes: Set<string>, node: string, isIncluded: boolean): void {
  if (isIncluded) nodes.add(node);
  else nodes.delete(node);
}
