/** Sends ARP or NDP requests for addresses, like arping, and collects all replies for a second. */
import { formatIpAddress, type IpAddress, type IpFamily } from "../../../lib/net/ip-address.ts";
import type { Clock } from "../../../lib/runtime/clock.ts";
import {
  decodeNeighborReply,
  encodeNeighborRequest,
  ownAddressFor,
  type Subnet,
  subnetsOf,
} from "../../layer2/neighbor-frames.ts";
import {
  type NetworkInterface,
  networkInterfaces,
  type LinkState,
} from "../../layer2/network-interface.ts";
import type { Poller } from "../../linux/poll.ts";
import type { PacketSocket } from "../../linux/sockets/packet-socket.ts";
import { isLinkLocal } from "../../wire/ipv6-multicast.ts";
import { type MacAddress, parseMacAddress } from "../../wire/mac-address.ts";

/** The host with this MAC address says that it has the address. */
export interface HostAnswer {
  /** As canonical text. */
  readonly address: string;
  readonly mac: MacAddress;
}

export interface WhoHasSystem {
  readonly clock: Clock;
  readonly poller: Poller;
  /**
   * A socket for ARP, or for NDP.
   *
   * @throws SysError
   */
  readonly openSocket: (interfaceIndex: number, family: IpFamily) => PacketSocket;
}

/** Every address is probed three times, because frames can be lost. */
const PROBE_INTERVAL_MS = 350;
const LISTEN_FOR_MS = 1000;
/** Maximum number of interfaces to probe on. */
const MAX_INTERFACES = 8;
const MAX_ANSWERS = 1000;
const FRAME_BYTES = 2048;

interface ProbingInterface {
  readonly index: number;
  readonly mac: MacAddress;
  readonly subnets: readonly Subnet[];
}

/**
 * @param targets the first one decides on which interfaces to probe
 * @throws SysError
 */
export function whoHas(
  targets: readonly IpAddress[],
  links: readonly LinkState[],
  { clock, poller, openSocket }: WhoHasSystem,
): HostAnswer[] {
  const wanted = new Set(targets.map(formatIpAddress));
  const answers = new Map<string, HostAnswer>();
  const families = [...new Set(targets.map(({ family }) => family))];
  const interfaces = interfacesFor(targets[0], networkInterfaces(links, []));
  const sockets = interfaces.flatMap((via) =>
    families.map((family) => ({ via, family, socket: openSocket(via.index, family) })),
  );
  const buffer = new Uint8Array(FRAME_BYTES);
  const read = ({ via, family, socket }: (typeof sockets)[number]): void => {
    const length = socket.receive(buffer);
    if (length === undefined) return;
    const answer = decodeNeighborReply(buffer.subarray(0, length), family === "IPv6");
    if (answer === undefined || answer.ethernetDestination !== via.mac) return;
    const address = formatIpAddress(answer.target);
    if (wanted.has(address) && answers.size < MAX_ANSWERS) {
      answers.set(`${address} ${answer.mac}`, { address, mac: answer.mac });
    }
  };
  for (const { socket } of sockets) poller.add(socket.fd);
  const end = clock.now() + LISTEN_FOR_MS;
  let probeAt = clock.now();
  while (clock.now() < end) {
    if (clock.now() >= probeAt) {
      for (const { via, family, socket } of sockets) {
        for (const frame of requests(targets, family, via)) socket.send(frame);
      }
      probeAt += PROBE_INTERVAL_MS;
    }
    const waitMs = Math.max(0, Math.ceil(Math.min(probeAt, end) - clock.now()));
    const ready = new Set(poller.wait(waitMs));
    for (const each of sockets) {
      if (ready.has(each.socket.fd)) read(each);
    }
  }
  for (const { socket } of sockets) socket.close();
  return [...answers.values()];
}

function requests(
  targets: readonly IpAddress[],
  family: IpFamily,
  { mac, subnets }: ProbingInterface,
): Uint8Array[] {
  return targets
    .filter((target) => target.family === family)
    .flatMap((target) => encodeNeighborRequest({ target, mac, subnets, to: undefined }) ?? []);
}

/** The interfaces in the subnet of the address. If there are none, all that have an address. */
function interfacesFor(
  target: IpAddress | undefined,
  interfaces: readonly NetworkInterface[],
): ProbingInterface[] {
  const usable = interfaces
    .filter(({ usable }) => usable)
    .map(({ index, mac, addresses = [] }) => ({
      index,
      mac: parseMacAddress(mac),
      subnets: subnetsOf(addresses),
    }));
  const near = usable.filter(
    ({ subnets }) => target !== undefined && ownAddressFor(subnets, target) !== undefined,
  );
  if (near.length > 0) return near.slice(0, MAX_INTERFACES);
  const withAddress = usable.filter(({ subnets }) => subnets.some(({ own }) => !isLinkLocal(own)));
  return withAddress.slice(0, MAX_INTERFACES);
}
