/** Every rule, new for each run. */

import { CutOff } from "./cut-off.ts";
import { Explained } from "./explained.ts";
import { Flap } from "./flap.ts";
import { Growth } from "./growth.ts";
import { OneLeader } from "./one-leader.ts";
import { Order } from "./order.ts";
import { Overlap } from "./overlap.ts";
import { Served } from "./served.ts";
import { Sticky } from "./sticky.ts";

export interface AllCheckers {
  readonly served: Served;
  readonly explained: Explained;
  readonly oneLeader: OneLeader;
  readonly overlap: Overlap;
  readonly growth: Growth;
  readonly sticky: Sticky;
  readonly cutOff: CutOff;
  readonly flap: Flap;
  readonly order: Order;
}

export function allCheckers(keys: readonly Uint8Array[] = []): AllCheckers {
  return {
    served: new Served(),
    explained: new Explained(),
    oneLeader: new OneLeader(),
    overlap: new Overlap(),
    growth: new Growth(keys),
    sticky: new Sticky(),
    cutOff: new CutOff(),
    flap: new Flap(),
    order: new Order(),
  };
}
