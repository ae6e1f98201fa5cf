/**
 * The controller's own check that a node is down: TCP connections to the port of its kubelet. The
 * check uses neither the speakers' port nor their credentials, so one closed port or stolen token
 * can't fool both the speakers and the controller.
 */
import { setMaxListeners } from "node:events";
import { createConnection, type Socket } from "node:net";
import tls from "node:tls";
import type { Node } from "../../lib/kube/objects.ts";
import { familyOf } from "../../lib/net/ip-address.ts";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";

/** Kubernetes' default, for a Node whose status names no port. */
const DEFAULT_KUBELET_PORT = 10_250;
/**
 * Number of nodes that are probed for comparison. They are believed to be up, so an answer from one
 * of them shows that the controller's probes get through.
 */
export const COMPARISON_NODES = 3;
/**
 * Time for a kubelet to accept a connection, and to complete its handshake (milliseconds). It
 * leaves time to repeat a lost SYN, which would otherwise look like a blocked port.
 */
export const ACCEPT_MS = 3_000;
/**
 * Time between two connections to a silent node, so that one lost packet doesn't count as silence
 * (milliseconds).
 */
const ATTEMPT_MS = 100;
/**
 * The number of attempts that a suspect must miss, counted from the first one that any node
 * answers. With fewer, a few lost packets look like a failure. Each further one delays the result.
 */
const SILENT_ATTEMPTS = 3;
/**
 * The number of attempts after which the probe gives up if no node at all has answered. With fewer,
 * a short loss of the controller's own network leaves the probe without a result. With more, each
 * probe takes longer where a firewall blocks the kubelets' port.
 */
const FIRST_ANSWER_ATTEMPTS = 10;
/**
 * The errors that count as an answer. They come from the probed host, or from a firewall on either
 * side. The controller can't tell which, so it assumes that the host is up.
 */
const REFUSALS = new Set(["ECONNREFUSED", "ECONNRESET", "EACCES"]);

/** A TCP port of a host. */
export interface Target {
  readonly host: string;
  readonly port: number;
}

/** Calls `onAnswer` if the host accepts or refuses a connection before `signal` aborts. */
export type TcpProbe = (target: Target, signal: AbortSignal, onAnswer: () => void) => void;

/**
 * The `TcpProbe` that opens real connections.
 *
 * @param isProxied whether a proxy has accepted or reset the connection. Only the kubelet's TLS
 *   handshake is an answer then.
 */
export function probeByTcp(
  target: Target,
  signal: AbortSignal,
  onAnswer: () => void,
  isProxied: (socket: Socket) => boolean = () => false,
): void {
  const connect = (onUnreachable: () => void): void => {
    const socket = createConnection({ ...target, signal });
    let isAccepted = false;
    socket.on("connect", () => {
      isAccepted = true;
      if (!isProxied(socket)) return onAnswer();
      // Nothing is sent over the connection, so any certificate will do.
      tls.connect({ socket, rejectUnauthorized: false }, onAnswer).on("error", () => {});
    });
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      if (isAccepted || (code === "ECONNRESET" && isProxied(socket))) return;
      if (code !== undefined && REFUSALS.has(code)) onAnswer();
      if (code === "EHOSTUNREACH") onUnreachable();
    });
  };
  // EHOSTUNREACH comes from a firewall's rejection, which proves that the host is up, or from an
  // ARP request that failed after 3 s. Only a firewall also rejects a second connection at once.
  connect(() => connect(onAnswer));
}

/** Whether the host accepts a TCP connection. Never rejects. */
export type Accepts = (target: Target) => Promise<boolean>;

/**
 * Checks whether a kubelet accepts a TCP connection, without causing a line in its log. For that,
 * it completes a TLS handshake, because a kubelet logs each connection that ends earlier (Go's
 * net/http: "TLS handshake error"). It sends no data, so any certificate will do.
 */
export const acceptsQuietly: Accepts = (target) =>
  new Promise((resolve) => {
    const socket = tls.connect({ ...target, rejectUnauthorized: false }, () => socket.end());
    AbortSignal.timeout(ACCEPT_MS).addEventListener("abort", () => socket.destroy());
    socket.on("connect", () => resolve(true));
    socket.on("close", () => resolve(false));
    socket.on("error", () => {}).resume();
  });

/**
 * Probes the suspects, which speakers report as down, and for comparison some nodes that are
 * believed to be up.
 *
 * @returns the names of the suspects that didn't answer. Undefined if no node answered: then a
 *   NetworkPolicy or a firewall may drop the probes.
 */
export async function silentNodes(
  { suspects, comparisonNodes }: Readonly<Record<"suspects" | "comparisonNodes", readonly Node[]>>,
  { clock, tcpProbe }: { readonly clock: Clock; readonly tcpProbe: TcpProbe },
): Promise<ReadonlySet<string> | undefined> {
  const abort = new AbortController();
  setMaxListeners(0, abort.signal);
  const answered = new Set<Node>();
  const waiting = (): Node[] =>
    suspects.filter((node) => !answered.has(node) && targetsOf(node).length > 0);
  let missed = 0;
  for (let attempt = 0; missed < SILENT_ATTEMPTS && waiting().length > 0; attempt++) {
    if (answered.size === 0 && attempt === FIRST_ANSWER_ATTEMPTS) break;
    for (const node of [...waiting(), ...(answered.size === 0 ? comparisonNodes : [])]) {
      for (const target of targetsOf(node)) {
        tcpProbe(target, abort.signal, () => answered.add(node));
      }
    }
    await sleep(clock, ATTEMPT_MS);
    if (answered.size > 0) missed += 1;
  }
  abort.abort();
  return answered.size === 0 ? undefined : new Set(waiting().map(({ metadata }) => metadata.name));
}

/** The node's first address of each IP family. An ExternalIP counts if it has no InternalIP. */
export function addressesOf({ status }: Node): string[] {
  const byType = Map.groupBy(status?.addresses ?? [], ({ type }) => type);
  const addresses = byType.get("InternalIP") ?? byType.get("ExternalIP") ?? [];
  const byFamily = Map.groupBy(addresses, ({ address }) => familyOf(address));
  return [...byFamily.values()].flatMap(([first]) => first?.address ?? []);
}

/** Where the node's kubelet listens. */
export function targetsOf(node: Node): Target[] {
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port || DEFAULT_KUBELET_PORT;
  return addressesOf(node).map((host) => ({ host, port }));
}
