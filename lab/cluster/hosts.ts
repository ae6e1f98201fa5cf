/** The hosts in a lab's network, and their addresses. Pure. */

/** Addresses of the pods on a node. The gateway is the node's end of their link. */
export interface PodAddresses {
  readonly ipv4Range: string;
  readonly ipv6Range: string;
  readonly ipv4Gateway: string;
  readonly ipv6Gateway: string;
  /**
   * The last usable address of the range. The network namespace that the node's pods share has it
   * from the start, and no pod gets it.
   */
  readonly ipv4Last: string;
  readonly ipv6Last: string;
  /** The start of each pod's address, such as "10.244.1.". The pod's number follows it. */
  readonly ipv4Prefix: string;
  readonly ipv6Prefix: string;
}

/** A host in the lab's network. */
export interface Host {
  readonly name: string;
  readonly ipv4: string;
  readonly ipv6: string;
  readonly mac: string;
  /** The addresses of the host's pods. Only the nodes and the host `backend` run pods. */
  readonly pods?: PodAddresses;
  /** If true, neither the host nor its pods use their IPv4 addresses. */
  readonly ipv6Only?: boolean | undefined;
}

/**
 * Selects the values for the IP families of a host or a lab: both with dual stack, and otherwise
 * only `ipv6`. The primary family comes first.
 */
export function byFamily<T>({ ipv6Only }: Pick<Host, "ipv6Only">, ipv4: T, ipv6: T): [T, ...T[]] {
  return ipv6Only === true ? [ipv6] : [ipv4, ipv6];
}

/** The addresses of a host, the primary one first. */
export function ipsOf(host: Host): [string, ...string[]] {
  return byFamily(host, host.ipv4, host.ipv6);
}

/** The host outside of the cluster that tests use as a client. It's also the default gateway. */
export const CLIENT_HOST = "client";
/**
 * An extra host for pods that must survive the failure of a node. It only runs pods that request it
 * by nodeSelector.
 */
export const BACKEND_HOST = "backend";
/** The host that runs the control plane and the kubelet simulator. */
export const CONTROL_HOST = "control";

/** The ranges of the cluster IPs, for IPv4 and IPv6. */
export const SERVICE_RANGES = ["10.96.0.0/16", "fd00:96::/112"] as const;
/** The cluster IP of the Service `kubernetes`, which is always the first of its range. */
export const API_SERVER_ADDRESS = "10.96.0.1";
/** The cluster IP of the Service `kubernetes` in a lab without IPv4. */
export const API_SERVER_IPV6_ADDRESS = "fd00:96::1";
/** The ranges of all pod addresses in the cluster, for IPv4 and IPv6. */
export const POD_RANGES = ["10.244.0.0/16", "fd00:244::/32"] as const;
/** The prefix length of one node's pod range. */
export const POD_PREFIX_LENGTH = { ipv4: 24, ipv6: 64 } as const;

/**
 * The maximum number of nodes. Node N has the pod range 10.244.N.0/24, and the host `backend` has
 * the one with N = 250.
 */
export const MAX_NODES = 249;
/**
 * The number of nodes that get consecutive addresses from 172.20.0.11. Later nodes get addresses
 * such as 172.20.1.81 for node81, so that none collides with the client's 172.20.0.100.
 */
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

/**
 * Creates a host without pods. Its IP and MAC addresses are derived from `suffix`.
 *
 * @param suffix the last 16 bits of the IPv4 address
 */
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
