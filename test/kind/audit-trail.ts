/**
 * Extracts Herald's requests from the API servers' audit logs, and saves them as an audit trail.
 * After the tests on kind, test/rights-of-run.test.ts compares the trails with the chart's RBAC
 * rules.
 */
import { createReadStream, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CHECKOUT } from "../../lab/programs.ts";

/**
 * The directory of the audit trails. Each group of tests writes one file `NAME.jsonl`, with one
 * request per line. `make test-e2e` empties the directory when it starts.
 */
export const TRAIL_FOLDER = join(CHECKOUT, "test-results/audit");

/**
 * A request that one of Herald's ServiceAccounts sent to the API server. It has either a
 * `resource`, or the `url` of a non-resource endpoint such as `/version`.
 */
export interface AuditedRequest {
  /** Name of the ServiceAccount, in Herald's namespace. */
  readonly user: string;
  readonly verb: string;
  /** The resource's API group. It's empty for the core group. */
  readonly group?: string;
  readonly resource?: string;
  readonly subresource?: string;
  readonly namespace?: string;
  readonly name?: string;
  readonly url?: string;
  /** HTTP status of the answer. */
  readonly code: number;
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
 * Returns Herald's requests in an audit log, without duplicates.
 *
 * @param log the lines of the audit log, each with one event as JSON
 * @param since the start of the chart's installation, in Unix milliseconds
 */
export async function auditedRequests(
  log: Iterable<string> | AsyncIterable<string>,
  since: number,
): Promise<AuditedRequest[]> {
  const prefix = `system:serviceaccount:${HERALD_NAMESPACE}:`;
  const found = new Map<string, AuditedRequest>();
  for await (const line of log) {
    // Parsing takes time, and most lines are about other users, so skip those first.
    if (!line.includes(prefix)) continue;
    const event = JSON.parse(line) as AuditEvent;
    // MetalLB's ServiceAccounts can be in the same namespace.
    if (!event.user.username.startsWith(`${prefix}herald-`)) continue;
    // Denied dry runs are expected: the controller sends one to check that its admission policy
    // refuses it.
    if (event.requestURI.includes("dryRun=")) continue;
    if (Date.parse(event.requestReceivedTimestamp) < since) continue;
    const request = requestOf(event, event.user.username.slice(prefix.length));
    found.set(JSON.stringify(request), request);
  }
  return [...found.values()];
}

/**
 * Writes Herald's requests in the audit logs of all API servers to the audit trail with this name.
 * An existing trail with that name is replaced.
 */
export async function writeTrail(
  name: string,
  auditLogs: readonly string[],
  since: number,
): Promise<void> {
  const requests = await auditedRequests(linesOf(auditLogs), since);
  mkdirSync(TRAIL_FOLDER, { recursive: true });
  writeFileSync(
    join(TRAIL_FOLDER, `${name}.jsonl`),
    requests.map((request) => `${JSON.stringify(request)}\n`).join(""),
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
