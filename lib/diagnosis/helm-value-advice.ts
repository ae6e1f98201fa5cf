/**
 * Advice for the pool of the Helm value `layer2Addresses`. A change of that value replaces the
 * pool's addresses, and so undoes an edit of them.
 */
import { LAST_APPLIED_SPEC } from "../config/annotations.ts";
import type { CustomResource } from "../kube/objects.ts";

/**
 * Returns a sentence, with a leading space, to append to advice that changes a pool's addresses.
 * It's empty unless the controller has written that pool for the Helm value. It says "if", because
 * the pool and its annotation outlive the value.
 *
 * @param name the pool to change. Undefined if the user can choose any of `pools`
 */
export function helmValueAdvice(pools: readonly CustomResource[], name?: string): string {
  const pool = pools
    .filter(({ metadata }) => name === undefined || metadata.name === name)
    .find(({ metadata }) => metadata.annotations?.[LAST_APPLIED_SPEC] !== undefined);
  if (pool === undefined) return "";
  return (
    " If you set the Helm value layer2Addresses, change the addresses of pool " +
    `"${pool.metadata.name}" only there, and list every range that the pool should keep.`
  );
}
