/** The HTTP handlers of the validating webhooks and of the conversion webhook. */
import type { KubeClient } from "../../lib/kube/client.ts";
import { CONVERSION_PATH, convert } from "./conversion.ts";
import { existingObjects } from "./existing-objects.ts";
import { HttpRefusal, type JsonRoute } from "./json-server.ts";
import { decodeAdmissionReview, encodeAdmissionReview, ReviewError } from "./review.ts";
import { validate, validations } from "./validation.ts";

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

function decodeRequest(body: unknown): ReturnType<typeof decodeAdmissionReview> {
  try {
    return decodeAdmissionReview(body);
  } catch (error) {
    if (error instanceof ReviewError) throw new HttpRefusal(400, error.message, { cause: error });
    throw error;
  }
}
