/**
 * Classifies system errors. Errors that the network or a peer can cause are counted by reason, and
 * unusual ones also log one warning. Errors that only a bug in Herald can cause are rethrown.
 */

import { SysError } from "../linux/sys-error.ts";

/** The interface was removed or is down. Netlink reports the details. */
const INTERFACE_DOWN: readonly string[] = ["ENETDOWN", "ENXIO", "ENODEV"];
/** The kernel has no room for the packet now. A later attempt can succeed. */
const QUEUE_FULL: readonly string[] = ["ENOBUFS", "EAGAIN", "ENOMEM"];
/** There is no route to the destination. */
const UNREACHABLE: readonly string[] = [
  "EHOSTUNREACH",
  "ENETUNREACH",
  "EHOSTDOWN",
  "EADDRNOTAVAIL",
];
/** The peer refuses or has ended the connection. Common while processes start and stop. */
const PEER_GONE: readonly string[] = [
  "ECONNREFUSED",
  "ECONNRESET",
  "ECONNABORTED",
  "EPIPE",
  "ETIMEDOUT",
];
/** Only a bug in Herald causes these errors, so they are thrown. */
const PROGRAMMING_ERRORS: readonly string[] = ["EBADF", "ENOTSOCK", "EFAULT", "ENOSYS"];

/** Where network errors are reported: the metrics and the log. */
export interface NetworkFailuresSystem {
  /** Counts a dropped packet or a failed system call under this reason, for the metrics. */
  dropped(reason: string): void;
  warn(event: string, fields: Readonly<Record<string, string | number>>): void;
}

/** Counts the failed system calls of sockets, so that a network problem doesn't end the thread. */
export class NetworkFailures {
  readonly #system: NetworkFailuresSystem;
  /**
   * The operations and error codes for which a warning was logged, so that each is logged only
   * once.
   */
  readonly #warnedOf = new Set<string>();

  constructor(system: NetworkFailuresSystem) {
    this.#system = system;
  }

  /**
   * Counts a failure of `what`. For example, "datagramSend" is counted as
   * `datagramSendInterfaceDown`, `...QueueFull`, `...Unreachable`, `...PeerGone` or `...Failed`.
   * Only `...Failed` also logs a warning, once for each error code. Returns the error.
   *
   * @throws the error itself if the network can't cause it
   */
  record(error: unknown, what: string): SysError {
    if (!(error instanceof SysError) || PROGRAMMING_ERRORS.includes(error.code)) throw error;
    const kind = kindOf(error.code);
    this.#system.dropped(`${what}${kind}`);
    if (kind === "Failed" && !this.#warnedOf.has(`${what} ${error.code}`)) {
      this.#warnedOf.add(`${what} ${error.code}`);
      this.#system.warn(`${what}Failed`, { code: error.code, syscall: error.syscall });
    }
    return error;
  }
}

/** The interface was removed or is down. */
export function isInterfaceDown({ code }: SysError): boolean {
  return INTERFACE_DOWN.includes(code);
}

function kindOf(
  code: string,
): "InterfaceDown" | "QueueFull" | "Unreachable" | "PeerGone" | "Failed" {
  if (INTERFACE_DOWN.includes(code)) return "InterfaceDown";
  if (QUEUE_FULL.includes(code)) return "QueueFull";
  if (UNREACHABLE.includes(code)) return "Unreachable";
  return PEER_GONE.includes(code) ? "PeerGone" : "Failed";
}
