/** Lets the chart's own pods run in the lab. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeExcludedInterfaces } from "../../../lab/cluster/herald-workloads.ts";
import { labFolder } from "../../../lab/cluster/state.ts";
import { OVERRIDES_ANNOTATION } from "../../../lab/kubelet/pods.ts";
import type { Lab } from "../../../lab/lab.ts";
import { CHECKOUT, NODE } from "../../../lab/programs.ts";

/** The chart names a program by its path in the image. This script runs the one in `dist/`. */
const ENTRY_POINT = `#!/bin/bash
program=$(basename "$1")
shift
exec "$NODE" "$DIST/$program" "$@"
`;

/**
 * Returns the command and the environment with which a pod of the chart runs in the lab, without
 * Herald's image. It also writes the files that they refer to.
 */
export function entryPoint(lab: Lab): { command: string[]; env: Record<string, string> } {
  const folder = labFolder(lab.name).path;
  const path = join(folder, "entry-point");
  writeFileSync(path, ENTRY_POINT);
  const env = {
    NODE,
    DIST: join(CHECKOUT, "dist"),
    HERALD_EXCLUDEL2: writeExcludedInterfaces(folder),
  };
  return { command: ["bash", path], env };
}

/** The Helm values that let the chart's pods run in the lab. */
export function labValues(lab: Lab): object {
  const entry = entryPoint(lab);
  const valuesWith = (args: readonly string[]): object => {
    const overrides = lab.nodes.map((node) => [node, { ...entry, args }]);
    return {
      // Without a readiness probe in the pod, the lab probes the health port that the program's
      // flags name.
      readinessProbe: { enabled: false },
      podAnnotations: { [OVERRIDES_ANNOTATION]: JSON.stringify(Object.fromEntries(overrides)) },
    };
  };
  // All pods use their node's network. So a controller needs other ports than a speaker, and two
  // controllers can't share a node.
  const controller = valuesWith(["--port=9121", "--health-probe-port=17473"]);
  return { speaker: valuesWith([]), controller: { ...controller, strategy: { type: "Recreate" } } };
}
