/** `kubectl herald simulate`: what a change will do. Its commands change nothing. */
import { buildRouteMap } from "@stricli/core";
import { applyCommand, deleteCommand } from "./simulate-change.ts";
import { drainCommand } from "./simulate-drain.ts";
import { switchBackCommand } from "./simulate-switch-back.ts";
import { switchCommand } from "./simulate-switch.ts";

/** The command group `simulate`. */
export const simulateCommands = buildRouteMap({
  routes: {
    apply: applyCommand,
    delete: deleteCommand,
    drain: drainCommand,
    switch: switchCommand,
    "switch-back": switchBackCommand,
  },
  docs: {
    brief: "Show what a change will do, before you make it",
  },
});
