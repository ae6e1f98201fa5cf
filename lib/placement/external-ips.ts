/**
 * The IPs that Services have without Herald: in `spec.externalIPs`, or from a load balancer of
 * another class. Herald doesn't announce them, but kube-proxy forwards them, and so takes the
 * traffic of a VIP with the same IP and port.
 */
import { keyOf, type Service } from "../kube/objects.ts";
import { formatIpAddress, type IpAddress, tryParseIpAddress } from "../net/ip-address.ts";
import { nonEmpty } from "../non-empty.ts";

/** A Service that has an IP without Herald. */
export interface ExternalIpUser {
  /** The Service's key, "namespace/name". */
  readonly service: string;
  /** Where it has the IP, for messages. */
  readonly where: "in spec.externalIPs" | "from another load balancer";
  /** The Service's ports, such as "80/TCP". */
  readonly ports: readonly string[];
}

/** The external IPs that kube-proxy forwards. */
export function externalIpsOf({ spec }: Service): IpAddress[] {
  if (spec.type === "ExternalName" || spec.clusterIP === "None") return [];
  return (spec.externalIPs ?? []).flatMap((text) => tryParseIpAddress(text) ?? []);
}

/** The IPs in the status of a Service whose class isn't Herald's `lbClass`. */
export function otherClassIpsOf(
  { spec, status }: Service,
  lbClass: string | undefined,
): IpAddress[] {
  if (spec.type !== "LoadBalancer" || nonEmpty(spec.loadBalancerClass) === lbClass) return [];
  return (status?.loadBalancer?.ingress ?? []).flatMap(
    ({ ip = "" }) => tryParseIpAddress(ip) ?? [],
  );
}

/** The ports of a Service as text, such as "80/TCP". */
export function portsOf({ spec }: Service): string[] {
  return (spec.ports ?? []).map(({ port, protocol = "TCP" }) => `${port}/${protocol}`);
}

/** The Services that have an IP without Herald, by the canonical text of that IP. */
export function externalIpUsers(
  services: readonly Service[],
  lbClass: string | undefined,
): Map<string, ExternalIpUser[]> {
  const users = new Map<string, ExternalIpUser[]>();
  const add = (service: Service, where: ExternalIpUser["where"], ips: IpAddress[]): void => {
    if (ips.length === 0) return;
    const user = { service: keyOf(service), where, ports: portsOf(service) };
    for (const address of ips.map(formatIpAddress)) {
      const others = users.get(address);
      if (others === undefined) users.set(address, [user]);
      else others.push(user);
    }
  };
  for (const service of services) {
    add(service, "in spec.externalIPs", externalIpsOf(service));
    add(service, "from another load balancer", otherClassIpsOf(service, lbClass));
  }
  return users;
}
