/**
 * The interface to the API server. `transport/http-client.ts` is the real client,
 * `fake/client-fake.ts` the fake for tests. One suite tests both.
 */
import type { KubeObject, ResourceType } from "./objects.ts";

/** Names one object. `namespace` is absent for cluster-scoped kinds. */
export interface ObjectName {
  readonly namespace?: string;
  readonly name: string;
}

/** An error status from the API server, or a request without a response. */
export class KubeError extends Error {
  override readonly name = "KubeError";
  /** HTTP status; 0 when there was no response. */
  readonly code: number;
  /**
   * `reason` of the Status object, such as "Conflict". With code 0, it's one of these:
   *
   * - "Unreachable": the connection was refused or lost.
   * - "Timeout": no response came in time.
   * - "Replaced": the client has moved to a new connection, where the watch can resume.
   * - "Silent": nothing arrived for so long that the watch may have missed anything.
   */
  readonly reason: string;
  /** The wait that the server asks for, in the Retry-After header or in its Status object. */
  readonly retryAfterSeconds: number | undefined;
  /** Whether the Retry-After header has asked for that wait. */
  readonly hasRetryAfterHeader: boolean;

  constructor(options: {
    code: number;
    reason: string;
    message: string;
    retryAfterSeconds?: number | undefined;
    hasRetryAfterHeader?: boolean;
    /** The error that this one replaces. */
    cause?: unknown;
  }) {
    super(options.message, options);
    this.code = options.code;
    this.reason = options.reason;
    this.retryAfterSeconds = options.retryAfterSeconds;
    this.hasRetryAfterHeader = options.hasRetryAfterHeader ?? false;
  }
}

function hasCode(error: unknown, code: number): boolean {
  return error instanceof KubeError && error.code === code;
}

/** Whether a request got no response. A write may then have taken effect, or not. */
export function isUnanswered(error: unknown): boolean {
  return hasCode(error, 0);
}

/** Whether the error is a 401: the API server doesn't accept the credentials. */
export function isUnauthorized(error: unknown): boolean {
  return hasCode(error, 401);
}

/** Whether the error is a 403: RBAC or an admission policy denies the request. */
export function isForbidden(error: unknown): boolean {
  return hasCode(error, 403);
}

/** Whether the error is a 404: the object, its namespace, or its kind doesn't exist. */
export function isNotFound(error: unknown): boolean {
  return hasCode(error, 404);
}

/** A handler for a request's `catch` that turns a 404 into undefined, and throws other errors. */
export function undefinedIfNotFound(error: unknown): undefined {
  if (isNotFound(error)) return undefined;
  throw error;
}

/** Whether the error is a 409: the object has changed since it was read, or exists already. */
export function isConflict(error: unknown): boolean {
  return hasCode(error, 409);
}

/** Whether the error is a 410: the API server no longer has the requested resource version. */
export function isExpired(error: unknown): boolean {
  return hasCode(error, 410);
}

/** Whether the error is a 429: the API server is overloaded, and asks the client to slow down. */
export function isThrottled(error: unknown): boolean {
  return hasCode(error, 429);
}

/** Whether the error is a 504: the API server couldn't complete the request in time. */
export function isGatewayTimeout(error: unknown): boolean {
  return hasCode(error, 504);
}

/** Whether the error says that the API server is down, and nothing about the request. */
export function isOutage(error: unknown): boolean {
  return error instanceof KubeError && (error.code === 0 || error.code >= 500);
}

/**
 * During an outage, informers and work queues retry at least this often, so that work resumes
 * within 2 seconds of the API server's return (milliseconds).
 */
export const OUTAGE_RETRY_MS = 1_000;
/**
 * How long 5xx errors count as an outage that will end soon, and are retried quickly
 * (milliseconds). After that, retries back off.
 */
const LONG_OUTAGE_MS = 120_000;

/**
 * Whether to retry a request within `OUTAGE_RETRY_MS`, after it has failed with this error for
 * `lastedMs`. If the API server is unreachable, a retry costs it nothing. But a 5xx error can be
 * permanent, as with a webhook that is gone, or a full etcd, so quick retries end after a while.
 */
export function deservesQuickRetry(error: unknown, lastedMs: number): boolean {
  return isUnanswered(error) || (isOutage(error) && lastedMs < LONG_OUTAGE_MS);
}

/**
 * After a longer outage, informers list again, because etcd may have been restored (milliseconds).
 * A shorter outage usually means that the API server or this process is overloaded, and lists would
 * prolong the overload. An informer also lists again when it sees the API server restart.
 */
export const RELIST_AFTER_MS = 30_000;
/**
 * Longest Retry-After that a client obeys (milliseconds). Without a limit, one response of a proxy
 * could stop the work for hours. With a low one, retries add to an overload.
 */
const MAX_RETRY_AFTER_MS = 10_000;

/**
 * The wait that an overloaded API server asks for, or 0 (milliseconds). With a 5xx, the header only
 * guesses how long an outage lasts.
 */
export function retryAfterMs(error: unknown): number {
  if (!(error instanceof KubeError) || isOutage(error)) return 0;
  return Math.min((error.retryAfterSeconds ?? 0) * 1000, MAX_RETRY_AFTER_MS);
}

/** Which objects a list request returns, and how. */
export interface ListOptions {
  /** Lists only this namespace. If absent, lists all namespaces. */
  readonly namespace?: string | undefined;
  readonly labelSelector?: string | undefined;
  readonly fieldSelector?: string | undefined;
  /** Called for each object as it arrives, so that the parts that it removes don't pile up. */
  readonly transform?: (object: KubeObject) => KubeObject;
  /** Cancels the request, which frees its place among the requests in flight. */
  readonly signal?: AbortSignal;
}

/** Which objects a watch reports, and the resource version after which it starts. */
export interface WatchOptions extends ListOptions {
  readonly resourceVersion: string;
  /** Ends the watch when it's aborted. */
  readonly signal: AbortSignal;
  /** Called when the API server has accepted the watch. */
  readonly onOpen?: () => void;
}

/** One event of a watch. A bookmark has no object, and only advances the resource version. */
export type WatchEvent<T> =
  | { readonly type: "ADDED" | "MODIFIED" | "DELETED"; readonly object: T }
  | { readonly type: "BOOKMARK"; readonly resourceVersion: string | undefined };

/** How the API server should apply a patch. */
export interface PatchOptions {
  readonly subresource?: "status";
  /**
   * JSON merge patch (RFC 7386, the default), strategic merge patch, server-side apply, or JSON
   * patch (RFC 6902), whose failed test rejects with code 422.
   */
  readonly type?: "merge" | "strategic" | "apply" | "json";
  /** The API server validates and admits the change, but doesn't store it. */
  readonly dryRun?: boolean;
  readonly fieldManager?: string;
  /** Server-side apply only: take ownership of conflicting fields. */
  readonly force?: boolean;
  /**
   * Overrides the client's timeout (milliseconds). A change that times out can still take
   * effect.
   */
  readonly timeoutMs?: number;
}

/** A client of the Kubernetes API. A call that fails always rejects with a KubeError. */
export interface KubeClient {
  get<T extends KubeObject>(
    type: ResourceType<T>,
    name: ObjectName,
    options?: Pick<PatchOptions, "subresource">,
  ): Promise<T>;
  list<T extends KubeObject>(
    type: ResourceType<T>,
    options?: ListOptions,
  ): Promise<{ items: T[]; resourceVersion: string }>;
  /**
   * Yields the changes of objects, until the server closes the watch or the signal is aborted.
   * Throws KubeError 410 if the resource version is too old.
   */
  watch<T extends KubeObject>(
    type: ResourceType<T>,
    options: WatchOptions,
  ): AsyncIterable<WatchEvent<T>>;
  create<T extends KubeObject>(type: ResourceType<T>, object: T): Promise<T>;
  /**
   * Changes an object, and returns its new version. With a `metadata.resourceVersion` in the patch,
   * the call rejects with code 409 if the object has another version.
   */
  patch<T extends KubeObject>(
    type: ResourceType<T>,
    name: ObjectName,
    patch: object,
    options?: PatchOptions,
  ): Promise<T>;
  delete<T extends KubeObject>(type: ResourceType<T>, name: ObjectName): Promise<void>;
  /**
   * Resolves when the API server answers a ping in time. Requires no RBAC permission, and doesn't
   * queue behind other calls.
   */
  probe(timeoutMs: number): Promise<void>;
  /**
   * Pings the API server now. Unless it answers at once, calls and watches move to a new
   * connection. Call this when the API server's node may have died.
   */
  checkConnection(): void;
}
