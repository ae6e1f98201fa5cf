/**
 * Asks the speaker of a node for the ID of its process. The same ID as before an outage proves that
 * the node didn't reboot, so its containers still run.
 */
import http from "node:http";
import https from "node:https";
import type { Clock } from "../../lib/runtime/clock.ts";
import { PROCESS_PATH, type SpeakerProcess } from "../../lib/status/speaker-status.ts";

/**
 * Timeout for connecting (milliseconds). The kernel repeats a lost SYN only after a second, so a
 * new connection notices the node's return sooner.
 */
const CONNECT_MS = 150;
/**
 * Timeout for the response (milliseconds). It's long, because a node that has just resumed
 * is busy.
 */
const RESPONSE_MS = 2_000;
/** A process ID is shorter. The limit keeps another program on the port from filling the memory. */
const MAX_RESPONSE_LENGTH = 100;

/** Asks the speaker at `host` for its process ID. Resolves to undefined if none answers. */
export type AskSpeaker = (
  host: string,
  listener: Pick<SpeakerProcess, "port" | "scheme">,
  clock: Clock,
) => Promise<string | undefined>;

/** The `AskSpeaker` that sends a real HTTP or HTTPS request to the speaker's metrics port. */
export const askByHttp: AskSpeaker = (host, { port, scheme }, clock) =>
  new Promise((resolve) => {
    const request = (scheme === "HTTPS" ? https : http).get({
      host,
      port,
      path: PROCESS_PATH,
      agent: false,
      signal: AbortSignal.timeout(RESPONSE_MS),
      // The kubelet's probes don't verify the certificate either. It's self-signed, and nothing
      // secret is sent.
      rejectUnauthorized: false,
    });
    request.on("socket", (socket) => {
      const giveUp = (): void => void (socket.connecting && request.destroy());
      // After a stall of this process, let the event loop run once, to notice the connection.
      clock.after(CONNECT_MS, () => clock.after(1, giveUp));
    });
    request.on("response", (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (chunk: string) => {
        body += chunk;
        if (body.length > MAX_RESPONSE_LENGTH) request.destroy();
      });
      response.on("end", () => resolve(response.statusCode === 200 ? body.trim() : undefined));
    });
    request.on("error", () => resolve(undefined));
    request.on("close", () => resolve(undefined));
  });
