/** Another Service that takes a VIP's traffic through its `spec.externalIPs`. */
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import { type Unreachable, unreachable } from "./result.ts";
import { named, type ServiceState } from "./service-state.ts";

/**
 * Undefined unless both Services use the same port. With different ports, they only share
 * the IP.
 */
export function explainExternalIpConflict(
  { info, ports }: ServiceState,
  { parts: { externalIpUsers } }: ClusterInfo,
): Unreachable | undefined {
  for (const address of info.ingress) {
    if (address === undefined) continue;
    for (const user of externalIpUsers.get(address) ?? []) {
      const port = user.ports.find((each) => ports.includes(each));
      if (user.service === info.key || port === undefined) continue;
      return unreachable(
        "ExternalIpConflict",
        `Service ${user.service} has ${address} in spec.externalIPs, and uses port ${port} too. ` +
          "Clients can reach its pods instead.",
        "Remove the IP from the externalIPs of that Service, or request another IP for this one " +
          "with the annotation metallb.io/loadBalancerIPs.",
        `kubectl describe service ${named({ key: user.service }).service}`,
      );
    }
  }
  return undefined;
}
