/** Which open connections a situation may cut. */
import assert from "node:assert/strict";
import { type Attempt, addressesOf } from "../../../../lab/observers/traffic.ts";
import { Heartbeats } from "../../../../lab/outages/stalls.ts";
import { mostFrequent, type SituationScene } from "../scene/scene.ts";

/** The number of connections that the client keeps open in each situation. */
export const OPEN_CONNECTIONS = 60;

export interface CutRule {
  /**
   * The open connections that may break. The default is `none`. `busiest node` and `through` mean
   * those that use these nodes when the fault starts. With BGP, that allows all, because a router
   * that loses a next hop also moves the connections of the others.
   */
  readonly mayCut?:
    | "none"
    | "all"
    | "a tenth"
    | "busiest node"
    | { readonly through: readonly string[] };
  /** The fault restarts speakers, and they keep their VIPs if they're back within this time. */
  readonly holdMs?: number;
}

/** Throws an error if a connection broke that must not. */
export type CutJudge = (cuts: readonly Attempt[]) => Promise<void>;

/** Call it before the fault. In layer 2 mode, the judge excuses cuts if a speaker was paused. */
export async function startCutJudge(scene: SituationScene, rule: CutRule): Promise<CutJudge> {
  const { mayCut, holdMs } = rule;
  const namesNodes = mayCut === "busiest node" || typeof mayCut === "object";
  if (mayCut === "all" || (namesNodes && scene.mode === "bgp")) return async () => undefined;

  const limit = mayCut === "a tenth" ? OPEN_CONNECTIONS / 10 : 0;
  const expectFew = (cuts: readonly Attempt[]): void =>
    assert.ok(cuts.length <= limit, `${cuts.length} cuts of connections to ${addressesOf(cuts)}`);
  if (scene.mode === "bgp") return async (cuts) => expectFew(cuts);

  const heartbeats = await Heartbeats.start(scene.lab);
  scene.onUndo(() => heartbeats.stop());
  const leaders = namesNodes ? await scene.leaders() : new Map<string, string>();
  const nodes = typeof mayCut === "object" ? [...mayCut.through] : [];
  if (mayCut === "busiest node") nodes.push(mostFrequent([...leaders.values()]));
  return (cuts) => {
    const others = cuts.filter(({ address }) => !nodes.includes(leaders.get(address) ?? ""));
    return heartbeats.hold(() => expectFew(others), nodes, holdMs);
  };
}
