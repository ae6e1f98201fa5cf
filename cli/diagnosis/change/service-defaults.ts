/** What Kubernetes adds to a Service that is applied: its IP families. */

import { isDeepStrictEqual } from "node:util";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { CustomResource, Service } from "../../../lib/kube/objects.ts";
import { familyOf, type IpFamily } from "../../../lib/net/ip-address.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";

/** Stand-ins for a cluster IP or a pod's IP, of which only the family matters. */
export const ANY_ADDRESS = { IPv4: "0.0.0.0", IPv6: "::" } as const;

/**
 * The IP families of the cluster's Services, the primary one first.
 *
 * @param serviceCidrs Without any, the families of the existing Services and pods count.
 */
export function clusterFamiliesOf(
  { services, nodes }: Snapshot,
  serviceCidrs: readonly CustomResource[],
): IpFamily[] {
  const isApiServer = ({ metadata }: Service): boolean =>
    metadata.namespace === "default" && metadata.name === "kubernetes";
  const primary = services.filter(isApiServer).flatMap(clusterIpsOf);
  const cidrs = serviceCidrs.flatMap(({ spec }) => fieldsOf(spec)["cidrs"] ?? []).map(String);
  const inUse = [
    ...services.flatMap(clusterIpsOf),
    ...nodes.flatMap(({ spec }) => spec?.podCIDRs ?? []),
  ];
  const families = new Set([...primary, ...(cidrs.length > 0 ? cidrs : inUse)].map(familyOf));
  return families.size > 0 ? [...families] : ["IPv4"];
}

/**
 * The Service with the cluster IPs that the API server gives it. An existing Service keeps its
 * cluster IPs and its ipFamilyPolicy, unless the manifest sets another policy.
 */
export function withClusterIps(
  service: Service,
  stored: Service | undefined,
  clusterFamilies: readonly IpFamily[],
): Service {
  const { spec } = service;
  if (spec.type === "ExternalName" || spec.clusterIP === "None") return service;
  const had = stored === undefined ? [] : clusterIpsOf(stored).map(familyOf);
  const named = spec.ipFamilies ?? clusterIpsOf(service).map(familyOf);
  const ipFamilyPolicy = spec.ipFamilyPolicy ?? stored?.spec.ipFamilyPolicy ?? "SingleStack";
  const possible = {
    SingleStack: clusterFamilies,
    // A Service doesn't gain a family only because the cluster has.
    PreferDualStack: stored?.spec.ipFamilyPolicy === "PreferDualStack" ? had : clusterFamilies,
    RequireDualStack: [...clusterFamilies, "IPv4", "IPv6"] as const,
  }[ipFamilyPolicy];
  const all = [...new Set([...had.slice(0, 1), ...named, ...possible])];
  const ipFamilies = ipFamilyPolicy === "SingleStack" ? all.slice(0, 1) : all;
  const clusterIPs = ipFamilies.map((family) => ANY_ADDRESS[family]);
  return { ...service, spec: { ...spec, ipFamilyPolicy, ipFamilies, clusterIPs } };
}

/** Whether two versions of a Service get the same IPs, and are served in the same way. */
export function hasSameMeaning(a: Service, b: Service): boolean {
  return isDeepStrictEqual(meaningOf(a), meaningOf(b));
}

function meaningOf(service: Service): unknown[] {
  const { metadata, spec } = service;
  return [
    metadata.labels ?? {},
    metadata.annotations ?? {},
    spec.type ?? "ClusterIP",
    spec.selector ?? {},
    spec.ports?.map(({ name, port, protocol, targetPort }) => [
      name || "",
      port,
      protocol ?? "TCP",
      targetPort || port,
    ]),
    spec.externalIPs ?? [],
    spec.externalTrafficPolicy || "Cluster",
    spec.ipFamilyPolicy ?? "SingleStack",
    clusterIpsOf(service).map(familyOf),
    spec.loadBalancerClass,
    spec.loadBalancerIP,
  ];
}

function clusterIpsOf({ spec }: Service): string[] {
  return (spec.clusterIPs ?? [spec.clusterIP ?? ""]).filter((ip) => ip !== "" && ip !== "None");
}
