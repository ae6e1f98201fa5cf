/** The machines to test, by name. */

import { Election } from "../../speaker/election/election.ts";
import type { ElectorFactory } from "./cluster.ts";
import { NaiveElection } from "./naive-election.ts";

export const electors: Readonly<Record<string, ElectorFactory>> = {
  election: (options, random, wallMs) => new Election(options, random, wallMs),
  naive: (options, random) => new NaiveElection(options, random),
  returnersFirst: (options, random) => new NaiveElection(options, random, true),
};
