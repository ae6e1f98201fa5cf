/** Clients that use Services all the time. */
import assert from "node:assert/strict";
import { eventually } from "../../lab/eventually.ts";
import {
  AnswerWatch,
  type AnswersSeen,
  leaderSequenceOf,
} from "../../lab/observers/answer-watch.ts";
import type { Leadership } from "../../lab/observers/leaders.ts";
import { metricOf } from "../../lab/observers/metrics.ts";
import { untilAnswerFrom } from "../../lab/observers/observe.ts";
import {
  FREQUENT_PROBES,
  RECOVERY_MS,
  Traffic,
  type TrafficResults,
} from "../../lab/observers/traffic.ts";
import type { KindLab } from "./kind-lab.ts";

/** The leaders, by name of the Service. */
export type Leaders = ReadonlyMap<string, Leadership>;

/** Timeout for starting pods on a busy machine. */
export const BUDGET = { timeoutMs: 180_000 } as const;

/**
 * Waits until the speakers of these nodes (by default, all) consider exactly the other speakers
 * alive.
 */
export async function expectMembers(
  lab: KindLab,
  nodes: readonly string[] = lab.nodes,
): Promise<void> {
  for (const node of nodes) {
    await eventually(
      async () =>
        assert.equal(
          await metricOf(lab, { node, program: "speaker" }, "herald_members", { state: "alive" }),
          nodes.length - 1,
        ),
      { ...BUDGET, what: `${node} knows ${nodes.length - 1} others` },
    );
  }
}

/** The results of one Service's client. */
export interface ClientResults {
  readonly name: string;
  readonly attempts: TrafficResults;
  readonly answers: AnswersSeen;
  /**
   * Nodes that answered, in order. Nodes that gave way after a moment are left out, because during
   * a handover both answer. If the address didn't move, it's one node.
   */
  readonly answeringNodes: readonly string[];
}

/**
 * Maximum time in which two nodes answer before one receives the other's claim. The simulation
 * proves it (docs/contributing/leadership.md).
 */
const MAX_OVERLAP_MS = 1000;

interface ServiceClient {
  readonly name: string;
  readonly traffic: Traffic;
  readonly watch: AnswerWatch;
}

/**
 * A client per Service. It sends UDP requests, opens TCP connections, and sends ARP requests for
 * the address.
 */
export class Clients {
  readonly #lab: KindLab;
  readonly #clients: readonly ServiceClient[];

  private constructor(lab: KindLab, clients: readonly ServiceClient[]) {
    this.#lab = lab;
    this.#clients = clients;
  }

  /** Resolves when each Service has been answered by its leader for a second. */
  static async start(lab: KindLab, leaders: Leaders): Promise<Clients> {
    const clients = await Promise.all(
      [...leaders].map(async ([name, { address, node }]) => {
        const watch = await AnswerWatch.start(lab, address);
        await untilAnswerFrom(lab, address, node);
        const traffic = await Traffic.served(lab, { ...FREQUENT_PROBES, addresses: [address] });
        return { name, traffic, watch };
      }),
    );
    return new Clients(lab, clients);
  }

  /** Waits for a second in which all Services answer. */
  async untilSteady(): Promise<void> {
    await Promise.all(this.#clients.map(({ traffic }) => traffic.untilServed(RECOVERY_MS)));
  }

  /**
   * Waits until all clients have received answers for a second, stops them, and prints their
   * results.
   *
   * @param what the
   *   failure that happened
   */
  async stop(what: string): Promise<ClientResults[]> {
    await this.untilSteady();
    const nodes = new Map(
      await Promise.all(
        this.#lab.nodes.map(async (node) => [await this.#lab.nodeMac(node), node] as const),
      ),
    );
    const seen = await Promise.all(
      this.#clients.map(async ({ name, traffic, watch }) => {
        const [attempts, answers] = await Promise.all([traffic.stop(), watch.stop()]);
        return {
          name,
          attempts,
          answers,
          answeringNodes: leaderSequenceOf(answers.macChanges, MAX_OVERLAP_MS).map(
            (mac) => nodes.get(mac) ?? mac,
          ),
        };
      }),
    );
    for (const results of seen) console.log(`${what}: ${describeResults(results)}`);
    return seen;
  }
}

function describeResults({ name, attempts, answers, answeringNodes }: ClientResults): string {
  return (
    `${name} by ${answeringNodes.join(" -> ")}; ${String(attempts)}; ` +
    `longest gap between ARP answers: ${Math.round(answers.longestGapMs)} ms (asked every 100 ms)`
  );
}

/**
 * Number of new connections that can fail. On a busy machine, kube-proxy loses one in some hundred,
 * even if no address moves and all ARP answers arrive within 10 ms.
 */
const LOST_CONNECTIONS = 0.01;

/** @throws AssertionError if more new connections failed than would without Herald. */
export function expectConnectionsServed(results: ClientResults): void {
  const { failed, opened } = results.attempts;
  assert.ok(failed.length <= Math.ceil(LOST_CONNECTIONS * opened.length), describeResults(results));
}
