/**
 * Clients that should each stay with one pod. Each source IP has one UDP flow, and one session with
 * ClientIP affinity over new TCP connections. The program prints an `Answer` for each reply, and
 * exits when its standard input closes.
 *
 * Usage: `node clients-program.ts STICKY_IP UDP_IP SOURCE_IP...`
 */
import { createSocket } from "node:dgram";
import { get } from "node:http";
import { json } from "node:stream/consumers";
import type { BackendAnswer } from "../../../lab/kubelet/backend-server.ts";

/**
 * A line of the program's output: the pod that answered the TCP session or the UDP flow of a source
 * IP.
 */
export interface Answer {
  readonly kind: "session" | "flow";
  readonly source: string;
  readonly pod: string;
}

const INTERVAL_MS = 1_000;
const TIMEOUT_MS = 5_000;
const UDP_PORT = 81;

const [stickyIp = "", udpIp = "", ...sources] = process.argv.slice(2);

for (const source of sources) {
  const socket = createSocket("udp4").bind({ address: source });
  socket.on("message", (bytes) => print("flow", source, JSON.parse(bytes.toString())));
  socket.on("error", ignore);
  setInterval(() => {
    socket.send("hello", UDP_PORT, udpIp);
    visit(source);
  }, INTERVAL_MS);
}
process.stdin.resume().on("end", () => process.exit());

function visit(source: string): void {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  get({ host: stickyIp, localAddress: source, agent: false, signal }, (response) => {
    json(response).then((answer) => print("session", source, answer), ignore);
  }).on("error", ignore);
}

function print(kind: Answer["kind"], source: string, answer: unknown): void {
  console.log(JSON.stringify({ kind, source, pod: (answer as BackendAnswer).pod }));
}

/**
 * Ignores a failed request. Requests fail while a node pauses, and the test only checks which pod
 * answers.
 */
function ignore(): void {}
