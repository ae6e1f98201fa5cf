/**
 * Summarizes Herald's requests to the API server. The summary is kept for the comparison with the
 * chart's permissions.
 */
import { createReadStream, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CHECKOUT } from "../../lab/programs.ts";

/**
 * Directory of the trails, one file per group of tests: `NAME.jsonl`, one TrailLine per line.
 * `make test-e2e` empties it when it starts.
 */
export const TRAIL_FOLDER = join(CHECKOUT, "test-results/audit");

const HTTP_FORBIDDEN = 403;

/**
 * A request of one of Herald's ServiceAccounts. Without `resource` it was for a `url` outside of
 * the API's objects.
 */
export interface AuditedRequest {
  /** Name of the ServiceAccount, in Herald's namespace. */
  readonly user: string;
  readonly verb: string;
  /** Empty for the core group. */
  readonly group?: string;
  readonly resource?: string;
  readonly subresource?: string;
  readonly namespace?: string;
  readonly name?: string;
  readonly url?: string;
  /** HTTP status of the answer. */
  readonly code: number;
}

/** A line of a trail: values of the chart, or a request. */
export type TrailLine = { readonly values: Readonly<Record<string, unknown>> } | AuditedRequest;

/**
 * An installation, upgrade, or removal of the chart with these values: its begin and end, in Unix
 * ms.
 */
export interface ReleaseStep {
  readonly from: number;
  readonly to: number;
  readonly values: Readonly<Record<string, unknown>>;
}

/** The fields of an event of audit.k8s.io/v1 that we read. */
interface AuditEvent {
  readonly stage: string;
  readonly requestURI: string;
  readonly verb: string;
  readonly user: { readonly username: string };
  readonly objectRef?: {
    readonly apiGroup?: string;
    readonly resource?: string;
    readonly subresource?: string;
    readonly namespace?: string;
    readonly name?: string;
  };
  readonly responseStatus?: { readonly code?: number };
  readonly requestReceivedTimestamp: string;
}

/**
 * Herald's requests in an audit log since the first of these steps, without duplicates. It omits
 * denied requests during an upgrade, because permissions change then.
 *
 * @param log lines of JSON. Another line is an error.
 */
export async function auditedRequests(
  log: Iterable<string> | AsyncIterable<string>,
  steps: readonly ReleaseStep[],
): Promise<AuditedRequest[]> {
  const prefix = `system:serviceaccount:${HERALD_NAMESPACE}:`;
  const found = new Map<string, AuditedRequest>();
  const [first, ...upgrades] = steps;
  for await (const line of log) {
    // Parsing takes time, and most lines belong to others.
    if (!line.includes(prefix)) continue;
    const event = JSON.parse(line) as AuditEvent;
    // MetalLB can be in the same namespace.
    if (!event.user.username.startsWith(`${prefix}herald-`)) continue;
    // The controller sends a dry run that its admission policy must refuse.
    if (event.requestURI.includes("dryRun=")) continue;
    const request = requestOf(event, event.user.username.slice(prefix.length));
    const at = Date.parse(event.requestReceivedTimestamp);
    if (first === undefined || at < first.from) continue;
    if (
      request.code === HTTP_FORBIDDEN &&
      upgrades.some(({ from, to }) => from <= at && at <= to)
    ) {
      continue;
    }
    found.set(JSON.stringify(request), request);
  }
  return [...found.values()];
}

/** Writes a trail from the logs of all API servers. It replaces one with the same name. */
export async function writeTrail(
  name: string,
  auditLogs: readonly string[],
  steps: readonly ReleaseStep[],
): Promise<void> {
  const requests = await auditedRequests(linesOf(auditLogs), steps);
  mkdirSync(TRAIL_FOLDER, { recursive: true });
  writeFileSync(
    join(TRAIL_FOLDER, `${name}.jsonl`),
    [...steps.map(({ values }) => ({ values })), ...requests]
      .map((line: TrailLine) => `${JSON.stringify(line)}\n`)
      .join(""),
  );
}

async function* linesOf(files: readonly string[]): AsyncIterable<string> {
  for (const file of files) yield* createInterface({ input: createReadStream(file, "utf8") });
}

function requestOf(
  { verb, requestURI, objectRef, responseStatus }: AuditEvent,
  user: string,
): AuditedRequest {
  const code = responseStatus?.code ?? 0;
  if (objectRef?.resource === undefined) {
    return { user, verb, url: requestURI.replace(/\?.*$/, ""), code };
  }
  const { apiGroup: group = "", resource, subresource, namespace, name } = objectRef;
  return {
    user,
    verb,
    group,
    resource,
    ...(subresource === undefined ? {} : { subresource }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(name === undefined ? {} : { name }),
    code,
  };
}
