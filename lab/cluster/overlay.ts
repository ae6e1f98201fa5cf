/**
 * The VXLAN overlay between the pods of different nodes, with the devices, routes, and static
 * neighbors that Flannel creates.
 */
import { type Host, type PodAddresses, namespaceOf } from "./hosts.ts";
import { batch } from "./topology.ts";

/** The UDP port of the overlay, which is also Flannel's default. */
export const VXLAN_PORT = 8472;

/** A host that runs pods. */
type PodHost = Host & { readonly pods: PodAddresses };

const TUNNELS = [
  { family: "ipv4", device: "flannel.1", endOf: (pods: PodAddresses) => `${pods.ipv4Prefix}0` },
  { family: "ipv6", device: "flannel-v6.1", endOf: (pods: PodAddresses) => pods.ipv6Prefix },
] as const;

/** Connects each host that runs pods with all other such hosts, by one tunnel per IP family. */
export async function buildOverlay(lab: string, hosts: readonly Host[]): Promise<void> {
  const members = hosts.filter((host): host is PodHost => host.pods !== undefined);
  for (const host of members) {
    const namespace = namespaceOf(lab, host.name);
    const others = members.filter((other) => other !== host);
    for (const tunnel of TUNNELS) {
      const { family, device, endOf } = tunnel;
      await batch(namespace, [
        `link add ${device} address ${tunnelMac(host)} up ` +
          `type vxlan id 1 local ${host[family]} dev eth0 dstport ${VXLAN_PORT} nolearning`,
        `addr add ${endOf(host.pods)} dev ${device}`,
        ...others.flatMap((other) => routeLines(tunnel, other)),
      ]);
      const entries = others.map(
        (other) => `fdb add ${tunnelMac(other)} dev ${device} dst ${other[family]}`,
      );
      await batch(namespace, entries, "bridge");
    }
  }
}

function routeLines({ family, device, endOf }: (typeof TUNNELS)[number], to: PodHost): string[] {
  return [
    `neigh add ${endOf(to.pods)} lladdr ${tunnelMac(to)} dev ${device}`,
    `route add ${to.pods[`${family}Range`]} via ${endOf(to.pods)} dev ${device} onlink`,
  ];
}

function tunnelMac({ mac }: Host): string {
  return mac.replace(/^02/, "06");
}
