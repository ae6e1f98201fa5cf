import { expect, test } from "vitest";
import { describeFalseStatements, judge } from "./judge.ts";
import type { MapReport, Round, WatchedService, Wire, World } from "./round.ts";

const key = "default/web";
const WEB: WatchedService = { key, vip: "192.0.2.1", mode: "layer2", isClosed: false };
const START_MS = Date.UTC(2026, 0, 1);
const DEAD = { served: "none" } as const;

/** How a round differs from one in which node1 leads, all works, and Herald says so. */
interface Change extends Partial<Pick<Round, "writeMs" | "load">> {
  readonly wire?: Partial<Wire>;
  readonly shown?: Partial<MapReport["services"][string]>;
  readonly map?: Partial<MapReport>;
  readonly condition?: Partial<Round["conditions"][string]>;
  readonly world?: Partial<World>;
}

function roundOf({ wire, shown, map, condition, world, ...rest }: Change, at: number): Round {
  const message = "node1 announces 192.0.2.1 over layer 2.";
  return {
    atMs: START_MS + 1000 * at,
    world: { event: "an event", off: [], silent: [], hasMistake: false, isHidden: false, ...world },
    wire: { [key]: { nodes: ["node1"], served: "all", ...wire } },
    map: {
      services: { [key]: { state: "reachable", leader: "node1", bgpNodes: ["node1"], ...shown } },
      downNodes: [],
      errors: [],
      routers: [],
      incidents: [],
      ...map,
    },
    conditions: { [key]: { status: "True", reason: "Reachable", message, ...condition } },
    writeMs: 20,
    load: 1,
    ...rest,
  };
}

/** For how many seconds rounds have a change. */
type Phase = readonly [seconds: number, change: Change];

/** The rounds of these phases, between two quiet ones of 20 seconds. */
function roundsOf(phases: readonly Phase[]): Round[] {
  const all: Phase[] = [[20, {}], ...phases, [20, {}]];
  return all.flatMap(([length, change]) => Array.from({ length }, () => change)).map(roundOf);
}

function faultsOf(phases: readonly Phase[], service = WEB): string[] {
  const recording = { nodes: ["node1", "node2"], services: [service], rounds: roundsOf(phases) };
  return judge(recording).map(({ fault, how }) => `${fault}: ${how}`);
}

const ON_NODE2 = { message: "node2 announces 192.0.2.1 over layer 2." };
const FALSE = { status: "False", reason: "NoAnswer" } as const;
const MAP_LAGS: Change = { wire: DEAD, condition: FALSE };

test.each<[string, number, Change]>([
  ["the map says that it works, but connections fail", 15, MAP_LAGS],
  ["the map says that it works, but connections fail", 15, { wire: { served: "some" } }],
  [
    "the condition says that it works, but no connection does",
    25,
    // Only the client's ARP cache makes the connections work.
    { wire: { nodes: [] }, shown: { state: "unreachable" } },
  ],
  ["its condition awaits its test", 75, { condition: { status: "Unknown" } }],
  ["it awaits its test", 75, { shown: { state: "untested" } }],
  ["the map says that it's up, but it has no power", 15, { world: { off: ["node2"] } }],
])("%s: for %i seconds, and no longer", (fault, seconds, change) => {
  expect(faultsOf([[seconds, change]])).toEqual([]);
  expect(faultsOf([[seconds + 1, change]])).toEqual([`${fault}: stays`]);
});

test.each<[string, number, Change]>([
  ["the map", 15, { condition: ON_NODE2 }],
  ["the condition", 25, { shown: { leader: "node2" } }],
])("%s must follow a move within %i seconds", (source, seconds, ofOther) => {
  const wire = { nodes: ["node2"] };
  const followed: Phase = [5, { wire, condition: ON_NODE2, shown: { leader: "node2" } }];
  expect(faultsOf([[seconds, { wire, ...ofOther }], followed])).toEqual([]);
  expect(faultsOf([[seconds + 1, { wire, ...ofOther }], followed])).toEqual([
    `${source} names a leader, but another node answers: stays`,
  ]);
});

test.each<[string, Change]>([
  ["the map says that it fails, but connections work", { shown: { state: "degraded" } }],
  ["the condition is False, but connections work", { condition: FALSE }],
  ["the map names a leader, but another node answers", { shown: { leader: "node2" } }],
  ["the map says that it's down, but it gets traffic", { map: { downNodes: ["node1"] } }],
  ["the map has an error, but everything works", { map: { errors: ["NoSpeaker"] } }],
])("%s: without a cause, for two seconds, and no longer", (fault, change) => {
  expect(faultsOf([[3, change]])).toEqual([]);
  expect(faultsOf([[4, change]])).toEqual([`${fault}: appears`]);
});

test("another reason doesn't restart the time of an untrue statement", () => {
  const failing = (problem: string): Change => ({ shown: { state: "unreachable", problem } });
  const phases = Array.from({ length: 6 }, (_, index): Phase => [3, failing(`Reason${index}`)]);
  expect(faultsOf(phases)).toEqual(["the map says that it fails, but connections work: stays"]);
});

test("a statement may appear if it was true in the last 10 seconds", () => {
  const after = (seconds: number): string[] =>
    faultsOf([
      [2, { wire: { nodes: ["node2"] } }],
      [seconds - 1, {}],
      [5, { condition: ON_NODE2 }],
    ]);
  expect(after(10)).toEqual([]);
  expect(after(11)).toEqual(["the condition names a leader, but another node answers: appears"]);
});

test.each<[Change, number]>([
  [{ writeMs: 200 }, 30],
  [{ load: 8 }, 30],
  [{ writeMs: 10_000 }, 60],
])("with %j, the map has about %i seconds", (slowness, seconds) => {
  expect(faultsOf([[seconds - 3, { ...MAP_LAGS, ...slowness }]])).toEqual([]);
  expect(faultsOf([[seconds + 3, { ...MAP_LAGS, ...slowness }]])).toHaveLength(1);
});

test("the limit starts when a hidden fault can be noticed", () => {
  const hidden: Phase = [30, { ...MAP_LAGS, world: { isHidden: true } }];
  expect(faultsOf([hidden, [15, MAP_LAGS]])).toEqual([]);
  expect(faultsOf([hidden, [16, MAP_LAGS]])).toHaveLength(1);
});

test("a node that is split off may be taken for dead", () => {
  const world = { silent: ["node2"], isHidden: true };
  const failing: Change = { world, shown: { state: "unreachable" } };
  const after = (change: Change): string[] =>
    faultsOf([
      [6, { world }],
      [5, change],
    ]);
  expect(after({ ...failing, map: { downNodes: ["node2"] } })).toEqual([]);
  expect(after(failing)).toHaveLength(1);
});

test("failures through a second leader are excused only during a split", () => {
  const wire = { ...DEAD, nodes: ["node1", "node2"] };
  const after = (world: Partial<World>): string[] =>
    faultsOf([
      [12, { wire, world, shown: { state: "untested" } }],
      [5, { wire, world }],
    ]);
  expect(after({ isHidden: true })).toEqual([]);
  expect(after({})).toContain("the map says that it works, but connections fail: appears");
});

test("a VIP that nobody answers is excused only while its leader's speaker hangs", () => {
  const wire = { ...DEAD, nodes: [] };
  const stays = "the map says that it works, but connections fail: stays";
  expect(faultsOf([[30, { wire, world: { silent: ["node1"] } }]])).not.toContain(stays);
  expect(faultsOf([[30, { wire, world: { silent: ["node2"] } }]])).toContain(stays);
});

test("a condition that follows each of two moves in time is right", () => {
  const message = "node2 announces 192.0.2.1 over layer 2.";
  const movedTo = (leader: string): Change => ({ wire: { nodes: [leader] }, shown: { leader } });
  const second = { ...movedTo("node3"), condition: { message } };
  expect(
    faultsOf([
      [14, movedTo("node2")],
      [14, second],
    ]),
  ).toEqual([]);
});

test("a result may go only with a move or a mistake", () => {
  const untested = { condition: { reason: "Announced" } };
  expect(faultsOf([[1, untested]])).toEqual([expect.stringMatching(/loses its result/)]);
  expect(faultsOf([[1, { ...untested, world: { hasMistake: true } }]])).toEqual([]);
  expect(faultsOf([[1, { ...untested, wire: { nodes: ["node2"] } }]])).toEqual([]);
});

test("the map's routes must be those of the router", () => {
  expect(faultsOf([[16, { wire: { nodes: ["node2"] } }]], { ...WEB, mode: "bgp" })).toEqual([
    "the map shows a route that the router doesn't have: stays",
    "the map lacks a route that the router has: stays",
  ]);
});

test("a loss of power is no planned move", () => {
  const at = new Date(START_MS + 25_000).toISOString();
  const listedAs = (isFailover: boolean): string[] => {
    const incidents = [{ at, from: "node2", isFailover, message: "A move" }];
    return faultsOf([[10, { world: { off: ["node2"] }, map: { incidents } }]]);
  };
  expect(listedAs(true)).toEqual([]);
  expect(listedAs(false)).toEqual([expect.stringMatching(/as a planned move/)]);
});

test("describes each kind once, with its event and its longest example", () => {
  const nameless = { map: { routers: [""] } };
  const rounds = roundsOf([
    [1, nameless],
    [1, {}],
    [2, nameless],
  ]);
  const found = judge({ nodes: [], services: [WEB], rounds });
  expect(describeFalseStatements(found, rounds)).toEqual([
    'After "an event", the map shows a router without a name (stays), 2 in all. ' +
      'The longest: the cluster, "a router", for 2.0 s from round 22',
  ]);
});
