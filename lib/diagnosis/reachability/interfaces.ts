/** Finds the addresses of a Service that a node can't announce with its interfaces. */
import type { L2Advertisement } from "../../config/config.ts";
import { matchesAny } from "../../config/label-selector.ts";
import { familyOf, isIpv6, rangeContains, tryParseIpAddress } from "../../net/ip-address.ts";
import type { ServiceInfo } from "../../placement/eligibility.ts";
import { advertisementsFor } from "../../placement/service-pool.ts";
import { shell, type ShellCommand } from "../../shell-command.ts";
import { subnetsOf } from "../../status/reported-subnets.ts";
import type { ReportedInterface } from "../../status/speaker-status.ts";
import { listOf } from "../../wording.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import type { Explanation } from "../explanation.ts";
import type { ServiceWithLeader } from "./connection-result.ts";
import { type Unreachable, unreachable } from "./result.ts";
import { poolOfService } from "./service-state.ts";

/** An address that the leader of its Service doesn't announce in the Service's network. */
export interface MissingAddress {
  readonly address: string;
  readonly fault: Unreachable;
}

/**
 * Explains that no node has a usable interface for an address. Undefined unless a speaker reports
 * that.
 */
export function explainInterfaces(
  info: ServiceInfo,
  cluster: ClusterInfo,
): Unreachable | undefined {
  for (const address of info.ingress.filter((each) => each !== undefined)) {
    const node = cluster.reports.withoutInterface.get(address);
    if (node !== undefined) return explainNoInterface({ node, address }, info, cluster);
  }
  return undefined;
}

/**
 * Explains that the leader may announce only on interfaces outside of the VIP's network, while
 * another one is inside. Such a setup can work, so it's no fault by itself.
 */
export function explainWrongInterface(
  { node, address }: { readonly node: string; readonly address: string },
  info: ServiceInfo,
  cluster: ClusterInfo,
): Omit<Explanation, "reason"> | undefined {
  const advertisements = limitingAdvertisements(node, info, cluster);
  const allowed = new Set(advertisements.flatMap(({ interfaces }) => interfaces));
  const { interfaces = [] } = cluster.reports.byNode.get(node) ?? {};
  const right = inSubnetOf(address, interfaces).map(({ name }) => name);
  const [first] = advertisements;
  if (first === undefined || right.length === 0 || right.some((name) => allowed.has(name))) {
    return undefined;
  }
  const described = interfaces
    .filter(({ name }) => allowed.has(name))
    .map(({ name, addresses = [] }) => {
      const own = addresses.find((each) => isIpv6(each) === isIpv6(address));
      return `${name} (${own ?? `no ${familyOf(address)} address`})`;
    });
  const used = listOf(described.length > 0 ? described : [...allowed]);
  return {
    message:
      `L2Advertisement "${first.name}" lets ${node} announce ${address} only on ${used}, ` +
      `but that IP is in the network of ${listOf(right)}.`,
    nextStep: "Name the interface of the VIP's network in spec.interfaces, or remove that field.",
    command: editAdvertisement(first, cluster),
  };
}

/**
 * Whether the leader's status still has the interfaces of a former advertisement, so that its test
 * result is about to be replaced.
 */
export function hasFormerInterfaces(
  { info, leader: { node, interfaces } }: ServiceWithLeader,
  cluster: ClusterInfo,
): boolean {
  // The leader can go by the last valid version of a resource, which the cluster no longer has.
  const kinds = cluster.parts.errors.map(({ kind }) => kind);
  if (kinds.includes("L2Advertisement") || kinds.includes("IPAddressPool")) return false;
  const allowed = limitingAdvertisements(node, info, cluster).flatMap((each) => each.interfaces);
  return interfaces.some((name) => !allowed.includes(name));
}

/** Finds an address that the leader can't announce, although it announces the other one. */
export function missingAddressOf(
  { info, leader: { node, test } }: ServiceWithLeader,
  cluster: ClusterInfo,
): MissingAddress | undefined {
  const { addressesWithoutInterface = [] } = cluster.reports.byNode.get(node) ?? {};
  const address = addressesWithoutInterface.find((each) => info.ingress.includes(each));
  if (address !== undefined) {
    return { address, fault: explainNoInterface({ node, address }, info, cluster) };
  }
  const missing = addressWithoutIpv6(node, info, cluster);
  const isRefuted = missing?.fault.extent === "uncertain" && test?.result === "Connected";
  return isRefuted ? undefined : missing;
}

/**
 * Finds an IPv6 address whose family is off in the network of the Service's IPv4 address. The
 * speaker then announces it on whatever interface has IPv6, such as a bridge of pods. If one of
 * those has a routable IPv6 address, a router may send clients there, so the fault is `uncertain`.
 */
function addressWithoutIpv6(
  node: string,
  info: ServiceInfo,
  cluster: ClusterInfo,
): MissingAddress | undefined {
  const addresses = info.ingress.filter((each) => each !== undefined);
  const address = addresses.find(isIpv6);
  const ipv4 = addresses.find((each) => !isIpv6(each));
  if (address === undefined || ipv4 === undefined) return undefined;

  const { interfaces = [] } = cluster.reports.byNode.get(node) ?? {};
  const onLink = inSubnetOf(ipv4, interfaces);
  if (onLink.length === 0 || onLink.some(({ hasIpv6 }) => hasIpv6)) return undefined;
  const hasOwnNetwork =
    inSubnetOf(address, interfaces).length > 0 ||
    limitingAdvertisements(node, info, cluster).length > 0;
  if (hasOwnNetwork) return undefined;
  const mayBeRouted = interfaces.flatMap(subnetsOf).some(({ family }) => family === "IPv6");
  const names = listOf(onLink.map(({ name }) => name));
  const fault = unreachable(
    "NoUsableInterface",
    `${node} can't announce ${address} on ${names}, because IPv6 is off there.` +
      (mayBeRouted ? " Clients reach it only if a router sends them to another interface." : ""),
    "Turn IPv6 on for that interface, or remove IPv6 from the ipFamilies of the Service.",
  );
  return { address, fault: mayBeRouted ? { ...fault, extent: "uncertain" } : fault };
}

function inSubnetOf(
  address: string,
  interfaces: readonly ReportedInterface[],
): ReportedInterface[] {
  const ip = tryParseIpAddress(address);
  if (ip === undefined) return [];
  return interfaces.filter((each) => subnetsOf(each).some((subnet) => rangeContains(subnet, ip)));
}

function explainNoInterface(
  { node, address }: { readonly node: string; readonly address: string },
  info: ServiceInfo,
  cluster: ClusterInfo,
): Unreachable {
  const ipv6 = isIpv6(address)
    ? " To announce an IPv6 address, an interface needs one of its own."
    : "";
  const check = `is up, uses ARP, isn't part of a bond or a bridge, and isn't excluded.${ipv6}`;
  const advertisements = limitingAdvertisements(node, info, cluster);
  if (advertisements[0] === undefined) {
    const message = `${node} has no interface that can announce ${address}.`;
    return unreachable("NoUsableInterface", message, `Check that its interface ${check}`);
  }
  const names = listOf([...new Set(advertisements.flatMap(({ interfaces }) => interfaces))]);
  return unreachable(
    "NoUsableInterface",
    `${node} should announce ${address}, but can use none of the interfaces in the ` +
      `L2Advertisement: ${names}.`,
    `Correct the interfaces, or check that one of them ${check}`,
    editAdvertisement(advertisements[0], cluster),
  );
}

function editAdvertisement({ name }: L2Advertisement, { parts }: ClusterInfo): ShellCommand {
  return shell`kubectl edit l2advertisements.metallb.io ${name} --namespace ${parts.namespace}`;
}

/** The Service's L2Advertisements for the node. Empty if one of them allows all interfaces. */
function limitingAdvertisements(
  node: string,
  info: ServiceInfo,
  cluster: ClusterInfo,
): readonly L2Advertisement[] {
  const { nodes, config } = cluster.parts;
  const pool = poolOfService(info, cluster);
  const labels = nodes.find(({ name }) => name === node)?.labels;
  if (pool === undefined || labels === undefined) return [];
  const own = advertisementsFor(info, pool, config.l2Advertisements).filter(({ nodeSelectors }) =>
    matchesAny(nodeSelectors, labels),
  );
  return own.every(({ interfaces }) => interfaces.length > 0) ? own : [];
}
