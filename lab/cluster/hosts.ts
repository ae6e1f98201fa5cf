/** The hosts in a lab's network, and their addresses. Pure. */

/** Addresses of the pods on a node. The gateway is the node's end of their link. */
export interface PodAddresses {
  readonly ipv4Range: string;
  readonly ipv6Range: string;
  readonly ipv4Gateway: string;
  readonly ipv6Gateway: string;
  /** Last address of the range. It belongs to the pods' namespace, and no pod gets it. */
  readonly ipv4Last: string;
  readonly ipv6Last: string;
  /** First 24 and 64 bits as text; a pod's address is this and its number. */
  readonly ipv4Prefix: string;
  readonly ipv6Prefix: string;
}

/** A host in the lab's network. */
export interface Host {
  readonly name: string;
  readonly ipv4: string;
  readonly ipv6: string;
  readonly mac: string;
  /** Set if the host is a Kubernetes Node, or runs pods anyway. */
  readonly pods?: PodAddresses;
  /** Neither the host nor its pods use their IPv4 addresses. */
  readonly ipv6Only?: boolean | undefined;
}

/** The values for the families that a host or a lab has. The first is that of its primary one. */
export function byFamily<T>({ ipv6Only }: Pick<Host, "ipv6Only">, ipv4: T, ipv6: T): [T, ...T[]] {
  return ipv6Only === true ? [ipv6] : [ipv4, ipv6];
}

/** The addresses of a host, the primary one first. */
export function ipsOf(host: Host): [string, ...string[]] {
  return byFamily(host, host.ipv4, host.ipv6);
}

/** The host outside of the cluster that tests use as a client. It's also the default gateway. */
export const CLIENT_HOST = "client";
/** Runs pods that request it by nodeSelector, so that they survive the failure of a node. */
export const BACKEND_HOST = "backend";
export const CONTROL_HOST = "control";

export const SERVICE_RANGES = ["10.96.0.0/16", "fd00:96::/112"] as const;
/** The Service `kubernetes` always has the first address. */
export const API_SERVER_ADDRESS = "10.96.0.1";
export const API_SERVER_IPV6_ADDRESS = "fd00:96::1";
export const POD_RANGES = ["10.244.0.0/16", "fd00:244::/32"] as const;
export const POD_PREFIX_LENGTH = { ipv4: 24, ipv6: 64 } as const;

/** A node's number is part of its pods' range, and 250 is that of the host `backend`. */
export const MAX_NODES = 249;
/** These nodes get the addresses from 172.20.0.11. Later ones, such as node81, get 172.20.1.81. */
const FIRST_NODES = 80;

/**
 * Maximum length of a lab's name. It keeps the names of namespaces readable, and the paths of unix
 * sockets short enough.
 */
export const MAX_LAB_NAME_LENGTH = 24;

/** All hosts of a lab with this number of nodes, except for the switch. */
export function hostsOf(nodeCount: number, ipv6Only = false): Host[] {
  const hosts = [host(CONTROL_HOST, 2)];
  for (let number = 1; number <= nodeCount; number += 1) {
    const suffix = number <= FIRST_NODES ? 10 + number : 256 + number;
    hosts.push({ ...host(`node${number}`, suffix), pods: podAddresses(number) });
  }
  hosts.push(host(CLIENT_HOST, 100), { ...host(BACKEND_HOST, 200), pods: podAddresses(250) });
  return ipv6Only ? hosts.map((each) => ({ ...each, ipv6Only })) : hosts;
}

/** Names of the nodes, in order: node1, node2, ... */
export function nodeNames(nodeCount: number): string[] {
  return Array.from({ length: nodeCount }, (_, index) => `node${index + 1}`);
}

/** Full name of a host's network namespace. */
export function namespaceOf(lab: string, hostName: string): string {
  return `hl-${lab}.${hostName}`;
}

/** Whether a text can name a lab: lower-case letters, digits and dashes. */
export function isLabName(text: string): boolean {
  return /^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/.test(text) && text.length <= MAX_LAB_NAME_LENGTH;
}

/** @param suffix the last 16 bits of the IPv4 address */
function host(name: string, suffix: number): Host {
  const bytes = [suffix >> 8, suffix & 0xff];
  return {
    name,
    ipv4: `172.20.${bytes.join(".")}`,
    ipv6: `fd00:20::${suffix}`,
    // A locally administered MAC address whose last bytes identify the host.
    mac: `02:00:ac:14:${bytes.map((byte) => byte.toString(16).padStart(2, "0")).join(":")}`,
  };
}

function podAddresses(number: number): PodAddresses {
  const ipv4Prefix = `10.244.${number}.`;
  const ipv6Prefix = `fd00:244:${number}::`;
  return {
    ipv4Prefix,
    ipv6Prefix,
    ipv4Range: `${ipv4Prefix}0/${POD_PREFIX_LENGTH.ipv4}`,
    ipv6Range: `${ipv6Prefix}/${POD_PREFIX_LENGTH.ipv6}`,
    ipv4Gateway: `${ipv4Prefix}1`,
    ipv6Gateway: `${ipv6Prefix}1`,
    ipv4Last: `${ipv4Prefix}254`,
    ipv6Last: `${ipv6Prefix}ffff`,
  };
}
