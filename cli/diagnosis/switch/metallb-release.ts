/** A version of MetalLB with its BGP implementation, and when its behavior has changed. */

import {
  ADDRESS_POOL,
  ALLOW_SHARED_IP,
  ANNOTATION_PREFIX,
  LEGACY_ANNOTATION_PREFIX,
  LOAD_BALANCER_IPS,
} from "../../../lib/config/annotations.ts";
import type { KubeObject } from "../../../lib/kube/objects.ts";

/** MetalLB's BGP implementations, as its variable METALLB_BGP_TYPE names them. */
export const MODES = ["native", "frr", "frr-k8s"] as const;
/** One of MetalLB's BGP implementations. */
export type Mode = (typeof MODES)[number];

/** What MetalLB's behavior depends on. */
export interface MetalLbRelease {
  /** Three numbers, such as "0.15.2". */
  readonly version: string;
  readonly mode: Mode;
}

/** The first version of MetalLB with each property. */
export const SINCE = {
  supported: "0.13.9",
  largeCommunities: "0.13.10",
  refusesIpv6InNativeMode: "0.13.10",
  supportedChart: "0.14.0",
  exclusionLabel: "0.14.0",
  noAddressPools: "0.14.0",
  appliesEveryPoolEdit: "0.14.0",
  ignoreExcludeLbFlag: "0.14.4",
  currentAnnotations: "0.14.9",
  refusesOnlyAdvertisedIpv6: "0.14.9",
  oneFamilyPerSession: "0.15.0",
  comparesPeersPerNode: "0.16.0",
  advertisedServiceSelectors: "0.16.0",
  heraldsPorts: "0.16.0",
  preferredNodes: "0.16.2",
} as const;

/** The version in a text such as "v0.15.2" or "0.14.9-debian-12-r1". Undefined if it has none. */
export function parseVersion(text: string): string | undefined {
  return /^v?(\d+\.\d+\.\d+)(?![\d.])/.exec(text)?.[1];
}

/** Orders two versions, the older one first. */
export function compareVersions(a: string, b: string): number {
  const others = b.split(".").map(Number);
  const differences = a.split(".").map((part, index) => Number(part) - (others[index] ?? 0));
  return differences.find((difference) => difference !== 0) ?? 0;
}

/** Whether the release is older than this version. */
export function isBefore({ version }: Pick<MetalLbRelease, "version">, other: string): boolean {
  return compareVersions(version, other) < 0;
}

/**
 * The names, without their prefix, of the annotations in which Herald reads another request than
 * this release does.
 */
export function ignoredRequests(release: MetalLbRelease, { metadata }: KubeObject): string[] {
  if (!isBefore(release, SINCE.currentAnnotations)) return [];
  const { annotations = {} } = metadata;
  return [LOAD_BALANCER_IPS, ADDRESS_POOL, ALLOW_SHARED_IP].filter((name) => {
    const current = annotations[ANNOTATION_PREFIX + name];
    const former = annotations[LEGACY_ANNOTATION_PREFIX + name] ?? "";
    return current !== undefined && current !== former;
  });
}
