/** Shows in the terminal what a client sees of a failover. `npm start` and `make demo` use it. */
import { styleText } from "node:util";
import { poll } from "../poll.ts";
import { type Attempt, type Client, count } from "./client.ts";

/** The failover is over after this number of seconds without a failed connection. */
const CALM_SECONDS = 3;
/**
 * How long the failover may take. It's well above the 50 seconds after which Kubernetes itself
 * stops using a failed node's pods.
 */
const MAX_SECONDS = 120;
const START = { timeoutMs: 120_000, intervalMs: 50 };
/** The width of a row with one character per connection. */
const ROW_COLUMNS = 41;

/** What `showFailover` needs from the cluster, which is a lab or runs on kind. */
export interface FailoverSetup {
  readonly client: Client;
  /** The name of each node, by its MAC address in lower case. */
  readonly nodes: ReadonlyMap<string, string>;
  /** Takes a node off the network, and returns when that began (Unix milliseconds). */
  readonly unplug: (node: string) => Promise<number>;
}

/** What the client saw of one failover. */
export interface Failover {
  /** The node that lost power. */
  readonly node: string;
  /** When the node lost power (Unix milliseconds). */
  readonly unpluggedAt: number;
  /** All connections since the node lost power. */
  readonly attempts: readonly Attempt[];
}

/**
 * Pulls the plug of the node that the client uses, and prints a row for each second until all
 * connections work again.
 *
 * @throws Error if connections don't work before the failure, or two minutes after it.
 */
export async function showFailover(setup: FailoverSetup): Promise<Failover> {
  const { client, unplug } = setup;
  const node = await poll(() => isCalm(client) && leaderOf(setup), {
    ...START,
    what: "the Service to answer all requests",
  });
  const legend = `${mark("ok")} answered  ${mark("failed")} failed`;
  console.log(`\nEach character is a new connection to the Service:  ${legend}\n`);
  const unpluggedAt = await unplug(node);
  printRow(-1, await attemptsOfSecond(client, unpluggedAt, -1), `${node} announces the VIP`);
  const attempts = await followFailover(setup, node, unpluggedAt);
  return { node, unpluggedAt, attempts };
}

/** Describes in one sentence for how long connections failed, and how many. */
export function resultOf({ node, unpluggedAt, attempts }: Failover): string {
  const last = attempts.findLast(({ result }) => result === "failed");
  if (last === undefined) return `Result: no connection failed after ${node} lost power.`;
  const seconds = ((last.at - unpluggedAt) / 1000).toFixed(1);
  return (
    `Result: the last connection failed ${seconds} s after ${node} lost power ` +
    `(${count(attempts, "failed")} failed).`
  );
}

async function followFailover(
  setup: FailoverSetup,
  node: string,
  unpluggedAt: number,
): Promise<Attempt[]> {
  const notes = new Map([[0, `${node} loses power`]]);
  const watch = setInterval(() => {
    const leader = leaderOf(setup);
    if (leader === undefined || leader === node) return;
    clearInterval(watch);
    const second = Math.floor((Date.now() - unpluggedAt) / 1000);
    notes.set(second, [notes.get(second) ?? [], `${leader} announces the VIP`].flat().join(", "));
  }, 20);
  try {
    const rows: Attempt[][] = [];
    for (let second = 0; second < MAX_SECONDS; second++) {
      const row = await attemptsOfSecond(setup.client, unpluggedAt, second);
      printRow(second, row, notes.get(second));
      rows.push(row);
      const latest = rows.slice(-CALM_SECONDS);
      if (latest.length === CALM_SECONDS && areAllAnswered(latest.flat())) return rows.flat();
    }
    throw new Error(`connections still fail ${MAX_SECONDS} s after ${node} lost power`);
  } finally {
    clearInterval(watch);
  }
}

/** Waits until that second after `origin` is over, and all of its attempts have a result. */
function attemptsOfSecond(client: Client, origin: number, second: number): Promise<Attempt[]> {
  const from = origin + second * 1000;
  const to = from + 1000;
  const finished = (): Attempt[] | false => {
    const attempts = client.attempts(from, to);
    return Date.now() >= to && count(attempts, "pending") === 0 && attempts;
  };
  return poll(finished, { ...START, what: "the client" });
}

/**
 * Whether all requests were answered in the second before the latest one. The attempts of the
 * latest second can still be pending.
 */
function isCalm(client: Client): boolean {
  const now = Date.now();
  const hasHistory = client.attempts(0, now - 2000).length > 0;
  return hasHistory && areAllAnswered(client.attempts(now - 2000, now - 1000));
}

function areAllAnswered(attempts: readonly Attempt[]): boolean {
  return attempts.length > 0 && count(attempts, "ok") === attempts.length;
}

/** The node to which the client sends its packets for the VIP. */
function leaderOf({ client, nodes }: FailoverSetup): string | undefined {
  return nodes.get(client.cachedMac() ?? "");
}

function printRow(second: number, attempts: readonly Attempt[], note = ""): void {
  const marks = attempts.map(({ result }) => mark(result)).join("");
  const padding = " ".repeat(Math.max(0, ROW_COLUMNS - attempts.length));
  console.log(`${String(second).padStart(4)} s  ${marks}${padding} ${note}`.trimEnd());
}

function mark(result: Attempt["result"]): string {
  return result === "ok" ? styleText("green", ".") : styleText("red", "x");
}
