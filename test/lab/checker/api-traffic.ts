/**
 * Measures how much Herald asks of the lab's API server, so that a test can check that Herald
 * becomes idle after a fault.
 */
import assert from "node:assert/strict";
import { readFileSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { CONTROL_HOST } from "../../../lab/cluster/hosts.ts";
import { labFolder } from "../../../lab/cluster/state.ts";
import type { Lab } from "../../../lab/lab.ts";
import { QUIET_MS, type RecentApiTraffic } from "./checks.ts";

/** The fields of an entry in the audit log. */
interface AuditEvent {
  readonly userAgent?: string;
  readonly verb: string;
  readonly objectRef?: { readonly resource?: string };
  readonly stageTimestamp: string;
}

/**
 * An nftables table that counts the TLS handshakes with the API server, by the first bytes of a
 * ClientHello. Counting SYNs would also count each retransmission. Programs on the API server's own
 * host, such as kubectl, aren't counted, because they don't connect through eth0.
 */
const COUNTER = `table inet checker {
  counter connections {}
  chain input {
    type filter hook input priority 10;
    iifname eth0 tcp dport 6443 @ih,0,24 0x160301 counter name connections
  }
}`;

/**
 * The flags that make the API server of the lab with this name write the audit log that
 * `ApiTraffic` reads.
 */
export function auditArgs(labName: string): string[] {
  return [
    `--audit-policy-file=${join(import.meta.dirname, "audit-policy.yaml")}`,
    `--audit-log-path=${auditLogOf(labName)}`,
  ];
}

/**
 * Counts Herald's writes in the API server's audit log, and the new connections to the API server
 * with an nftables counter on its host.
 */
export class ApiTraffic {
  readonly #lab: Lab;
  /** The total number of connections at each `read` since `reset`. Times are Unix ms. */
  #totals: { readonly atMs: number; readonly total: number }[] = [];

  private constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** Installs the connection counter. Call it only once for each lab. */
  static async start(lab: Lab): Promise<ApiTraffic> {
    await nft(lab, COUNTER);
    return new ApiTraffic(lab);
  }

  /** Starts a new measurement: empties the audit log, and forgets the earlier connection counts. */
  async reset(): Promise<void> {
    // Truncating the log while it's open is safe, because the API server only appends to it.
    truncateSync(auditLogOf(this.#lab.name));
    this.#totals = [];
    await this.read();
  }

  /**
   * Returns the writes and the new connections of about the last `QUIET_MS`. Returns undefined if
   * less time than that has passed since `reset`.
   */
  async read(): Promise<RecentApiTraffic | undefined> {
    const counter = await nft(this.#lab, "list counter inet checker connections");
    const now = { atMs: Date.now(), total: Number(/packets (\d+)/.exec(counter)?.[1]) };
    assert.ok(Number.isInteger(now.total), counter);
    this.#totals.push(now);

    const start = this.#totals.findLast(({ atMs }) => atMs <= now.atMs - QUIET_MS);
    if (start === undefined) return undefined;
    return { writes: this.#writesSince(now.atMs - QUIET_MS), connections: now.total - start.total };
  }

  #writesSince(sinceMs: number): string[] {
    return readFileSync(auditLogOf(this.#lab.name), "utf8")
      .split("\n")
      .slice(0, -1)
      .filter((line) => line.includes('"userAgent":"herald-'))
      .map((line) => JSON.parse(line) as AuditEvent)
      .filter(({ stageTimestamp }) => Date.parse(stageTimestamp) >= sinceMs)
      .map(({ userAgent, verb, objectRef }) => `${verb} ${objectRef?.resource} by ${userAgent}`);
  }
}

function auditLogOf(labName: string): string {
  return join(labFolder(labName).logs, "audit.jsonl");
}

async function nft(lab: Lab, script: string): Promise<string> {
  const input = `${script}\n`;
  const { code, stdout, stderr } = await lab.exec(CONTROL_HOST, ["nft", "-f", "-"], { input });
  assert.equal(code, 0, stderr);
  return stdout;
}
