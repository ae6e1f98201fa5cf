/** The ValidatingWebhookConfiguration resource. */
import type { KubeObject, ResourceType } from "../../lib/kube/objects.ts";

/** The address of a webhook: a Service or a url. */
export interface WebhookClientConfig {
  service?: { namespace: string; name: string; path?: string; port?: number };
  url?: string;
  /** The trusted authorities: PEM in base64. */
  caBundle?: string;
}

export interface ValidatingWebhookConfiguration extends KubeObject {
  /** Herald changes only `clientConfig`. */
  webhooks?: ({ name: string; clientConfig: WebhookClientConfig } & Record<string, unknown>)[];
}

export const validatingWebhookConfigurations: ResourceType<ValidatingWebhookConfiguration> = {
  group: "admissionregistration.k8s.io",
  version: "v1",
  plural: "validatingwebhookconfigurations",
  kind: "ValidatingWebhookConfiguration",
  namespaced: false,
};

/** Whether the API server refuses a change if one of the webhooks doesn't answer in time. */
export function failsClosed({ webhooks = [] }: ValidatingWebhookConfiguration): boolean {
  return webhooks.some(({ failurePolicy }) => failurePolicy === "Fail");
}
