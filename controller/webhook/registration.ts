/** Injects the webhooks' certificate as the caBundle of their ValidatingWebhookConfiguration. */

import { isDeepStrictEqual } from "node:util";
import { type KubeClient, undefinedIfNotFound } from "../../lib/kube/client.ts";
import {
  validatingWebhookConfigurations,
  type ValidatingWebhookConfiguration,
  type WebhookClientConfig,
} from "../../lib/kube/objects.ts";

/** Name of the ValidatingWebhookConfiguration, the same as MetalLB's. */
export const WEBHOOK_CONFIGURATION = "metallb-webhook-configuration";

/** The certificate that the API server must trust, and the Service whose webhooks present it. */
export interface Registration {
  readonly client: KubeClient;
  /**
   * The Service that leads to Herald's webhooks. A webhook that calls another Service stays as it
   * is.
   */
  readonly service: { readonly namespace: string; readonly name: string };
  readonly certificatePem: string;
}

/**
 * Writes the certificate into every webhook that calls Herald. Returns whether any webhook lacked
 * the certificate.
 *
 * @throws KubeError
 */
export async function register({
  client,
  service,
  certificatePem,
}: Registration): Promise<boolean> {
  const name = { name: WEBHOOK_CONFIGURATION };
  const found = await client.get(validatingWebhookConfigurations, name).catch(undefinedIfNotFound);
  const caBundle = Buffer.from(certificatePem).toString("base64");
  // A webhook that calls a url is Herald's too, because the configuration has Herald's name.
  const callsHerald = ({ service: called, url }: WebhookClientConfig): boolean =>
    called === undefined
      ? url !== undefined
      : called.name === service.name && called.namespace === service.namespace;
  const webhooks = found?.webhooks?.map((webhook) =>
    callsHerald(webhook.clientConfig)
      ? { ...webhook, clientConfig: { ...webhook.clientConfig, caBundle } }
      : webhook,
  );
  if (found === undefined || isDeepStrictEqual(webhooks, found.webhooks)) {
    return false;
  }
  // A merge patch replaces the whole list, so the patch must apply only to the version that was
  // read.
  await client.patch(
    validatingWebhookConfigurations,
    name,
    { metadata: { resourceVersion: found.metadata.resourceVersion }, webhooks },
    { fieldManager: "herald" },
  );
  return true;
}

/** Whether the API server refuses a change if one of the webhooks doesn't answer in time. */
export function failsClosed({ webhooks = [] }: ValidatingWebhookConfiguration): boolean {
  return webhooks.some(({ failurePolicy }) => failurePolicy === "Fail");
}
