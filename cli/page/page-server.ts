/**
 * Serves the live page on this machine only. The page itself contains no data. Other users of the
 * machine can connect too, so a request for the report needs a key, which is only in the URL that
 * the user's terminal shows. The key also prevents cross-site request forgery: it travels in a
 * header, which a browser never adds by itself.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";
import type { Clock } from "../../lib/runtime/clock.ts";
import { type HttpResponse, HttpService, textResponse } from "../../lib/server/connections.ts";
import {
  type HttpServer,
  listen,
  type RouteHandler,
  routerOf,
} from "../../lib/server/http-server.ts";
import type { PageFiles } from "../context.ts";
import type { Playground } from "./model/playground.ts";

/** Supplies the server with the cluster's report, in the JSON that the page receives. */
export interface ReportSource {
  /** Brings the report up to date if no page has asked for it in a while. */
  readonly catchUp: () => Promise<void>;
  /** A text that changes whenever the report does. */
  readonly version: () => string;
  /** Resolves when the cluster changes, or when `signal` is aborted. */
  readonly nextChange: (signal: AbortSignal) => Promise<void>;
  /** The report as JSON. Called only for a new version. */
  readonly report: () => string;
  /** The details of a Service ("namespace/name") as JSON, or "null". */
  readonly service: (name: string) => string;
}

/** What the page's server serves, and on which port. */
export interface PageServerOptions {
  readonly files: PageFiles;
  readonly source: ReportSource;
  readonly clock: Clock;
  /** The TCP port on the loopback address. 0 picks a free port. */
  readonly port: number;
  /** The demo cluster whose nodes the page may turn off. Without one, the page is read-only. */
  readonly playground?: Playground;
}

/** The running HTTP server of the page. */
export interface PageServer extends HttpServer {
  /** The URL of the page. It contains the key, so don't log it. */
  readonly url: string;
}

const HOST = "127.0.0.1";
/**
 * Matches the Host headers that name this machine. Any port is accepted, because the user may
 * forward the page to another port.
 */
const LOCAL_HOST_HEADER = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/;
/**
 * Longest time that a request waits for a new report (milliseconds). The response is the page's
 * heartbeat, so this must stay well below the 7 seconds after which the page counts as offline.
 */
const LONG_POLL_MS = 2_000;
const PAGE = `<!doctype html>
<html lang="en">
  <meta charset="utf-8">
  <meta name="viewport" content="width=device-width">
  <title>Herald</title>
  <link rel="stylesheet" href="page.css">
  <link rel="icon" href="data:,">
  <div id="page"></div>
  <script src="page.js"></script>
</html>`;
const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; " +
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "cache-control": "no-store",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "no-referrer",
} as const;

/**
 * Starts the page's HTTP server on the loopback address, with a new random access key.
 *
 * @throws Error with a sentence when the port can't be used
 */
export async function startPageServer(options: PageServerOptions): Promise<PageServer> {
  const { files, source, port, playground } = options;
  const key = randomBytes(24).toString("base64url");
  const guarded = (route: RouteHandler): RouteHandler => onlyLocal(withKey(key, route));
  const service: RouteHandler = (request) =>
    ok("application/json", source.service(parameterOf(request, "name")));
  const routes = new Map([
    ["/", onlyLocal(() => ok("text/html", PAGE))],
    ["/page.js", onlyLocal(() => ok("text/javascript", files.script))],
    ["/page.css", onlyLocal(() => ok("text/css", files.style))],
    ["/report", guarded(reportRoute(options))],
    ["/service", guarded(service)],
  ]);
  const actions = new Map<string, RouteHandler>();
  if (playground !== undefined) {
    const state: RouteHandler = () => ok("application/json", JSON.stringify(playground.state()));
    routes.set("/playground", guarded(state));
    for (const [path, method] of [
      ["/unplug", "unplug"],
      ["/plug-in", "plugIn"],
    ] as const) {
      const act: RouteHandler = async (request) => {
        await playground[method](parameterOf(request, "node"));
        return state(request);
      };
      actions.set(path, guarded(act));
    }
  }
  const server = await listen({
    purpose: "the page",
    host: HOST,
    port,
    service: new HttpService({ answer: routerOf(routes, actions) }),
  });
  return { ...server, url: `http://${HOST}:${server.port}/#${key}` };
}

/**
 * Serves the report with long polling: a page that already has the current report gets its response
 * when there is a new report, or after LONG_POLL_MS.
 */
function reportRoute({ source, clock }: PageServerOptions): RouteHandler {
  const currentEtag = (): string => `"${source.version()}"`;
  let latest = { etag: "", body: "" };
  return async ({ headers }) => {
    await source.catchUp();
    const known = headers["if-none-match"];
    if (known === currentEtag()) {
      const timeout = new AbortController();
      const timer = clock.after(LONG_POLL_MS, () => timeout.abort());
      await source.nextChange(timeout.signal);
      timer.cancel();
    }
    const etag = currentEtag();
    if (known === etag) return { ...textResponse(304, ""), headers: HEADERS };
    if (latest.etag !== etag) latest = { etag, body: source.report() };
    return { ...ok("application/json", latest.body), headers: { ...HEADERS, etag } };
  };
}

function parameterOf({ url = "" }: IncomingMessage, name: string): string {
  return new URL(url, `http://${HOST}`).searchParams.get(name) ?? "";
}

function ok(type: string, body: string): HttpResponse {
  return { code: 200, type: `${type}; charset=utf-8`, body, headers: HEADERS };
}

/**
 * Refuses requests whose Host header doesn't name this machine. That prevents DNS rebinding, in
 * which another site points its own name at this machine.
 */
function onlyLocal(route: RouteHandler): RouteHandler {
  return (request) =>
    LOCAL_HOST_HEADER.test(request.headers.host ?? "")
      ? route(request)
      : textResponse(403, `This page is only served as ${HOST} or localhost.\n`);
}

function withKey(key: string, route: RouteHandler): RouteHandler {
  return (request) =>
    isEqual(request.headers.authorization ?? "", `Bearer ${key}`)
      ? route(request)
      : textResponse(401, "Open the full address from your terminal, with the part after the #.\n");
}

function isEqual(given: string, expected: string): boolean {
  const a = Buffer.from(given);
  const b = Buffer.from(expected);
  return a.length === b.length && timingSafeEqual(a, b);
}
