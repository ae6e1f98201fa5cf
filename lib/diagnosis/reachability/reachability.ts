/**
 * Whether a Service is reachable, and if not: why, and what to do. The condition
 * `metallb.io/Announced`, `kubectl herald`, and the problems of the report have these words. The
 * decision comes from the code of the speakers.
 */
import type { Pool } from "../../config/config.ts";
import type { EndpointSlice, Service } from "../../kube/objects.ts";
import { announcementsOf } from "../../placement/bgp-routes.ts";
import {
  advertisementsFor,
  EXCLUDE_LABEL,
  eligibilityOf,
  parseIngress,
  poolOf,
  type ServiceInfo,
  type Serving,
  servingOf,
  type WithdrawReason,
} from "../../placement/eligibility.ts";
import { endpointInfo, serviceInfo } from "../../placement/object-info.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import type { LeaderStatus, RouteStatus } from "../cluster/speaker-statuses.ts";
import type { Explanation } from "../explanation.ts";
import { countOf, listOf } from "../wording.ts";
import { type Proof, type TestFailure, verdictOf } from "./connection-result.ts";
import { explainNextHops } from "./next-hops.ts";
import { describeObstacles, obstacleOf, type NodeCriteria } from "./node-obstacles.ts";

export type UnreachableReason =
  | TestFailure
  | "OtherLoadBalancerClass"
  | "AddressNotInPool"
  | "NoPods"
  | "NoTargetPort"
  | "NoReadyEndpoint"
  | "NoAdvertisement"
  | "SharedAddressWithSelectors"
  | "NoEligibleNode"
  | "NoNextHop"
  | "NextHopWithoutPods"
  | "NoSpeaker"
  | "NoBgpSession"
  | "NotAnnouncedYet";

/**
 * `reachable`: a connection from another node worked. `announced`: a node announces the address,
 * and nothing proves that clients reach it.
 */
export type Reachability =
  | {
      readonly kind: "reachable" | "announced";
      readonly protocol: "layer2" | "bgp";
      readonly message: string;
      readonly proof: Proof;
    }
  | ({
      readonly kind: "unreachable";
      readonly reason: UnreachableReason;
      /** A node announces it, but a test failed. */ readonly isAnnounced?: true;
    } & Explanation);

/** A Service, and what the speakers report about it. */
export interface ServiceState {
  readonly info: ServiceInfo;
  readonly serving: Serving;
  /** The Service has pods, ready or not. */
  readonly hasPods: boolean;
  /** The pods have no port with the name in the Service's targetPort. */
  readonly lacksPort: boolean;
  /** As `--selector` of kubectl. "" if the Service has none. */
  readonly selector: string;
  readonly leader: Pick<LeaderStatus, "node" | "test"> | undefined;
  /** The nodes that announce the Service over BGP. */
  readonly routes: readonly Pick<RouteStatus, "node">[];
}

/** A Service without pods is usually scaled to zero. So this isn't an error. */
export function isOnPurpose({ reason }: Pick<Explanation, "reason">): boolean {
  return reason === "NoPods";
}

/** Reads a Service and its EndpointSlices. */
export function backendsOf(
  service: Service,
  slices: readonly EndpointSlice[],
): Pick<ServiceState, "info" | "serving" | "hasPods" | "lacksPort" | "selector"> {
  const endpoints = slices.flatMap(endpointInfo);
  const used = slices.filter((slice) => (slice.endpoints ?? []).length > 0);
  // Informers keep only empty lists.
  const lacksPort =
    used.length > 0 && used.every(({ ports }) => ports === null || ports?.length === 0);
  const selector = Object.entries(service.spec.selector ?? {})
    .map(([key, value]) => `${key}=${value}`)
    .join(",");
  return {
    info: serviceInfo(service),
    serving: servingOf(endpoints),
    hasPods: endpoints.length > 0,
    lacksPort,
    selector,
  };
}

type Unreachable = Extract<Reachability, { kind: "unreachable" }>;

/** Undefined if the Service isn't Herald's, or has no address. */
export function reachabilityOf(
  state: ServiceState,
  cluster: ClusterInfo,
): Reachability | undefined {
  const { info } = state;
  const {
    notReady,
    speakers: { settings, ready },
  } = cluster.parts;
  if (info.type !== "LoadBalancer" || info.ingress.length === 0) return undefined;
  if (info.loadBalancerClass !== settings.loadBalancerClass) {
    return wasServed(info, cluster)
      ? { kind: "unreachable", ...explainClass(info, cluster) }
      : undefined;
  }
  // The objects of a dead node stay until another node takes over. A node without a speaker still
  // forwards traffic.
  const isAlive = ({ node }: { readonly node: string }): boolean =>
    ready.has(node) || !notReady.has(node);
  const leader = state.leader !== undefined && isAlive(state.leader) ? state.leader : undefined;
  const routes = state.routes.filter((route) => isAlive(route) && hasSession(route, cluster));
  if (leader === undefined && routes.length === 0) return explainUnannounced(state, cluster);
  if (state.lacksPort) {
    return {
      ...unreachable(
        "NoTargetPort",
        "The Service's pods have no port with the name in its targetPort, so connections fail.",
        "Correct the targetPort of the Service, or give the port of the pods this name.",
        `kubectl get service ${named(info).service} --output jsonpath='{.spec.ports}'`,
      ),
      isAnnounced: true,
    };
  }
  const address = addressesOf(info);
  const parts = [
    ...(leader === undefined ? [] : [`${leader.node} announces ${address} over layer 2.`]),
    ...(routes.length === 0
      ? []
      : [
          `${countOf(routes.length, "node")} ${routes.length === 1 ? "announces" : "announce"} ${address} over BGP.`,
        ]),
  ];
  if (leader === undefined) {
    return { kind: "announced", protocol: "bgp", message: parts.join(" "), proof: "untestable" };
  }
  const editPool = `kubectl edit ipaddresspool ${poolOfService(info, cluster)?.name ?? ""} --namespace ${cluster.parts.namespace}`;
  const verdict = verdictOf(info, leader, {
    otherSpeakers: [...ready].filter((node) => node !== leader.node).length,
    editPool,
  });
  // Clients behind a router with a BGP route don't depend on the local network. But the pods are
  // the same for all.
  if (
    verdict.kind === "failed" &&
    (routes.length === 0 || verdict.reason === "ConnectionRefused")
  ) {
    return { ...verdict, kind: "unreachable", isAnnounced: true };
  }
  // Otherwise, a failure concerns only the clients of the local network. And a router can send the
  // test back to the node that it comes from.
  const proof =
    verdict.kind === "failed" || (verdict.kind === "silent" && routes.length > 0)
      ? "untestable"
      : verdict.kind;
  return {
    kind: proof === "connected" ? "reachable" : "announced",
    protocol: "layer2",
    message: [...parts, verdict.message].join(" "),
    proof,
  };
}

/**
 * Herald assigned the addresses, but its loadBalancerClass has changed since then. Other load
 * balancers can have pools of the same name.
 */
export function wasServed(info: ServiceInfo, cluster: ClusterInfo): boolean {
  return info.pool !== undefined && poolOfService(info, cluster)?.name === info.pool;
}

/** Why Herald ignores a Service of type LoadBalancer. */
export function explainClass(
  info: ServiceInfo,
  cluster: ClusterInfo,
): Explanation & { readonly reason: "OtherLoadBalancerClass" } {
  const own = cluster.parts.speakers.settings.loadBalancerClass;
  const describe = (name: string | undefined): string =>
    name === undefined ? "no loadBalancerClass" : `the loadBalancerClass "${name}"`;
  const isForeign = info.ingress.length > 0 && !wasServed(info, cluster);
  const effect = isForeign
    ? `Another load balancer assigned ${addressesOf(info)}`
    : info.ingress.length === 0
      ? "The Service has no address"
      : `No node announces ${addressesOf(info)} anymore`;
  return {
    reason: "OtherLoadBalancerClass",
    message: `${effect}. Herald ignores the Service, because it has ${describe(info.loadBalancerClass)}, and Herald handles Services with ${describe(own)}.`,
    nextStep: isForeign
      ? "Use the tools of that load balancer to inspect it."
      : "If Herald should handle this Service, change its class. 'kubectl herald doctor' prints the command.",
  };
}

/** Clusters with MetalLB's custom resource definitions have no session states. */
function hasSession(
  { node }: Pick<RouteStatus, "node">,
  { parts: { sessions } }: ClusterInfo,
): boolean {
  const own = sessions.filter((session) => session.node === node);
  return own.length === 0 || own.some(({ state }) => state === "Established");
}

/** Why no speaker reports that it announces the Service. Next hops are the only good reason. */
function explainUnannounced(state: ServiceState, cluster: ClusterInfo): Reachability {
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
  if (
    able.length === 0 &&
    eligibility.kind === "withdraw" &&
    eligibility.reason === "hasNextHops"
  ) {
    return explainRouter(state, cluster);
  }
  if (able.length === 0 && eligibility.kind === "withdraw") {
    return explainWithdrawal(eligibility.reason, state, cluster);
  }
  const running = able.filter((node) => speakers.ready.has(node));
  if (running.length === 0) {
    return unreachable(
      "NoSpeaker",
      `Only ${listOf(able)} can announce ${address}, but no speaker is ready there.`,
      "Check the speaker pods.",
      `kubectl get pods --namespace ${namespace} --selector app.kubernetes.io/component=speaker --output wide`,
    );
  }
  if (eligibility.kind === "withdraw") return explainSessions(running, state, cluster);
  const { service } = named(info);
  return unreachable(
    "NotAnnouncedYet",
    `${listOf(running)} can announce ${address}, but no speaker reports that it does.`,
    "Wait a few seconds. If nothing changes, check the events of the Service.",
    `kubectl describe service ${service}`,
  );
}

function explainRouter({ info, serving }: ServiceState, cluster: ClusterInfo): Reachability {
  const { config, nextHops, notReady, speakers } = cluster.parts;
  const pool = poolOfService(info, cluster);
  if (pool === undefined) {
    return unreachable("AddressNotInPool", `No pool contains ${addressesOf(info)}.`, "");
  }
  const answer = explainNextHops(
    { info, serving, address: addressesOf(info), pool },
    nextHops.filter(
      ({ node }) => node !== undefined && (speakers.ready.has(node) || !notReady.has(node)),
    ),
    config,
  );
  return typeof answer === "string"
    ? { kind: "announced", protocol: "layer2", message: answer, proof: "untestable" }
    : { kind: "unreachable", ...answer };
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
      `The Service has a sharing key, but the L2Advertisement of its pool has serviceSelectors. Services that share an address must be eligible on the same nodes.`,
      "Remove serviceSelectors from the L2Advertisement, or the annotation metallb.io/allow-shared-ip from the Service.",
    );
  }
  if (pool === undefined) {
    return unreachable(
      "AddressNotInPool",
      `No pool contains ${address}.`,
      "To keep the address, add it to an IPAddressPool and fix any invalid pool. Otherwise, wait for Herald to assign another address.",
      `kubectl describe service ${service}`,
    );
  }
  const criteria = criteriaOf(state, pool, cluster);
  return criteria.advertisements.length === 0
    ? explainAdvertisements(pool, info, cluster)
    : explainNodes(criteria, info, cluster);
}

function explainPods({ info, hasPods, selector }: ServiceState): Unreachable {
  const address = addressesOf(info);
  const pods = `kubectl get pods --namespace ${named(info).namespace}`;
  if (!hasPods) {
    const compare =
      selector === ""
        ? "The Service has no selector, so you may need to add one."
        : `If they run, compare their labels with the selector of the Service: ${selector}`;
    return unreachable(
      "NoPods",
      `The Service has no running pods, so no node announces ${address}.`,
      `If you scaled them to zero, nothing is wrong. Otherwise, find out why the pods don't start. ${compare}`,
      `${pods} --show-labels`,
    );
  }
  return unreachable(
    "NoReadyEndpoint",
    `None of the Service's pods is ready, so no node announces ${address}.`,
    "Find out why the pods aren't ready.",
    selector === "" ? pods : `${pods} --selector ${selector}`,
  );
}

function explainAdvertisements(pool: Pool, info: ServiceInfo, cluster: ClusterInfo): Unreachable {
  const { namespace, config, bgp } = cluster.parts;
  const ofPool = [...config.l2Advertisements, ...bgp.advertisements].filter(({ pools }) =>
    pools.includes(pool.name),
  );
  if (ofPool.length > 0) {
    return unreachable(
      "NoAdvertisement",
      `${listOf(ofPool.map(({ name }) => `"${name}"`))} would announce pool "${pool.name}", but ${ofPool.length === 1 ? "its serviceSelectors don't" : "their serviceSelectors don't"} match the labels of ${info.key}.`,
      "Add the labels to the Service, or change the serviceSelectors.",
      `kubectl get l2advertisements,bgpadvertisements --namespace ${namespace} --output yaml`,
    );
  }
  const { nextStep, command } = createAdvertisement(pool.name, cluster);
  return unreachable(
    "NoAdvertisement",
    `No L2Advertisement or BGPAdvertisement includes pool "${pool.name}", so no node announces its addresses.`,
    nextStep,
    command,
  );
}

/** How to announce a pool that no advertisement includes. */
export function createAdvertisement(
  pool: string,
  { parts: { namespace, config } }: ClusterInfo,
): Pick<Explanation, "nextStep"> & { readonly command: string } {
  const idle = config.l2Advertisements.find(({ pools }) => pools.length === 0);
  if (idle !== undefined) {
    return {
      nextStep: `Correct the pools in L2Advertisement "${idle.name}", which includes none.`,
      command: `kubectl edit l2advertisement ${idle.name} --namespace ${namespace}`,
    };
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
  const message = `No node can announce ${addressesOf(info)}: ${nodes.length === 0 ? "the cluster has no nodes" : describeObstacles(nodes, criteria)}.`;
  const excluded = nodes
    .filter((node) => obstacleOf(node, criteria) === "excluded")
    .map(({ name }) => name);
  if (excluded.length === nodes.length && excluded.length > 0) {
    return unreachable(
      "NoEligibleNode",
      message,
      "Remove the label from the nodes that should receive external traffic.",
      `kubectl label nodes ${excluded.join(" ")} ${EXCLUDE_LABEL}-`,
    );
  }
  return unreachable(
    "NoEligibleNode",
    message,
    "Change the nodeSelectors of the advertisement, the labels of a node, or where the pods run.",
    "kubectl get nodes --show-labels",
  );
}

function explainSessions(
  running: readonly string[],
  { info }: ServiceState,
  { parts: { namespace, sessions } }: ClusterInfo,
): Unreachable {
  const address = addressesOf(info);
  const command = `kubectl get bgpsessionstates --namespace ${namespace}`;
  const own = sessions.filter(({ node }) => running.includes(node));
  if (own.length === 0) {
    return unreachable(
      "NoBgpSession",
      `${listOf(running)} can announce ${address} over BGP, but there is no BGP session.`,
      "Create a BGPPeer that selects these nodes.",
      `kubectl get bgppeers --namespace ${namespace}`,
    );
  }
  const broken = own.find(({ state, lastError }) => state !== "Established" && lastError !== "");
  if (own.some(({ state }) => state === "Established") && broken === undefined) {
    return unreachable(
      "NotAnnouncedYet",
      `${listOf(running)} can announce ${address} over BGP, but no speaker reports that it does.`,
      "Wait a few seconds. If nothing changes, check the peers of the BGPAdvertisement.",
      command,
    );
  }
  const why =
    broken === undefined
      ? ""
      : ` Last error between ${broken.node} and ${broken.peer}: ${broken.lastError}`;
  return unreachable(
    "NoBgpSession",
    `No BGP session that could announce ${address} is established.${why}`,
    "Check the BGPPeer and the router.",
    command,
  );
}

/** What decides which nodes may announce the Service. */
function criteriaOf(
  { info, serving }: Pick<ServiceState, "info" | "serving">,
  pool: Pool,
  { parts: { config, bgp, speakers } }: ClusterInfo,
): NodeCriteria {
  const advertisements = [
    ...advertisementsFor(info, pool, config.l2Advertisements),
    ...advertisementsFor(info, pool, bgp.advertisements),
  ];
  return { service: info, serving, advertisements, settings: speakers.settings };
}

/** The pool with the addresses of the Service. */
export function poolOfService(
  info: ServiceInfo,
  { parts: { config } }: ClusterInfo,
): Pool | undefined {
  const addresses = parseIngress(info.ingress) ?? [];
  return addresses.length === 0 ? undefined : poolOf(config, info, addresses);
}

function addressesOf({ ingress }: ServiceInfo): string {
  return listOf(ingress.map((address) => address ?? "a host name"));
}

/** `service`: how kubectl names the Service. */
function named({ key }: ServiceInfo): {
  readonly namespace: string;
  readonly name: string;
  readonly service: string;
} {
  const [namespace = "", name = ""] = key.split("/");
  return { namespace, name, service: `${name} --namespace ${namespace}` };
}

function unreachable(
  reason: UnreachableReason,
  message: string,
  nextStep: string,
  command?: string,
): Unreachable {
  return {
    kind: "unreachable",
    reason,
    message,
    nextStep,
    ...(command === undefined ? {} : { command }),
  };
}
