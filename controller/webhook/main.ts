/**
 * The process that answers webhook requests. Any pod can send anything to the webhooks' port; in a
 * separate process, such requests can't delay the renewal of the Lease or fill the controller's
 * memory. `webhook-port.ts` starts and stops it, and passes it the connections.
 */
import type { Socket } from "node:net";
import { setDefaultHighWaterMark } from "node:stream";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import { systemClock as clock } from "../../lib/runtime/clock.ts";
import { collectGarbageEarly } from "../../lib/runtime/garbage-collector.ts";
import { createLogger } from "../../lib/runtime/log.ts";
import { exit, ignoreDebugSignal, onFatal } from "../../lib/runtime/process.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { CHUNK_BYTES } from "../../lib/server/connections.ts";
import { createJsonServer, type JsonServer } from "./json-server.ts";
import { webhookRoutes } from "./routes.ts";
import type { FromWebhookProcess, ToWebhookProcess, WebhookSettings } from "./webhook-port.ts";

/**
 * The maximum number of concurrent list requests to the API server. With fewer, the reviews of
 * objects that are applied together wait longer for each other. With more, more lists are in memory
 * at once.
 */
const MAX_REQUESTS = 8;

let server: JsonServer | undefined;
let connections = 0;

ignoreDebugSignal();
// Limit how many bytes each connection reads ahead. This must be the process's default, because a
// socket that another process passes in takes no options.
setDefaultHighWaterMark(false, CHUNK_BYTES);
// The IPC channel closes when the controller, which is the parent process, has ended.
process.on("disconnect", () => exit(0));
process.on("message", (message: ToWebhookProcess, socket) => {
  switch (message.kind) {
    case "start":
      server = createServer(message.settings);
      collectGarbageEarly();
      report("ready");
      report("idle");
      break;
    case "certificate":
      server?.setCertificate(message.certificate);
      break;
    case "connection":
      // The socket is missing if it couldn't be passed.
      if (socket !== undefined) accept(socket as Socket);
      report("ready");
      if (connections === 0) report("idle");
      break;
  }
});

function createServer({ namespace, tls, logLevel, certificate }: WebhookSettings): JsonServer {
  const log = createLogger(logLevel);
  onFatal((error) =>
    log.error("fatal", { error, stack: error instanceof Error ? error.stack : undefined }),
  );
  const client = createKubeClient({
    kubeConfig: loadKubeConfig(),
    userAgent: `herald-webhooks/${heraldVersion}`,
    clock,
    maxInFlight: MAX_REQUESTS,
  });
  return createJsonServer({
    certificate,
    tls,
    clock,
    routes: webhookRoutes({ client, namespace }),
    onError: (path, error) =>
      log.warn("webhookFailed", { msg: "A webhook request failed", path, error }),
  });
}

function accept(socket: Socket): void {
  connections++;
  socket.once("close", () => {
    connections--;
    if (connections === 0) report("idle");
  });
  server?.accept(socket);
}

function report(message: FromWebhookProcess): void {
  // A failed send is ignored, because the event "disconnect" follows and ends the process.
  process.send?.(message, () => {});
}
