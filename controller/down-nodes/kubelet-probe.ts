import { setMaxListeners } from "node:events";
/**
 * The controller's own check that a node is dead: TCP connections to the port of its kubelet. It
 * shares neither a port nor credentials with the speakers, so a closed port or a stolen token
 * can't fool both.
 */
import { createConnection } from "node:net";
import type { Node } from "../../lib/kube/objects.ts";
import { type Clock, sleep } from "../../lib/runtime/clock.ts";

const DEFAULT_KUBELET_PORT = 10_250;
/** Connections to each address, so that a lost packet isn't silence. */
const CONNECTIONS = 3;
/** Longest wait for an answer of a control node (milliseconds). */
export const CONTROL_TIMEOUT_MS = 1_000;
/** How much later than a control node the suspect may answer (milliseconds). */
export const SILENCE_MS = 300;
/** Errors that the other host or its firewall causes. Other errors arise on this side. */
const REFUSALS = new Set(["ECONNREFUSED", "ECONNRESET", "EHOSTUNREACH", "EACCES"]);

/** Calls `onAnswer` if the host accepts or refuses a connection before `signal` aborts. */
export type TcpProbe = (
  target: { readonly host: string; readonly port: number },
  signal: AbortSignal,
  onAnswer: () => void,
) => void;

export const probeByTcp: TcpProbe = (target, signal, onAnswer) => {
  const socket = createConnection({ ...target, signal });
  socket.on("connect", onAnswer);
  socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => {
    if (REFUSALS.has(code)) onAnswer();
  });
};

/**
 * - `answered`: the node's kernel runs.
 * - `silent`: it didn't answer, but a control node did.
 * - `inconclusive`: no node answered. A NetworkPolicy or a firewall may drop the probes.
 */
export type ProbeResult = "answered" | "silent" | "inconclusive";

/** Probes the suspect, and at the same time the control nodes, which are believed to be alive. */
export async function probeKubelet(
  { suspect, controls }: { readonly suspect: Node; readonly controls: readonly Node[] },
  { clock, tcpProbe }: { readonly clock: Clock; readonly tcpProbe: TcpProbe },
): Promise<ProbeResult> {
  if (targetsOf(suspect).length === 0) return "inconclusive";
  const abort = new AbortController();
  setMaxListeners(0, abort.signal);
  const firstAnswerOf = (nodes: readonly Node[]): Promise<void> =>
    new Promise((resolve) => {
      for (const target of nodes.flatMap(targetsOf)) {
        for (let count = 0; count < CONNECTIONS; count++) tcpProbe(target, abort.signal, resolve);
      }
    });
  const suspectAnswers = firstAnswerOf([suspect]).then(() => "answered" as const);
  const controlAnswers = firstAnswerOf(controls).then(() => "control" as const);
  const after = (ms: number, result: ProbeResult): Promise<ProbeResult> =>
    sleep(clock, ms, abort.signal).then(() => result);
  try {
    const timeout = after(CONTROL_TIMEOUT_MS, "inconclusive");
    const first = await Promise.race([suspectAnswers, controlAnswers, timeout]);
    if (first !== "control") return first;
    return await Promise.race([suspectAnswers, after(SILENCE_MS, "silent")]);
  } finally {
    abort.abort();
  }
}

/** The node's first internal address of each IP family. */
function targetsOf({ status }: Node): { host: string; port: number }[] {
  const port = status?.daemonEndpoints?.kubeletEndpoint?.Port || DEFAULT_KUBELET_PORT;
  const internal = (status?.addresses ?? []).filter(({ type }) => type === "InternalIP");
  const byFamily = Map.groupBy(internal, ({ address }) => address.includes(":"));
  return [...byFamily.values()].flatMap(([first]) => (first ? { host: first.address, port } : []));
}
