/**
 * Address conflict detection (RFC 5227), also known as duplicate address detection: finds out who
 * is behind a reply to an ARP probe. Switches with ARP suppression, routers with proxy ARP, and the
 * kernels of nodes reply too, although they don't serve the VIP.
 */

import type { LeaderIdentity } from "../../layer2/probe-token.ts";
import type { AddressReply, InUse } from "../election-protocol.ts";
import { isRunning } from "../membership/membership.ts";
import { hasAddress } from "./interfaces.ts";
import type { Vip } from "./vip-table.ts";
import type { Surroundings } from "./vip-view.ts";

/** Most nodes with unknown MAC addresses that a report names. */
const MAX_UNKNOWN_PEERS = 20;

export type Responder = Pick<InUse, "by" | "node" | "isUnconfirmed">;

export class ConflictDetector {
  /** The nodes on which a speaker pod of MetalLB runs. */
  metalLbNodes: readonly string[] = [];
  readonly #around: Surroundings;

  constructor(around: Surroundings) {
    this.#around = around;
  }

  /** The node with this MAC address. It can be this one. */
  nodeOf(mac: string): string | undefined {
    const { membership, own, peers } = this.#around;
    return own.info.macs.includes(mac) ? membership.node : peers.nodeOfMac(mac);
  }

  /** Who has replied. Undefined if the reply means nothing. */
  identify(reply: AddressReply, vip: Vip): Responder | undefined {
    const { address, mac, leader, gateway, kernelsAnswer } = reply;
    const { membership, peers } = this.#around;
    const node = this.nodeOf(mac);
    if (node === membership.node) return undefined;
    if (gateway === "owner") return { by: "owner", node: undefined };
    if (leader !== undefined) return this.#identifySpeaker(leader, node);
    const owner = this.#ownerOf(address, node, vip);
    if (owner !== undefined) return { by: "owner", node: owner };
    if (node !== undefined) return { by: "cache", node };
    // MetalLB may answer on a node whose Herald speaker hasn't published its MAC addresses.
    const migrating = this.metalLbNodes.find((each) => {
      const isStarting = membership.get(each) !== undefined && peers.infoOf(each) === undefined;
      return isStarting && vip.hasCandidate(each);
    });
    if (migrating !== undefined && gateway === undefined) return { by: "owner", node: migrating };
    if (kernelsAnswer === true) return { by: "cache", node };
    return { by: "host", node, isUnconfirmed: true };
  }

  /** Some of the members whose MAC addresses aren't known. */
  unknownPeers(): string[] {
    const { membership, peers } = this.#around;
    const nodes = membership.all().map(({ node }) => node);
    const unknown = nodes.filter((node) => peers.infoOf(node) === undefined);
    return unknown.take(MAX_UNKNOWN_PEERS).toArray();
  }

  /**
   * A speaker has returned the nonce. Its reply names its own node, or the one that it's a proxy
   * for.
   */
  #identifySpeaker(leader: LeaderIdentity, named: string | undefined): Responder | undefined {
    const { membership, own } = this.#around;
    const node = this.nodeOf(leader.mac);
    const member = membership.get(node ?? "");
    // A leader that reaches neither speakers nor the API server probably answers only ARP.
    const isDown = own.info.hasQuorum && member?.isDown === true;
    const isUnable = !leader.hasQuorum && (isDown || (own.info.isSynced && !leader.isSynced));
    // Ignore a member's proxy responder: this node's own failure detector watches that leader.
    const isProxy = isRunning(member) && named !== undefined && named !== node;
    return isUnable || isProxy ? undefined : { by: "leader", node };
  }

  /** The node that has the address itself, or on which MetalLB has replied. */
  #ownerOf(address: string, replier: string | undefined, vip: Vip): string | undefined {
    const { membership, own, peers } = this.#around;
    const listed = membership.all().find((member) => member.address === address);
    if (listed !== undefined || replier === undefined) return listed?.node;
    if (membership.get(replier)?.isDown === true) return undefined;
    const isItsAddress = hasAddress(peers.infoOf(replier)?.interfaces ?? [], address);
    // A floating address can be configured on all nodes.
    const isOnlyThere = isItsAddress && !hasAddress(own.info.interfaces, address);
    const mayBeMetalLb = this.metalLbNodes.includes(replier) && vip.hasCandidate(replier);
    return isOnlyThere || mayBeMetalLb ? replier : undefined;
  }
}
