/**
 * CPU time of single steps of the leader election, on one of 1,000 nodes with 10,000
 * addresses. While a step runs, the packet thread answers no ARP request. The messages of the other
 * speakers are real ones.
 */
import "../speaker/linux/no-turbofan.ts";
import type { AddressRow } from "../lib/placement/address-table.ts";
import { seededRandom } from "../lib/runtime/random.ts";
import type { PeerInterface } from "../speaker/election/claims/claims-protocol.ts";
import type { ElectionInput, ElectionOutput } from "../speaker/election/election-protocol.ts";
import { Election } from "../speaker/election/election.ts";
import { observedBy, observerRing } from "../speaker/election/failure-detector/observers.ts";
import { PROFILES } from "../speaker/election/failure-detector/profiles.ts";
import { Envelopes } from "../speaker/election/membership/envelope.ts";
import type { Body } from "../speaker/election/membership/message.ts";
import { printFigure } from "./figure.ts";
import { numberOption } from "./options.ts";

const NODES = numberOption("nodes", 1000);
const ADDRESSES = numberOption("addresses", 10_000);
const BOOT = 1_700_000_000_000;
const BEAT_MS = PROFILES.default.beatIntervalMs;
/** Steps of a cold start before the lists of the others arrive. */
const COLD_STEPS = 500;
const GOAL = "< 20 ms";

const nodes = Array.from({ length: NODES }, (_, index) => `node-${String(index).padStart(4, "0")}`);
const [own = ""] = nodes;
const ipOf = (index: number): string => `10.1.${index >> 8}.${index & 255}`;
const addressOf = (index: number): string =>
  `10.${2 + (index >> 16)}.${(index >> 8) & 255}.${index & 255}`;
const hexByte = (value: number): string => value.toString(16).padStart(2, "0");
const stationOf = (index: number): PeerInterface => ({
  name: "eth0",
  mac: `02:00:00:00:${hexByte(index >> 8)}:${hexByte(index & 255)}`,
  addresses: [`${ipOf(index)}/8`],
  hasIpv6: false,
  isSecondary: false,
});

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
  readonly led = new Set<string>();
  #now = 0;
  #worst = 0;
  #total = 0;

  /** One step. */
  give(input: ElectionInput): void {
    const before = process.cpuUsage();
    const outputs = this.#election.handle(input, this.#now);
    const { user, system } = process.cpuUsage(before);
    this.#worst = Math.max(this.#worst, (user + system) / 1000);
    this.#total += (user + system) / 1000;
    for (const output of outputs) this.#perform(output);
  }

  #perform(output: ElectionOutput): void {
    if (output.kind === "leads") this.led.add(output.address);
    if (output.kind === "lost") this.led.delete(output.address);
  }

  /** A message of another speaker arrives. */
  receive(index: number, body: Body): void {
    for (const bytes of this.#envelopes.pack({ sender: nodes[index] ?? "", boot: BOOT, body })) {
      this.give({ kind: "datagram", from: ipOf(index), bytes });
    }
  }

  beat(index: number): void {
    const version = this.#published.get(index);
    const digests =
      version === undefined ? [] : [{ publisher: nodes[index] ?? "", boot: BOOT, version }];
    this.receive(index, { kind: "heartbeat", isReady: true, digests });
  }

  /** Another speaker publishes a list. */
  publish(index: number, addresses: readonly string[]): void {
    const version = (this.#published.get(index) ?? 0) + 1;
    this.#published.set(index, version);
    const entries = addresses.map((address) => ({ address, state: "claim" as const, term: BOOT }));
    const facts = { ready: true, fresh: true, inMajority: true, stations: [stationOf(index)] };
    this.receive(index, {
      kind: "update",
      update: {
        publisher: nodes[index] ?? "",
        boot: BOOT,
        version,
        facts,
        isWhole: true,
        entries,
        removed: [],
      },
    });
  }

  /** All others report that a node is dead. */
  die(index: number): void {
    this.#dead.add(index);
    for (const other of [1, 2, 3]) {
      this.receive(other, { kind: "report", about: nodes[index] ?? "", boot: BOOT, class: "dead" });
    }
  }

  /**
   * Time passes, and the observed speakers send heartbeats. After `steps`, time passes without
   * work, as if this process was slow.
   */
  run(ms: number, steps = Infinity): void {
    let left = steps;
    const observed = observedBy(own, observerRing(nodes)).map((name) => nodes.indexOf(name));
    const end = this.#now + ms;
    for (let beatAt = this.#now; beatAt < end; beatAt += BEAT_MS) {
      for (const index of observed) if (!this.#dead.has(index)) this.beat(index);
      for (
        let due = this.#election.nextTimeout();
        left > 0 && due !== undefined && due < beatAt + BEAT_MS;
        due = this.#election.nextTimeout()
      ) {
        this.#now = Math.max(this.#now, due);
        this.give({ kind: "timeout" });
        left -= 1;
      }
      this.#now = beatAt + BEAT_MS;
    }
  }

  /** Prints the longest step since the last call. */
  lap(what: string): void {
    printFigure({
      bench: "agreement-steps",
      case: what,
      metric: "longest step",
      value: Math.round(this.#worst * 10) / 10,
      unit: "ms",
      goal: GOAL,
    });
    printFigure({
      bench: "agreement-steps",
      case: what,
      metric: "all steps",
      value: Math.round(this.#total),
      unit: "ms",
    });
    [this.#worst, this.#total] = [0, 0];
  }
}

function rowsWith(names: readonly string[]): AddressRow[] {
  const candidates = names.map((node) => ({ node, score: 0 }));
  return Array.from({ length: ADDRESSES }, (_, index) => ({
    address: addressOf(index),
    group: addressOf(index),
    interfaces: "all",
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
        mac: stationOf(0).mac,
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
  for (let index = 1; index < NODES; index++) scene.beat(index);
  scene.lap(`${others}: each of them sends a heartbeat`);
  for (const row of rowsWith(nodes)) scene.give({ kind: "row", row });
  scene.give({ kind: "fresh", fresh: true });
  scene.give({ kind: "ready" });
  scene.lap(`${others}: the table arrives`);
  const share = Math.ceil(ADDRESSES / (NODES - 1));
  const publish = (count: number): void => {
    for (let index = 1; index < NODES; index++) {
      scene.publish(
        index,
        Array.from({ length: count }, (_, at) => addressOf((index - 1) * share + at)),
      );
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
scene.run(3000);
scene.lap("another node dies");
start("start");
if (scene.led.size === 0) {
  throw new Error("the node leads nothing, so the steps didn't do their work");
}
