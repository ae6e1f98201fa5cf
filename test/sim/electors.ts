/** The implementations of the election that the simulation can run. */

import { Election } from "../../speaker/election/election.ts";
import type { ElectorFactory } from "./cluster.ts";
import { NaiveElection } from "./naive-election.ts";

/**
 * The implementations by the name that `--elector` takes. `election` is the real one. The other
 * is wrong on purpose, to test the checkers.
 */
export const electors: Readonly<Record<string, ElectorFactory>> = {
  election: (options, random, wallMs) => new Election(options, random, wallMs),
  naive: (options) => new NaiveElection(options),
};
