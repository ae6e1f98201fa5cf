/** Finds out what would keep this replica from marking pods as not ready if a node failed now. */
import { pageUrl } from "../../lib/documentation.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import {
  type Node,
  nodes,
  selfSubjectAccessReviews,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { stripFor } from "../../lib/kube/strip.ts";
import { isNotReady } from "../../lib/placement/object-info.ts";
import { reportsOf } from "../../lib/status/down-nodes.ts";
import { readySpeakersOf } from "../../lib/status/herald-pods.ts";
import type { SlowRecoveryCause } from "../../lib/status/slow-recovery.ts";
import { hasOutlivedWriter } from "../../lib/status/speaker-status.ts";
import { type Accepts, COMPARISON_NODES, type Target, targetsOf } from "./kubelet-probe.ts";
import { listOptional, listOwnPods } from "./workloads.ts";

/**
 * How many kubelets must accept the controller's connections. With two, one node can fail, and the
 * other still shows that the controller's probes get through.
 */
const NEEDED_NODES = 2;

const CAUSES = {
  fewReadyNodes: {
    message: "More than half of the nodes would then be down, and Herald would mark no pods.",
    nextStep: "Repair the nodes that aren't ready, or remove those that you no longer use.",
  },
  noReports: {
    message: "No speaker has a SpeakerStatus, in which it could report the node.",
    nextStep:
      "Check that Herald's CRDs are installed, and look for updatesFailing in the speakers' logs.",
  },
  noPermission: {
    message: "The controller has no permission to change the status of pods.",
    nextStep: `Give it the RBAC rules in ${pageUrl("reference/permissions.md")}.`,
  },
  administrator: {
    message: "The controller marks no pods, because no admission policy limits an administrator.",
    nextStep:
      "Check that the cluster uses RBAC, and that the controller has only the chart's roles.",
  },
} as const;

/** What `findSlowRecoveryCause` needs to inspect the cluster. */
export interface SlowRecoveryCauseOptions {
  readonly client: KubeClient;
  readonly accepts: Accepts;
  /** Whether a proxy accepts connections in place of a kubelet. Never rejects. */
  readonly isProxied: (kubelet: Target) => Promise<boolean>;
  /** Herald's own namespace. */
  readonly namespace: string;
  readonly podName: string;
}

/**
 * The first reason why this replica couldn't mark the pods of a failed node as not ready, if there
 * is one. Changes nothing in the cluster.
 *
 * @throws KubeError
 */
export async function findSlowRecoveryCause(
  options: SlowRecoveryCauseOptions,
): Promise<SlowRecoveryCause | undefined> {
  const { client, namespace, podName } = options;
  const { items: all } = await client.list(nodes, { transform: stripFor(nodes) });
  const ready = all.filter((node) => !isNotReady(node));
  // If the only ready node fails, no controller is left to act.
  if (ready.length < 2) return undefined;
  if (2 * (ready.length - 1) < all.length) return CAUSES.fewReadyNodes;

  const ownPods = await listOwnPods(options);
  const speakers = readySpeakersOf(ownPods);
  const stored = await listOptional(client, speakerStatuses, { namespace });
  const statuses = stored.filter((status) => !hasOutlivedWriter(status, ownPods));
  if (speakers.size > 0 && statuses.length === 0) return CAUSES.noReports;

  // A pod reaches its own node despite NetworkPolicies, and a node that is down proves nothing.
  const unsuitable = new Set([
    ownPods.find(({ metadata }) => metadata.name === podName)?.spec?.nodeName,
    ...reportsOf(statuses, [])
      .filter(({ reporter }) => speakers.has(reporter))
      .map(({ node }) => node),
  ]);
  const others = ready.filter(({ metadata }) => !unsuitable.has(metadata.name));
  return checkAddresses(ready) ?? (await checkKubelets(others, options)) ?? checkRbac(client);
}

function checkAddresses(ready: readonly Node[]): SlowRecoveryCause | undefined {
  const lacking = ready.find((node) => targetsOf(node).length === 0);
  if (lacking === undefined) return undefined;
  return {
    message: `The controller can't probe a Node without an IP address: ${lacking.metadata.name}.`,
    nextStep: "Check the kubelet's flag --node-ip.",
  };
}

/** Tries the nodes that would be probed for comparison, until enough of them accept. */
async function checkKubelets(
  others: readonly Node[],
  { accepts, isProxied }: SlowRecoveryCauseOptions,
): Promise<SlowRecoveryCause | undefined> {
  const closed: Node[] = [];
  let open = 0;
  for (const node of others.slice(0, COMPARISON_NODES + 1)) {
    const targets = targetsOf(node);
    const results = await Promise.all(targets.map((target) => accepts(target)));
    const accepting = targets[results.indexOf(true)];
    if (accepting === undefined) closed.push(node);
    else if (open === 0 && (await isProxied(accepting))) return proxyCause(accepting);
    else open += 1;
    if (open === NEEDED_NODES) return undefined;
  }

  const [target] = closed.flatMap(targetsOf);
  if (target === undefined) return undefined;
  const names = closed.map(({ metadata }) => metadata.name).join(" or ");
  return {
    message:
      `The controller can't connect to the kubelet of ${names}, ` +
      "which is how it confirms that a node is down.",
    nextStep:
      `Allow TCP port ${target.port} from the controller's pods to all nodes, in your firewalls ` +
      `and NetworkPolicies. See ${pageUrl("guides/install.md#open-firewall-ports")}.`,
  };
}

function proxyCause({ port }: Target): SlowRecoveryCause {
  return {
    message:
      "A proxy, as in a service mesh, accepts the controller's connections in place of the " +
      "kubelets, so the controller can't see directly whether a node answers.",
    nextStep:
      "Keep the controller out of the mesh, " +
      `or let the proxy skip the outbound TCP ports ${port} and 9120.`,
  };
}

/**
 * Checks that the controller may patch the status of pods, and isn't exempt from its policies.
 *
 * @throws KubeError
 */
async function checkRbac(client: KubeClient): Promise<SlowRecoveryCause | undefined> {
  const may = async (resourceAttributes: Record<string, string>): Promise<boolean> => {
    const review = { metadata: { name: "" }, spec: { resourceAttributes } };
    const { status } = await client.create(selfSubjectAccessReviews, review);
    return status?.allowed === true;
  };
  const patchPodStatus = { verb: "patch", resource: "pods", subresource: "status" };
  if (!(await may(patchPodStatus))) return CAUSES.noPermission;

  // The chart's policies exempt whoever has this permission: see templates/_policies.tpl.
  const bypass = { verb: "bypass", group: "metallb.io", resource: "admissionpolicies" };
  return (await may(bypass)) ? CAUSES.administrator : undefined;
}
