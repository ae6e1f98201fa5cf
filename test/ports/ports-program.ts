/**
 * Serves one of Herald's ports for `ports.test.ts`. The argument is its name. Sends the parent the
 * `ServedPort`, and answers each message with the `ResourceUsage` since the last one.
 */
import { startPageServer } from "../../cli/page/page-server.ts";
import { createJsonServer, MAX_VALUES } from "../../controller/webhook/json-server.ts";
import { WEBHOOK_LIMITS } from "../../controller/webhook/port-limits.ts";
import { webhookRoutes } from "../../controller/webhook/routes.ts";
import type { KubeClient } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { sleep, systemClock as clock } from "../../lib/runtime/clock.ts";
import { collectGarbageEarly } from "../../lib/runtime/garbage-collector.ts";
import { silentLogger as log } from "../../lib/runtime/log-fake.ts";
import { makeCertificate } from "../../lib/server/certificate-maker.ts";
import { listen, startHealthServer } from "../../lib/server/http-server.ts";
import { startMetricsServer } from "../../lib/server/metrics-server.ts";
import { createSharedMetrics } from "../../lib/server/metrics.ts";
import { parseTlsSettings } from "../../lib/server/tls-settings.ts";
import type { Port } from "./hostile-clients.ts";

/** The worst CPU time and memory that the server has used since its last report. */
export interface ResourceUsage {
  /** CPU time of the longest iteration of the event loop, during which all other work waits. */
  readonly longestIterationMs: number;
  /** The largest growth of the resident memory since the program's start. */
  readonly growthMb: number;
}

/** A legitimate request for a port, which shows whether the port still works. */
export interface SampleRequest {
  readonly path: string;
  /**
   * The start of a bearer token. A random number follows it, so that the server can't answer from
   * its cache of tokens.
   */
  readonly tokenPrefix?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The body of a POST. Without it, the request is a GET. */
  readonly body?: string;
  /** A text that the correct response contains. */
  readonly expected: string;
}

/** The port that this program serves, with a legitimate request for it. */
export interface ServedPort extends Port {
  readonly work: SampleRequest;
}

const host = "127.0.0.1";
const TOKEN_PREFIX = "prometheus-";

/** An API server that knows only Prometheus's tokens, and allows it everything. */
const reviewer: Pick<KubeClient, "create"> = {
  async create(_type, review) {
    const authenticated = JSON.stringify(review).includes(`"token":"${TOKEN_PREFIX}`);
    return { ...review, status: { authenticated, user: { username: "a" }, allowed: true } };
  },
};

/** The review of a valid pool. It needs nearly all memory for bodies, so a leak gets it refused. */
function largestReview(namespace: string): SampleRequest {
  const padding = Array.from({ length: MAX_VALUES - 100 }, () => 0);
  const object = { metadata: { name: "a" }, spec: { addresses: ["192.0.2.0/28"] } };
  const request = { uid: "x", operation: "CREATE", namespace, object, padding };
  return {
    path: "/validate-metallb-io-v1beta1-ipaddresspool",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request }),
    expected: '"allowed":true',
  };
}

const PORTS = {
  async health(): Promise<ServedPort> {
    const { port } = await startHealthServer({ host, port: 0, liveness: {}, readiness: {} });
    const work = { path: "/healthz", expected: "ok" };
    return { host, port, tls: false, route: "GET /healthz", work };
  },
  async metrics(): Promise<ServedPort> {
    const parsed = parseTlsSettings({ minVersion: "", cipherSuites: "", curvePreferences: "" });
    if (parsed.kind === "error") throw new Error(parsed.message);
    const tls = parsed.settings;
    const auth = { client: reviewer, clock, log, tls, certificateFolder: undefined, names: [] };
    const free = await startHealthServer({ host, port: 0, liveness: {}, readiness: {} });
    await free.close();
    const { port } = free;
    await startMetricsServer({ host, port, registry: createSharedMetrics().registry, auth });
    const work = { path: "/metrics", tokenPrefix: TOKEN_PREFIX, expected: "# TYPE" };
    return { host, port, tls: true, route: "GET /metrics", work };
  },
  async webhooks(): Promise<ServedPort> {
    const certificate = await makeCertificate({ names: [host] });
    // Like a real webhook, this route keeps the body in memory while it waits for the API server.
    const route = (body: unknown): Promise<object> => sleep(clock, 500).then(() => ({ body }));
    const [namespace, limits] = ["metallb-system", WEBHOOK_LIMITS];
    const real = webhookRoutes({ client: new FakeKubeClient(), namespace });
    const service = createJsonServer({ certificate, clock, routes: new Map(real).set("/", route) });
    const { port } = await listen({ purpose: "webhooks", host, port: 0, limits, service });
    return { host, port, tls: true, route: "POST /", limits, work: largestReview(namespace) };
  },
  async ui(): Promise<ServedPort> {
    const [wait, empty] = [() => Promise.resolve(), () => ""];
    const source = { catchUp: wait, nextChange: wait, version: empty, report: () => "the report" };
    const { port, url } = await startPageServer({
      files: { script: "a".repeat(100_000), style: "" },
      source: { ...source, service: empty },
      clock,
      port: 0,
    });
    const headers = { authorization: `Bearer ${new URL(url).hash.slice(1)}` };
    const work = { path: "/report", headers, expected: "the report" };
    return { host, port, tls: false, route: "GET /page.js", work };
  },
};

/** The name of one of Herald's kinds of ports: health, metrics, webhooks, or ui. */
export type PortName = keyof typeof PORTS;

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

collectGarbageEarly();
process.send?.(await PORTS[process.argv[2] as PortName]());
const startBytes = process.memoryUsage.rss();
let lastMs = cpuMs();
let cost: ResourceUsage = { longestIterationMs: 0, growthMb: 0 };

function measure(): void {
  const growthMb = (process.memoryUsage.rss() - startBytes) / 2 ** 20;
  cost = {
    longestIterationMs: Math.round(Math.max(cost.longestIterationMs, cpuMs() - lastMs)),
    growthMb: Math.round(Math.max(cost.growthMb, growthMb)),
  };
  lastMs = cpuMs();
}

setInterval(measure, 5);
process.on("disconnect", () => process.exit(0));
process.on("message", () => {
  measure();
  process.send?.(cost);
  cost = { longestIterationMs: 0, growthMb: 0 };
});
