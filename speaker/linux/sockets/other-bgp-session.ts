/**
 * Finds the BGP session of another program on this node, such as Calico's BIRD. A router keeps one
 * session per neighbor address. With graceful restart, the router treats a second connection as a
 * restart of the neighbor, and drops the first session with its routes (RFC 4724 §4.2). So Herald
 * checks before it sends a SYN.
 */

import { createReadStream } from "node:fs";
import { createInterface } from "node:readline";
import { setImmediate } from "node:timers/promises";
import { formatIpAddress, ipAddressFromBytes } from "../../../lib/net/ip-address.ts";
import { ByteWriter } from "../../wire/byte-writer.ts";
import { hostByteOrder } from "../libc.ts";
import type { IpEndpoint } from "./socket-address.ts";

/** The two ends of a session. Addresses are canonical, and have no zone. */
export interface SessionEnds {
  readonly source: string;
  readonly router: IpEndpoint;
}

interface TcpSocket {
  readonly local: IpEndpoint;
  readonly remote: IpEndpoint;
  readonly inode: number;
}

/** An IPv6 socket can have an IPv4 connection, so both tables count for IPv4. See proc_net(5). */
const SOCKET_TABLES = ["/proc/net/tcp", "/proc/net/tcp6"];
/**
 * The longest time for reading the socket tables. The rest is then skipped, because a BGP session
 * has only 10 s to come up.
 */
const MAX_READ_MS = 5_000;
/** A row in the state ESTABLISHED (01) or SYN_SENT (02), with both ends and the inode. */
const LIVE_ROW = /^ *\d+: (\w+:\w+) (\w+:\w+) 0[12](?: +\S+){5} +(\d+)/;
const IPV4_MAPPED_BYTES = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

interface Check {
  readonly ends: SessionEnds;
  /** The inodes of the sockets that have a BGP session between `ends`. */
  readonly inodes: number[];
}

/**
 * The checks that begin in this iteration of the event loop. They share one read of the socket
 * tables, because reading is slow.
 */
let batch: { readonly checks: Check[]; readonly done: Promise<void> } | undefined;

/**
 * Whether another program has a session between these addresses, or is opening one. False if the
 * socket tables can't be read.
 *
 * @param ownInodes the sockets of this process
 */
export async function hasOtherBgpSession(
  ends: SessionEnds,
  ownInodes: ReadonlySet<number>,
): Promise<boolean> {
  const check: Check = { ends, inodes: [] };
  batch ??= { checks: [], done: setImmediate().then(runBatch) };
  batch.checks.push(check);
  await batch.done;
  return check.inodes.some((inode) => !ownInodes.has(inode));
}

async function runBatch(): Promise<void> {
  const checks = batch?.checks ?? [];
  batch = undefined;
  const signal = AbortSignal.timeout(MAX_READ_MS);
  for (const table of SOCKET_TABLES) {
    for await (const socket of liveSockets(table, signal)) {
      for (const { ends, inodes } of checks) if (isSession(socket, ends)) inodes.push(socket.inode);
    }
  }
}

/**
 * Whether the socket is a BGP session between the two ends. Either end can have opened it. A
 * session on another port belongs to another daemon of the router, which Herald doesn't disturb.
 */
function isSession({ local, remote }: TcpSocket, { source, router }: SessionEnds): boolean {
  // With a router on this node, such a socket is the router's own end of a session.
  const isAccepted = local.port === router.port && source !== router.address;
  const isBgp = remote.port === router.port || isAccepted;
  return isBgp && local.address === source && remote.address === router.address;
}

async function* liveSockets(table: string, signal: AbortSignal): AsyncGenerator<TcpSocket> {
  const input = createReadStream(table, { signal });
  try {
    for await (const row of createInterface({ input })) {
      const [, local, remote, inode] = LIVE_ROW.exec(row) ?? [];
      if (local === undefined || remote === undefined) continue;
      yield { local: parseEndpoint(local), remote: parseEndpoint(remote), inode: Number(inode) };
    }
  } catch {
    // The time is up, or the kernel has no IPv6.
  } finally {
    input.destroy();
  }
}

/**
 * Parses an address and port of /proc/net/tcp, such as "0100007F:00B3" for 127.0.0.1:179. The
 * address is in words of 32 bits, in the host's byte order.
 */
function parseEndpoint(text: string): IpEndpoint {
  const [words = "", port = ""] = text.split(":");
  const writer = new ByteWriter(16, hostByteOrder);
  for (const word of words.match(/.{8}/g) ?? []) writer.u32(Number.parseInt(word, 16));
  const bytes = writer.finish();
  const isMapped = IPV4_MAPPED_BYTES.every((byte, index) => bytes[index] === byte);
  const address = ipAddressFromBytes(isMapped ? bytes.subarray(IPV4_MAPPED_BYTES.length) : bytes);
  return { address: formatIpAddress(address), port: Number.parseInt(port, 16) };
}
