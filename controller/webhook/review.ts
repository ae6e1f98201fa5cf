/** Decodes and encodes AdmissionReview (admission.k8s.io/v1). Pure. */

import * as v from "valibot";
import type { CustomResource } from "../../lib/kube/objects.ts";
import { shorten } from "../../lib/shorten.ts";

/** A malformed AdmissionReview. The message says which field is wrong. */
export class ReviewError extends Error {
  override readonly name = "ReviewError";
}

/** What the API server wants to do. `object` is absent for DELETE, `oldObject` for CREATE. */
export interface AdmissionRequest {
  readonly uid: string;
  readonly operation: "CREATE" | "UPDATE" | "DELETE";
  readonly namespace: string;
  readonly name: string;
  readonly isDryRun: boolean;
  readonly object: CustomResource | undefined;
  readonly oldObject: CustomResource | undefined;
}

/**
 * A webhook's decision. The request is allowed unless there is a `refusal`. The user sees the
 * warnings in either case.
 */
export interface AdmissionResponse {
  readonly refusal?: string;
  readonly warnings?: readonly string[];
}

const ADMISSION = "admission.k8s.io/v1";
/** The maximum length of a warning (characters). The API server may truncate longer ones. */
const MAX_WARNING = 256;

const text = v.optional(v.string());
const texts = v.optional(v.record(v.string(), v.string()));
/**
 * The parts of an object that Herald reads without a further check. Everything else stays as it
 * came.
 */
const resource = v.looseObject({
  metadata: v.looseObject({
    name: v.optional(v.string(), ""),
    generateName: text,
    namespace: text,
    deletionTimestamp: text,
    labels: texts,
    annotations: texts,
  }),
});
const review = v.object({
  apiVersion: v.literal(ADMISSION),
  kind: v.literal("AdmissionReview"),
  request: v.object({
    uid: v.string(),
    operation: v.picklist(["CREATE", "UPDATE", "DELETE"]),
    namespace: text,
    name: text,
    dryRun: v.nullish(v.boolean()),
    object: v.nullish(resource),
    oldObject: v.nullish(resource),
  }),
});

/**
 * Extracts the request from the parsed JSON of an AdmissionReview.
 *
 * @throws ReviewError if the review is malformed
 */
export function decodeAdmissionReview(body: unknown): AdmissionRequest {
  const result = v.safeParse(review, body, { abortEarly: true });
  if (!result.success) {
    const [issue] = result.issues;
    throw new ReviewError(`${v.getDotPath(issue) ?? "the body"}: ${issue.message}`);
  }
  const { uid, operation, namespace, name, dryRun, object, oldObject } = result.output.request;
  if (operation !== "DELETE" && !object) throw new ReviewError("request.object: is missing");
  const metadata = (object ?? oldObject)?.metadata;
  return {
    uid,
    operation,
    namespace: namespace || (metadata?.namespace ?? ""),
    name: name || metadata?.name || (metadata?.generateName ?? ""),
    isDryRun: dryRun === true,
    // The schema has checked the fields of a CustomResource that Herald reads.
    object: (object ?? undefined) as CustomResource | undefined,
    oldObject: (oldObject ?? undefined) as CustomResource | undefined,
  };
}

/** The AdmissionReview that contains the response. */
export function encodeAdmissionReview(
  request: { readonly uid: string },
  { refusal, warnings = [] }: AdmissionResponse,
): object {
  // Flux with `force` and `kubectl apply --force` take 422 for an immutable field, and delete the
  // stored object.
  const status =
    refusal === undefined ? {} : { status: { code: 403, reason: "Forbidden", message: refusal } };
  const shown =
    warnings.length === 0
      ? {}
      : { warnings: warnings.map((warning) => shorten(warning, MAX_WARNING)) };
  return {
    apiVersion: ADMISSION,
    kind: "AdmissionReview",
    response: { uid: request.uid, allowed: refusal === undefined, ...status, ...shown },
  };
}
