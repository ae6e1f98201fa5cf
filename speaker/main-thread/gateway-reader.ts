/**
 * Sends the default gateways of this node to the packet thread. The main thread reads them, because
 * reading a long IPv6 table takes up to a tenth of a second.
 */
import type { Clock, Timer } from "../../lib/runtime/clock.ts";
import type { DefaultGateway } from "../linux/network/routes.ts";
import { SysError } from "../linux/sys-error.ts";

/**
 * Time between two reads of the routing table. With a longer time, the election uses a former
 * gateway for longer. A shorter one costs CPU time on nodes with many routes.
 */
const READ_MS = 5_000;

/** Polls the node's default gateways, and sends the list whenever it changes. */
export class GatewayReader {
  readonly #clock: Clock;
  readonly #read: () => readonly DefaultGateway[];
  readonly #send: (gateways: readonly DefaultGateway[]) => void;
  #sent = "[]";
  #timer: Timer | undefined;

  /**
   * @param read returns the default gateways. If it throws a SysError, nothing is sent, so the last
   *   known gateways stay in use.
   */
  constructor(
    clock: Clock,
    read: () => readonly DefaultGateway[],
    send: (gateways: readonly DefaultGateway[]) => void,
  ) {
    this.#clock = clock;
    this.#read = read;
    this.#send = send;
  }

  /** Reads the gateways now, and then every `READ_MS` until `stop`. */
  start(): void {
    this.#timer = this.#clock.after(READ_MS, () => this.start());
    try {
      const gateways = this.#read();
      const text = JSON.stringify(gateways);
      if (text !== this.#sent) this.#send(gateways);
      this.#sent = text;
    } catch (error) {
      if (!(error instanceof SysError)) throw error;
    }
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
