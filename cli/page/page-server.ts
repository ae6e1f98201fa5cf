/**
 * Serves the live page on this machine only. The page itself contains no data. To read the report,
 * a request needs a key that only the address in the user's terminal has, because other users of
 * the machine can connect too.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { createServer, type IncomingMessage } from "node:http";
import {
  type HttpResponse,
  type HttpServer,
  listen,
  listenerOf,
  SERVER_LIMITS,
  text,
} from "../../lib/server/http-server.ts";

/** What the browser loads. scripts/build.ts makes it from cli/page/browser/. */
export interface PageFiles {
  readonly script: string;
  readonly style: string;
}

/** The report as the page receives it. */
export interface ReportSource {
  /** Changes with the report. */
  readonly version: () => number;
  /** As JSON. Called only for a new version. */
  readonly report: () => string;
}

export interface PageServer extends HttpServer {
  /** With the key. Don't log it. */
  readonly url: string;
}

const HOST = "127.0.0.1";
const PAGE = `<!doctype html>
<html lang="en">
  <meta charset="utf-8">
  <meta name="viewport" content="width=device-width">
  <title>Herald</title>
  <link rel="stylesheet" href="page.css">
  <link rel="icon" href="data:,">
  <main></main>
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
 * @param port 0 picks a free one.
 * @throws Error with a sentence when the port can't be used
 */
export async function startPageServer(
  { script, style }: PageFiles,
  { version, report }: ReportSource,
  port: number,
): Promise<PageServer> {
  const key = randomBytes(24).toString("base64url");
  const file = (type: string, body: string) => (): HttpResponse => ({
    code: 200,
    type: `${type}; charset=utf-8`,
    body,
    headers: HEADERS,
  });
  let latest = { etag: "", body: "" };
  const data = ({ headers }: IncomingMessage): HttpResponse => {
    if (!isEqual(headers.authorization ?? "", `Bearer ${key}`)) {
      return text(401, "Open the address that 'kubectl herald ui' prints.\n");
    }
    const etag = `"${version()}"`;
    if (headers["if-none-match"] === etag) return { ...text(304, ""), headers: HEADERS };
    if (latest.etag !== etag) latest = { etag, body: report() };
    return {
      code: 200,
      type: "application/json",
      body: latest.body,
      headers: { ...HEADERS, etag },
    };
  };
  const routes = new Map([
    ["/", file("text/html", PAGE)],
    ["/page.js", file("text/javascript", script)],
    ["/page.css", file("text/css", style)],
    ["/report", data],
  ]);
  const server = await listen({
    purpose: "the page",
    host: HOST,
    port,
    server: createServer(SERVER_LIMITS, listenerOf(routes)),
  });
  return { ...server, url: `http://${HOST}:${server.port}/#${key}` };
}

function isEqual(given: string, expected: string): boolean {
  const a = Buffer.from(given);
  const b = Buffer.from(expected);
  return a.length === b.length && timingSafeEqual(a, b);
}
