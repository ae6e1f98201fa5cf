/** Fuzz targets for data from the kernel: packets from the network, and its own messages. */

import { formatIpAddress, type IpFamily, parseIpAddress } from "../../lib/net/ip-address.ts";
import {
  decodeNetlinkMessages,
  encodeAddressDumpRequest,
  encodeLinkDumpRequest,
  encodeRouteRequest,
} from "../../speaker/linux/network/netlink-message.ts";
import {
  type DefaultGateway,
  parseIpv4Gateways,
  parseIpv6Gateways,
} from "../../speaker/linux/network/routes.ts";
import {
  AF_INET,
  AF_INET6,
  decodeSocketAddress,
  encodeSocketAddress,
} from "../../speaker/linux/sockets/socket-address.ts";
import { ByteWriter } from "../../speaker/wire/byte-writer.ts";
import { DecodeError } from "../../speaker/wire/decode-error.ts";
import { parseMacAddress } from "../../speaker/wire/mac-address.ts";
import { type TcpAttempt, decodeTcpAnswer, encodeTcpFrame } from "../../speaker/wire/tcp-frame.ts";
import type { FuzzTarget } from "./fuzz-target.ts";

function check(condition: boolean, what: string): void {
  if (!condition) throw new Error(what);
}

/** Whether a text is an address of the family in the format of RFC 5952. */
function isCanonical(address: string, family: IpFamily): boolean {
  const parsed = parseIpAddress(address);
  return parsed.family === family && formatIpAddress(parsed) === address;
}

/** The kernel's message about a link eth0: header, ifinfomsg, name, MAC. */
function linkMessage(type: number): Uint8Array {
  const writer = new ByteWriter(56, "little");
  writer.u32(56).u16(type).u16(0).u32(0).u32(0);
  writer.u8(0).u8(0).u16(1).u32(2).u32(0x10043).u32(0);
  writer.u16(9).u16(3).bytes(new TextEncoder().encode("eth0\0")).align(4);
  return writer
    .u16(10)
    .u16(1)
    .bytes(Uint8Array.of(2, 0, 0, 0, 0, 10))
    .finish();
}

/** The kernel's message about an address: header, ifaddrmsg, IFA_ADDRESS, IFA_LOCAL. */
function addressMessage(type: number): Uint8Array {
  const writer = new ByteWriter(40, "little").u32(40).u16(type).u16(2).u32(1).u32(0);
  writer.u8(2).u8(24).u8(0x80).u8(0).u32(2);
  for (const attribute of [1, 2]) {
    writer
      .u16(8)
      .u16(attribute)
      .bytes(Uint8Array.of(10, 9, 0, 1));
  }
  return writer.finish();
}

const netlink: FuzzTarget = {
  name: "netlink",
  seeds: () => [
    ...[16, 17].map(linkMessage),
    ...[20, 21].map(addressMessage),
    Uint8Array.of(...linkMessage(16), ...addressMessage(20), ...linkMessage(17)),
    encodeLinkDumpRequest(1, "little"),
    encodeAddressDumpRequest(1, "little"),
    // A route has the same shape as the request for it, and the type 24.
    encodeRouteRequest({ family: "IPv4", value: 1n }, "little").with(4, 24),
    new ByteWriter(20, "little").u32(20).u16(2).u16(0).u32(1).u32(0).u32(0xffffffff).finish(),
  ],
  run(bytes) {
    const messages = decodeNetlinkMessages(bytes, "little");
    // A message that says that a dump was interrupted counts as two.
    check(messages.length <= (2 * bytes.length) / 16, "more messages than headers fit");
    for (const message of messages) {
      if (message.kind !== "address" && message.kind !== "addressRemoved") continue;
      check(
        isCanonical(message.address.address, "IPv4") && message.address.prefixLength <= 32,
        "an address that is none",
      );
    }
  },
};

const zeros = "0".repeat(32);
const IPV4_TABLE =
  "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n" +
  "eth1\t00000000\t0200090A\t0003\t0\t0\t200\t00000000\t0\t0\t0\n" +
  "eth0\t0000090A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n";
const IPV6_TABLE =
  `${zeros} 00 ${zeros} 00 fe80000000000000000000000000abcd ` +
  "00000400 00000001 00000000 00000003     eth0\n";

function checkGateways(found: readonly DefaultGateway[], family: IpFamily, table: string): void {
  check(found.length <= table.split("\n").length, "more gateways than lines");
  for (const { address, interfaceName, metric } of found) {
    check(
      isCanonical(address, family) && interfaceName !== "" && !/\s/.test(interfaceName),
      "a gateway that is none",
    );
    check(metric >= 0, `metric ${metric}`);
  }
  for (const [index, { metric }] of found.entries()) {
    check(index === 0 || (found[index - 1]?.metric ?? 0) <= metric, "not the lowest metric first");
  }
}

const routes: FuzzTarget = {
  name: "route-tables",
  seeds: () =>
    [IPV4_TABLE, IPV6_TABLE, IPV4_TABLE + IPV6_TABLE].map((table) =>
      new TextEncoder().encode(table),
    ),
  run(bytes) {
    const table = new TextDecoder().decode(bytes);
    checkGateways(parseIpv4Gateways(table, "little"), "IPv4", table);
    checkGateways(parseIpv6Gateways(table), "IPv6", table);
  },
};

const socketAddress: FuzzTarget = {
  name: "socket-address",
  seeds: () =>
    ["10.9.0.1", "fd00::1", "::ffff:10.9.0.1"].map((address) =>
      encodeSocketAddress({ address, port: 7946 }, "little"),
    ),
  run(bytes) {
    const endpoint = decodeSocketAddress(bytes, "little");
    const isIpv4 = bytes[0] === AF_INET;
    check(isIpv4 || bytes[0] === AF_INET6, "a family that is none");
    check(isCanonical(endpoint.address, isIpv4 ? "IPv4" : "IPv6"), "an address that is none");
    const again = decodeSocketAddress(encodeSocketAddress(endpoint, "little"), "little");
    check(
      again.address === endpoint.address && again.port === endpoint.port,
      "encoding what was decoded gives another endpoint",
    );
  },
};

/** The SYN that the fuzzed frames answer. Its sequence number wraps, so they acknowledge 0. */
const attempt: TcpAttempt = {
  source: parseIpAddress("192.0.2.1"),
  target: parseIpAddress("192.0.2.80"),
  sourcePort: 61_000,
  port: 80,
  sequence: 0xffff_ffff,
};
const MAC = parseMacAddress("02:00:00:00:00:0a");

const tcpAnswer: FuzzTarget = {
  name: "tcp-answer",
  seeds: () =>
    [0x12, 0x14].map((flags) =>
      encodeTcpFrame(
        {
          ...attempt,
          source: attempt.target,
          target: attempt.source,
          sourcePort: 80,
          port: attempt.sourcePort,
        },
        flags,
        { from: MAC, to: MAC },
      ),
    ),
  run(bytes) {
    const answer = decodeTcpAnswer(bytes, new Map([[attempt.sourcePort, attempt]]));
    if (answer === undefined) {
      throw new DecodeError("not an answer", { offset: 0, clause: "RFC 9293" });
    }
    check(answer.sourcePort === attempt.sourcePort, "an answer to another attempt");
  },
};

/** The fuzz targets for netlink messages, routing tables, socket addresses, and TCP replies. */
export const systemTargets: readonly FuzzTarget[] = [netlink, routes, socketAddress, tcpAnswer];
