import { execFile } from "node:child_process";
import { networkInterfaces } from "node:os";
import { promisify } from "node:util";
import {
  byFamily,
  type Host,
  type PodAddresses,
  POD_PREFIX_LENGTH,
  CLIENT_HOST,
  namespaceOf,
} from "./hosts.ts";
import { killNamespace } from "./processes.ts";

const run = promisify(execFile);

/**
 * Creates the network of a lab. A namespace `switch` contains a bridge, and each host has its own
 * namespace with a veth to it. The veth is called eth0 inside, and has the host's name on the
 * switch. Each node also has a namespace for its pods. Nothing is connected to the machine's own
 * namespace, so no packet can leave.
 */
export async function buildNetwork(lab: string, hosts: readonly Host[]): Promise<void> {
  const names = [
    "switch",
    ...hosts.flatMap((host) => (host.pods ? [host.name, podsHost(host.name)] : [host.name])),
  ];
  await batch(
    undefined,
    names.map((name) => `netns add ${namespaceOf(lab, name)}`),
  );
  await Promise.all(names.map((name) => setSysctls(namespaceOf(lab, name))));
  const bridge = namespaceOf(lab, "switch");
  await batch(bridge, [
    "link set lo up",
    "link add br0 type bridge stp_state 0 forward_delay 0 mcast_snooping 0",
    "link set br0 up",
    ...hosts.flatMap((host) => [
      `link add ${host.name} type veth peer name eth0 address ` +
        `${host.mac} netns ${namespaceOf(lab, host.name)}`,
      `link set ${host.name} master br0`,
      `link set ${host.name} up`,
    ]),
  ]);
  await Promise.all(hosts.map((host) => configureHost(lab, host, hosts)));
}

/**
 * Connects the network namespace of this process to the lab's switch, as 172.20.0.101.
 *
 * @throws Error if that namespace already has a link, so that no real network is ever connected.
 */
export async function joinNetwork(lab: string): Promise<void> {
  if (Object.keys(networkInterfaces()).length > 0) {
    throw new Error("only a new network namespace can join a lab");
  }
  const bridge = namespaceOf(lab, "switch");
  await batch(undefined, [
    "link set lo up",
    `link add eth0 type veth peer name visitor netns ${bridge}`,
    "link set eth0 up",
    "addr add 172.20.0.101/16 dev eth0",
  ]);
  await batch(bridge, ["link set visitor master br0", "link set visitor up"]);
}

/** Name of the namespace for the pods of a node: `node1-pods`. */
export function podsHost(node: string): string {
  return `${node}-pods`;
}

/**
 * Kills all processes in the lab's namespaces, and then removes the namespaces. Other labs aren't
 * affected.
 */
export async function removeNetwork(lab: string): Promise<void> {
  const namespaces = await listNamespaces(lab);
  for (const namespace of namespaces) await killNamespace(namespace);
  await batch(
    undefined,
    namespaces.map((name) => `netns del ${name}`),
  );
}

/** The namespaces of this lab that exist, by their full names. */
export async function listNamespaces(lab: string): Promise<string[]> {
  const { stdout } = await run("ip", ["netns", "list"]);
  return stdout
    .split("\n")
    .map((line) => line.split(" ")[0] ?? "")
    .filter((name) => name.startsWith(namespaceOf(lab, "")));
}

/**
 * Disconnects or connects a port of the switch, as if the cable was pulled there. The port has the
 * name of the host.
 */
export async function setCable(lab: string, port: string, state: "up" | "down"): Promise<void> {
  await run("ip", ["-n", namespaceOf(lab, "switch"), "link", "set", port, state]);
}

/**
 * Restores the addresses and routes of a host after a power failure. The kernel removes the IPv6
 * routes and addresses of a link that went down.
 */
export async function reconfigureHost(
  lab: string,
  hosts: readonly Host[],
  name: string,
): Promise<void> {
  const host = hosts.find((candidate) => candidate.name === name);
  if (host) await configureHost(lab, host, hosts);
}

/**
 * Deletes the state that a machine loses without power: netfilter rules, conntrack entries, and the
 * neighbor cache.
 */
export async function flushKernelState(namespace: string): Promise<void> {
  const enter = [`--net=/run/netns/${namespace}`];
  await run("nsenter", [...enter, "nft", "flush", "ruleset"]);
  await run("nsenter", [...enter, "conntrack", "-F"]).catch(() => undefined);
  await run("nsenter", [...enter, "ip", "neigh", "flush", "all"]).catch(() => undefined);
}

/**
 * Drops all frames between the two groups of hosts at the switch, in both directions. Existing
 * partitions stay.
 */
export async function partition(
  lab: string,
  group: readonly string[],
  others: readonly string[],
): Promise<void> {
  const rules = group.flatMap((a) =>
    others.flatMap((b) => [`${quoted(a)} . ${quoted(b)}`, `${quoted(b)} . ${quoted(a)}`]),
  );
  if (rules.length === 0) return;
  await nft(lab, [
    "add table bridge lab",
    "add set bridge lab cut { typeof iifname . oifname; }",
    "add chain bridge lab forward { type filter hook forward priority 0; }",
    "flush chain bridge lab forward",
    "add rule bridge lab forward iifname . oifname @cut counter drop",
    `add element bridge lab cut { ${rules.join(", ")} }`,
  ]);
}

/** Removes all partitions with this host on one side. */
export async function healPartition(
  lab: string,
  host: string,
  hosts: readonly string[],
): Promise<void> {
  const pairs = hosts
    .filter((other) => other !== host)
    .flatMap((other) => [
      `${quoted(host)} . ${quoted(other)}`,
      `${quoted(other)} . ${quoted(host)}`,
    ]);
  // Deleting a missing element fails the whole batch, but adding an existing one doesn't.
  await nft(lab, [
    "add table bridge lab",
    "add set bridge lab cut { typeof iifname . oifname; }",
    `add element bridge lab cut { ${pairs.join(", ")} }`,
    `delete element bridge lab cut { ${pairs.join(", ")} }`,
  ]);
}

function quoted(name: string): string {
  return `"${name}"`;
}

async function configureHost(lab: string, host: Host, hosts: readonly Host[]): Promise<void> {
  await batch(namespaceOf(lab, host.name), addressCommands(host, hosts, "eth0"));
  if (host.pods) await configurePods(lab, host, host.pods);
}

/** The commands of ip(8) that give a host its addresses and routes on this interface. */
export function addressCommands(host: Host, hosts: readonly Host[], device: string): string[] {
  const gateway = hosts.find((other) => other.name === CLIENT_HOST);
  const lines = [
    "link set lo up",
    `link set ${device} up`,
    ...byFamily(
      host,
      `addr replace ${host.ipv4}/16 dev ${device}`,
      `addr replace ${host.ipv6}/64 dev ${device} nodad`,
    ),
  ];
  // A process that connects to a Service needs a route before kube-proxy's rule changes the
  // address.
  if (gateway && gateway !== host) {
    lines.push(
      ...byFamily(
        host,
        `route replace default via ${gateway.ipv4}`,
        `route replace ::/0 via ${gateway.ipv6}`,
      ),
    );
  }
  // Only hosts in the cluster know the pods' ranges. The client is outside of it.
  if (host.name !== CLIENT_HOST) {
    for (const other of hosts) {
      if (!other.pods || other.name === host.name) continue;
      lines.push(
        ...byFamily(
          host,
          `route replace ${other.pods.ipv4Range} via ${other.ipv4}`,
          `route replace ${other.pods.ipv6Range} via ${other.ipv6}`,
        ),
      );
    }
  }
  return lines;
}

async function configurePods(lab: string, host: Host, pods: PodAddresses): Promise<void> {
  const node = host.name;
  const inner = namespaceOf(lab, podsHost(node));
  const outer = namespaceOf(lab, node);
  const exists = await run("ip", ["-n", outer, "link", "show", "pods"]).then(
    () => true,
    () => false,
  );
  await batch(outer, [
    ...(exists ? [] : [`link add pods type veth peer name eth0 netns ${inner}`]),
    "link set pods up",
    ...byFamily(
      host,
      `addr replace ${pods.ipv4Gateway}/${POD_PREFIX_LENGTH.ipv4} dev pods`,
      `addr replace ${pods.ipv6Gateway}/${POD_PREFIX_LENGTH.ipv6} dev pods nodad`,
    ),
  ]);
  await batch(inner, [
    "link set lo up",
    "link set eth0 up",
    // The default route needs an address in the gateway's subnet, and no pod has one yet.
    ...byFamily(
      host,
      `addr replace ${pods.ipv4Last}/${POD_PREFIX_LENGTH.ipv4} dev eth0`,
      `addr replace ${pods.ipv6Last}/${POD_PREFIX_LENGTH.ipv6} dev eth0 nodad`,
    ),
    ...byFamily(
      host,
      `route replace default via ${pods.ipv4Gateway}`,
      `route replace ::/0 via ${pods.ipv6Gateway}`,
    ),
  ]);
}

/**
 * Turns on forwarding, and turns off reverse path filtering, router advertisements, and duplicate
 * address detection, which would delay each IPv6 address by a second or two.
 */
async function setSysctls(namespace: string): Promise<void> {
  const ipv4 = [
    "net.ipv4.ip_forward=1",
    "net.ipv4.conf.all.rp_filter=0",
    "net.ipv4.conf.default.rp_filter=0",
  ];
  const ipv6 = ["forwarding=1", "accept_dad=0", "accept_ra=0", "disable_ipv6=0"].flatMap(
    (setting) => [`net.ipv6.conf.all.${setting}`, `net.ipv6.conf.default.${setting}`],
  );
  await run("nsenter", [`--net=/run/netns/${namespace}`, "sysctl", "-q", "-w", ...ipv4, ...ipv6]);
}

/**
 * Runs several commands of ip(8) or bridge(8) in one process, with the option `-batch`. Without a
 * namespace, they run in that of this process.
 */
export async function batch(
  namespace: string | undefined,
  lines: readonly string[],
  program: "ip" | "bridge" = "ip",
): Promise<void> {
  if (lines.length > 0) {
    await feed(program, [...(namespace ? ["-n", namespace] : []), "-batch", "-"], lines);
  }
}

async function nft(lab: string, lines: readonly string[]): Promise<void> {
  await feed(
    "nsenter",
    [`--net=/run/netns/${namespaceOf(lab, "switch")}`, "nft", "-f", "-"],
    lines,
  );
}

async function feed(
  program: string,
  argv: readonly string[],
  lines: readonly string[],
): Promise<void> {
  const child = run(program, argv);
  child.child.stdin?.end(`${lines.join("\n")}\n`);
  await child;
}
