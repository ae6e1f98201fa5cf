/**
 * Clients that use Services continuously during a test on kind, and record failed connections and
 * which nodes answer ARP.
 */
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

/** The VIP and the leader of each Service, by the Service's name. */
export type Leaders = ReadonlyMap<string, Leadership>;

/** Timeout for starting pods on a busy machine. */
export const BUDGET = { timeoutMs: 180_000 } as const;

/**
 * Waits until the speaker on each of these nodes (by default, all) counts as many live members as
 * there are other nodes in the list.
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

/**
 * What the client of one Service saw: its connections and UDP requests, and the replies to its ARP
 * requests.
 */
export interface ClientResults {
  readonly name: string;
  readonly attempts: TrafficResults;
  readonly answers: AnswersSeen;
  /**
   * The nodes that answered ARP for the VIP, in order. If the VIP didn't move, it's one node. A
   * node that answered only for a moment is left out, because two nodes answer during a handover.
   */
  readonly answeringNodes: readonly string[];
}

/**
 * The time for which two nodes may both answer for a VIP, until one receives the other's claim. A
 * node that answers for less than this doesn't count as a leader.
 */
const MAX_OVERLAP_MS = 1000;

interface ServiceClient {
  readonly name: string;
  readonly traffic: Traffic;
  readonly watch: AnswerWatch;
}

/**
 * Runs one client for each Service. Each client continuously sends UDP requests, opens TCP
 * connections, and sends ARP requests for the Service's VIP.
 */
export class Clients {
  readonly #lab: KindLab;
  readonly #clients: readonly ServiceClient[];

  private constructor(lab: KindLab, clients: readonly ServiceClient[]) {
    this.#lab = lab;
    this.#clients = clients;
  }

  /**
   * Starts the clients. Returns when each Service's leader answers ARP, and its connections have
   * worked for a second.
   */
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

  /** Waits until the connections to each Service have worked for a second. */
  async untilSteady(): Promise<void> {
    await Promise.all(this.#clients.map(({ traffic }) => traffic.untilServed(RECOVERY_MS)));
  }

  /**
   * Waits until the connections to each Service have worked for a second, stops the clients, and
   * prints and returns their results.
   *
   * @param what describes what happened, for the printed lines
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
 * The share of new connections that may fail. On a busy machine, kube-proxy loses one in several
 * hundred, even if no VIP moves and all ARP replies arrive within 10 ms.
 */
const LOST_CONNECTIONS = 0.01;

/** Asserts that no more new connections failed than kube-proxy alone loses on a busy machine. */
export function expectConnectionsServed(results: ClientResults): void {
  const { failed, opened } = results.attempts;
  assert.ok(failed.length <= Math.ceil(LOST_CONNECTIONS * opened.length), describeResults(results));
}
