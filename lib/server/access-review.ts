/**
 * Authenticates and authorizes requests for a path with Kubernetes RBAC, as kube-rbac-proxy does.
 * The API server says who the user is (TokenReview) and what the user may do (SubjectAccessReview
 * on a nonResourceURL). Only hashes of tokens are kept.
 */
import { hash } from "node:crypto";
import { dropOldest } from "../drop-oldest.ts";
import { messageOf } from "../error-message.ts";
import { isForbidden, type KubeClient } from "../kube/client.ts";
import { subjectAccessReviews, tokenReviews } from "../kube/objects.ts";
import { type Clock, sleep } from "../runtime/clock.ts";

/** Whether a request is allowed, and if not, the message for the client. */
export type Access =
  | { readonly kind: "allowed" }
  /** 401: the API server doesn't know the user. */
  | { readonly kind: "unknown"; readonly message: string }
  /** 403: a known user that isn't allowed. */
  | { readonly kind: "forbidden"; readonly message: string }
  /** 503: the API server didn't respond. */
  | { readonly kind: "unavailable"; readonly message: string };

/**
 * An allowed token is reviewed again after this time. A revoked token keeps working for this long.
 * With less than the scrape interval, each scrape causes a review.
 */
const CACHE_TTL_MS = 60_000;
/**
 * How long a token stays allowed during an API server outage, when metrics matter most. A longer
 * time also extends the access of a token that was revoked just before.
 */
const OUTAGE_GRACE_MS = 600_000;
/**
 * Size of the cache of allowed tokens. The oldest is evicted first. It must exceed the number of
 * scrapers, because an evicted token is refused during an API server outage.
 */
const MAX_CACHED_TOKENS = 256;
/**
 * Maximum number of concurrent reviews of new tokens. A speaker's API client sends at most 6
 * requests at once, and most of those must stay free for its real work.
 */
const MAX_REVIEWS_IN_FLIGHT = 2;
/**
 * Timeout of a review. It's shorter than the usual scrape timeout of 10 s, so that Prometheus still
 * gets a response.
 */
const REVIEW_TIMEOUT_MS = 5_000;

/** The path that an `AccessReview` protects, and the client that it asks. */
export interface AccessReviewOptions {
  readonly client: Pick<KubeClient, "create">;
  readonly clock: Clock;
  /** The nonResourceURL for which a user needs permission, such as "/metrics". */
  readonly path: string;
}

/**
 * Decides whether a bearer token may read one path. It asks the API server, and caches the tokens
 * that are allowed.
 */
export class AccessReview {
  readonly #options: AccessReviewOptions;
  /** When each token was last allowed, by its hash. */
  readonly #allowed = new Map<string, number>();
  #reviewsInFlight = 0;

  constructor(options: AccessReviewOptions) {
    this.#options = options;
  }

  /** Checks a request's Authorization header, which may be missing. Never rejects. */
  async check(authorization: string | undefined): Promise<Access> {
    const { clock } = this.#options;
    const token = /^bearer +(\S+) *$/i.exec(authorization ?? "")?.[1];
    if (token === undefined) {
      return {
        kind: "unknown",
        message:
          "A token is required. " +
          "Send a ServiceAccount token in the header 'Authorization: Bearer TOKEN'.",
      };
    }
    const key = hash("sha256", token, "base64");
    const allowedAt = this.#allowed.get(key);
    const wasAllowedWithin = (ms: number): boolean =>
      allowedAt !== undefined && clock.now() - allowedAt < ms;
    if (wasAllowedWithin(CACHE_TTL_MS)) return { kind: "allowed" };
    // A flood of made-up tokens must not keep out a token that was allowed before.
    const isInGrace = wasAllowedWithin(OUTAGE_GRACE_MS);
    if (this.#reviewsInFlight >= MAX_REVIEWS_IN_FLIGHT && !isInGrace) {
      return { kind: "unavailable", message: "Too many token reviews are pending. Try again." };
    }
    const access = await this.#askWithTimeout(token);
    if (access.kind === "unavailable") return isInGrace ? { kind: "allowed" } : access;
    this.#allowed.delete(key);
    if (access.kind === "allowed") this.#allowed.set(key, clock.now());
    dropOldest(this.#allowed, MAX_CACHED_TOKENS);
    return access;
  }

  async #askWithTimeout(token: string): Promise<Access> {
    const { clock, path } = this.#options;
    this.#reviewsInFlight += 1;
    const answer = this.#askApiServer(token)
      .catch((error: unknown): Access => ({
        kind: "unavailable",
        message: this.#describeFailure(error),
      }))
      .finally(() => {
        this.#reviewsInFlight -= 1;
      });
    const waiting = new AbortController();
    const timedOut: Access = {
      kind: "unavailable",
      message: `The access review for ${path} timed out after ${REVIEW_TIMEOUT_MS / 1000} s.`,
    };
    const access = await Promise.race([
      answer,
      sleep(clock, REVIEW_TIMEOUT_MS, waiting.signal).then(() => timedOut),
    ]);
    waiting.abort();
    return access;
  }

  async #askApiServer(token: string): Promise<Access> {
    const { client, path } = this.#options;
    const { status: identity } = await client.create(tokenReviews, {
      metadata: { name: "" },
      spec: { token },
    });
    const { username, ...rest } = identity?.user ?? {};
    if (identity?.authenticated !== true || username === undefined) {
      return {
        kind: "unknown",
        message: "The API server rejected this token. It may have expired.",
      };
    }
    const { status } = await client.create(subjectAccessReviews, {
      metadata: { name: "" },
      spec: { user: username, ...rest, nonResourceAttributes: { path, verb: "get" } },
    });
    if (status?.allowed === true) return { kind: "allowed" };
    return {
      kind: "forbidden",
      message:
        `${username} has no RBAC permission to read ${path}. ` +
        `Bind it to a ClusterRole with the verb "get" on the nonResourceURL "${path}".`,
    };
  }

  #describeFailure(error: unknown): string {
    const reason = messageOf(error);
    if (isForbidden(error)) {
      return (
        "Herald requires RBAC permission to create tokenreviews and subjectaccessreviews: " + reason
      );
    }
    return `The access review for ${this.#options.path} failed: ${reason}`;
  }
}
