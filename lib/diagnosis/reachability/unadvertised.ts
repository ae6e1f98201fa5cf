/** Advice on how to announce a pool that no advertisement includes. */

import { shell } from "../../shell-command.ts";
import { listOf } from "../../wording.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import type { Environment } from "../cluster/environment.ts";
import type { Explanation } from "../explanation.ts";
import { unknownPoolsOf } from "./faulty-resources.ts";
import { selectingNoPool } from "./unmatched-selectors.ts";

/**
 * Returns advice on how to announce a pool that no advertisement includes. It comes with a command
 * that creates an L2Advertisement, unless that could contradict the rest of the configuration.
 */
export function advertisementAdvice(
  pool: string,
  cluster: ClusterInfo,
): Pick<Explanation, "nextStep" | "command"> {
  const { namespace, config, bgp } = cluster.parts;
  const unmatched = selectingNoPool(cluster);
  const unknownNames = unknownPoolsOf(cluster).map(
    (each) => `${each.pool} in ${each.advertisement}`,
  );
  const add =
    `Add "${pool}" to spec.ipAddressPools of an L2Advertisement or a BGPAdvertisement ` +
    `in the namespace ${namespace}, or create one for it.`;
  if (unknownNames.length > 0) {
    const typo = `no pool has the name ${listOf(unknownNames)}`;
    const also = unmatched === undefined ? "" : ` Also, ${unmatched.clause}.`;
    return { nextStep: `${add} Check whether it's misspelled, because ${typo}.${also}` };
  }
  if (unmatched !== undefined) {
    const { clause, nextStep, command } = unmatched;
    return { nextStep: `Probably that's because ${clause}. ${nextStep}`, command };
  }
  const unless = "Skip this if another program, such as Calico, announces the pool.";
  // Another advertisement would bypass the user's choice of protocol, nodes, or interfaces.
  const hasRestrictions = config.l2Advertisements.some(
    ({ nodeSelectors, interfaces }) => nodeSelectors.length + interfaces.length > 0,
  );
  if (hasRestrictions || bgp.peers.size + bgp.advertisements.length > 0) {
    return { nextStep: `${add} ${unless}` };
  }
  const taken = new Set(config.l2Advertisements.map(({ name }) => name));
  const name = taken.has(pool) ? `${pool}-layer2` : pool;
  const resource = {
    apiVersion: "metallb.io/v1beta1",
    kind: "L2Advertisement",
    metadata: { name, namespace },
    spec: { ipAddressPools: [pool] },
  };
  return {
    nextStep: `Create an L2Advertisement for "${pool}". ${unless}`,
    command: shell`echo ${JSON.stringify(resource)} | kubectl create --filename -`,
  };
}

/**
 * Returns advice on how to announce a pool if an advertisement is in the wrong namespace, and
 * otherwise undefined. A new advertisement would bypass its restrictions, and could take its name.
 */
export function misplacedAdvertisementAdvice(
  pool: string,
  { parts: { namespace } }: ClusterInfo,
  environment: Environment | undefined,
): Pick<Explanation, "nextStep" | "command"> | undefined {
  const isMisplaced = environment?.misplaced.some(({ kind }) => kind.endsWith("Advertisement"));
  if (isMisplaced !== true) return undefined;
  return {
    nextStep:
      `If an advertisement in another namespace is meant for "${pool}", move it to the ` +
      `namespace ${namespace}. Otherwise, add the pool to an advertisement there, or create one.`,
    command: shell`kubectl get l2advertisements.metallb.io,bgpadvertisements.metallb.io
      --all-namespaces`,
  };
}
