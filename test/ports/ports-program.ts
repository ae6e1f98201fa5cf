/**
 * Serves one of Herald's ports for `ports.test.ts`. The argument is its name. Sends the parent the
 * `Port`, and answers each message with the `Cost` since the last one.
 */
import { startPageServer } from "../../cli/page/page-server.ts";
import { createJsonServer } from "../../controller/webhook/json-server.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import { sleep, systemClock as clock } from "../../lib/runtime/clock.ts";
import { collectGarbageEarly } from "../../lib/runtime/garbage-collector.ts";
import { silentLogger as log } from "../../lib/runtime/log.ts";
import { makeCertificate } from "../../lib/server/certificate-maker.ts";
import { listen, startHealthServer } from "../../lib/server/http-server.ts";
import { startMetricsServer } from "../../lib/server/metrics-server.ts";
import { createSharedMetrics } from "../../lib/server/metrics.ts";
import { parseTlsSettings } from "../../lib/server/tls-settings.ts";
import type { Port } from "./hostile-clients.ts";

export interface Cost {
  /** CPU time of the longest turn of the event loop. So long the program's own work waits. */
  readonly longestTurnMs: number;
  /** The most resident memory, beyond that at the start. */
  readonly growthMb: number;
}

const host = "127.0.0.1";

const PORTS = {
  async health(): Promise<Port> {
    const { port } = await startHealthServer({ host, port: 0, liveness: {}, readiness: {} });
    return { host, port, tls: false, route: "GET /healthz" };
  },
  async metrics(): Promise<Port> {
    const parsed = parseTlsSettings({ minVersion: "", cipherSuites: "", curvePreferences: "" });
    if (parsed.kind === "error") throw new Error(parsed.message);
    // It knows no token.
    const client: Pick<KubeClient, "create"> = { create: async (_type, review) => review };
    const tls = parsed.settings;
    const guard = { client, clock, log, tls, certificateFolder: undefined, names: [] };
    const free = await startHealthServer({ host, port: 0, liveness: {}, readiness: {} });
    await free.close();
    const { port } = free;
    await startMetricsServer({ host, port, registry: createSharedMetrics().registry, guard });
    return { host, port, tls: true, route: "GET /metrics" };
  },
  async webhooks(): Promise<Port> {
    const certificate = await makeCertificate({ names: [host], wallMs: Date.now(), days: 1 });
    // As a real webhook, it keeps the body while it waits for the API server.
    const route = (body: unknown): Promise<object> => sleep(clock, 500).then(() => ({ body }));
    const service = createJsonServer({ certificate, clock, routes: new Map([["/", route]]) });
    const { port } = await listen({ purpose: "webhooks", host, port: 0, service });
    return { host, port, tls: true, route: "POST /" };
  },
  async ui(): Promise<Port> {
    const [wait, empty] = [() => Promise.resolve(), () => ""];
    const source = { catchUp: wait, nextChange: wait, version: empty, report: empty };
    const { port } = await startPageServer({
      files: { script: "a".repeat(100_000), style: "" },
      source: { ...source, service: empty },
      clock,
      port: 0,
    });
    return { host, port, tls: false, route: "GET /page.js" };
  },
};

export type PortName = keyof typeof PORTS;

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

collectGarbageEarly();
process.send?.(await PORTS[process.argv[2] as PortName]());
const startBytes = process.memoryUsage.rss();
let lastMs = cpuMs();
let cost: Cost = { longestTurnMs: 0, growthMb: 0 };

function measure(): void {
  const growthMb = (process.memoryUsage.rss() - startBytes) / 2 ** 20;
  cost = {
    longestTurnMs: Math.round(Math.max(cost.longestTurnMs, cpuMs() - lastMs)),
    growthMb: Math.round(Math.max(cost.growthMb, growthMb)),
  };
  lastMs = cpuMs();
}

setInterval(measure, 5);
process.on("disconnect", () => process.exit(0));
process.on("message", () => {
  measure();
  process.send?.(cost);
  cost = { longestTurnMs: 0, growthMb: 0 };
});
