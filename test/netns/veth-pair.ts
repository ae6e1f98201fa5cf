/**
 * Two connected network namespaces for tests of the packet thread: "speaker" and
 * "client", each with eth0. They aren't connected to the machine's network.
 */

import { execFileSync } from "node:child_process";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import type { BpfInstruction } from "../../speaker/linux/libc.ts";
import { watchInterfaces } from "../../speaker/linux/network/interfaces.ts";
import { RETURN } from "../../speaker/linux/sockets/bpf.ts";
import { openArpSocket, type PacketSocket } from "../../speaker/linux/sockets/packet-socket.ts";

/** A filter for a packet socket that accepts every frame of the socket's EtherType. */
export const acceptAllFilter: readonly BpfInstruction[] = [
  { code: RETURN, jt: 0, jf: 0, k: 0xffff },
];

/** Two network namespaces whose interfaces eth0 are the ends of one veth pair. */
export interface VethPair {
  /** The name of the namespace for the code under test. */
  readonly speaker: string;
  /** The name of the namespace for the other host. */
  readonly client: string;
  /** Runs `ip ARGS` in a namespace. */
  ip(namespace: string, ...args: readonly string[]): void;
  /** Removes both namespaces. */
  remove(): void;
}

/** Why this machine can't create namespaces. Undefined if it can. */
export function whyNoNamespaces(): string | undefined {
  if (process.platform !== "linux") return "network namespaces need Linux";
  if (process.getuid?.() !== 0) return "network namespaces need root";
  try {
    execFileSync("ip", ["netns", "list"], { stdio: "ignore" });
    return undefined;
  } catch {
    return "the program ip (package iproute2) is missing or may not list namespaces";
  }
}

/** Creates two connected namespaces. `label` tells their names from others of this process. */
export function makeVethPair(label: string): VethPair {
  const stem = `hrld-${process.pid}-${label}`;
  const speaker = `${stem}-s`;
  const client = `${stem}-c`;
  const ip = (namespace: string, ...args: readonly string[]): void => {
    execFileSync("ip", ["-n", namespace, ...args], { stdio: ["ignore", "ignore", "pipe"] });
  };
  const remove = (): void => {
    for (const name of [speaker, client]) {
      try {
        execFileSync("ip", ["netns", "delete", name], { stdio: "ignore" });
      } catch {
        // The namespace doesn't exist.
      }
    }
  };
  try {
    for (const name of [speaker, client]) {
      execFileSync("ip", ["netns", "add", name], { stdio: ["ignore", "ignore", "pipe"] });
    }
    ip(speaker, "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", client);
    for (const name of [speaker, client]) ip(name, "link", "set", "eth0", "up");
  } catch (error) {
    remove();
    throw error;
  }
  return { speaker, client, ip, remove };
}

/** A socket on eth0 in a namespace that receives all ARP frames, and the MAC and index of eth0. */
export function openClient(namespace: string): {
  readonly socket: PacketSocket;
  readonly mac: string;
  readonly index: number;
} {
  return inNetworkNamespace(namespace, () => {
    const monitor = watchInterfaces();
    const eth0 = monitor.links().find((link) => link.name === "eth0");
    monitor.close();
    if (eth0?.mac === undefined) throw new Error(`namespace ${namespace} has no eth0`);
    return { socket: openArpSocket(eth0.index, acceptAllFilter), mac: eth0.mac, index: eth0.index };
  });
}
