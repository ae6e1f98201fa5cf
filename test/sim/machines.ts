/** The machines to test, by name. */

import { Election } from "../../speaker/election/election.ts";
import type { MachineFactory } from "./cluster.ts";
import { NaiveElection } from "./naive-election.ts";

export const machines: Readonly<Record<string, MachineFactory>> = {
  election: (options, random, wallMs) => new Election(options, random, wallMs),
  naive: (options, random) => new NaiveElection(options, random),
  returnersFirst: (options, random) => new NaiveElection(options, random, true),
};
