/** `kubectl herald simulate`: what a change will do. Its commands change nothing. */
import { buildRouteMap } from "@stricli/core";
import { drainCommand } from "./simulate-drain.ts";

/** The command group `simulate`, whose only command is `simulate drain NODE`. */
export const simulateCommands = buildRouteMap({
  routes: { drain: drainCommand },
  docs: {
    brief: "Show which addresses a drain moves: 'simulate drain NODE'",
  },
});
