/** The requests of the load balancer's programs, from the API server's audit log. */
import { createReadStream, existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";

/** A request to the API server. */
export interface Request {
  /** The name of the service account. */
  readonly account: string;
  /** The program that the User-Agent names, for example "herald-speaker". */
  readonly agent: string;
  /** For example "patch". */
  readonly verb: string;
  /** For example "services/status". */
  readonly resource: string;
  /** The name of the object, if the request is for one. */
  readonly name: string;
  /** The HTTP status. */
  readonly code: number;
  /** When the response was sent, in milliseconds since the epoch. */
  readonly at: number;
}

interface AuditEvent {
  readonly auditID: string;
  readonly requestURI: string;
  readonly stage: string;
  readonly stageTimestamp: string;
  readonly verb: string;
  readonly userAgent?: string;
  /** A request that failed authentication, as during a stall, has no username. */
  readonly user: { readonly username?: string };
  readonly objectRef?: Readonly<Partial<Record<"resource" | "subresource" | "name", string>>>;
  readonly responseStatus?: { readonly code?: number };
}

/** How long the API server keeps a watch that has no timeout, on average. */
const DEFAULT_WATCH_SECONDS = 2_700;

const POLICY = {
  apiVersion: "audit.k8s.io/v1",
  kind: "Policy",
  omitStages: ["RequestReceived"],
};

/** Configures the API server's audit log, and reads the requests from it. */
export class AuditLog {
  /** The flags with which the API server writes this log. */
  readonly apiServerArgs: readonly string[];
  readonly #path: string;
  /** The timeouts of the open watches (milliseconds), by their audit ID. */
  readonly #watches = new Map<string, number>();
  #requests: Request[] = [];
  #bytesRead = 0;

  /**
   * Writes the audit policy to the directory, where the log goes too.
   *
   * @param userGroups the groups whose requests are logged. If it's empty, all requests are.
   */
  constructor(folder: string, userGroups: readonly string[] = ["system:serviceaccounts"]) {
    const policy = join(folder, "audit-policy.json");
    writeFileSync(
      policy,
      JSON.stringify({ ...POLICY, rules: [{ level: "Metadata", userGroups }] }),
    );
    this.#path = join(folder, "audit.jsonl");
    this.apiServerArgs = [
      `--audit-policy-file=${policy}`,
      `--audit-log-path=${this.#path}`,
      "--audit-log-maxsize=10000",
    ];
  }

  /** Deletes the log, and forgets its requests. Call it only while no API server runs. */
  clear(): void {
    rmSync(this.#path, { force: true });
    this.#requests = [];
    this.#watches.clear();
    this.#bytesRead = 0;
  }

  /** The requests from this time on (milliseconds since the epoch). Calls must not overlap. */
  async since(time: number): Promise<Request[]> {
    if (!existsSync(this.#path)) return [];
    const added = await text(createReadStream(this.#path, { start: this.#bytesRead }));
    const wholeLines = added.split("\n").slice(0, -1);
    for (const line of wholeLines) {
      this.#bytesRead += Buffer.byteLength(line) + 1;
      const event = JSON.parse(line) as AuditEvent;
      const isEndOfWatch = event.verb === "watch" && event.stage === "ResponseComplete";
      if (!isEndOfWatch) this.#requests.push(requestOf(event));
      if (isEndOfWatch) this.#watches.delete(event.auditID);
      else if (event.verb === "watch") this.#watches.set(event.auditID, timeoutMsOf(event));
    }
    return this.#requests.filter(({ at }) => at >= time);
  }

  /** The timeout of each watch that was open at the last call of `since`. */
  watchTimeoutsMs(): number[] {
    return [...this.#watches.values()];
  }
}

function timeoutMsOf({ requestURI }: AuditEvent): number {
  return Number(/[?&]timeoutSeconds=(\d+)/.exec(requestURI)?.[1] ?? DEFAULT_WATCH_SECONDS) * 1000;
}

function requestOf(event: AuditEvent): Request {
  const { user, userAgent = "", verb, objectRef, responseStatus, stageTimestamp } = event;
  const { resource = "other", subresource, name = "" } = objectRef ?? {};
  return {
    account: user.username?.split(":").at(-1) ?? "",
    agent: userAgent.split("/")[0] ?? "",
    verb,
    resource: subresource === undefined ? resource : `${resource}/${subresource}`,
    name,
    code: responseStatus?.code ?? 0,
    at: Date.parse(stageTimestamp),
  };
}

/** Whether the request changes an object. Leases don't count, because their renewal never ends. */
export function isWrite({ verb, resource }: Request): boolean {
  return !["get", "list", "watch"].includes(verb) && resource !== "leases";
}

/** The most frequent kinds of requests, such as "1000 patch services/status, 3 list pods". */
export function summarize(requests: readonly Request[]): string {
  const kinds = Map.groupBy(requests, ({ verb, resource, code }) =>
    code < 400 ? `${verb} ${resource}` : `${verb} ${resource} (${code})`,
  );
  return [...kinds]
    .toSorted(([, a], [, b]) => b.length - a.length)
    .slice(0, 5)
    .map(([kind, { length }]) => `${length} ${kind}`)
    .join(", ");
}
