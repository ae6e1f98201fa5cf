/**
 * The process that serves the webhooks. The controller starts it with the controller's flags, and
 * restarts it when it exits. Any pod can send anything to the webhooks' port; in a separate
 * process, such requests can't delay the renewal of the Lease or fill the controller's memory.
 */

import { ownNamespace } from "../../lib/kube/own-namespace.ts";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import { readStandardInput } from "../../lib/runtime/child-process.ts";
import { systemClock as clock } from "../../lib/runtime/clock.ts";
import { createLogger } from "../../lib/runtime/log.ts";
import { commandLineArguments, environment, exit, onFatal } from "../../lib/runtime/process.ts";
import { heraldVersion } from "../../lib/runtime/version.ts";
import { parseTlsSettings } from "../../lib/server/tls-settings.ts";
import { parseControllerFlags } from "../flags.ts";
import { Webhooks } from "./webhooks.ts";

/** Concurrent list requests to the API server. */
const MAX_REQUESTS = 8;

const parsed = parseControllerFlags(commandLineArguments(), environment());
// The controller has already reported invalid flags.
if (parsed.kind !== "run") exit(1);
const flags = parsed.values;
const tls = parseTlsSettings({
  minVersion: flags["tls-min-version"],
  cipherSuites: flags["tls-cipher-suites"],
  curvePreferences: flags["tls-curve-preferences"],
});
if (tls.kind === "error") exit(1);
const log = createLogger(flags["log-level"]);
onFatal((error) =>
  log.error("fatal", { error, stack: error instanceof Error ? error.stack : undefined }),
);
// The controller holds the other end of standard input. When it closes, the controller is gone.
void readStandardInput().then(() => exit(0));

const client = createKubeClient({
  kubeConfig: loadKubeConfig(),
  userAgent: `herald-webhooks/${heraldVersion}`,
  clock,
  maxInFlight: MAX_REQUESTS,
});
const webhooks = new Webhooks({
  client,
  clock,
  log,
  tls: tls.settings,
  namespace: ownNamespace(flags.namespace),
  serviceName: flags["cert-service-name"],
  secretName: flags["webhook-secret"],
  hasConversion: flags["conversion-webhook"],
  certificateFolder: flags["disable-cert-rotation"] ? flags["cert-dir"] : undefined,
});
await webhooks.run();
