/** Which open connections a situation may cut. */
import { type Attempt, addressesOf } from "../../../../lab/observers/traffic.ts";
import { type Mode, mostFrequent, type SituationFixture } from "../fixture/fixture.ts";

/** The number of connections that the client keeps open in each situation. */
export const OPEN_CONNECTIONS = 60;

/** The limit that a situation sets on broken connections. */
export interface CutRule {
  /**
   * Which of the client's open connections may break. The default is `none`.
   *
   * - `busiest node` and `through` allow those on these nodes when the fault starts. With BGP, that
   *   allows all, because a router that loses a next hop also moves the connections of the others.
   * - `a fifth` is for a reset of all BGP sessions. They return some milliseconds apart, and a
   *   connection that sends meanwhile can reach another node. In 50 runs on a busy machine, at most
   *   7 of 60 broke. If the router rehashes all connections, about 40 do.
   */
  readonly mayCut?:
    | "none"
    | "all"
    | "a fifth"
    | "busiest node"
    | { readonly through: readonly string[] };
}

/** Describes the broken connections that exceed the limit. Undefined if the limit was met. */
export type CutCheck = (cuts: readonly Attempt[]) => string | undefined;

/** Whether the rule forbids any cuts in this mode. */
export function limitsCuts(rule: CutRule, mode: Mode): boolean {
  return rule.mayCut !== "all" && !(mode === "bgp" && namesNodes(rule));
}

/**
 * Creates the check of a situation's limit. Call it before the fault, because it records which node
 * leads each VIP.
 */
export async function startCutCheck(fixture: SituationFixture, rule: CutRule): Promise<CutCheck> {
  if (!limitsCuts(rule, fixture.mode)) return () => undefined;

  const { mayCut } = rule;
  const limit = mayCut === "a fifth" ? OPEN_CONNECTIONS / 5 : 0;
  const leaders = namesNodes(rule) ? await fixture.leaders() : new Map<string, string>();
  const nodes = typeof mayCut === "object" ? [...mayCut.through] : [];
  if (mayCut === "busiest node") nodes.push(mostFrequent([...leaders.values()]));
  return (all) => {
    const cuts = all.filter(({ address }) => !nodes.includes(leaders.get(address) ?? ""));
    if (cuts.length <= limit) return undefined;
    return `${cuts.length} cuts of connections to ${addressesOf(cuts)}`;
  };
}

function namesNodes({ mayCut }: CutRule): boolean {
  return mayCut === "busiest node" || typeof mayCut === "object";
}
