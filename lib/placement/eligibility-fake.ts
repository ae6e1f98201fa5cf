/** Builds the inputs of `eligibilityOf` for tests. */
import type { Config, L2Advertisement, LabelSelector, Pool } from "../config/config.ts";
import { parseIpRange } from "../net/ip-address.ts";
import {
  AdvertisementCoverage,
  type Eligibility,
  eligibilityOf,
  type EligibilityOptions,
  type NodeInfo,
  type ServiceInfo,
} from "./eligibility.ts";
import { type EndpointInfo, servingEndpointsOf } from "./endpoints.ts";

const here: EligibilityOptions = {
  node: "node1",
  ignoreExcludeLb: false,
  loadBalancerClass: undefined,
};

/** A label selector for one label. */
export function label(key: string, value: string): LabelSelector {
  return { matchLabels: { [key]: value }, matchExpressions: [] };
}

/** An L2Advertisement for the pool "pool", on all nodes and interfaces. */
export function advertisement(overrides: Partial<L2Advertisement> = {}): L2Advertisement {
  return {
    name: "l2",
    pools: ["pool"],
    nodeSelectors: [],
    serviceSelectors: [],
    interfaces: [],
    preferredNodes: [],
    ...overrides,
  };
}

/** A configuration with these advertisements, and the two pools "pool" and "other". */
export function config(...l2Advertisements: L2Advertisement[]): Config {
  const pool = (name: string, ...ranges: string[]): Pool => ({
    name,
    ranges: ranges.map(parseIpRange),
    autoAssign: true,
    avoidBuggyIps: false,
  });
  const pools = [
    pool("other", "10.0.0.0/24"),
    pool("pool", "172.20.255.200-172.20.255.250", "fd00:20::/120"),
  ];
  return { pools: new Map(pools.map((each) => [each.name, each])), l2Advertisements };
}

/** A Service of type LoadBalancer with an IP from the pool "pool". */
export function service(overrides: Partial<ServiceInfo> = {}): ServiceInfo {
  return {
    key: "default/svc1",
    type: "LoadBalancer",
    loadBalancerClass: undefined,
    labels: {},
    localTraffic: false,
    sharesAddress: false,
    preferredNode: undefined,
    ingress: ["172.20.255.200"],
    ...overrides,
  };
}

/** A Node without labels whose network is available. */
export function node(name: string, overrides: Partial<NodeInfo> = {}): NodeInfo {
  return { name, labels: {}, networkUnavailable: false, ...overrides };
}

const threeNodes = [node("node1"), node("node2"), node("node3")];
/** One ready endpoint on node2. */
export const ready: EndpointInfo[] = [{ nodeName: "node2", ready: true }];

/**
 * Calls `eligibilityOf`, with defaults for the missing parts that let all of three nodes announce
 * the Service.
 */
export function evaluate(parts: {
  service?: ServiceInfo;
  endpoints?: EndpointInfo[];
  config?: Config;
  nodes?: NodeInfo[];
  options?: Partial<EligibilityOptions>;
}): Eligibility {
  const coverage = new AdvertisementCoverage(
    parts.config ?? config(advertisement()),
    parts.nodes ?? threeNodes,
    { ...here, ...parts.options },
  );
  return eligibilityOf(
    parts.service ?? service(),
    servingEndpointsOf(parts.endpoints ?? ready),
    coverage,
  );
}
