/**
 * Checks for Services that list an IP of a pool in `spec.externalIPs`. Their users may expect
 * Herald to announce the IP, but it doesn't.
 */

import { helmValueAdvice } from "../../../lib/diagnosis/helm-value-advice.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { namespacedNameOf } from "../../../lib/kube/objects.ts";
import { formatIpAddress, rangeContains } from "../../../lib/net/ip-address.ts";
import { externalIpsOf } from "../../../lib/placement/external-ips.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/**
 * Returns a warning for each Service with an external IP that is in a pool, and that no Service has
 * as its load balancer IP.
 */
export function externalIpProblems({ snapshot, cluster }: ClusterView): Problem[] {
  const { services } = snapshot;
  const pools = [...cluster.parts.config.pools.values()];
  const assigned = new Set(
    services.flatMap(({ status }) => status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip),
  );
  return services.flatMap((service): Problem[] => {
    const { namespace, name } = namespacedNameOf(service.metadata);
    for (const address of externalIpsOf(service)) {
      const ip = formatIpAddress(address);
      const pool = pools.find(({ ranges }) => ranges.some((each) => rangeContains(each, address)));
      if (pool === undefined || assigned.has(ip)) continue;
      const type = service.spec.type === "LoadBalancer" ? "" : " set the type to LoadBalancer, and";
      return [
        {
          severity: "warning",
          subject: { kind: "Service", namespace, name },
          reason: "ExternalIpNotAnnounced",
          message:
            `The Service has ${ip} of pool "${pool.name}" in spec.externalIPs. ` +
            "Herald doesn't announce the IPs in that field.",
          nextStep:
            `To have Herald announce it,${type} add the annotation ` +
            `metallb.io/loadBalancerIPs: ${ip}. If something else announces it, remove it from ` +
            `the pool.${helmValueAdvice(snapshot.pools, pool.name)}`,
        },
      ];
    }
    return [];
  });
}
