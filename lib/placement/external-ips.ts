/**
 * `spec.externalIPs` of Services. Herald doesn't announce them, but kube-proxy forwards them, and
 * so takes the traffic of a VIP with the same IP and port.
 */
import { keyOf, type Service } from "../kube/objects.ts";
import { formatIpAddress, type IpAddress, tryParseIpAddress } from "../net/ip-address.ts";

/** A Service that lists an IP in `spec.externalIPs`. */
export interface ExternalIpUser {
  /** "namespace/name". */
  readonly service: string;
  /** See `portsOf`. */
  readonly ports: readonly string[];
}

/** The external IPs that kube-proxy forwards. */
export function externalIpsOf({ spec }: Service): IpAddress[] {
  if (spec.type === "ExternalName" || spec.clusterIP === "None") return [];
  return (spec.externalIPs ?? []).flatMap((text) => tryParseIpAddress(text) ?? []);
}

/** For example "80/TCP". */
export function portsOf({ spec }: Service): string[] {
  return (spec.ports ?? []).map(({ port, protocol = "TCP" }) => `${port}/${protocol}`);
}

/** By the IP's canonical text. */
export function externalIpUsers(services: readonly Service[]): Map<string, ExternalIpUser[]> {
  const users = new Map<string, ExternalIpUser[]>();
  for (const service of services.filter(({ spec }) => spec.externalIPs !== undefined)) {
    const user = { service: keyOf(service), ports: portsOf(service) };
    for (const address of externalIpsOf(service).map(formatIpAddress)) {
      const others = users.get(address);
      if (others === undefined) users.set(address, [user]);
      else others.push(user);
    }
  }
  return users;
}
