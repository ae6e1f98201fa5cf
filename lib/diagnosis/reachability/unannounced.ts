/** Finds out why no speaker announces a Service, and what to do about it. */
import type { Pool } from "../../config/config.ts";
import { SERVICE_NAME_LABEL } from "../../kube/objects.ts";
import { announcementsOf } from "../../placement/bgp-routes.ts";
import {
  advertisementsFor,
  eligibilityOf,
  type ServiceInfo,
  type WithdrawReason,
} from "../../placement/eligibility.ts";
import { EXCLUDE_LABEL } from "../../placement/exclusion-label.ts";
import { listPods } from "../../status/herald-pods.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import type { Explanation } from "../explanation.ts";
import { listOf } from "../wording.ts";
import { explainUnplanned, explainUnsent } from "./bgp.ts";
import { describeObstacles, obstacleOf, type NodeCriteria } from "./node-obstacles.ts";
import { type Reachability, type Unreachable, unreachable } from "./result.ts";
import { type ServiceState, poolOfService, addressesOf, named } from "./service-state.ts";

/** Why no speaker reports that it announces the Service. */
export function explainUnannounced(state: ServiceState, cluster: ClusterInfo): Reachability {
  const { info, serving } = state;
  const {
    coverage,
    parts: { namespace, nodes, bgp, speakers },
  } = cluster;
  const address = addressesOf(info);
  const eligibility = eligibilityOf(info, serving, coverage);
  const context = { config: coverage.config, options: coverage.options };
  const overBgp =
    bgp.advertisements.length === 0
      ? []
      : nodes.filter(
          (node) => announcementsOf(info, serving, { ...context, bgp, node }).length > 0,
        );
  const able =
    eligibility.kind === "announce"
      ? eligibility.candidates.map(({ node }) => node)
      : overBgp.map(({ name }) => name);
  if (able.length === 0 && eligibility.kind === "withdraw") {
    return explainWithdrawal(eligibility.reason, state, cluster);
  }
  const running = able.filter((node) => speakers.ready.has(node));
  if (running.length === 0) {
    return unreachable(
      "NoSpeaker",
      `Only ${listOf(able)} can announce ${address}, but no speaker is ready there.`,
      "Check the speaker pods.",
      `${listPods(namespace, "speaker")} --output wide`,
    );
  }
  if (eligibility.kind === "withdraw") {
    const unsent = state.routes.length > 0 ? explainUnsent(state.routes, info, cluster) : undefined;
    return unsent ?? explainUnplanned(running, info, cluster);
  }
  const { service } = named(info);
  return unreachable(
    "NotAnnouncedYet",
    `${listOf(running)} can announce ${address}, but no speaker reports that it does.`,
    "A leader election takes less than 10 seconds. If it takes longer, check the Service's " +
      "events for an address conflict or a missing interface. Then check that these nodes " +
      "receive traffic on the VIP's network, and read the logs of their speakers.",
    `kubectl describe service ${service}`,
  );
}

function explainWithdrawal(
  reason: WithdrawReason,
  state: ServiceState,
  cluster: ClusterInfo,
): Unreachable {
  const { info } = state;
  const address = addressesOf(info);
  const { service } = named(info);
  const pool = poolOfService(info, cluster);
  if (reason === "noEndpoints") return explainPods(state);
  if (reason === "sharedIPWithServiceSelector") {
    return unreachable(
      "SharedAddressWithSelectors",
      "The Service has a sharing key, but the L2Advertisement of its pool has " +
        "serviceSelectors. Services that share an address must be eligible on the same nodes.",
      "Remove serviceSelectors from the L2Advertisement, " +
        "or the annotation metallb.io/allow-shared-ip from the Service.",
    );
  }
  if (pool === undefined) {
    return unreachable(
      "AddressNotInPool",
      `No pool contains ${address}.`,
      "To keep the address, add it to an IPAddressPool and fix any invalid pool. " +
        "Otherwise, wait for Herald to assign another address.",
      `kubectl describe service ${service}`,
    );
  }
  const criteria = criteriaOf(state, pool, cluster);
  const { layer2, bgp } = criteria.advertisements;
  if (layer2.length + bgp.length === 0) return explainAdvertisements(pool, info, cluster);
  const isOnNoNode = info.localTraffic && state.serving.nodes.size === 0;
  return isOnNoNode ? explainEndpointsWithoutNode(info) : explainNodes(criteria, info, cluster);
}

function explainPods({ info, hasPods, selector }: ServiceState): Unreachable {
  const address = addressesOf(info);
  const pods = `kubectl get pods --namespace ${named(info).namespace}`;
  if (!hasPods && selector === undefined) {
    return unreachable(
      "NoPods",
      "The Service has no selector, and no EndpointSlice with an endpoint, " +
        `so no node announces ${address}.`,
      "If a controller created the Service, as Cilium does for a Gateway, check why it created " +
        "no EndpointSlice. Otherwise, create one, or add a selector.",
      listSlices(info),
    );
  }
  if (!hasPods) {
    return unreachable(
      "NoPods",
      `The Service has no running pods, so no node announces ${address}.`,
      "If you scaled them to zero, nothing is wrong. Otherwise, find out why the pods don't " +
        `start. If they run, compare their labels with the selector of the Service: ${selector}`,
      `${pods} --show-labels`,
    );
  }
  return unreachable(
    "NoReadyEndpoint",
    `None of the Service's pods is ready, so no node announces ${address}.`,
    "Find out why the pods aren't ready.",
    selector === undefined ? listSlices(info) : `${pods} --selector ${selector}`,
  );
}

function listSlices(info: ServiceInfo): string {
  const { namespace, name } = named(info);
  const selector = `${SERVICE_NAME_LABEL}=${name}`;
  return `kubectl get endpointslices --namespace ${namespace} --selector ${selector}`;
}

/**
 * Explains endpoints that name no node. Cilium creates one for the Service of a Gateway, and users
 * create them for external hosts.
 */
function explainEndpointsWithoutNode(info: ServiceInfo): Unreachable {
  return unreachable(
    "NoEligibleNode",
    `No node can announce ${addressesOf(info)}: the Service's externalTrafficPolicy is Local, ` +
      "but its EndpointSlices name no node.",
    "Set externalTrafficPolicy to Cluster. If a controller created the Service, as Cilium does " +
      "for a Gateway, set it in the configuration of that controller.",
    listSlices(info),
  );
}

function explainAdvertisements(pool: Pool, info: ServiceInfo, cluster: ClusterInfo): Unreachable {
  const { namespace, config, bgp } = cluster.parts;
  const ofPool = [...config.l2Advertisements, ...bgp.advertisements].filter(({ pools }) =>
    pools.includes(pool.name),
  );
  if (ofPool.length > 0) {
    const names = listOf(ofPool.map(({ name }) => `"${name}"`));
    const their = ofPool.length === 1 ? "its" : "their";
    return unreachable(
      "NoAdvertisement",
      `${names} would announce pool "${pool.name}", ` +
        `but ${their} serviceSelectors don't match the labels of ${info.key}.`,
      "Add the labels to the Service, or change the serviceSelectors.",
      `kubectl get l2advertisements,bgpadvertisements --namespace ${namespace} --output yaml`,
    );
  }
  const { nextStep, command } = createAdvertisement(pool.name, cluster);
  return unreachable(
    "NoAdvertisement",
    `No L2Advertisement or BGPAdvertisement includes pool "${pool.name}", ` +
      "so no node announces its addresses.",
    nextStep,
    command,
  );
}

/** How to announce a pool that no advertisement includes. */
export function createAdvertisement(
  pool: string,
  { parts: { namespace, config, bgp } }: ClusterInfo,
): Pick<Explanation, "nextStep" | "command"> {
  const suspects = config.l2Advertisements.flatMap(({ name, unknownPools = [] }) =>
    unknownPools.map((unknown) => `"${unknown}" in L2Advertisement "${name}"`),
  );
  if (suspects.length > 0) {
    return {
      nextStep:
        `Add "${pool}" to an advertisement, or create one for it. ` +
        `Check whether it's misspelled, because no pool has the name ${listOf(suspects)}.`,
    };
  }
  // Another advertisement would bypass the user's choice of protocol, nodes, or interfaces.
  const hasRestrictions = config.l2Advertisements.some(
    ({ nodeSelectors, interfaces }) => nodeSelectors.length + interfaces.length > 0,
  );
  if (hasRestrictions || bgp.peers.size + bgp.advertisements.length > 0) {
    return { nextStep: `Add "${pool}" to an advertisement, or create one for it.` };
  }
  const taken = new Set(config.l2Advertisements.map(({ name }) => name));
  const name = taken.has(pool) ? `${pool}-layer2` : pool;
  const resource = {
    apiVersion: "metallb.io/v1beta1",
    kind: "L2Advertisement",
    metadata: { name, namespace },
    spec: { ipAddressPools: [pool] },
  };
  return {
    nextStep: "Create an advertisement. This command creates an L2Advertisement.",
    command: `echo '${JSON.stringify(resource)}' | kubectl create --filename -`,
  };
}

function explainNodes(
  criteria: NodeCriteria,
  info: ServiceInfo,
  { parts: { nodes } }: ClusterInfo,
): Unreachable {
  const why = nodes.length === 0 ? "the cluster has no nodes" : describeObstacles(nodes, criteria);
  const message = `No node can announce ${addressesOf(info)}: ${why}.`;
  const excluded = nodes
    .filter((node) => obstacleOf(node, criteria) === "excluded")
    .map(({ name }) => name);
  if (excluded.length === nodes.length && excluded.length > 0) {
    return unreachable(
      "NoEligibleNode",
      message,
      "Set the label to false on the nodes that should receive external traffic. If your " +
        "distribution resets it, set the Helm value speaker.ignoreExcludeLB to true instead.",
      `kubectl get nodes --label-columns ${EXCLUDE_LABEL}`,
    );
  }
  return unreachable(
    "NoEligibleNode",
    message,
    "Change the nodeSelectors of the advertisement, the labels of a node, or where the pods run.",
    "kubectl get nodes --show-labels",
  );
}

/** What decides which nodes may announce the Service. */
function criteriaOf(
  { info, serving }: Pick<ServiceState, "info" | "serving">,
  pool: Pool,
  { parts: { config, bgp }, coverage }: ClusterInfo,
): NodeCriteria {
  const advertisements = {
    layer2: advertisementsFor(info, pool, config.l2Advertisements),
    bgp: advertisementsFor(info, pool, bgp.advertisements),
  };
  return { service: info, serving, advertisements, settings: coverage.options };
}
