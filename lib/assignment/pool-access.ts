/** Which Services a pool's serviceAllocation includes. */
import type { Labels, Pool } from "../config/config.ts";
import { matchesAny } from "../config/label-selector.ts";
import type { Namespace } from "../kube/objects.ts";

/** The properties of a Service that a pool's serviceAllocation selects by. */
export interface LabeledService {
  readonly namespace: string;
  readonly namespaceLabels: Labels | undefined;
  readonly labels: Labels | undefined;
}

/**
 * Whether the pool may serve the Service. The namespace must be listed or matched by a namespace
 * selector, and the labels must be matched by a service selector. An absent restriction admits
 * every Service. Selectors that match no namespace admit none.
 */
export function poolAdmits(pool: Pool, client: LabeledService): boolean {
  const allocation = pool.serviceAllocation;
  if (allocation === undefined) return true;
  const { namespaces, namespaceSelectors } = allocation;
  // An empty list of selectors matches everything, unless there is a list of names.
  const bySelector =
    namespaceSelectors.length > 0
      ? matchesAny(namespaceSelectors, client.namespaceLabels)
      : namespaces.length === 0;
  const namespaceMatches = bySelector || namespaces.includes(client.namespace);
  return namespaceMatches && matchesAny(allocation.serviceSelectors, client.labels);
}

/**
 * Whether the pool lists no namespaces, and has namespace selectors that match none of these. Such
 * a pool admits no new Service, but takes no address. MetalLB ignores such selectors, so a typo in
 * them can go unnoticed for years.
 */
function selectsNoNamespace(pool: Pool, all: readonly Namespace[]): boolean {
  const { namespaces = [], namespaceSelectors = [] } = pool.serviceAllocation ?? {};
  if (namespaces.length > 0 || namespaceSelectors.length === 0) return false;
  return !all.some(({ metadata }) => matchesAny(namespaceSelectors, metadata.labels));
}

/** The names of the pools that select none of these namespaces. */
export function poolsWithoutNamespace(
  pools: Iterable<Pool>,
  all: readonly Namespace[],
): Set<string> {
  return new Set(
    [...pools].filter((pool) => selectsNoNamespace(pool, all)).map(({ name }) => name),
  );
}

/**
 * Tells whether a Service with these labels may stay in a pool that doesn't admit it.
 *
 * @param names The pools that select no namespace. Their service selectors still apply.
 */
export function toleranceOf(
  names: ReadonlySet<string>,
  labels: Labels | undefined,
): (pool: Pool) => boolean {
  return ({ name, serviceAllocation }) =>
    names.has(name) && matchesAny(serviceAllocation?.serviceSelectors ?? [], labels);
}
