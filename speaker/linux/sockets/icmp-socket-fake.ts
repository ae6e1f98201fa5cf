/** The fake of `icmp-socket.ts`: a network of hosts that reply to echo requests, or don't. */

import { familyOf } from "../../../lib/net/ip-address.ts";
import { SysError } from "../sys-error.ts";
import type { IcmpSocket, IcmpSocketOptions } from "./icmp-socket.ts";

/** Number of replies that a fake socket keeps. Further ones are lost, as in the kernel. */
const MAX_WAITING_REPLIES = 1024;
/** Fake descriptors are negative, so they are harmless if one reaches the kernel by mistake. */
let nextDescriptor = -40_000;

/** An in-memory network in which a test decides which hosts answer ping. */
export class FakeIcmpNetwork {
  readonly #answering = new Set<string>();
  readonly #waiting = new Map<number, string[]>();
  #sendError: string | undefined;

  /** Sets whether a host replies. By default, it doesn't. */
  setAnswering(address: string, isAnswering: boolean): void {
    if (isAnswering) this.#answering.add(address);
    else this.#answering.delete(address);
  }

  /** Makes all sending fail with this code, or work again. */
  failSending(code: string | undefined): void {
    this.#sendError = code;
  }

  /** Whether a reply waits on the socket with this descriptor. Pass it to a fake poller. */
  isReadable(fd: number): boolean {
    return (this.#waiting.get(fd)?.length ?? 0) > 0;
  }

  /** The fake of `openIcmpSocket`. A socket receives only its own replies. */
  readonly open = ({ address }: IcmpSocketOptions): IcmpSocket => {
    const fd = nextDescriptor--;
    const family = familyOf(address);
    this.#waiting.set(fd, []);
    const queueFor = (syscall: string): string[] => {
      const queue = this.#waiting.get(fd);
      if (queue === undefined) throw new SysError({ code: "EBADF", syscall });
      return queue;
    };
    return {
      fd,
      send: (to) => {
        const queue = queueFor("sendto");
        if (familyOf(to) !== family) {
          throw new SysError({ code: "EAFNOSUPPORT", syscall: "sendto" });
        }
        if (this.#sendError !== undefined) {
          throw new SysError({ code: this.#sendError, syscall: "sendto" });
        }
        if (this.#answering.has(to) && queue.length < MAX_WAITING_REPLIES) queue.push(to);
      },
      receive: () => queueFor("recvfrom").shift(),
      close: () => this.#waiting.delete(fd),
    };
  };
}
