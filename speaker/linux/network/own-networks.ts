import { networkInterfaces } from "node:os";

/** The networks of this host's interfaces, such as "10.0.0.5/24". */
export function ownNetworks(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses = []) => addresses)
    .flatMap(({ internal, cidr }) => (internal || cidr === null ? [] : [cidr]));
}
