/**
 * Address conflict detection (RFC 5227), also known as duplicate address detection: finds out who
 * is behind a reply to an ARP probe. Switches with ARP suppression, routers with proxy ARP, and the
 * kernels of nodes reply too, although they don't serve the VIP.
 */

import type { LeaderIdentity } from "../../layer2/probe-token.ts";
import type { AddressReply, InUse } from "../election-protocol.ts";
import { isRunning } from "../membership/membership.ts";
import { hasAddress } from "./interfaces.ts";
import type { VipContext } from "./vip-context.ts";
import type { Vip } from "./vip-table.ts";

/** The most nodes with unknown MAC addresses that the report of a conflict names. */
const MAX_UNKNOWN_PEERS = 20;

/** Who has replied to an ARP probe: the kind of host, and its node if it's one. */
export type ReplySender = Pick<InUse, "by" | "node" | "isUnconfirmed">;

/** Identifies the senders of replies to this node's ARP probes. */
export class ConflictDetector {
  readonly #context: VipContext;

  constructor(context: VipContext) {
    this.#context = context;
  }

  /** The node with this MAC address. It can be this one. */
  nodeOf(mac: string): string | undefined {
    const { membership, own, peers } = this.#context;
    return own.info.macs.includes(mac) ? membership.node : peers.nodeOfMac(mac);
  }

  /** Finds out who has sent the reply. Undefined if the election must ignore the reply. */
  identify(reply: AddressReply, vip: Vip): ReplySender | undefined {
    const { address, mac, leader, gateway, kernelsAnswer } = reply;
    const { membership, peers, metalLbNodes } = this.#context;
    const node = this.nodeOf(mac);
    if (node === membership.node) return undefined;
    if (gateway === "owner") return { by: "owner", node: undefined };
    if (leader !== undefined) return this.#identifySpeaker(leader, node);
    const owner = this.#ownerOf(address, node);
    if (owner !== undefined) return { by: "owner", node: owner };
    const mayBeMetalLb = (each: string): boolean =>
      metalLbNodes.has(each) && vip.candidateOf(each) !== undefined && !this.#isDown(each);
    if (node !== undefined && mayBeMetalLb(node)) return { by: "metallb", node };
    if (node !== undefined) return { by: "cache", node };
    // MetalLB may answer on a node whose Herald speaker hasn't published its MAC addresses.
    const migrating = metalLbNodes.values().find((each) => {
      const isStarting = membership.get(each) !== undefined && peers.infoOf(each) === undefined;
      return isStarting && mayBeMetalLb(each);
    });
    if (migrating !== undefined && gateway === undefined) return { by: "metallb", node: migrating };
    if (kernelsAnswer === true) return { by: "cache", node };
    return { by: "host", node, isUnconfirmed: true };
  }

  /** Some members whose MAC addresses aren't known. An unknown host may be one of them. */
  unknownPeers(): string[] {
    const { membership, peers } = this.#context;
    const nodes = membership.all().map(({ node }) => node);
    const unknown = nodes.filter((node) => peers.infoOf(node) === undefined);
    return unknown.take(MAX_UNKNOWN_PEERS).toArray();
  }

  /**
   * Identifies a speaker that has returned the probe's nonce. `named` is the node whose MAC address
   * the reply gives for the VIP: the speaker's own node, or the one that it's a proxy for.
   */
  #identifySpeaker(leader: LeaderIdentity, named: string | undefined): ReplySender | undefined {
    const { membership, own } = this.#context;
    const node = this.nodeOf(leader.mac);
    const member = membership.get(node);
    const isConnected = (own.info.hasQuorum || own.info.isSynced) && !this.#context.isIsolated();
    // A leader that reaches neither other speakers nor the API server probably can't serve clients
    // either, although it answers ARP.
    const isUnable = !leader.hasQuorum && !leader.isSynced && isConnected;
    // Ignore a member's proxy responder: this node's own failure detector watches that leader.
    const isWatched = isRunning(member) && !this.#context.isIsolated();
    const isProxy = isWatched && named !== undefined && named !== node;
    return isUnable || isProxy ? undefined : { by: "leader", node };
  }

  /** The node on which the address is configured, as its node IP or as a floating IP. */
  #ownerOf(address: string, replier: string | undefined): string | undefined {
    const { membership, own, peers } = this.#context;
    const listed = membership.all().find((member) => member.address === address);
    if (listed !== undefined || replier === undefined) return listed?.node;
    if (this.#isDown(replier)) return undefined;
    const isItsAddress = hasAddress(peers.infoOf(replier)?.interfaces ?? [], address);
    // A floating IP can be configured on all nodes. If this node has it too, nobody owns it.
    const isOnlyThere = isItsAddress && !hasAddress(own.info.interfaces, address);
    return isOnlyThere ? replier : undefined;
  }

  #isDown(node: string): boolean {
    return this.#context.membership.get(node)?.isDown === true;
  }
}
