/**
 * An attacker has the speakers' key, and sends changed copies of their messages. The attacker can
 * take any VIP meanwhile, so the scenario runs without checkers, and only checks that the cluster
 * recovers.
 */

import { strict as assert } from "node:assert";
import type { Random } from "../../../speaker/state-machine/machine.ts";
import type { ElectorFactory } from "../cluster.ts";
import { electors } from "../electors.ts";
import { nodeName } from "../events.ts";
import * as faults from "../faults.ts";
import { intercept } from "../intercept.ts";
import { randomInt, pick } from "../random-values.ts";
import { type Scenario, Fixture } from "./fixture.ts";

const NODES = 4;
/** The header of a datagram that contains a whole message, and isn't encrypted. */
const HEADER = Uint8Array.of(0x48, 0, 0, 0, 0, 0, 0, 0, 0, 1);
const NAMES = Array.from({ length: NODES + 1 }, (_, id) => nodeName(id));
const STATES = ["alive", "suspect", "dead", "left", "pending", "leader", "releasing", "conflict"];
const ODD_TEXTS = ["", "x", "__proto__", "ff:ff:ff:ff:ff:ff", "::/0", "0.0.0.0/0", "192.0.2.1"];

/** Changes some fields of a message, mostly to values that its schema accepts. */
function forge(text: string, random: Random, wallMs: number): string {
  const textFor = (value: string): string => {
    if (NAMES.includes(value)) return pick(random, NAMES);
    if (STATES.includes(value)) return pick(random, STATES);
    return pick(random, [...ODD_TEXTS, `${value}/x`]);
  };
  // These include the largest term, version, or incarnation that a speaker accepts.
  const large = [2 ** 47, 2 ** 47 + wallMs, Number.MAX_SAFE_INTEGER];
  const numberFor = (value: number): number =>
    pick(random, [0, value + randomInt(random, 1, 9), ...large]);
  return JSON.stringify(JSON.parse(text), (key, value: unknown) => {
    if (key === "kind" || random.next() > 0.1) return value;
    if (typeof value === "boolean") return !value;
    if (typeof value === "string") return textFor(value);
    if (typeof value === "number") return numberFor(value);
    return Array.isArray(value) ? pick(random, [[], [...value, ...value]]) : value;
  });
}

const forged: Scenario = {
  name: "forged messages with the key end no speaker, and leave every VIP served",
  run(seed, election = electors["election"]) {
    assert.ok(election !== undefined);
    const heard = { updates: new Set<string>(), others: new Set<string>() };
    const elector: ElectorFactory = (...parts) =>
      intercept(election(...parts), (handle, input) => {
        const outputs = handle(input);
        for (const output of outputs) {
          if (output.kind !== "datagram") continue;
          const text = Buffer.from(output.bytes).toString("utf8", HEADER.length);
          const kind = text.includes('"update"') ? "updates" : "others";
          if (text.startsWith("{")) heard[kind].add(text);
        }
        return outputs;
      });
    const fixture = new Fixture({ seed, nodes: NODES, groups: 6, elector, checkers: [] });
    const { cluster } = fixture;
    const { random } = cluster;

    for (let count = 0; count < 1_000; count++) {
      const to = pick(random, cluster.nodes);
      const recent = [...pick(random, Object.values(heard))].slice(-40);
      const wallMs = to.clock.wallMs(to.clock.local(cluster.now));
      const text = forge(pick(random, recent), random, wallMs);
      const bytes = Buffer.concat([HEADER, Buffer.from(text)]);
      to.receive({ kind: "datagram", from: "192.0.2.254", bytes }, cluster.now);
      cluster.resolve(pick(random, fixture.addresses()));
      fixture.run(randomInt(random, 0, 10));
    }
    fixture.expectServed(30_000);
    // A forged list of claims that has the version of a real one stays until its publisher sends
    // the next version. A restart makes the leader do that.
    const leader = fixture.anyLeader();
    faults.restart(cluster, leader, 1_500, "update");
    fixture.expectServed(10_000);
    const settledAt = cluster.now;
    faults.restart(cluster, leader, 1_500, "update");
    fixture.run(10_000);
    fixture.expectNoMoves(settledAt);
    // The forged list of a backup can delay a failover, so the backups restart too.
    for (const { id } of cluster.nodes.filter((node) => node.id !== leader)) {
      faults.restart(cluster, id, 1_500, "update");
      fixture.run(10_000);
    }
    faults.powerOffForGood(cluster, fixture.anyLeader());
    fixture.expectServed(1_400);
  },
};

/** The scenarios with an attacker who has the speakers' key. */
export const forgedScenarios: readonly Scenario[] = [forged];
