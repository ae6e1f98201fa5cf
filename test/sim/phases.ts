/** The building blocks of a random run. `schedule.ts` shuffles them, and runs one after another. */

import type { Random } from "../../speaker/state-machine/machine.ts";
import type { FaultKind } from "./cluster-state.ts";
import type { Cluster } from "./cluster.ts";
import { nodeName } from "./events.ts";
import * as faults from "./faults.ts";
import { interfaceTo, SECOND } from "./interfaces.ts";
import { randomInt, groupRows, pick, shuffled, randomNodes } from "./random-values.ts";
import { type Incident, OBJECT_INCIDENTS, PORT_INCIDENTS } from "./search/incidents.ts";

/** A part of a random run, in which faults of one kind are injected at random times and places. */
export interface Phase {
  readonly name: FaultKind;
  /** Starts the phase now. Returns the milliseconds until its faults have ended. */
  begin(cluster: Cluster, random: Random): number;
}

const START_MS = faults.START_MS;
/** The duration of the phase `lasting`. It's longer than the 6 s that clients may wait. */
const LASTING_MS = 9000;

/**
 * Pauses that must not move anything: short ones of all machines, often at the same time, and long
 * ones of speakers.
 */
const shortPauses: Phase = {
  name: "pause",
  begin(cluster, random) {
    const count = randomInt(random, 5, 15);
    for (let index = 0; index < count; index++) {
      const at = cluster.now + random.next() * 4000;
      const node = pick(random, cluster.nodes).id;
      const isMachine = random.next() < 0.4;
      const length = random.next();
      cluster.at(at, () =>
        isMachine
          ? faults.pauseMachine(cluster, node, 20 + 880 * length)
          : faults.pauseProcess(cluster, node, 50 + 3000 * length ** 2),
      );
    }
    return 7100;
  },
};

const longPauses: Phase = {
  name: "machinePause",
  begin(cluster, random) {
    let last = 0;
    for (const node of randomNodes(cluster, random, cluster.nodes.length / 2)) {
      const at = random.next() * 1500;
      const ms = 200 + 3500 * random.next() ** 2;
      const pause = random.next() < 0.5 ? faults.pauseMachine : faults.pauseProcess;
      cluster.at(cluster.now + at, () => pause(cluster, node, ms));
      last = Math.max(last, at + ms);
    }
    return last;
  },
};

/** The switch forwards nothing, once or several times. */
const blackouts: Phase = {
  name: "blackout",
  begin(cluster, random) {
    let at = 0;
    for (let left = randomInt(random, 1, 3); left > 0; left--) {
      const ms = 200 + 4800 * random.next() ** 2;
      cluster.at(cluster.now + at, () => faults.blackout(cluster, ms));
      at += ms + 2000 * random.next();
    }
    return at;
  },
};

/**
 * Two nodes can't reach each other, in one or both directions, during another failure. All others
 * can reach both.
 */
const pairs: Phase = {
  name: "pair",
  begin(cluster, random) {
    const [left, right] = shuffled(
      random,
      cluster.nodes.map(({ id }) => id),
    );
    if (left === undefined || right === undefined) return 0;
    const ends = [faults.block(cluster, [left], [right], "pair")];
    if (random.next() < 0.6) ends.push(faults.block(cluster, [right], [left], "pair"));
    const other = pick(random, [crashes, powerOffs, stops, updates, rows]);
    const ms = Math.max(4000, other.begin(cluster, random));
    cluster.at(cluster.now + ms, () => ends.forEach((end) => end()));
    return ms;
  },
};

const partition: Phase = {
  name: "partition",
  begin(cluster, random) {
    const hosts = shuffled(random, faults.allHosts(cluster));
    const size = randomInt(random, 1, hosts.length - 1);
    const ms = 100 + 7000 * random.next() ** 2;
    const end = faults.partition(cluster, hosts.slice(0, size), hosts.slice(size));
    cluster.at(cluster.now + ms, end);
    return ms;
  },
};

const oneWay: Phase = {
  name: "oneWay",
  begin(cluster, random) {
    const hosts = shuffled(random, faults.allHosts(cluster));
    const size = randomInt(random, 1, hosts.length - 1);
    const ms = 100 + 5000 * random.next() ** 2;
    cluster.at(cluster.now + ms, faults.block(cluster, hosts.slice(0, size), hosts.slice(size)));
    return ms;
  },
};

const inboundLoss: Phase = {
  name: "inbound",
  begin(cluster, random) {
    const [node] = randomNodes(cluster, random, 1);
    // Sometimes the isolation outlasts the suspicion timeout.
    const ms = 1500 + 8000 * random.next() ** 2;
    if (node !== undefined) cluster.at(cluster.now + ms, faults.dropInbound(cluster, node));
    return ms;
  },
};

const flap: Phase = {
  name: "flap",
  begin(cluster, random) {
    const [node] = randomNodes(cluster, random, 1);
    const ms = 100 + 4000 * random.next() ** 2;
    const chance = random.next();
    if (node !== undefined) {
      const plugIn = faults.unplug(cluster, node, { carrier: chance < 0.3, uplink: chance > 0.6 });
      cluster.at(cluster.now + ms, plugIn);
    }
    return ms;
  },
};

/** Kills some or all processes. Some return before the others notice. */
const crashes: Phase = {
  name: "kill",
  begin(cluster, random) {
    const isAll = random.next() < 0.2;
    const nodes = isAll
      ? cluster.nodes.map(({ id }) => id)
      : randomNodes(cluster, random, Math.min(5, cluster.nodes.length - 1));
    let last = 0;
    for (const node of nodes) {
      const at = random.next() * (isAll ? 20 : 2000);
      const downMs = 20 + 3000 * random.next() ** 2;
      cluster.at(cluster.now + at, () => faults.restart(cluster, node, downMs));
      last = Math.max(last, at + downMs + START_MS);
    }
    return last;
  },
};

const powerOffs: Phase = {
  name: "powerOff",
  begin(cluster, random) {
    let last = 0;
    for (const node of randomNodes(cluster, random, Math.min(4, cluster.nodes.length / 2))) {
      const at = random.next() * 2000;
      const downMs = 1000 + 4000 * random.next();
      cluster.at(cluster.now + at, () => faults.restart(cluster, node, downMs, "powerOff"));
      last = Math.max(last, at + downMs + START_MS);
    }
    return last;
  },
};

/**
 * Speakers or whole nodes are away for so long that the others take all of their VIPs, and settle
 * without them.
 */
const absences: Phase = {
  name: "absent",
  begin(cluster, random) {
    const nodes = randomNodes(cluster, random, Math.min(3, cluster.nodes.length - 1));
    const awayMs = 6500 + 2000 * random.next();
    cluster.fault("absent", `${nodes.map(nodeName).join(", ")} for ${awayMs.toFixed(0)} ms`)();
    for (const node of nodes) {
      if (random.next() < 0.5) faults.powerOffForGood(cluster, node);
      else faults.killForGood(cluster, node);
      cluster.at(cluster.now + awayMs, () => faults.comeBack(cluster, node));
    }
    // Adds a Service while the nodes are away, long after the last frame about their failure.
    const index = randomInt(random, 300, 900);
    cluster.at(cluster.now + 3500, (now) => {
      const end = cluster.fault("rows", "another group");
      const everyone = cluster.nodes.map(({ name }) => ({ node: name, score: 0 }));
      for (const row of groupRows(index, everyone)) cluster.api.upsert(row, now);
      end();
    });
    return awayMs + START_MS;
  },
};

/** One node fails for longer than clients may wait, while the other speakers are overloaded. */
const lasting: Phase = {
  name: "busy",
  begin(cluster, random) {
    const [node] = randomNodes(cluster, random, 1);
    if (node === undefined) return 0;
    const ends = [faults.replay(cluster, node)];
    const fail = pick(random, [faults.dropInbound, faults.powerOffForGood, faults.killAll]);
    // A stall delays the failure detector by its length. After `killAll`, the suspicion timeout
    // already uses most of the time that clients may wait, so the stalls are shorter then.
    const stallMs = (fail === faults.killAll ? 150 : 400) * random.next();
    const others = cluster.nodes.map(({ id }) => id).filter((id) => id !== node);
    const slowness = {
      stallMs,
      readDelayMs: 30 * random.next(),
      slowdown: randomInt(random, 1, 10),
    };
    ends.push(faults.overload(cluster, others, slowness));
    const end = fail(cluster, node);
    if (end !== undefined) ends.push(end);
    cluster.at(cluster.now + LASTING_MS, () => {
      for (const each of ends) each();
      faults.comeBack(cluster, node);
    });
    return LASTING_MS + START_MS;
  },
};

/** Speakers are replaced, one by one or almost at the same time. */
const updates: Phase = {
  name: "update",
  begin: (cluster, random) => replace(cluster, random, "update"),
};

/** Speakers hand over their addresses and stop, and others start. */
const stops: Phase = { name: "stop", begin: (cluster, random) => replace(cluster, random, "stop") };

function replace(cluster: Cluster, random: Random, way: "update" | "stop"): number {
  const gapMs = 50 + 1500 * random.next();
  const nodes = randomNodes(cluster, random, Math.min(6, cluster.nodes.length - 1));
  for (const [index, node] of nodes.entries()) {
    cluster.at(cluster.now + index * gapMs, () =>
      faults.restart(cluster, node, 1200 + 500 * random.next(), way),
    );
  }
  return nodes.length * gapMs + 2000 + START_MS;
}

/** The links lose, repeat, and delay packets during another random phase. */
const storm: Phase = {
  name: "loss",
  begin(cluster, random) {
    const end = faults.degradeLinks(cluster, {
      loss: 0.01 + 0.15 * random.next() ** 2,
      duplication: 0.05 * random.next(),
      late: 0.05 * random.next(),
      lateMs: 60 * random.next(),
      jitterMs: 3 * random.next(),
    });
    const others = phases.filter(({ name }) => name !== "loss");
    const ms = Math.max(2000, pick(random, others).begin(cluster, random));
    cluster.at(cluster.now + ms, end);
    return ms;
  },
};

/** Watches of the API server end, hang, or are late, while the address table changes. */
const api: Phase = {
  name: "apiHung",
  begin(cluster, random) {
    const ms = 1000 + 5000 * random.next();
    for (const node of randomNodes(cluster, random, cluster.nodes.length)) {
      const chance = random.next();
      if (chance < 0.4) {
        faults.delayApi(cluster, node, { lagMs: 1500 * random.next(), ms });
      } else {
        const lostMs = ms * (0.3 + 0.7 * random.next());
        faults.loseApi(cluster, [node], lostMs, chance < 0.7 ? "away" : "hung");
      }
    }
    changeRows(cluster, random, ms);
    return ms + 1500;
  },
};

const rows: Phase = {
  name: "rows",
  begin(cluster, random) {
    changeRows(cluster, random, 3000);
    return 3500;
  },
};

/** One of the search's incidents happens to one node, or to all, which recover one by one. */
function incidentPhase(name: FaultKind, incidents: readonly Incident[]): Phase {
  return {
    name,
    begin(cluster, random) {
      const hasSecond = cluster.nodes.every(({ interfaces }) => interfaces.has(SECOND.interface));
      const possible = incidents.filter((each) => hasSecond || each.needsSecondNetwork !== true);
      const incident = pick(random, possible);
      const isShared = incident.isGlobal !== true && random.next() < 0.5;
      const nodes = isShared ? cluster.nodes : [pick(random, cluster.nodes)];
      const [ms, spreadMs] = [100 + 6000 * random.next() ** 2, 4000 * random.next()];
      for (const { id } of nodes) incident.begin(cluster, id, ms + spreadMs * random.next());
      return ms + spreadMs + (incident.afterMs ?? 0);
    },
  };
}

const clocks: Phase = {
  name: "clockStep",
  begin(cluster, random) {
    for (const node of randomNodes(cluster, random, cluster.nodes.length)) {
      faults.stepClock(cluster, node, (random.next() - 0.5) * 20_000);
    }
    const other = pick(
      random,
      phases.filter(({ name }) => name !== "clockStep"),
    );
    return other.begin(cluster, random);
  },
};

/**
 * Changes the address table at random times within `withinMs`. Some Services are deleted, deleted
 * and created again at once, or get other candidates, and one is added.
 */
function changeRows(cluster: Cluster, random: Random, withinMs: number): void {
  const end = cluster.fault("rows", "change");
  cluster.at(cluster.now + withinMs, end);
  const groups = [...new Set(cluster.rows().map(({ group }) => group))];
  for (const group of shuffled(random, groups).slice(0, randomInt(random, 1, 5))) {
    const at = cluster.now + random.next() * withinMs * 0.8;
    const chance = random.next();
    const candidates = cluster.nodes
      .filter(() => random.next() < 0.6)
      .map(({ id, name }) => ({
        node: name,
        servingPenalty: chance > 0.7 ? id % 3 : 0,
        score: random.next() < 0.2 ? 1 : 0,
        isLastResort: random.next() < 0.2,
        isCordoned: random.next() < 0.2,
        isOutdated: random.next() < 0.2,
        isTerminating: random.next() < 0.3,
        interfaces: random.next() < 0.3 ? [`eth${interfaceTo(group)}`] : undefined,
      }));
    cluster.at(at, (now) => {
      for (const row of cluster.rows().filter((row) => row.group === group)) {
        if (chance < 0.3) cluster.api.remove(row.address, now);
        if (chance < 0.2) cluster.at(now + 30, (later) => cluster.api.upsert(row, later));
        if (chance >= 0.3) cluster.api.upsert({ ...row, candidates }, now);
      }
    });
  }
  const index = groups.length + randomInt(random, 100, 200);
  const everyone = cluster.nodes.map(({ id }) => ({ node: nodeName(id), score: 0 }));
  cluster.at(cluster.now + random.next() * withinMs * 0.8, (now) =>
    groupRows(index, everyone).forEach((row) => cluster.api.upsert(row, now)),
  );
}

/** All phases of a random run. */
export const phases: readonly Phase[] = [
  shortPauses,
  blackouts,
  updates,
  pairs,
  longPauses,
  partition,
  oneWay,
  inboundLoss,
  flap,
  crashes,
  powerOffs,
  absences,
  lasting,
  stops,
  storm,
  api,
  rows,
  clocks,
  incidentPhase("port", PORT_INCIDENTS),
  incidentPhase("port", PORT_INCIDENTS),
  incidentPhase("withdrawal", OBJECT_INCIDENTS),
];
