/**
 * Authenticated HTTP requests to the API server, as a rule over one HTTP/2 connection.
 * docs/contributing/decisions/0005-own-thin-api-client.md has the reasons.
 */
import http from "node:http";
import type { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { pageUrl } from "../../documentation.ts";
import { messageOf } from "../../error-message.ts";
import type { Clock } from "../../runtime/clock.ts";
import type { Logger } from "../../runtime/log.ts";
import { stallTolerantTimer } from "../../runtime/stall-tolerant-timer.ts";
import { shorten } from "../../shorten.ts";
import { isOutage, isUnauthorized, KubeError } from "../client.ts";
import { ConnectionManager } from "./connection-manager.ts";
import {
  type ConnectionRequest,
  type ConnectionResponse,
  RefusedStream,
  StaleConnection,
} from "./connection.ts";
import { dial } from "./dial.ts";
import { loadCredentials, type DialTarget } from "./target.ts";

/**
 * Credentials are read again after this time (milliseconds): Kubernetes renews the token of a
 * service account every hour.
 */
const CREDENTIALS_MS = 60_000;
/**
 * The longest response, and the longest event of a watch, in characters. etcd takes objects of 1.5
 * MiB, and JSON writes characters such as "<" as six bytes, so that one object has up to 9 MiB.
 */
export const MAX_RESPONSE_LENGTH = 16 * 1024 * 1024;
/**
 * The maximum number of HTTP/2 connections. More than one is opened only if the server's limit of
 * streams is reached. When all are full, further requests queue.
 */
const MAX_CONNECTIONS = 16;

/** A request to the API server with its timeout. */
export interface HttpRequest extends ConnectionRequest {
  /**
   * Timeout for the whole response, or for the beginning of a stream. Stalls of this process
   * extend it.
   */
  readonly timeoutMs: number;
}

/** A response of the API server whose body can be read as a stream. */
export interface HttpResponse extends ConnectionResponse {
  /**
   * Why the response has ended, if the client itself gave up the connection. Otherwise
   * undefined.
   *
   * @param options has the `cause`, if reading the response has failed
   */
  interruption(options?: ErrorOptions): KubeError | undefined;
}

/** The server and credentials of an `HttpTransport`, and how it monitors its connections. */
export interface HttpTransportOptions {
  /** The server's address and the credentials: `loadKubeConfig()`. */
  readonly kubeConfig: KubeConfig;
  /** Called when the server has refused the present credentials, before they are read again. */
  readonly onUnauthorized?: (() => void) | undefined;
  /** The User-Agent header, such as "herald-controller/0.1.0". */
  readonly userAgent: string;
  readonly clock: Clock;
  /** The log for messages about an API server that isn't ready. */
  readonly log?: Logger;
  /** Time between two pings while a request or watch is open; 5,000 by default. */
  readonly pingIntervalMs?: number;
}

/**
 * Sends requests to one API server, like Go's `http.Transport`. It adds the credentials, applies
 * timeouts, and picks a connection. Requests reject with a KubeError, also for a status of 300 or
 * more.
 */
export class HttpTransport {
  readonly #options: HttpTransportOptions;
  readonly #managers: ConnectionManager[] = [];
  #loaded: { readonly target: DialTarget; readonly fingerprint: string } | undefined;
  #headers: Readonly<Record<string, string>> = {};
  #loading: Promise<void> | undefined;
  /** When to read the credentials again. Undefined if the next request must read them. */
  #reloadAt: number | undefined;
  #isClosed = false;

  constructor(options: HttpTransportOptions) {
    this.#options = options;
  }

  /** Sends a request, and returns the whole response. */
  text(request: HttpRequest): Promise<string> {
    return this.#send(request, readText);
  }

  /** Sends a request, and returns the response as a stream. */
  stream(request: HttpRequest): Promise<HttpResponse> {
    return this.#send(request, async (response) => response);
  }

  /** Resolves when the server answers a ping, on the present connection or on a new one. */
  async ping(timeoutMs: number): Promise<void> {
    await this.#refreshCredentials();
    await this.#within(timeoutMs, (signal) =>
      repeatIf(StaleConnection, async () => {
        if (this.#manager(0).usable === undefined) await this.#manager(0).untilAlive(signal);
        await this.#manager(0).untilAlive(signal);
      }),
    );
  }

  /** Pings the server on each connection, and replaces those that don't answer at once. */
  checkNow(): void {
    for (const manager of this.#managers) manager.checkNow();
  }

  /** Closes all connections. No request is sent afterwards. */
  close(): void {
    this.#isClosed = true;
    for (const manager of this.#managers) manager.close(new Error("the client is closed"));
  }

  /** The server and its proxy, for messages. Undefined before the first request. */
  get server(): string | undefined {
    const origin = this.#loaded?.target.server.origin;
    // Only the host, because the URL can have a password.
    const proxy = URL.parse(this.#options.kubeConfig.getCurrentCluster()?.proxyUrl ?? "")?.host;
    return origin && proxy ? `${origin} through the proxy ${proxy}` : origin;
  }

  async #send<R>(request: HttpRequest, read: (response: HttpResponse) => Promise<R>): Promise<R> {
    try {
      return await this.#exchange(request, read);
    } catch (error) {
      if (isOutage(error)) {
        for (const manager of this.#managers) manager.usable?.readiness.checkSoon();
      }
      // After a 401, reload the credentials: the token may have been rotated.
      if (!isUnauthorized(error)) throw error;
      this.#reloadAt = undefined;
      return this.#exchange(request, read);
    }
  }

  async #exchange<R>(
    request: HttpRequest,
    read: (response: HttpResponse) => Promise<R>,
  ): Promise<R> {
    await this.#refreshCredentials();
    return this.#within(request.timeoutMs, async (timeout) => {
      const signal =
        request.signal === undefined ? timeout : AbortSignal.any([timeout, request.signal]);
      // Only POST isn't safe to repeat if the server may have seen it.
      const repeatable = request.method === "POST" ? RefusedStream : StaleConnection;
      const response = await repeatIf(repeatable, () => this.#open(request, signal));
      const { code, retryAfter } = response;
      if (code >= 200 && code < 300) return read(response);
      throw statusError({ code, text: await readText(response), retryAfter });
    });
  }

  /** Runs `work` with a timeout, and converts its errors. */
  async #within<R>(timeoutMs: number, work: (timeout: AbortSignal) => Promise<R>): Promise<R> {
    const timeout = new AbortController();
    const timer = stallTolerantTimer(this.#options.clock, timeoutMs, () => timeout.abort());
    try {
      return await work(timeout.signal);
    } catch (error) {
      if (!timeout.signal.aborted) throw toKubeError(error, this.server);
      throw this.#noResponse("Timeout", `no response within ${timeoutMs / 1000} s`, {
        cause: error,
      });
    } finally {
      timer.cancel();
    }
  }

  /** Sends the request on the first connection that has room for another stream. */
  async #open(request: HttpRequest, signal: AbortSignal): Promise<HttpResponse> {
    let index = 0;
    for (;;) {
      signal.throwIfAborted();
      const monitored = this.#manager(index).usable;
      if (monitored === undefined) {
        await this.#manager(index).untilAlive(signal);
      } else if (!monitored.connection.hasRoom && index + 1 < MAX_CONNECTIONS) {
        index += 1;
      } else {
        const { body } = request;
        const length = body === undefined ? {} : { "content-length": `${Buffer.byteLength(body)}` };
        const headers: Record<string, string> = { ...this.#headers, ...request.headers, ...length };
        const response = await monitored.connection.send({ ...request, headers, signal });
        // A late answer to a former token says nothing about the present one.
        if (response.code === 401 && headers["authorization"] === this.#headers["authorization"]) {
          this.#options.onUnauthorized?.();
        }
        const interruption = (options?: ErrorOptions): KubeError | undefined =>
          monitored.end && this.#noResponse(monitored.end, "the connection was replaced", options);
        return { ...response, interruption };
      }
    }
  }

  /**
   * The manager of the connection with this index. It's created at its first use.
   *
   * @throws Error when the client is closed
   */
  #manager(index: number): ConnectionManager {
    const target = this.#loaded?.target;
    if (this.#isClosed || target === undefined) throw new Error("the client is closed");
    const { clock, log, pingIntervalMs = 5_000 } = this.#options;
    this.#managers[index] ??= new ConnectionManager({
      clock,
      log,
      pingIntervalMs,
      headers: () => this.#headers,
      dial: (how) => dial(target, how),
    });
    return this.#managers[index];
  }

  #noResponse(reason: string, why: string, options?: ErrorOptions): KubeError {
    const message = `${describeServer(this.server)}: ${why}`;
    return new KubeError({ code: 0, reason, message, ...options });
  }

  async #refreshCredentials(): Promise<void> {
    if (this.#reloadAt !== undefined && this.#options.clock.now() < this.#reloadAt) return;
    this.#loading ??= this.#loadCredentials().finally(() => (this.#loading = undefined));
    try {
      await this.#loading;
    } catch (error) {
      throw new KubeError({
        code: 0,
        reason: "Unreachable",
        message: `no credentials for the API server: ${describeFailure(error)}`,
        cause: error,
      });
    }
  }

  async #loadCredentials(): Promise<void> {
    const { kubeConfig, userAgent, clock } = this.#options;
    const { headers, fingerprint, createTarget } = await loadCredentials(kubeConfig, userAgent);
    this.#headers = headers;
    if (fingerprint !== this.#loaded?.fingerprint) {
      this.#loaded = { target: createTarget(() => this.#headers), fingerprint };
      const changed = new RefusedStream("the certificates have changed");
      for (const manager of this.#managers.splice(0)) manager.close(changed);
    }
    this.#reloadAt = clock.now() + CREDENTIALS_MS;
  }
}

/** Runs `attempt`, and runs it once more if it fails with an error of the class `repeatable`. */
function repeatIf<R>(repeatable: typeof StaleConnection, attempt: () => Promise<R>): Promise<R> {
  return attempt().catch((error: unknown) => {
    if (error instanceof repeatable) return attempt();
    throw error;
  });
}

/**
 * Reads the whole body as text. It uses events, because an async iterator adds noticeably to the
 * cost of a small request.
 */
function readText({ body }: ConnectionResponse): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = "";
    if (body.destroyed) reject(new Error("the response ended early"));
    body.setEncoding("utf8").on("data", (chunk: string) => {
      text += chunk;
      if (text.length > MAX_RESPONSE_LENGTH) {
        body.destroy(new Error(`the response is longer than ${MAX_RESPONSE_LENGTH} characters`));
      }
    });
    body.on("end", () => resolve(text));
    body.on("error", reject);
    body.on("close", () => reject(new Error("the response ended early")));
  });
}

/**
 * Converts an HTTP response with an error status to a KubeError. `text` is the body: a Status
 * object, or for example a proxy's error page.
 */
export function statusError(response: {
  readonly code: number;
  readonly text: string;
  readonly retryAfter?: string | undefined;
}): KubeError {
  const { code, text, retryAfter } = response;
  let status: { reason?: string; message?: string; details?: { retryAfterSeconds?: number } } = {};
  try {
    const parsed: unknown = JSON.parse(text);
    if (typeof parsed === "object" && parsed !== null) status = parsed;
  } catch {
    status = { message: shorten(text.trim(), 500) };
  }
  const hasRetryAfterHeader = /^\d+$/.test(retryAfter ?? "");
  const reason = status.reason ?? http.STATUS_CODES[code]?.replaceAll(" ", "") ?? "Unknown";
  return new KubeError({
    code,
    reason,
    message: status.message || `HTTP ${code}`,
    retryAfterSeconds: hasRetryAfterHeader ? Number(retryAfter) : status.details?.retryAfterSeconds,
    hasRetryAfterHeader,
  });
}

/** The error for a request that got no response. A KubeError stays as it is. */
export function toKubeError(error: unknown, server: string | undefined): KubeError {
  if (error instanceof KubeError) return error;
  return new KubeError({
    code: 0,
    reason: "Unreachable",
    message: `${describeServer(server)}: ${describeFailure(error)}`,
    cause: error,
  });
}

function describeServer(server: string | undefined): string {
  return server === undefined ? "API server" : `API server ${server}`;
}

/**
 * By OpenSSL's error code, why it refuses a certificate that Go's clients, such as kubectl, may
 * accept. An impostor can cause the same errors, so no text may advise trusting the certificate.
 */
const CERTIFICATE_ERRORS: ReadonlyMap<unknown, string> = new Map([
  [
    "DEPTH_ZERO_SELF_SIGNED_CERT",
    "self-signed certificate. Either the cluster's CA didn't sign it, or it has the same subject " +
      "as that CA, which kubectl accepts but OpenSSL doesn't",
  ],
  [
    "INVALID_PURPOSE",
    "unsuitable certificate purpose. Either it wasn't issued for a server, or it has " +
      "nsCertType=client, which kubectl accepts but OpenSSL doesn't",
  ],
]);

function describeFailure(error: unknown): string {
  // For a host with several addresses Node collects one error per address, without a message.
  if (error instanceof AggregateError && error.message === "") {
    return error.errors.map(describeFailure).join(", ");
  }
  const cause = error instanceof Error && CERTIFICATE_ERRORS.get(Reflect.get(error, "code"));
  if (!cause) return messageOf(error);
  const page = pageUrl("troubleshooting.md#herald-refuses-the-api-servers-certificate");
  return `${cause}. See ${page}`;
}
