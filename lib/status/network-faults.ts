/** Describes the faults that a SpeakerStatus reports, for events and for `kubectl herald`. */

import type { EventBody } from "../kube/objects.ts";
import { EXCLUDE_LABEL } from "../placement/exclusion-label.ts";
import type { Reason } from "../reasons/reasons.ts";
import { listOf } from "../wording.ts";
import type { AddressConflict, PoolWarning } from "./speaker-status.ts";
import { seeTroubleshooting } from "./troubleshooting.ts";

/** The maximum number of nodes that a message names. */
const MAX_NAMES = 5;

/** The next step for a value that a newer version of Herald has written. */
export const UPDATE_PLUGIN = "Update the kubectl plugin to see why.";

const REMOVE_UNUSABLE = "Remove it from the pool, because a Service can't use it.";

/** A problem as the user reads it: a reason in CamelCase, a message, and what to do next. */
export interface Fault {
  readonly reason: Reason;
  /** What happened, and why. */
  readonly message: string;
  readonly nextStep: string;
}

/** Describes that another machine, or a node's own interface, has the address of a VIP. */
export function describeConflict({ address, mac, node }: AddressConflict): Fault {
  if (node !== undefined) {
    return {
      reason: "AddressConflict",
      message: `Node ${node} has ${address} on an interface (${mac}), but can't announce it.`,
      nextStep:
        `If it's a leftover copy of the VIP, remove it from ${node}. ` +
        "If the node needs the address, remove it from the pool.",
    };
  }
  return {
    reason: "AddressConflict",
    message: `Another machine answers for ${address}. Its MAC address is ${mac}.`,
    nextStep:
      "Remove the address from that machine. " +
      "If the machine needs it, give the Service another one, and remove this one from the pool.",
  };
}

/**
 * Describes that the speaker on `node` can't reach the speakers on the nodes in `others`.
 * `hasOtherKey` says that their messages arrive, but can't be decrypted.
 */
export function describeUnreachable(
  node: string,
  others: readonly string[],
  hasOtherKey: boolean,
): Fault {
  const names = listOf(others, MAX_NAMES);
  const message = `The speaker on ${node} can't reach the speakers on these nodes: ${names}.`;
  return {
    reason: "SpeakersUnreachable",
    message: hasOtherKey ? `${message} Messages arrive, but with another encryption key.` : message,
    nextStep: hasOtherKey
      ? "Restart the speakers' DaemonSet, so that all read the current key from their Secret."
      : "Check that those speakers run, that no node's IP address has changed, and that UDP and " +
        `TCP port 7947 is open. ${seeTroubleshooting("speakers-cant-reach-each-other")}`,
  };
}

/**
 * Describes an address that a pool shouldn't contain.
 *
 * @param node the node whose speaker reports the warning
 */
export function describePoolWarning({ reason, address }: PoolWarning, node: string): Fault {
  const fault = (what: string, nextStep: string): Fault => ({
    reason,
    message: `The pool contains ${address}, ${what}`,
    nextStep,
  });
  switch (reason) {
    case "PoolOutsideNetwork":
      return fault(
        "which isn't in a subnet of a node that can announce it.",
        "If the pool is for a VLAN in which the nodes have no address, list that VLAN in the " +
          "interfaces of the L2Advertisement. If clients can't connect, use addresses from the " +
          "subnet of your nodes, or announce the pool over BGP.",
      );
    case "PoolInsideNetwork":
      return fault(
        `which is in a subnet of ${node}, but it's only announced over BGP. ` +
          "Hosts in that subnet don't use the router for it, and can't connect.",
        "If they need to, add the pool to an L2Advertisement.",
      );
    case "NodeAddressInPool":
      return fault(
        `an address of ${node}. A Service with this address takes its ports from the node, ` +
          "and can't fail over safely.",
        "If you intend that, keep it. Otherwise, remove it from the pool once no Service has it.",
      );
    case "GatewayInPool":
      return fault(`the default gateway of ${node}.`, REMOVE_UNUSABLE);
    case "BroadcastAddressInPool":
      return fault(`the broadcast address of a subnet of ${node}.`, REMOVE_UNUSABLE);
    default:
      return fault(`about which ${node} warns.`, UPDATE_PLUGIN);
  }
}

/** The fault as the body of a Kubernetes event of type Warning. */
export function warningOf({ reason, message, nextStep }: Fault): EventBody {
  return { type: "Warning", reason, message: `${message} ${nextStep}` };
}

/** Describes nodes whose kube-proxy says that its rules are out of date. */
export function describeKubeProxyFailure(nodes: readonly string[]): Fault {
  return {
    reason: "KubeProxyFails",
    message: `kube-proxy on ${listOf(nodes, MAX_NAMES)} says that its rules are out of date.`,
    nextStep:
      "Read the log of kube-proxy there. If connections fail, and other nodes work, take the " +
      `traffic off the node with the label ${EXCLUDE_LABEL}=true.`,
  };
}
