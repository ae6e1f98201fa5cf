/** The HTTP handlers of the validating webhooks and of the conversion webhook. */
import { type KubeClient, undefinedIfNotFound } from "../../lib/kube/client.ts";
import {
  type CustomResource,
  type Node,
  nodes,
  type ResourceType,
  serviceCidrs,
} from "../../lib/kube/objects.ts";
import { batchedReads } from "./batched-reads.ts";
import { CONVERSION_PATH, convert } from "./conversion.ts";
import { HttpRefusal, type JsonRoute } from "./json-server.ts";
import { WEBHOOK_LIMITS } from "./port-limits.ts";
import { decodeAdmissionReview, encodeAdmissionReview, ReviewError } from "./review.ts";
import { type ExistingObjects, validate, validations } from "./validation.ts";

/** The handlers, by path. A malformed request is an HttpRefusal with code 400. */
export function webhookRoutes({
  client,
  namespace,
}: {
  readonly client: KubeClient;
  readonly namespace: string;
}): ReadonlyMap<string, JsonRoute> {
  const existing = existingObjects(client, namespace);
  const routes = new Map<string, JsonRoute>();
  for (const [path, validation] of validations) {
    routes.set(path, async (body) => {
      const request = decodeRequest(body);
      const response = await validate(validation, request, { namespace, existing });
      return encodeAdmissionReview(request, response);
    });
  }
  return routes.set(CONVERSION_PATH, async (body) => convert(body));
}

/** Lists the stored objects that validation needs. Concurrent reviews share each request. */
function existingObjects(client: KubeClient, namespace: string): ExistingObjects {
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

function decodeRequest(body: unknown): ReturnType<typeof decodeAdmissionReview> {
  try {
    return decodeAdmissionReview(body);
  } catch (error) {
    if (error instanceof ReviewError) throw new HttpRefusal(400, error.message, { cause: error });
    throw error;
  }
}

function withoutStatus({ metadata: { name, labels }, spec }: Node): Node {
  return {
    metadata: { name, ...(labels === undefined ? {} : { labels }) },
    ...(spec?.podCIDRs === undefined ? {} : { spec: { podCIDRs: spec.podCIDRs } }),
  };
}
