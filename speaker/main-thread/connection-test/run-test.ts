/** Tests an address with real packets, from the interface that a client on this node would use. */
import { type IpAddress, type IpFamily, parseIpAddress } from "../../../lib/net/ip-address.ts";
import { type Clock, sleep } from "../../../lib/runtime/clock.ts";
import { ownAddressFor, subnetsOf } from "../../layer2/neighbor-frames.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import type { DefaultGateway } from "../../linux/network/routes.ts";
import type { PacketSocket } from "../../linux/sockets/packet-socket.ts";
import type { Random } from "../../state-machine/machine.ts";
import { isLinkLocal } from "../../wire/ipv6-multicast.ts";
import { parseMacAddress } from "../../wire/mac-address.ts";
import { isArpFrame } from "../../wire/tcp-frame.ts";
import {
  ConnectionTest,
  type TestedAddress,
  type TestingInterface,
  type TestOutcome,
} from "./connection-test.ts";

/** The parts of the operating system that a connection test uses. Unit tests pass fakes. */
export interface TestSystem {
  readonly clock: Clock;
  readonly random: Random;
  readonly defaultGateways: (family: IpFamily) => readonly DefaultGateway[];
  /**
   * Opens the sockets of a test. The first one sends ARP, and the second one sends IP packets.
   * Replies can arrive on any of the returned sockets.
   *
   * @throws SysError
   */
  readonly openConnectionTestSockets: (
    interfaceIndex: number,
    target: IpAddress,
  ) => readonly [neighbors: PacketSocket, tcp: PacketSocket, ...others: PacketSocket[]];
}

/**
 * The first and the longest time between two reads of the sockets. The time doubles after each
 * read. A reply usually arrives within a millisecond.
 */
const POLL_MS = { first: 1, longest: 100 } as const;
/** The most frames to read from a socket at a time, so that a flood can't block the thread. */
const MAX_FRAMES = 64;
/**
 * The size of the receive buffer. It fits the headers that a test reads, including those that an
 * ICMP error quotes.
 */
const FRAME_BYTES = 256;

/** An interface of this node from which a test could be sent. */
type Candidate = TestingInterface & Pick<NetworkInterface, "index" | "name">;

interface Route {
  readonly via: Candidate;
  readonly router: TestedAddress["router"];
}

/**
 * Runs one test. If the target isn't on-link, the test goes through a default gateway of this node.
 *
 * @returns undefined if this node has no address of the target's family
 * @throws SysError
 */
export async function runTest(
  { target, ...address }: Omit<TestedAddress, "router" | "gateways">,
  interfaces: readonly NetworkInterface[],
  system: TestSystem,
): Promise<TestOutcome | undefined> {
  const { clock, random, openConnectionTestSockets } = system;
  const route = routeTo(target, interfacesOf(interfaces, target.family), system);
  if (route === undefined) return undefined;
  const { via, router } = route;
  const gateways = (): IpAddress[] =>
    system
      .defaultGateways(target.family)
      .filter(({ interfaceName }) => interfaceName === via.name)
      .map((gateway) => parseIpAddress(gateway.address));
  const test = new ConnectionTest(
    { ...address, target, router, gateways },
    { ...via, own: ownAddressFor(via.subnets, target) ?? via.own },
    random,
  );
  const sockets = openConnectionTestSockets(via.index, target);
  const [neighbors, tcp] = sockets;
  const buffer = new Uint8Array(FRAME_BYTES);
  try {
    for (let pollMs: number = POLL_MS.first; ; pollMs = Math.min(2 * pollMs, POLL_MS.longest)) {
      // Read the frames before handling the timeout. Otherwise, after a pause of this process,
      // answers that have arrived in time would count as lost.
      const frames = sockets
        .flatMap((socket) => readAll(socket, buffer))
        .flatMap((bytes) => test.handle({ kind: "frame", bytes }, clock.now()));
      frames.push(...test.handle({ kind: "timeout" }, clock.now()));
      for (const frame of frames) {
        const socket = isArpFrame(frame) ? neighbors : tcp;
        socket.send(frame);
      }
      if (test.outcome !== undefined) {
        return router === undefined ? test.outcome : { ...test.outcome, isFromOtherSubnet: true };
      }
      if (test.hasAnswer) pollMs = POLL_MS.longest;
      else if (frames.length > 0) pollMs = POLL_MS.first;
      await sleep(clock, Math.min(pollMs, Math.ceil((test.nextTimeout() ?? 0) - clock.now())));
    }
  } finally {
    for (const socket of sockets) socket.close();
  }
}

/** Whether this node has an address from which it can test the target. */
export function canTest(target: IpAddress, interfaces: readonly NetworkInterface[]): boolean {
  return interfacesOf(interfaces, target.family).length > 0;
}

/** How a client on this node would reach the target. Undefined if there is no interface. */
function routeTo(
  target: IpAddress,
  candidates: readonly Candidate[],
  system: TestSystem,
): Route | undefined {
  const direct = candidates.find(({ subnets }) => ownAddressFor(subnets, target) !== undefined);
  if (direct !== undefined) return { via: direct, router: undefined };
  // The best gateway can be behind a tunnel, which isn't a candidate.
  for (const { address, interfaceName } of system.defaultGateways(target.family)) {
    const via = candidates.find(({ name }) => name === interfaceName);
    if (via !== undefined) return { via, router: parseIpAddress(address) };
  }
  const [first] = candidates;
  return first === undefined ? undefined : { via: first, router: "none" };
}

/**
 * The interfaces of this node that have an address of the family, other than a link-local one.
 * Secondary interfaces come last.
 */
function interfacesOf(interfaces: readonly NetworkInterface[], family: IpFamily): Candidate[] {
  return interfaces
    .filter(({ usable, isHostOnly }) => usable && !isHostOnly)
    .toSorted((a, b) => Number(a.isSecondary === true) - Number(b.isSecondary === true))
    .flatMap(({ index, name, mac, addresses = [] }) => {
      const subnets = subnetsOf(addresses);
      const own = subnets.find(
        (subnet) => subnet.own.family === family && !isLinkLocal(subnet.own),
      )?.own;
      return own === undefined ? [] : [{ index, name, mac: parseMacAddress(mac), subnets, own }];
    });
}

function readAll(socket: PacketSocket, buffer: Uint8Array): Uint8Array[] {
  const frames: Uint8Array[] = [];
  for (
    let length = socket.receive(buffer);
    length !== undefined && frames.length < MAX_FRAMES;
    length = socket.receive(buffer)
  ) {
    frames.push(buffer.slice(0, length));
  }
  return frames;
}
