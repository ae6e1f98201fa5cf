/**
 * CPU time of single steps of the leader election, on one of 1,000 nodes with 10,000
 * addresses. While a step runs, the packet thread answers no ARP request. The messages of the other
 * speakers are real ones.
 */
import "../speaker/linux/no-turbofan.ts";
import type { AddressRow } from "../lib/placement/address-table.ts";
import { seededRandom } from "../lib/runtime/random.ts";
import type { ElectionInput, ElectionOutput } from "../speaker/election/election-protocol.ts";
import { Election } from "../speaker/election/election.ts";
import { Envelopes } from "../speaker/election/messages/envelope.ts";
import type { Body, MemberRecord, PeerInterface } from "../speaker/election/messages/message.ts";
import { PROFILES } from "../speaker/election/timing.ts";
import { printFigure } from "./figure.ts";
import { numberOption } from "./options.ts";

const NODES = numberOption("nodes", 1000);
const ADDRESSES = numberOption("addresses", 10_000);
const BOOT = 1_700_000_000_000;
const INTERVAL_MS = PROFILES.default.probeIntervalMs;
/** Steps of a cold start before the lists of the others arrive. */
const COLD_STEPS = 500;
const GOAL = "< 20 ms";
const GOSSIP: Body = { kind: "gossip", wantsReply: false };

const nodes = Array.from({ length: NODES }, (_, index) => `node-${String(index).padStart(4, "0")}`);
const [own = ""] = nodes;
const ipOf = (index: number): string => `10.1.${index >> 8}.${index & 255}`;
const addressOf = (index: number): string =>
  `10.${2 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`;
const indexOfIp = new Map(nodes.map((_, index) => [ipOf(index), index]));
const hexByte = (value: number): string => value.toString(16).padStart(2, "0");
const interfaceOf = (index: number): PeerInterface => ({
  name: "eth0",
  mac: `02:00:00:00:${hexByte(index >> 8)}:${hexByte(index & 255)}`,
  addresses: [`${ipOf(index)}/8`],
  hasIpv6: false,
  isSecondary: false,
});

/** The measured node, with scripted peers and a virtual clock. */
class Scene {
  readonly #election = new Election(
    { node: own, bootUnixMs: BOOT, keys: [], profile: PROFILES.default, failback: "sticky" },
    seededRandom(1),
    (now) => BOOT + now,
  );
  readonly #envelopes = new Envelopes([], seededRandom(2));
  readonly #dead = new Set<number>();
  /** The version of each speaker's list. */
  readonly #published = new Map<number, number>();
  /** Answers to the last probes, and who sends them. */
  readonly #acks: [index: number, ack: Body][] = [];
  readonly led = new Set<string>();
  #now = 0;
  #longestMs = 0;
  #totalMs = 0;

  /** One step. */
  give(input: ElectionInput): void {
    const before = process.cpuUsage();
    const outputs = this.#election.handle(input, this.#now);
    const { user, system } = process.cpuUsage(before);
    const tookMs = (user + system) / 1000;
    this.#longestMs = Math.max(this.#longestMs, tookMs);
    this.#totalMs += tookMs;
    for (const output of outputs) this.#perform(output);
  }

  #perform(output: ElectionOutput): void {
    if (output.kind === "leads") this.led.add(output.address);
    if (output.kind === "lost") this.led.delete(output.address);
    if (output.kind !== "datagram" || !Buffer.from(output.bytes).includes('"ping"')) return;
    const message = this.#envelopes.open("", output.bytes);
    const index = indexOfIp.get(output.to) ?? 0;
    if (typeof message === "string" || message.body.kind !== "ping") return;
    if (this.#dead.has(index)) return;
    // The digest never matches, so push-pull runs as often as it may.
    const { sequence } = message.body;
    this.#acks.push([index, { kind: "ack", sequence, target: nodes[index] ?? "", digest: 0 }]);
  }

  #recordOf(index: number): MemberRecord {
    const isDown = this.#dead.has(index);
    const version = this.#published.get(index) ?? 0;
    const state = isDown ? "dead" : "alive";
    return { node: nodes[index] ?? "", incarnation: BOOT, state, isDown, version };
  }

  /** A message of another speaker arrives, with records about these nodes. */
  receive(index: number, body: Body, about: readonly number[] = [index]): void {
    const records = about.map((each) => this.#recordOf(each));
    for (const bytes of this.#envelopes.pack({ sender: nodes[index] ?? "", records, body })) {
      this.give({ kind: "datagram", from: ipOf(index), bytes });
    }
  }

  /** Another speaker publishes its claims. */
  publish(index: number, addresses: readonly string[]): void {
    const version = (this.#published.get(index) ?? 0) + 1;
    this.#published.set(index, version);
    const claims = addresses.map((address) => ({ address, state: "leader" as const, term: BOOT }));
    const eth0 = interfaceOf(index);
    const info = {
      isSynced: true,
      hasQuorum: true,
      isStopping: false,
      interfaces: [eth0],
      macs: [eth0.mac],
    };
    const update = { publisher: nodes[index] ?? "", base: 0, version, info, claims, removed: [] };
    this.receive(index, { kind: "update", update });
  }

  /** Its observers report that a node is dead. */
  die(index: number): void {
    this.#dead.add(index);
    for (const other of [1, 2, 3]) this.receive(other, GOSSIP, [index]);
  }

  /**
   * Time passes, and the probed speakers answer. After `steps`, only one step runs in each probe
   * interval, as if this process was slow.
   */
  run(ms: number, steps = Infinity): void {
    const end = this.#now + ms;
    for (let left = steps; this.#now < end; left--) {
      const due = this.#election.nextTimeout() ?? end;
      this.#now = Math.min(end, left > 0 ? Math.max(this.#now, due) : this.#now + INTERVAL_MS);
      this.give({ kind: "timeout" });
      for (const [index, ack] of this.#acks.splice(0)) this.receive(index, ack);
    }
  }

  /** Prints the longest step since the last call. */
  lap(what: string): void {
    printFigure({
      bench: "election-steps",
      case: what,
      metric: "longest step",
      value: Math.round(this.#longestMs * 10) / 10,
      unit: "ms",
      goal: GOAL,
    });
    printFigure({
      bench: "election-steps",
      case: what,
      metric: "all steps",
      value: Math.round(this.#totalMs),
      unit: "ms",
    });
    this.#longestMs = 0;
    this.#totalMs = 0;
  }
}

function rowsWith(names: readonly string[]): AddressRow[] {
  const candidates = names.map((node) => ({ node, score: 0 }));
  return Array.from({ length: ADDRESSES }, (_, index) => ({
    address: addressOf(index),
    group: addressOf(index),
    candidates,
  }));
}

/** The node joins a cluster in which `others` lead everything, or starts together with them. */
function start(others: "lead" | "start"): Scene {
  const scene = new Scene();
  const addresses = [{ address: ipOf(0), prefixLength: 8 }];
  scene.give({
    kind: "interfaces",
    interfaces: [
      {
        index: 2,
        name: "eth0",
        mac: interfaceOf(0).mac,
        usable: true,
        isNodeInterface: true,
        addresses,
      },
    ],
  });
  scene.give({
    kind: "peers",
    peers: nodes.slice(1).map((node, index) => ({ node, address: ipOf(index + 1) })),
  });
  scene.lap(`${others}: the other nodes are known`);
  scene.receive(1, GOSSIP, [...nodes.keys()].slice(1));
  scene.lap(`${others}: a push-pull lists them all`);
  for (const row of rowsWith(nodes)) scene.give({ kind: "row", row });
  scene.give({ kind: "synced", isSynced: true });
  scene.give({ kind: "ready" });
  scene.lap(`${others}: the table arrives`);
  const share = Math.ceil(ADDRESSES / (NODES - 1));
  const publish = (count: number): void => {
    for (let index = 1; index < NODES; index++) {
      const first = (index - 1) * share;
      const claimed = Array.from({ length: count }, (_, at) => addressOf(first + at));
      scene.publish(index, claimed);
    }
  };
  publish(others === "start" ? 0 : share);
  if (others === "start") {
    // This node has begun to take addresses when it learns that the others did too.
    scene.run(1500, COLD_STEPS);
    publish(share);
  }
  scene.lap(`${others}: each of them publishes its list`);
  scene.run(5000);
  scene.lap(`${others}: the first 5 s`);
  return scene;
}

const scene = start("lead");
scene.run(10_000);
scene.lap("10 s in which nothing happens");
for (const row of rowsWith([...nodes, "node-new"])) scene.give({ kind: "row", row });
scene.run(1000);
scene.lap("each address gets another candidate");
scene.die(7);
scene.run(3000);
scene.lap("a node dies");
scene.die(8);
// The scripted peers take nothing, so this node's turn comes, after up to 20 s.
scene.run(25_000);
scene.lap("another node dies");
start("start");
if (scene.led.size === 0) {
  throw new Error("the node leads nothing, so the steps didn't do their work");
}
