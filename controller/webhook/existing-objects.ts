/** Reads the stored objects for the validating webhooks. */
import { type KubeClient, undefinedIfNotFound } from "../../lib/kube/client.ts";
import {
  type CustomResource,
  type Node,
  nodes,
  type ResourceType,
  serviceCidrs,
} from "../../lib/kube/objects.ts";
import { batchedReads } from "./batched-reads.ts";
import { WEBHOOK_LIMITS } from "./port-limits.ts";

/**
 * Lists the stored objects that a change is validated against. If a list fails, so does the
 * webhook's request, and the failurePolicy applies.
 */
export interface ExistingObjects {
  /** All objects of the kind in Herald's namespace. */
  list(type: ResourceType<CustomResource>): Promise<readonly CustomResource[]>;
  /** All Nodes, reduced to their labels and their pod CIDRs. */
  nodes(): Promise<readonly Node[]>;
  /** All ServiceCIDRs. The list is empty if the cluster doesn't have that kind. */
  serviceCidrs(): Promise<readonly CustomResource[]>;
}

/** Lists the stored objects that validation needs. Concurrent reviews share each request. */
export function existingObjects(client: KubeClient, namespace: string): ExistingObjects {
  const readers = new Map<ResourceType<CustomResource>, () => Promise<CustomResource[]>>();
  return {
    list(type) {
      const read =
        readers.get(type) ??
        batchedReads(async () => (await client.list(type, { namespace, ...deadline() })).items);
      readers.set(type, read);
      return read();
    },
    nodes: batchedReads(
      async () => (await client.list(nodes, { transform: withoutStatus, ...deadline() })).items,
    ),
    serviceCidrs: batchedReads(async () => {
      // Kubernetes before 1.33 has no ServiceCIDRs, and answers with a 404.
      const list = await client.list(serviceCidrs, deadline()).catch(undefinedIfNotFound);
      return list?.items ?? [];
    }),
  };
}

/**
 * The abort signal for a list request. It fires when the API server has given up on the review.
 * Without it, a list that hangs would block all later reviews, which wait for its end.
 */
function deadline(): { readonly signal: AbortSignal } {
  return { signal: AbortSignal.timeout(WEBHOOK_LIMITS.timeoutMs) };
}

function withoutStatus({ metadata: { name, labels }, spec }: Node): Node {
  return {
    metadata: { name, ...(labels === undefined ? {} : { labels }) },
    ...(spec?.podCIDRs === undefined ? {} : { spec: { podCIDRs: spec.podCIDRs } }),
  };
}
