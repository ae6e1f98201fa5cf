/** The fake of `packet-socket.ts`, for tests. */

import type { IpFamily } from "../../../lib/net/ip-address.ts";
import { SysError } from "../sys-error.ts";
import type { PacketSocket } from "./packet-socket.ts";

const ETHER_TYPES: Readonly<Record<IpFamily, number>> = { IPv4: 0x0806, IPv6: 0x86dd };
/** Number of frames that a fake socket keeps. Further ones are lost, as in the kernel. */
const MAX_WAITING_FRAMES = 1024;
/** Fake descriptors are negative, so they are harmless if one reaches the kernel by mistake. */
let nextDescriptor = -1000;

/** A fake socket, with additions for tests. */
export interface FakePacketSocket extends PacketSocket {
  /** The number of received frames that haven't been read. */
  readonly waiting: number;
}

/**
 * An in-memory Ethernet segment. Each frame goes to all other sockets for its EtherType, whatever
 * its destination.
 */
export class FakePacketNetwork {
  readonly #sockets = new Map<FakePacketSocket, Uint8Array[]>();
  readonly #families = new WeakMap<FakePacketSocket, IpFamily>();
  readonly #down = new Set<FakePacketSocket>();

  /** Opens a socket on this network. It receives ARP for "IPv4", and IPv6 frames for "IPv6". */
  open(family: IpFamily = "IPv4"): FakePacketSocket {
    const sockets = this.#sockets;
    const down = this.#down;
    const deliver = (from: FakePacketSocket, frame: Uint8Array): void => this.#deliver(from, frame);
    const socket: FakePacketSocket = {
      fd: nextDescriptor--,
      get waiting(): number {
        return sockets.get(socket)?.length ?? 0;
      },
      receive(buffer) {
        const queue = sockets.get(socket);
        if (queue === undefined) throw new SysError({ code: "EBADF", syscall: "recv" });
        const frame = queue.shift();
        if (frame === undefined) return undefined;
        const truncated = frame.subarray(0, buffer.length);
        buffer.set(truncated);
        return truncated.length;
      },
      send(frame) {
        if (!sockets.has(socket)) throw new SysError({ code: "EBADF", syscall: "send" });
        if (down.has(socket)) throw new SysError({ code: "ENETDOWN", syscall: "send" });
        deliver(socket, frame);
      },
      close() {
        sockets.delete(socket);
      },
    };
    this.#sockets.set(socket, []);
    this.#families.set(socket, family);
    return socket;
  }

  /** Makes sending fail with ENETDOWN, or work again. */
  setDown(socket: FakePacketSocket, isDown: boolean): void {
    if (isDown) this.#down.add(socket);
    else this.#down.delete(socket);
  }

  #deliver(from: FakePacketSocket, frame: Uint8Array): void {
    const etherType = (frame[12] ?? 0) * 256 + (frame[13] ?? 0);
    for (const [socket, queue] of this.#sockets) {
      if (ETHER_TYPES[this.#families.get(socket) ?? "IPv4"] !== etherType) continue;
      if (socket !== from && queue.length < MAX_WAITING_FRAMES) queue.push(frame.slice());
    }
  }
}
