/**
 * Sends and receives frames of one EtherType on one interface. The fake for tests is
 * `packet-socket-fake.ts`. `packet-socket.test.ts` runs the same tests on both.
 */

import type { IpAddress, IpFamily } from "../../../lib/net/ip-address.ts";
import {
  attachFilter,
  bindPacket,
  type BpfInstruction,
  close,
  closeOnError,
  openPacketDescriptor,
  receive,
  send,
} from "../libc.ts";
import { SysError } from "../sys-error.ts";
import { JUMP_IF_EQUAL, LOAD_BYTE, LOAD_HALF, LOAD_WORD, RETURN } from "./bpf.ts";

/** A socket for whole Ethernet frames, with the header and without the checksum. */
export interface PacketSocket {
  /** The file descriptor to wait for. */
  readonly fd: number;
  /**
   * Copies the next frame into `buffer`, truncated if it's too long, and returns the number of
   * bytes. Undefined if none is waiting.
   *
   * @throws SysError (ENETDOWN after the link went down)
   */
  receive(buffer: Uint8Array): number | undefined;
  /**
   * Sends a frame without waiting.
   *
   * @throws SysError (ENETDOWN, ENXIO, ENOBUFS, EAGAIN)
   */
  send(frame: Uint8Array): void;
  /** Closes the socket. Calling it again has no effect. */
  close(): void;
}

/** The interface index of a socket that receives from every interface. It can't send. */
export const ALL_INTERFACES = 0;

const ETHER_TYPE_ARP = 0x0806;
const ETHER_TYPE_IPV4 = 0x0800;
const ETHER_TYPE_IPV6 = 0x86dd;

/**
 * The special offset at which a BPF program loads the packet type, which says whether the frame is
 * for this host.
 */
const PACKET_TYPE = 0xfffff000 + 4;
const PACKET_HOST = 0;
const PACKET_OTHERHOST = 3;
/** The special offset at which a BPF program loads the index of the frame's interface. */
const INTERFACE_INDEX = 0xfffff000 + 8;
const WHOLE_FRAME = 0xffff;

/**
 * Accepts ARP requests and replies that are broadcast or sent to this host. Replies answer our own
 * ARP probes, and show that the network works. The kernel removes VLAN tags before a packet socket
 * receives the frame, so a request from another VLAN would look like a normal one. If the node has
 * no device for that VLAN, the kernel marks the frame as one for another host, and this filter
 * drops it. If the node has such a device, `onlyOn` drops the frame. Frames with priority tags
 * (VLAN ID 0) pass.
 */
const arpFilter: readonly BpfInstruction[] = [
  { code: LOAD_BYTE, jt: 0, jf: 0, k: PACKET_TYPE },
  { code: JUMP_IF_EQUAL, jt: 6, jf: 0, k: PACKET_OTHERHOST },
  { code: LOAD_HALF, jt: 0, jf: 0, k: 12 },
  { code: JUMP_IF_EQUAL, jt: 0, jf: 4, k: ETHER_TYPE_ARP },
  { code: LOAD_HALF, jt: 0, jf: 0, k: 20 },
  { code: JUMP_IF_EQUAL, jt: 1, jf: 0, k: 1 },
  { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: 2 },
  { code: RETURN, jt: 0, jf: 0, k: WHOLE_FRAME },
  { code: RETURN, jt: 0, jf: 0, k: 0 },
];

/**
 * The offsets of the next header, the hop limit, and the ICMP type in a frame with an IPv6 packet
 * without extension headers.
 */
const NEXT_HEADER_OFFSET = 20;
const HOP_LIMIT_OFFSET = 21;
const ICMP_TYPE_OFFSET = 54;
const ICMPV6 = 58;
const NEIGHBOR_SOLICITATION = 135;
const NEIGHBOR_ADVERTISEMENT = 136;

/**
 * Accepts neighbor solicitations and advertisements from the local network (hop limit 255) for this
 * host or for a multicast group. VLANs are handled as in `arpFilter`. RFC 4861 §7.1.1.
 */
const neighborFilter: readonly BpfInstruction[] = [
  { code: LOAD_BYTE, jt: 0, jf: 0, k: NEXT_HEADER_OFFSET },
  { code: JUMP_IF_EQUAL, jt: 0, jf: 8, k: ICMPV6 },
  { code: LOAD_BYTE, jt: 0, jf: 0, k: HOP_LIMIT_OFFSET },
  { code: JUMP_IF_EQUAL, jt: 0, jf: 6, k: 255 },
  { code: LOAD_BYTE, jt: 0, jf: 0, k: PACKET_TYPE },
  { code: JUMP_IF_EQUAL, jt: 4, jf: 0, k: PACKET_OTHERHOST },
  { code: LOAD_BYTE, jt: 0, jf: 0, k: ICMP_TYPE_OFFSET },
  { code: JUMP_IF_EQUAL, jt: 1, jf: 0, k: NEIGHBOR_SOLICITATION },
  { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: NEIGHBOR_ADVERTISEMENT },
  { code: RETURN, jt: 0, jf: 0, k: WHOLE_FRAME },
  { code: RETURN, jt: 0, jf: 0, k: 0 },
];

/**
 * Limits a filter to the frames of one interface. A socket on a network card also receives the
 * frames of the interfaces on top of the card, such as VLANs. Replies to such frames would go to
 * the wrong network.
 */
function onlyOn(interfaceIndex: number, filter: readonly BpfInstruction[]): BpfInstruction[] {
  return [
    { code: LOAD_WORD, jt: 0, jf: 0, k: INTERFACE_INDEX },
    { code: JUMP_IF_EQUAL, jt: 1, jf: 0, k: interfaceIndex },
    { code: RETURN, jt: 0, jf: 0, k: 0 },
    ...filter,
  ];
}

/**
 * Opens a packet socket for ARP on an interface, with a filter in the kernel. Needs CAP_NET_RAW.
 *
 * @throws SysError EPERM without the capability, ENODEV or ENXIO when the interface is gone.
 */
export function openArpSocket(
  interfaceIndex: number,
  filter: readonly BpfInstruction[] = onlyOn(interfaceIndex, arpFilter),
): PacketSocket {
  return openPacketSocket({ interfaceIndex, etherType: ETHER_TYPE_ARP, filter });
}

/**
 * Opens a packet socket for neighbor discovery on an interface, with a filter in the kernel.
 * `multicast-groups.ts` joins the groups. Needs CAP_NET_RAW.
 *
 * @throws SysError EPERM without the capability, ENODEV or ENXIO when the interface is gone.
 */
export function openNdpSocket(
  interfaceIndex: number,
  filter: readonly BpfInstruction[] = onlyOn(interfaceIndex, neighborFilter),
): PacketSocket {
  return openPacketSocket({ interfaceIndex, etherType: ETHER_TYPE_IPV6, filter });
}

/**
 * Where a frame has its protocol, the last 32 bits of its sender's address, and the payload of an
 * IP packet without options. Also the protocol number of ICMP.
 */
const IP_OFFSETS = {
  IPv4: { protocol: 23, sender: 26, payload: 34, icmp: 1 },
  IPv6: { protocol: 20, sender: 34, payload: 54, icmp: 58 },
} as const;

/** The ICMP type "destination unreachable". RFC 792, RFC 4443. */
const UNREACHABLE = { IPv4: 3, IPv6: 1 } as const;

/**
 * Opens a packet socket for IP packets from this address, and for ICMP "destination unreachable"
 * from any address. Needs CAP_NET_RAW.
 *
 * @throws SysError as `openArpSocket`
 */
export function openReplySocket(
  interfaceIndex: number,
  { family, value }: IpAddress,
): PacketSocket {
  const { protocol, sender, payload, icmp } = IP_OFFSETS[family];
  return openPacketSocket({
    interfaceIndex,
    etherType: family === "IPv4" ? ETHER_TYPE_IPV4 : ETHER_TYPE_IPV6,
    filter: [
      { code: LOAD_WORD, jt: 0, jf: 0, k: sender },
      { code: JUMP_IF_EQUAL, jt: 4, jf: 0, k: Number(value & 0xffff_ffffn) },
      { code: LOAD_BYTE, jt: 0, jf: 0, k: protocol },
      { code: JUMP_IF_EQUAL, jt: 0, jf: 3, k: icmp },
      { code: LOAD_BYTE, jt: 0, jf: 0, k: payload },
      { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: UNREACHABLE[family] },
      { code: RETURN, jt: 0, jf: 0, k: WHOLE_FRAME },
      { code: RETURN, jt: 0, jf: 0, k: 0 },
    ],
  });
}

/**
 * Opens a packet socket that receives only unicast ARP or NDP frames, such as replies.
 * Needs CAP_NET_RAW.
 *
 * @throws SysError as `openArpSocket`
 */
export function openNeighborReplySocket(interfaceIndex: number, family: IpFamily): PacketSocket {
  const [open, filter] =
    family === "IPv4" ? [openArpSocket, arpFilter] : [openNdpSocket, neighborFilter];
  return open(interfaceIndex, [
    { code: LOAD_BYTE, jt: 0, jf: 0, k: PACKET_TYPE },
    { code: JUMP_IF_EQUAL, jt: 1, jf: 0, k: PACKET_HOST },
    { code: RETURN, jt: 0, jf: 0, k: 0 },
    ...onlyOn(interfaceIndex, filter),
  ]);
}

/**
 * Opens a packet socket that sends IP packets, and receives nothing. Needs CAP_NET_RAW.
 *
 * @throws SysError as `openArpSocket`
 */
export function openSendSocket(interfaceIndex: number, family: IpFamily): PacketSocket {
  return openPacketSocket({
    interfaceIndex,
    etherType: family === "IPv4" ? ETHER_TYPE_IPV4 : ETHER_TYPE_IPV6,
    filter: [{ code: RETURN, jt: 0, jf: 0, k: 0 }],
  });
}

const TCP = 6;
const ECHO_IDENTIFIER_OFFSET = 4;

/**
 * The TCP ports of host checks. The local port is also the identifier of a check's echo
 * request.
 */
export interface HostCheckPorts {
  readonly local: number;
  readonly remote: number;
}

/**
 * Opens a packet socket for the answers to host checks, which are a ping and a TCP SYN to a host
 * that has answered ARP. It receives TCP between these ports, and ICMP with the local port as its
 * identifier. Needs CAP_NET_RAW.
 *
 * @throws SysError as `openArpSocket`
 */
export function openHostCheckSocket(
  interfaceIndex: number,
  family: IpFamily,
  { local, remote }: HostCheckPorts,
): PacketSocket {
  const { protocol, payload, icmp } = IP_OFFSETS[family];
  return openPacketSocket({
    interfaceIndex,
    etherType: family === "IPv4" ? ETHER_TYPE_IPV4 : ETHER_TYPE_IPV6,
    filter: [
      { code: LOAD_BYTE, jt: 0, jf: 0, k: protocol },
      { code: JUMP_IF_EQUAL, jt: 0, jf: 2, k: TCP },
      { code: LOAD_WORD, jt: 0, jf: 0, k: payload },
      { code: JUMP_IF_EQUAL, jt: 3, jf: 4, k: remote * 2 ** 16 + local },
      { code: JUMP_IF_EQUAL, jt: 0, jf: 3, k: icmp },
      { code: LOAD_HALF, jt: 0, jf: 0, k: payload + ECHO_IDENTIFIER_OFFSET },
      { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: local },
      { code: RETURN, jt: 0, jf: 0, k: WHOLE_FRAME },
      { code: RETURN, jt: 0, jf: 0, k: 0 },
    ],
  });
}

function openPacketSocket({
  interfaceIndex,
  etherType,
  filter,
}: {
  readonly interfaceIndex: number;
  readonly etherType: number;
  readonly filter: readonly BpfInstruction[];
}): PacketSocket {
  const fd = openPacketDescriptor();
  closeOnError(fd, () => {
    // The filter is set before the socket is bound, so that no unwanted frame arrives.
    attachFilter(fd, filter);
    bindPacket(fd, { interfaceIndex, etherType });
  });
  let open = true;
  const mustBeOpen = (syscall: string): void => {
    if (!open) throw new SysError({ code: "EBADF", syscall });
  };
  return {
    fd,
    receive(buffer) {
      mustBeOpen("recv");
      return receive(fd, buffer);
    },
    send(frame) {
      mustBeOpen("send");
      send(fd, frame);
    },
    close() {
      if (open) close(fd);
      open = false;
    },
  };
}
