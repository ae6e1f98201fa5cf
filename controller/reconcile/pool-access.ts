/** Which Services a pool's serviceAllocation includes. */
import type { Labels, Pool } from "../../lib/config/config.ts";
import { matchesAny } from "../../lib/config/label-selector.ts";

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
