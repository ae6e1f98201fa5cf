/**
 * The conversion webhook of BGPPeer, for a CRD that was MetalLB's. Both versions have the same
 * fields, so only `apiVersion` changes. See docs/contributing/decisions/0012.
 */
import * as v from "valibot";
import type { KubeObject, ResourceType, WebhookClientConfig } from "../../lib/kube/objects.ts";
import { HttpRefusal } from "./json-server.ts";
import type { Registration } from "./registration.ts";

/** Path of the webhook, as in MetalLB. */
export const CONVERSION_PATH = "/convert";

/** Name of the only CRD with two versions. */
export const BGP_PEER_DEFINITION = "bgppeers.metallb.io";

/** The part of a CRD that Herald reads. */
export interface CustomResourceDefinition extends KubeObject {
  spec?: { conversion?: { strategy?: string; webhook?: { clientConfig?: WebhookClientConfig } } };
}

/** The resource type with which the client reads and patches CRDs. */
export const customResourceDefinitions: ResourceType<CustomResourceDefinition> = {
  group: "apiextensions.k8s.io",
  version: "v1",
  plural: "customresourcedefinitions",
  kind: "CustomResourceDefinition",
  namespaced: false,
};

const conversionReview = v.object({
  apiVersion: v.picklist(["apiextensions.k8s.io/v1", "apiextensions.k8s.io/v1beta1"]),
  kind: v.literal("ConversionReview"),
  request: v.object({
    uid: v.string(),
    desiredAPIVersion: v.picklist(["metallb.io/v1beta1", "metallb.io/v1beta2"]),
    objects: v.array(v.looseObject({})),
  }),
});

/**
 * Answers a ConversionReview.
 *
 * @throws HttpRefusal with code 400 when it's malformed
 */
export function convert(body: unknown): object {
  const result = v.safeParse(conversionReview, body, { abortEarly: true });
  if (!result.success) {
    const [issue] = result.issues;
    throw new HttpRefusal(400, `${v.getDotPath(issue) ?? "the body"}: ${issue.message}`);
  }
  const { request, ...type } = result.output;
  const { uid, objects, desiredAPIVersion: apiVersion } = request;
  const convertedObjects = objects.map((object) => ({ ...object, apiVersion }));
  return { ...type, response: { uid, result: { status: "Success" }, convertedObjects } };
}

/**
 * Writes the certificate into the CRD, if its conversion webhook calls Herald. Returns whether the
 * CRD was changed.
 *
 * @throws KubeError
 */
export async function registerConversion(registration: Registration): Promise<boolean> {
  const { client, service, certificatePem } = registration;
  const name = { name: BGP_PEER_DEFINITION };
  const { metadata, spec } = await client.get(customResourceDefinitions, name);
  const { service: called, caBundle: trusted } = spec?.conversion?.webhook?.clientConfig ?? {};
  const caBundle = Buffer.from(certificatePem).toString("base64");
  const callsHerald = called?.name === service.name && called.namespace === service.namespace;
  if (!callsHerald || trusted === caBundle) return false;
  const patch = {
    metadata: { resourceVersion: metadata.resourceVersion },
    spec: { conversion: { webhook: { clientConfig: { caBundle } } } },
  };
  await client.patch(customResourceDefinitions, name, patch, { fieldManager: "herald" });
  return true;
}
