/** Every rule, new for each run. */

import { Deaf } from "./deaf.ts";
import { Flap } from "./flap.ts";
import { Growth } from "./growth.ts";
import { OneLeader } from "./one-leader.ts";
import { Overlap } from "./overlap.ts";
import { Sticky } from "./sticky.ts";

export interface AllCheckers {
  readonly oneLeader: OneLeader;
  readonly overlap: Overlap;
  readonly growth: Growth;
  readonly sticky: Sticky;
  readonly deaf: Deaf;
  readonly flap: Flap;
}

export function allCheckers(keys: readonly Uint8Array[] = []): AllCheckers {
  return {
    oneLeader: new OneLeader(),
    overlap: new Overlap(),
    growth: new Growth(keys),
    sticky: new Sticky(),
    deaf: new Deaf(),
    flap: new Flap(),
  };
}
