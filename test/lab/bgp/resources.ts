/** Reads and changes Herald's BGP resources in a lab. */
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import type { Lab } from "../../../lab/lab.ts";

interface SessionState {
  readonly node: string;
  readonly peer: string;
  readonly bgpStatus: string;
  readonly bfdStatus: string;
  readonly addressFamilies: readonly { readonly nextHop?: string }[];
  readonly since: string;
  readonly holdTimeSeconds?: number;
  readonly restartTimeSeconds?: number;
  readonly prefixesSent: number;
  readonly lastError: string;
}

/** The statuses of all BGPSessionStates. */
export async function sessions(lab: Lab): Promise<SessionState[]> {
  const { items } = JSON.parse(
    await lab.kubectl(["get", "bgpsessionstates", "-n", HERALD_NAMESPACE, "-o", "json"]),
  ) as { items: { status: SessionState }[] };
  return items.map(({ status }) => status);
}

/** Applies a merge patch to an object ("kind/name") in Herald's namespace. */
export async function patch(lab: Lab, object: string, change: object): Promise<void> {
  const merge = ["--type=merge", "-p", JSON.stringify(change)];
  await lab.kubectl(["patch", object, "-n", HERALD_NAMESPACE, ...merge]);
}

/** Deletes the pod of a node's speaker, as an upgrade does. */
export async function replaceSpeaker(lab: Lab, node: string): Promise<void> {
  const selectors = [
    "--selector=app.kubernetes.io/component=speaker",
    `--field-selector=spec.nodeName=${node}`,
  ];
  await lab.kubectl(["delete", "pods", "-n", HERALD_NAMESPACE, ...selectors]);
}
