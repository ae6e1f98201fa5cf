/** Lets the chart's own pods run in the lab, each with the token of its ServiceAccount. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeExcludedInterfaces } from "../../../lab/cluster/herald-workloads.ts";
import { labFolder } from "../../../lab/cluster/state.ts";
import { OVERRIDES_ANNOTATION } from "../../../lab/kubelet/pods.ts";
import type { Lab } from "../../../lab/lab.ts";
import { CHECKOUT, NODE, programPath } from "../../../lab/programs.ts";

/** The lab gives a pod the administrator's kubeconfig, so this script replaces its token. */
const ENTRY_POINT = String.raw`#!/bin/bash
set -e
program=$(basename "$1")
shift
kubectl() { "$KUBECTL" --namespace "$METALLB_NAMESPACE" "$@"; }
account=$(kubectl get pod "$METALLB_POD_NAME" --output 'jsonpath={.spec.serviceAccountName}')
token=$(kubectl create token "$account" --bound-object-kind=Pod \
  --bound-object-name="$METALLB_POD_NAME")
own=$KUBECONFIG.$METALLB_POD_NAME
sed "s/\"token\": \".*\"/\"token\": \"$token\"/" "$KUBECONFIG" >"$own"
grep -qF "$token" "$own"
KUBECONFIG=$own exec "$NODE" "$DIST/$program" "$@"
`;

/** The command and the environment of a pod. Also writes the files that they name. */
export function entryPoint(lab: Lab): { command: string[]; env: Record<string, string> } {
  const folder = labFolder(lab.name).path;
  const path = join(folder, "entry-point");
  writeFileSync(path, ENTRY_POINT);
  const env = {
    NODE,
    DIST: join(CHECKOUT, "dist"),
    KUBECTL: programPath("kubectl"),
    HERALD_EXCLUDEL2: writeExcludedInterfaces(folder),
  };
  return { command: ["bash", path], env };
}

/** The Helm values that the lab needs. */
export function labValues(lab: Lab): object {
  const entry = entryPoint(lab);
  const valuesWith = (args: readonly string[]): object => {
    const overrides = lab.nodes.map((node) => [node, { ...entry, args }]);
    return {
      // The lab then probes the port of the last flag.
      readinessProbe: { enabled: false },
      podAnnotations: { [OVERRIDES_ANNOTATION]: JSON.stringify(Object.fromEntries(overrides)) },
    };
  };
  // All pods use their node's network. So a controller needs other ports than a speaker, and two
  // controllers can't share a node.
  const controller = valuesWith(["--port=9121", "--health-probe-port=17473"]);
  return { speaker: valuesWith([]), controller: { ...controller, strategy: { type: "Recreate" } } };
}
