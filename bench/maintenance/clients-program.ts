/**
 * The clients of a web application: short connections with one request, and connections that stay
 * busy for 8 s. Prints a line when a connection ends. After its standard input ends, it opens no
 * more, and waits for those that are open.
 *
 * Usage: `node clients-program.ts ADDRESS`
 */
import { connect } from "node:net";

/** `error` is absent if the connection did all its work. */
export interface Outcome {
  readonly kind: "short" | "long";
  readonly error?: string;
}

const SERIES = [
  { kind: "short", everyMs: 100, lastsMs: 0 },
  { kind: "long", everyMs: 400, lastsMs: 8000 },
] as const;
const REQUEST_PAUSE_MS = 500;
/** A connection without an answer for this time has failed. */
const SILENCE_MS = 5000;

const [, , host = ""] = process.argv;

function talk({ kind, lastsMs }: (typeof SERIES)[number]): void {
  const endAt = performance.now() + lastsMs;
  const socket = connect({ host, port: 80, noDelay: true, timeout: SILENCE_MS });
  let answer = "";
  let hasEnded = false;
  const end = (error?: string): void => {
    if (hasEnded) return;
    hasEnded = true;
    socket.destroy();
    console.log(JSON.stringify({ kind, error }));
  };
  const request = (): void => void socket.write("GET / HTTP/1.1\r\nHost: web\r\n\r\n");
  socket.on("connect", request);
  socket.on("timeout", () => end("timeout"));
  socket.on("end", () => end("closed by the server"));
  socket.on("error", ({ code, message }: NodeJS.ErrnoException) => end(code ?? message));
  socket.setEncoding("utf8").on("data", (text: string) => {
    answer += text;
    if (!answer.startsWith("HTTP/1.1 200")) end(answer.split("\r")[0]);
    if (!answer.endsWith("}\n")) return;
    answer = "";
    if (performance.now() >= endAt) end();
    else setTimeout(request, REQUEST_PAUSE_MS);
  });
}

const timers = SERIES.map((series) => setInterval(talk, series.everyMs, series));
process.stdin.resume().on("end", () => timers.forEach(clearInterval));
