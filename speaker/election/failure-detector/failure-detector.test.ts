import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type {
  FailureDetectorInput,
  FailureDetectorOutput,
  WatchedPeer,
} from "./failure-detector-protocol.ts";
import { FailureDetector, REPORT_TTL_MS, UNREACHABLE_AFTER_MS } from "./failure-detector.ts";
import { FakeSegment } from "./network-fake.ts";
import { observedBy, observerRing, observersOf } from "./observers.ts";
import { deadAfterMs, PROFILES } from "./profiles.ts";
import { SURE_AFTER_MS } from "./reception.ts";

const PROFILE = PROFILES.default;
const DEAD_AFTER_MS = deadAfterMs(PROFILE);
const THREE = ["a", "b", "c"];
const OFFSETS = [0, 37, 71];
/** By then, all have sent each other several heartbeats. */
const SETTLED = 3_000;

function names(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `node${index + 1}`);
}

function segment(nodes: readonly string[] = THREE, profile = PROFILE): FakeSegment {
  return new FakeSegment(
    nodes,
    profile,
    nodes.map((_, index) => OFFSETS[index] ?? (index * 17) % profile.beatIntervalMs),
  );
}

/** The nodes whose messages the node watches, and receives. */
const heard = (detection: FailureDetector, nodes: readonly string[]): string[] =>
  nodes.filter((node) => detection.hears(node));

/** Peers whose speakers are members. */
function live(...nodes: readonly string[]): WatchedPeer[] {
  return nodes.map((node) => ({ node, address: node, isLive: true }));
}

function of(deaths: FakeSegment["deaths"]): (readonly [string, string])[] {
  return deaths
    .map((death) => [death.by, death.about] as const)
    .sort((a, b) => a[0].localeCompare(b[0]));
}

describe("deaths, on three nodes", () => {
  test.each(Object.values(PROFILES))(
    "$name: power off is known to both others within the profile's time",
    (profile) => {
      const net = segment(THREE, profile);
      net.at(SETTLED + 33, () => net.set("a", "off"));
      net.runUntil(12_000);
      expect(of(net.deaths)).toEqual([
        ["b", "a"],
        ["c", "a"],
      ]);
      for (const { at } of net.deaths) {
        expect(at - SETTLED - 33).toBeGreaterThanOrEqual(
          deadAfterMs(profile) - profile.beatIntervalMs,
        );
        expect(at - SETTLED - 33).toBeLessThanOrEqual(deadAfterMs(profile) + 5);
      }
    },
  );

  test.each(["gone", "paused"] as const)(
    "a speaker that is %s doesn't mean a dead node, because its kernel forwards",
    (state) => {
      const net = segment();
      net.at(SETTLED + 33, () => net.set("a", state));
      net.runUntil(300_000);
      expect(net.deaths).toEqual([]);
      expect(heard(net.detection("b"), ["a", "c"])).toEqual(["c"]);
      net.set("a", "off");
      net.runUntil(300_000 + DEAD_AFTER_MS);
      expect(of(net.deaths)).toEqual([
        ["b", "a"],
        ["c", "a"],
      ]);
    },
  );

  test.each([
    ["fast", 150],
    ["default", 900],
    ["calm", 6_000],
  ] as const)(
    "%s: a machine that stands still for %i ms is not dead, at whatever moment that begins",
    (name, pause) => {
      const profile = PROFILES[name];
      for (let phase = 0; phase < profile.beatIntervalMs; phase += profile.beatIntervalMs / 33) {
        const net = segment(THREE, profile);
        net.at(3_000 + phase, () => net.set("a", "frozen"));
        net.at(3_000 + phase + pause, () => net.set("a", "on"));
        net.runUntil(3_000 + 2 * pause + 3 * profile.beatIntervalMs);
        expect(net.deaths).toEqual([]);
      }
    },
  );
});

describe("suspicion", () => {
  test("a missed heartbeat leads to questions, and the next one ends the suspicion", () => {
    const net = segment();
    net.at(SETTLED, () => net.set("a", "paused"));
    net.at(SETTLED + 600, () => net.set("a", "on"));
    net.runUntil(2 * SETTLED);
    const seen = net.log.filter(({ by }) => by === "b").map(({ output }) => output);
    expect(seen).toEqual([
      { kind: "suspected", node: "a" },
      { kind: "cleared", node: "a" },
    ]);
    expect(net.asked).toBeGreaterThan(0);
  });

  test("without failures, no node is suspected or asked, and all send heartbeats to all", () => {
    const net = segment();
    net.runUntil(60_000);
    expect(net.log).toEqual([]);
    expect(net.asked).toBe(0);
    expect(Math.abs(net.beats - (3 * 2 * 60_000) / PROFILE.beatIntervalMs)).toBeLessThan(12);
  });

  test("a node that comes back after its death can die again", () => {
    const net = segment();
    net.at(SETTLED, () => net.set("a", "off"));
    net.runUntil(2 * SETTLED);
    net.input("b", { kind: "peers", peers: live("a", "c") });
    net.input("c", { kind: "peers", peers: live("a", "b") });
    net.runUntil(3 * SETTLED);
    expect(of(net.deaths)).toEqual([
      ["b", "a"],
      ["b", "a"],
      ["c", "a"],
      ["c", "a"],
    ]);
  });

  test("a speaker that can't be reached on a node that lives is reported after a while, and when it is reached again", () => {
    const net = segment();
    net.at(SETTLED, () => net.set("a", "paused"));
    net.at(SETTLED + 30_000, () => net.set("a", "on"));
    net.runUntil(SETTLED + 40_000);
    const seen = net.log.filter(({ by, output }) => by === "b" && output.kind === "unreachable");
    expect(seen.map(({ output }) => output)).toEqual(
      [true, false].map((isUnreachable) => ({ kind: "unreachable", node: "a", isUnreachable })),
    );
    expect((seen[0]?.at ?? 0) - SETTLED).toBeGreaterThanOrEqual(
      UNREACHABLE_AFTER_MS.member - PROFILE.beatIntervalMs,
    );
  });

  test("a silent kernel that answers again takes the report back", () => {
    const net = segment();
    // Only a receives nothing from b, neither from the kernel nor from the process. So there is no
    // death.
    net.at(SETTLED, () => (net.loses = (from, to) => from === "a" && to === "b"));
    net.at(SETTLED + 3_000, () => (net.loses = () => false));
    net.runUntil(3 * SETTLED);
    expect(net.deaths).toEqual([]);
    const reports = net.log.flatMap(({ output }) =>
      output.kind === "report" ? [output.class] : [],
    );
    expect(reports.length).toBeGreaterThan(3);
    expect(reports.at(-1)).toBe("heard");
    expect(new Set(reports.slice(0, -1))).toEqual(new Set(["silent"]));
  });
});

describe("how many must agree", () => {
  test("of two members one decides alone", () => {
    const net = segment(["a", "b"]);
    net.at(SETTLED, () => net.set("a", "off"));
    // Another host sends something.
    for (let at = 0; at < 2_000; at += 100) {
      net.at(SETTLED + at, () => net.input("b", { kind: "frame" }));
    }
    net.runUntil(SETTLED + 2_000);
    expect(of(net.deaths)).toEqual([["b", "a"]]);
  });

  test("a cut between two of three nodes kills neither", () => {
    const net = segment();
    net.at(SETTLED, () => (net.loses = (from, to) => from !== "c" && to !== "c"));
    net.runUntil(10_000);
    expect(net.deaths).toEqual([]);
    expect(heard(net.detection("a"), ["b", "c"])).toEqual(["c"]);
  });

  test("two of four that die at once are known to the other two", () => {
    const net = segment(["a", "b", "c", "d"]);
    net.at(SETTLED, () => {
      net.set("c", "off");
      net.set("d", "off");
    });
    net.runUntil(SETTLED + 1_600);
    expect(
      of(net.deaths)
        .map(([by, about]) => by + about)
        .sort(),
    ).toEqual(["ac", "ad", "bc", "bd"]);
  });

  test("a report about an earlier boot, from a stranger, from the peer itself or long ago counts for nothing", () => {
    const detection = new FailureDetector({ node: "b", profile: PROFILE });
    const deaths = (inputs: readonly FailureDetectorInput[], at: number): FailureDetectorOutput[] =>
      inputs
        .flatMap((input) => detection.handle(input, at))
        .filter(({ kind }) => kind === "nodeDead");
    detection.handle({ kind: "peers", peers: live("a", "c", "d") }, 0);
    detection.handle({ kind: "heard", node: "a", boot: 7 }, 0);
    const report = { kind: "report", from: "c", about: "a", boot: 7, class: "silent" } as const;
    for (let at = 100; at <= 5_000; at += 10) {
      // The others live, a is silent.
      const living: FailureDetectorInput[] = ["c", "d"].map((node) => ({
        kind: "heard",
        node,
        boot: 1,
      }));
      const reports: FailureDetectorInput[] =
        at < 130
          ? [report]
          : at < REPORT_TTL_MS + 200
            ? []
            : [
                { ...report, boot: 6 },
                { ...report, from: "stranger" },
                { ...report, from: "a" },
              ];
      // The only report in time is forgotten, because a sends something again.
      if (at === 130) living.push({ kind: "heard", node: "a", boot: 7 });
      expect(deaths([...living, ...reports, { kind: "timeout" }], at)).toEqual([]);
    }
    expect(deaths([report], 5_010)).toEqual([{ kind: "nodeDead", node: "a", silentForMs: 4_880 }]);
  });

  test("messages with an older boot ID are ignored, and a new one starts again", () => {
    const detection = new FailureDetector({ node: "b", profile: PROFILE });
    detection.handle({ kind: "peers", peers: live("a") }, 0);
    detection.handle({ kind: "heard", node: "a", boot: 7 }, 10);
    detection.handle({ kind: "heard", node: "a", boot: 6 }, 100);
    const suspected = detection
      .handle({ kind: "timeout" }, 340)
      .filter(({ kind }) => kind === "suspected");
    expect(suspected).toEqual([{ kind: "suspected", node: "a" }]);
    expect(detection.handle({ kind: "heard", node: "a", boot: 8 }, 350)).toEqual([
      { kind: "cleared", node: "a" },
    ]);
  });
});

describe("doubting oneself", () => {
  test("a node that receives nothing reports no other node, and considers none dead", () => {
    const net = segment(["a", "b", "c", "d"]);
    net.at(SETTLED, () => (net.loses = (_, to) => to === "a"));
    net.runUntil(20_000);
    expect(net.deaths).toEqual([]);
    expect(net.log.filter(({ output }) => output.kind === "report")).toEqual([]);
    expect(heard(net.detection("a"), ["b", "c", "d"])).toEqual([]);
  });

  test.each([300, 900, 1_300, 2_000, 5_000, 30_000])(
    "if the switch forwards nothing for %i ms, no node is considered dead, also not afterwards",
    (ms) => {
      for (const nodes of [
        ["a", "b"],
        ["a", "b", "c", "d"],
      ]) {
        const net = segment(nodes);
        net.at(SETTLED, () => (net.loses = () => true));
        net.at(SETTLED + ms, () => (net.loses = () => false));
        // A host without a speaker sends something first.
        net.at(SETTLED + ms, () => nodes.forEach((node) => net.input(node, { kind: "frame" })));
        net.runUntil(SETTLED + ms + 5_000);
        expect(net.deaths).toEqual([]);
      }
    },
  );

  test("a node that is really left alone considers the others dead as soon as it receives something", () => {
    const net = segment();
    net.at(SETTLED, () => {
      net.set("b", "off");
      net.set("c", "off");
    });
    net.runUntil(SETTLED + 5_000);
    expect(net.deaths).toEqual([]);
    for (let at = 0; at < 2_000; at += 100) {
      net.at(net.now + at, () => net.input("a", { kind: "frame" }));
    }
    net.runUntil(net.now + 1_000);
    expect(of(net.deaths)).toEqual([
      ["a", "b"],
      ["a", "c"],
    ]);
  });

  test("after a long silence a single sound is enough: there may be few hosts on the segment", () => {
    const net = segment(["a", "b"]);
    net.at(SETTLED, () => net.set("b", "off"));
    net.at(SETTLED + SURE_AFTER_MS, () => net.input("a", { kind: "frame" }));
    net.runUntil(SETTLED + SURE_AFTER_MS + 2_000);
    expect(of(net.deaths)).toEqual([["a", "b"]]);
  });
});

describe("waking up", () => {
  test("an observer that was paused doesn't blame others", () => {
    for (const state of ["paused", "frozen"] as const) {
      const net = segment();
      net.at(SETTLED, () => net.set("b", state));
      // Messages that arrived during the pause are lost, as with a full socket buffer.
      net.loses = (_, to) => to === "b" && net.now > SETTLED && net.now < 8_000;
      net.at(8_000, () => net.set("b", "on"));
      net.runUntil(12_000);
      expect(net.deaths.filter(({ by }) => by === "b")).toEqual([]);
    }
  });

  test("a pause delays a running suspicion by its length and one probe interval", () => {
    const detection = new FailureDetector({ node: "b", profile: PROFILE });
    const isDeadAt = (now: number): boolean => {
      detection.handle({ kind: "frame" }, now);
      return detection.handle({ kind: "timeout" }, now).some(({ kind }) => kind === "nodeDead");
    };
    detection.handle({ kind: "peers", peers: live("a") }, 0);
    for (let now = 0; now <= 800; now += 10) isDeadAt(now);
    detection.handle({ kind: "woke", lagMs: 150 }, 950);
    let deadAt = 950;
    while (!isDeadAt(deadAt) && deadAt < 5000) deadAt += 10;
    expect(deadAt).toBe(DEAD_AFTER_MS + 150 + PROFILE.askIntervalMs);
  });

  test("a short lag changes nothing", () => {
    const detection = new FailureDetector({ node: "b", profile: PROFILE });
    detection.handle({ kind: "peers", peers: live("a") }, 0);
    detection.handle({ kind: "woke", lagMs: 100 }, 340);
    expect(detection.handle({ kind: "timeout" }, 340)).toContainEqual({
      kind: "suspected",
      node: "a",
    });
  });
});

describe("more members than can all observe all", () => {
  const many = names(40);
  const ring = observerRing(many);

  test("each beats to 8, and a death is known to all 39 others", () => {
    const net = segment(many);
    const victim = many[7] ?? "";
    net.at(SETTLED, () => net.set(victim, "off"));
    net.runUntil(2 * SETTLED);
    expect(net.beats).toBeLessThan(40 * 8 * 21);
    expect(new Set(net.deaths.map(({ by }) => by))).toEqual(
      new Set(many.filter((node) => node !== victim)),
    );
    expect(net.deaths).toHaveLength(39);
    for (const { at } of net.deaths) expect(at - SETTLED).toBeLessThanOrEqual(DEAD_AFTER_MS + 40);
  });

  test("who does not observe wants two reports, and forgets them when they are not repeated", () => {
    const victim = ring[0] ?? "";
    const [first = "", second = ""] = observersOf(victim, ring);
    const bystander = ring[20] ?? "";
    const net = segment(many);
    net.runUntil(SETTLED);
    const report = { kind: "report", about: victim, boot: 1, class: "silent" } as const;
    net.input(bystander, { ...report, from: first });
    net.runUntil(SETTLED + REPORT_TTL_MS - 1);
    expect(net.log.map(({ output }) => output.kind)).toEqual(["suspected"]);
    net.runUntil(SETTLED + REPORT_TTL_MS + 1);
    expect(net.log.map(({ output }) => output.kind)).toEqual(["suspected", "cleared"]);
    net.input(bystander, { ...report, from: second });
    expect(net.deaths).toEqual([]);
    net.input(bystander, { ...report, from: first });
    expect(of(net.deaths)).toEqual([[bystander, victim]]);
  });

  test("a node observes those that beat to it", () => {
    const net = segment(many);
    net.runUntil(SETTLED);
    for (const node of many) {
      expect(new Set(heard(net.detection(node), many))).toEqual(new Set(observedBy(node, ring)));
    }
  });
});

describe("properties", () => {
  const FAST_RUNS = { numRuns: 60 };

  test("while kernels and processes live, loss of one message in five never gives a death", () => {
    fc.assert(
      fc.property(
        fc.integer({ min: 2, max: 6 }),
        fc.array(fc.nat(99), { minLength: 6, maxLength: 6 }),
        fc.infiniteStream(fc.nat(99)),
        (count, offsets, dice) => {
          const net = new FakeSegment(names(count), PROFILE, offsets);
          // Never two in a row between the same two nodes: single beats.
          const lost = new Set<string>();
          net.loses = (from, to) => {
            const link = `${from} ${to}`;
            if (lost.delete(link) || Number(dice.next().value) >= 20) return false;
            lost.add(link);
            return true;
          };
          net.runUntil(10_000);
          expect(net.deaths).toEqual([]);
        },
      ),
      FAST_RUNS,
    );
  });

  test("no death without its silence, whatever happens to the nodes", () => {
    const event = fc.record({
      at: fc.integer({ min: 500, max: 6_000 }),
      node: fc.nat(3),
      state: fc.constantFrom("on", "off", "gone", "paused", "frozen"),
    });
    fc.assert(
      fc.property(
        fc.array(fc.nat(99), { minLength: 4, maxLength: 4 }),
        fc.array(event, { maxLength: 12 }),
        (offsets, events) => {
          const net = new FakeSegment(names(4), PROFILE, offsets);
          for (const { at, node, state } of events) {
            net.at(at, () => net.set(`node${node + 1}`, state));
          }
          net.runUntil(8_000);
          for (const { output } of net.log) {
            if (output.kind !== "nodeDead") continue;
            expect(output.silentForMs).toBeGreaterThanOrEqual(DEAD_AFTER_MS);
          }
          for (const { node, at, by } of suspicions(net)) {
            expect(
              events.some(
                (event) =>
                  event.at <= at &&
                  event.state !== "on" &&
                  [node, by].includes(`node${event.node + 1}`),
              ),
            ).toBe(true);
          }
        },
      ),
      FAST_RUNS,
    );
  });

  test("after its last event the segment is quiet: the living agree on the dead", () => {
    fc.assert(
      fc.property(
        fc.array(fc.nat(99), { minLength: 5, maxLength: 5 }),
        fc.nat(4),
        fc.integer({ min: 2_000, max: 2_700 }),
        (offsets, victim, at) => {
          const net = new FakeSegment(names(5), PROFILE, offsets);
          net.at(at, () => net.set(`node${victim + 1}`, "off"));
          net.runUntil(at + 1_300);
          expect(net.deaths.map(({ about }) => about)).toEqual(
            Array.from({ length: 4 }, () => `node${victim + 1}`),
          );
        },
      ),
      FAST_RUNS,
    );
  });

  test("any inputs from peers give outputs, no throw, and deadlines that move on", () => {
    const node = fc.constantFrom("a", "b", "c", "d");
    const boot = fc.nat(3);
    const input = fc.oneof(
      fc.record({
        kind: fc.constant("peers" as const),
        peers: fc.array(fc.record({ node, address: node, isLive: fc.boolean() })),
      }),
      fc.record({ kind: fc.constant("heard" as const), node, boot }),
      fc.record({ kind: fc.constant("answer" as const), address: node }),
      fc.record({ kind: fc.constant("frame" as const) }),
      fc.record({
        kind: fc.constant("report" as const),
        from: node,
        about: node,
        boot,
        class: fc.constantFrom("silent", "heard", "dead"),
      }),
      fc.record({ kind: fc.constant("woke" as const), lagMs: fc.nat(300) }),
      fc.record({ kind: fc.constant("timeout" as const) }),
    );
    fc.assert(
      fc.property(fc.array(fc.tuple(input, fc.nat(200))), (inputs) => {
        const detection = new FailureDetector({ node: "a", profile: PROFILE });
        let now = 0;
        for (const [input, wait] of inputs) {
          now += wait;
          detection.handle(input, now);
          detection.handle({ kind: "timeout" }, now);
          expect(detection.nextTimeout() ?? Infinity).toBeGreaterThan(now);
        }
      }),
    );
  });
});

function suspicions(net: FakeSegment): { by: string; node: string; at: number }[] {
  return net.log.flatMap(({ by, at, output }) =>
    output.kind === "suspected" ? [{ by, at, node: output.node }] : [],
  );
}

test("after a death, a node observes the same nodes as one whose speaker starts then", () => {
  const [node = "", ...others] = names(17);
  const create = (nodes: readonly string[]): FailureDetector => {
    const detection = new FailureDetector({ node, profile: PROFILE });
    detection.handle({ kind: "peers", peers: live(...nodes) }, 0);
    return detection;
  };
  const old = create(others);
  const dead = others.find((other) => !old.hears(other)) ?? "";
  const rest = others.filter((other) => other !== dead);
  const outputs = rest
    .slice(0, 2)
    .flatMap((from) =>
      old.handle({ kind: "report", from, about: dead, boot: 1, class: "silent" }, 1),
    );
  expect(outputs).toContainEqual(expect.objectContaining({ kind: "nodeDead", node: dead }));
  old.handle({ kind: "peers", peers: live(...rest) }, 1);
  expect(heard(old, rest)).toEqual(heard(create(rest), rest));
});
