/**
 * Sends ICMP echo requests to other hosts (RFC 792, RFC 4443 §4). The fake for tests is
 * `icmp-socket-fake.ts`. `icmp-socket.test.ts` runs the same tests on both.
 */

import { familyOf, type IpFamily } from "../../../lib/net/ip-address.ts";
import { ByteWriter } from "../../wire/byte-writer.ts";
import { internetChecksum } from "../../wire/internet-checksum.ts";
import { setChecksum } from "../../wire/tcp-frame.ts";
import { bindIp, openIpDescriptor, receiveFromIp, sendToIp } from "../libc-inet.ts";
import { attachFilter, type BpfInstruction, close, closeOnError } from "../libc.ts";
import { SysError } from "../sys-error.ts";
import { JUMP_IF_EQUAL, RETURN } from "./bpf.ts";

/** A socket that pings hosts, and receives only the replies to its own requests. */
export interface IcmpSocket {
  /** The file descriptor to wait for. */
  readonly fd: number;
  /**
   * Sends one echo request to the address. Never waits.
   *
   * @throws SysError (EAGAIN, ENOBUFS, ENETUNREACH, EHOSTUNREACH, EAFNOSUPPORT)
   */
  send(address: string): void;
  /**
   * The next host that replied, as canonical text. Undefined when no reply waits.
   *
   * @throws SysError
   */
  receive(): string | undefined;
  /** Closes the socket. Calling it again has no effect. */
  close(): void;
}

/** The source address and the identifier of a socket's echo requests. */
export interface IcmpSocketOptions {
  /** The source address of the requests, and its family. */
  readonly address: string;
  /** 16 bits that distinguish our replies from those for other programs on this host. */
  readonly identifier: number;
}

/** The ICMP types of echo requests and replies. RFC 792 page 14; RFC 4443 §4.1 and §4.2. */
const ECHO_TYPES = { IPv4: { request: 8, reply: 0 }, IPv6: { request: 128, reply: 129 } } as const;

// Operations of classic BPF that only this filter uses. `bpf.ts` has the others.
const LOAD_BYTE_AT_X = 0x50;
const LOAD_HALF_AT_X = 0x48;
const LOAD_X_HEADER_LENGTH = 0xb1;
const LOAD_X = 0x01;

/**
 * Accepts only echo replies with this identifier. Without a filter, a raw socket receives the
 * replies to all programs on the host.
 */
function replyFilter(family: IpFamily, identifier: number): readonly BpfInstruction[] {
  return [
    // A raw IPv4 socket receives the IP header, whose length is in its first byte. A raw IPv6
    // socket doesn't.
    family === "IPv4"
      ? { code: LOAD_X_HEADER_LENGTH, jt: 0, jf: 0, k: 0 }
      : { code: LOAD_X, jt: 0, jf: 0, k: 0 },
    { code: LOAD_BYTE_AT_X, jt: 0, jf: 0, k: 0 },
    { code: JUMP_IF_EQUAL, jt: 0, jf: 3, k: ECHO_TYPES[family].reply },
    { code: LOAD_HALF_AT_X, jt: 0, jf: 0, k: 4 },
    { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: identifier },
    { code: RETURN, jt: 0, jf: 0, k: 0xffff },
    { code: RETURN, jt: 0, jf: 0, k: 0 },
  ];
}

/** An echo request without data. The sequence number is always 0: any reply will do. */
function echoRequest(family: IpFamily, identifier: number): Uint8Array {
  const type = ECHO_TYPES[family].request;
  const request = new ByteWriter(8).u8(type).u8(0).u16(0).u16(identifier).u16(0).finish();
  // The kernel fills in the checksum of ICMPv6, because the checksum covers the source address,
  // which the kernel chooses (RFC 3542 §3.1).
  if (family === "IPv4") setChecksum(request, 2, internetChecksum(0, request));
  return request;
}

/**
 * Opens a raw ICMP or ICMPv6 socket. Needs CAP_NET_RAW.
 *
 * @throws SysError EPERM without the capability, EADDRNOTAVAIL
 */
export function openIcmpSocket({ address, identifier }: IcmpSocketOptions): IcmpSocket {
  const family = familyOf(address);
  const fd = openIpDescriptor(address, "icmp");
  closeOnError(fd, () => {
    attachFilter(fd, replyFilter(family, identifier));
    bindIp(fd, { address, port: 0 });
  });
  const request = echoRequest(family, identifier);
  // Only the sender of a reply matters. The filter has checked the rest.
  const buffer = new Uint8Array(1);
  let isOpen = true;
  const mustBeOpen = (syscall: string): void => {
    if (!isOpen) throw new SysError({ code: "EBADF", syscall });
  };
  return {
    fd,
    send(to) {
      mustBeOpen("sendto");
      if (familyOf(to) !== family) throw new SysError({ code: "EAFNOSUPPORT", syscall: "sendto" });
      sendToIp(fd, request, { address: to, port: 0 });
    },
    receive() {
      mustBeOpen("recvfrom");
      return receiveFromIp(fd, buffer)?.address;
    },
    close() {
      if (isOpen) close(fd);
      isOpen = false;
    },
  };
}
