/**
 * Compares the leaders in ServiceL2Status with the ARP answers in the network, and checks that they
 * stay the same.
 */
import assert from "node:assert/strict";
import { eventually } from "../eventually.ts";
import { CLIENT, type Lab } from "../lab.ts";
import { pause } from "../poll.ts";
import {
  WITHIN,
  answeringLeader,
  expectAddress,
  expectAnswerFrom,
  l2StatusesOf,
  leaderOf,
  untilAnswerFrom,
} from "./observe.ts";

/** A Service's VIP, and the node that leads it according to the ServiceL2Status. */
export interface Leadership {
  readonly address: string;
  readonly node: string;
  /** Name of the ServiceL2Status. */
  readonly object: string;
}

/** Waits until every Service has its address and exactly one ServiceL2Status. */
async function settledLeaders(
  lab: Lab,
  names: readonly string[],
): Promise<Map<string, Leadership>> {
  const addresses = new Map<string, string>();
  for (const name of names) addresses.set(name, await expectAddress(lab, name));
  return eventually(
    async () => {
      const statuses = (await l2StatusesOf(lab)).filter(
        ({ status }) => status !== undefined && addresses.has(status.serviceName),
      );
      assert.equal(
        statuses.length,
        names.length,
        `${statuses.length} ServiceL2Statuses of ${names.length} Services: ` +
          statuses.map(({ status }) => `${status?.serviceName} ${status?.node}`).join(", "),
      );
      const leaders = new Map(
        statuses.map(({ metadata, status }) => [
          status?.serviceName ?? "",
          {
            address: addresses.get(status?.serviceName ?? "") ?? "",
            node: status?.node ?? "",
            object: metadata.name,
          },
        ]),
      );
      assert.equal(leaders.size, names.length);
      return leaders;
    },
    { ...WITHIN, what: "one ServiceL2Status for each" },
  );
}

/**
 * Waits until, for each of these Services, only the node in its ServiceL2Status answers ARP. Each
 * attempt reads the statuses again, because the leaders can still change.
 *
 * @returns the leaders, by the name of the Service
 */
export async function expectAnswersMatchStatus(
  lab: Lab,
  names: readonly string[],
): Promise<Map<string, Leadership>> {
  return eventually(
    async () => {
      const leaders = await settledLeaders(lab, names);
      await askEach([...leaders.values()], ({ address, node }) =>
        expectAnswerFrom(lab, address, node),
      );
      return leaders;
    },
    { timeoutMs: 120_000, what: "every address is answered by the node that its status names" },
  );
}

/**
 * Calls `ask` for each item, only five at a time, because the client's arping processes share the
 * machine's cores with everything else.
 */
async function askEach<T>(all: readonly T[], ask: (each: T) => Promise<void>): Promise<void> {
  const waiting = [...all];
  const asker = async (): Promise<void> => {
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) await ask(next);
  };
  await Promise.all([asker(), asker(), asker(), asker(), asker()]);
}

/**
 * Waits until a node that isn't in `others` leads the Service, and is the only one that answers ARP
 * for its address. Returns that node.
 */
export async function answererOtherThan(
  lab: Lab,
  name: string,
  address: string,
  others: readonly string[],
): Promise<string> {
  return answeringLeader(lab, name, address, (node) => !others.includes(node));
}

/** How long a leader must stay the same to count as stable. */
const QUIET_MS = 3000;

/**
 * Asserts that for three seconds, this node leads the Service, and no other node answers ARP for
 * its address. The node itself must answer at the start and at the end.
 */
export async function expectLeaderStays(
  lab: Lab,
  {
    name,
    address,
    node,
  }: { readonly name: string; readonly address: string; readonly node: string },
): Promise<void> {
  const mac = await lab.nodeMac(node);
  // Late answers of the previous leader don't count.
  await untilAnswerFrom(lab, address, node);
  const end = performance.now() + QUIET_MS;
  while (performance.now() < end) {
    const macs = await lab.arping(CLIENT, address, { count: 3 });
    const others = macs.filter((each) => each !== mac);
    assert.deepEqual(others, [], `for ${address} of ${node} (${mac}) answered ${macs.join(" ")}`);
    assert.equal(await leaderOf(lab, name), node, `leader of ${name}`);
    await pause(100);
  }
  await untilAnswerFrom(lab, address, node);
}
