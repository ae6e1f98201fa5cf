/** Explains why connection draining or ping doesn't work, for the speaker's log and the plugin. */
import { CHECK_POD_LIMITS } from "../child-process-advice.ts";
import { type Fault, UPDATE_PLUGIN } from "./network-faults.ts";
import type { NftablesProblem } from "./speaker-status.ts";

const FEATURES = {
  connectionDraining: {
    subject: "Connection draining doesn't work",
    effect: "VIPs still move to this node, but their connections are reset.",
    modules: "nft_dup_ipv4 and nft_dup_ipv6, which Talos doesn't have",
  },
  answerPing: {
    subject: "VIPs don't answer ping",
    effect: "Services aren't affected.",
    modules: "nft_ct and nft_redir",
  },
} as const;

/** Says why connection draining or ping doesn't work on the node, the effect, and what to do. */
export function describeNftablesProblem(
  node: string,
  { feature, reason, detail = "" }: NftablesProblem,
): Fault {
  const unknown = {
    reason,
    message: `The option ${feature} has a problem on node ${node}.`,
    nextStep: UPDATE_PLUGIN,
  };
  if (!Object.hasOwn(FEATURES, feature)) return unknown;

  const { subject, effect, modules } = FEATURES[feature];
  const turnOff = `set the Helm value speaker.${feature} to false`;
  const explanations = {
    NftablesFailed: {
      cause: `nft failed: ${detail}`,
      nextStep: `${nftAdvice(detail, modules)} To do without the option, ${turnOff}.`,
    },
    NoKubeProxy: {
      cause: "the node has no rules of kube-proxy",
      nextStep: `Check its kube-proxy. If you have replaced it, as with Cilium, ${turnOff}.`,
    },
    NoNodeAddress: {
      cause: `it knows no ${detail}`,
      nextStep:
        "Give all nodes an address in that network. If it has no clients, list the other " +
        `interfaces in the L2Advertisement. Otherwise, ${turnOff}.`,
    },
  };
  if (!Object.hasOwn(explanations, reason)) return unknown;

  const { cause, nextStep } = explanations[reason];
  return { reason, message: `${subject} on node ${node}, because ${cause}. ${effect}`, nextStep };
}

/**
 * What the user should check after `nft` has failed.
 *
 * @param detail the first line of an error of `runProgram`
 */
function nftAdvice(detail: string, modules: string): string {
  const limits = /^(spawn |ended by SIGKILL|no result within)|open files|allocate memory/;
  if (limits.test(detail)) return `${CHECK_POD_LIMITS}.`;
  if (detail.startsWith("ended by SIG")) {
    return "Please report this crash as a bug, with the output of `nft --version` on the node.";
  }
  return (
    "Check that the speaker has the NET_ADMIN capability, and that the node's kernel has " +
    `nftables with the modules ${modules}.`
  );
}
