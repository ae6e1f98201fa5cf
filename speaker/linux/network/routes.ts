/**
 * The gateways of the default routes, from the kernel's text tables (proc_net(5)). If a route has
 * several next hops, only the first one is found. Only the routing table "main" is read.
 */

import { closeSync, openSync, readSync } from "node:fs";
import { formatIpAddress, ipAddressFromBytes, type IpFamily } from "../../../lib/net/ip-address.ts";
import type { ByteOrder } from "../../wire/byte-reader.ts";
import { hostByteOrder } from "../libc.ts";
import { SysError } from "../sys-error.ts";

/**
 * The next hop of a default route. `address` is canonical text, and usually link-local for IPv6.
 * `interfaceName` is the interface that leads to the gateway.
 */
export interface DefaultGateway {
  readonly address: string;
  readonly interfaceName: string;
  readonly metric: number;
}

/**
 * The number of bytes to read from each routing table. The IPv4 table begins with the default
 * routes, so reading about 30 lines is enough. The IPv6 table ends with the default routes. If a
 * node has more IPv6 routes than fit (about 10,000), its gateway isn't found.
 */
const MAX_TABLE_BYTES: Readonly<Record<IpFamily, number>> = {
  IPv4: 4 * 1024,
  IPv6: 2 * 1024 * 1024,
};
/**
 * The files with the routing tables. The paths use `thread-self`, because a thread can be in its
 * own network namespace.
 */
const TABLES: Readonly<Record<IpFamily, string>> = {
  IPv4: "/proc/thread-self/net/route",
  IPv6: "/proc/thread-self/net/ipv6_route",
};

const RTF_UP = 0x1;
const RTF_GATEWAY = 0x2;
const RTF_REJECT = 0x200;

/**
 * The default gateways of this network namespace, lowest metric first. Empty if there are none, or
 * if the table doesn't exist.
 *
 * @throws SysError (EMFILE, ENFILE, ENOMEM)
 */
export function defaultGateways(family: IpFamily): DefaultGateway[] {
  const text = readBeginning(TABLES[family], MAX_TABLE_BYTES[family]);
  return family === "IPv4" ? parseIpv4Gateways(text, hostByteOrder) : parseIpv6Gateways(text);
}

function readBeginning(path: string, maxBytes: number): string {
  let fd: number;
  try {
    fd = openSync(path, "r");
  } catch (error) {
    const failed = sysError(error, { syscall: "open", path });
    // A kernel without IPv6 doesn't have this table.
    if (failed.code === "ENOENT") return "";
    throw failed;
  }
  try {
    const chunk = new Uint8Array(Math.min(maxBytes, 64 * 1024));
    const decoder = new TextDecoder();
    let text = "";
    while (text.length < maxBytes) {
      const length = readSync(fd, chunk);
      if (length === 0) break;
      text += decoder.decode(chunk.subarray(0, length), { stream: true });
    }
    return text;
  } catch (error) {
    throw sysError(error, { syscall: "read", path });
  } finally {
    closeSync(fd);
  }
}

/** Converts an error of `node:fs` to a SysError. Rethrows any other error. */
function sysError(
  error: unknown,
  { syscall, path }: { readonly syscall: string; readonly path: string },
): SysError {
  if (!(error instanceof Error) || !("code" in error)) throw error;
  return new SysError({ code: String(error.code), syscall, detail: path, cause: error });
}

/**
 * Parses /proc/net/route: columns Iface Destination Gateway Flags RefCnt Use Metric Mask ...
 * Addresses are hexadecimal numbers in the kernel's byte order. Other lines are ignored.
 */
export function parseIpv4Gateways(table: string, order: ByteOrder): DefaultGateway[] {
  const found: DefaultGateway[] = [];
  for (const line of table.split("\n")) {
    const [interfaceName, destination, gateway, flags, , , metric, mask] = line.trim().split(/\s+/);
    const isDefaultRoute = destination === "00000000" && mask === "00000000";
    if (interfaceName === undefined || !isDefaultRoute) continue;
    const bytes = addressBytes(gateway, 4);
    const hasMetric = metric !== undefined && /^-?\d{1,10}$/.test(metric);
    if (bytes === undefined || !leadsToGateway(flags) || !hasMetric) continue;
    // The metric is an unsigned 32-bit number, but the kernel prints it as signed.
    found.push({
      address: formatIpAddress(ipAddressFromBytes(order === "little" ? bytes.toReversed() : bytes)),
      interfaceName,
      metric: Number(metric) >>> 0,
    });
  }
  return byMetric(found);
}

/**
 * Parses /proc/net/ipv6_route: destination and length, source and length, next hop, metric,
 * references, use, flags, interface. All numbers are hexadecimal.
 */
export function parseIpv6Gateways(table: string): DefaultGateway[] {
  const found: DefaultGateway[] = [];
  for (const line of table.split("\n")) {
    const [destination, length, , sourceLength, nextHop, metric = "", , , flags, interfaceName] =
      line.trim().split(/\s+/);
    const isDefaultRoute = /^0{32}$/.test(destination ?? "") && length === "00";
    if (interfaceName === undefined || !isDefaultRoute || sourceLength !== "00") continue;
    const bytes = addressBytes(nextHop, 16);
    const hasMetric = /^[0-9a-f]{1,8}$/i.test(metric);
    if (bytes === undefined || !leadsToGateway(flags) || !hasMetric) continue;
    found.push({
      address: formatIpAddress(ipAddressFromBytes(bytes)),
      interfaceName,
      metric: Number.parseInt(metric, 16),
    });
  }
  return byMetric(found);
}

function leadsToGateway(flags: string | undefined): boolean {
  const bits = Number.parseInt(flags ?? "", 16);
  return (bits & (RTF_UP | RTF_GATEWAY | RTF_REJECT)) === (RTF_UP | RTF_GATEWAY);
}

function addressBytes(hexadecimal: string | undefined, length: number): Uint8Array | undefined {
  if (hexadecimal?.length !== 2 * length || !/^[0-9a-fA-F]+$/.test(hexadecimal)) return undefined;
  return Buffer.from(hexadecimal, "hex");
}

function byMetric(gateways: DefaultGateway[]): DefaultGateway[] {
  return gateways.sort((a, b) => a.metric - b.metric);
}
