/** The machines to test, by name. */

import { Agreement } from "../../speaker/election/election.ts";
import type { MachineFactory } from "./cluster.ts";
import { NaiveAgreement } from "./naive-election.ts";

export const machines: Readonly<Record<string, MachineFactory>> = {
  agreement: (options, random, wallMs) => new Agreement(options, random, wallMs),
  naive: (options, random) => new NaiveAgreement(options, random),
  returnersFirst: (options, random) => new NaiveAgreement(options, random, true),
};
