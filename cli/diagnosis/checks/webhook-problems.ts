/** Checks for admission webhooks that MetalLB has left behind. */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import type { ValidatingWebhookConfiguration } from "../../../lib/kube/objects.ts";
import { shell } from "../../../lib/shell-command.ts";
import { listOf } from "../../../lib/wording.ts";

/** The names of Herald's own webhooks, as in the chart's templates/webhooks.yaml. */
const HERALDS_WEBHOOKS = [
  "bfdprofile",
  "bgpadvertisement",
  "bgppeer",
  "community",
  "ipaddresspool",
  "l2advertisement",
].map((kind) => `${kind}validationwebhook.metallb.io`);
const HERALDS_SERVICE = "metallb-webhook-service";

/**
 * Reports the webhooks named *.metallb.io that aren't Herald's. One ValidatingWebhookConfiguration
 * can have both Herald's and MetalLB's webhooks, because both install an object of the same name,
 * and Kubernetes merges the two lists.
 */
export function foreignWebhooks({
  metadata: { name, labels },
  webhooks = [],
}: ValidatingWebhookConfiguration): Problem[] {
  // MetalLB's manifests and chart don't set this label.
  const isFromChart = labels?.["app.kubernetes.io/component"] === "controller";
  const heralds = webhooks.filter(
    (each) =>
      isFromChart &&
      HERALDS_WEBHOOKS.includes(each.name) &&
      each.clientConfig.service?.name === HERALDS_SERVICE,
  );
  const names = webhooks
    .filter((each) => each.name.endsWith(".metallb.io") && !heralds.includes(each))
    .map((each) => each.name);
  if (names.length === 0) return [];
  const patch = { webhooks: names.map((each) => ({ name: each, $patch: "delete" })) };
  return [
    {
      severity: "warning",
      subject: { kind: "ValidatingWebhookConfiguration", name },
      reason: "MetalLBWebhook",
      message:
        "The API server calls webhooks that aren't Herald's, and that can reject changes " +
        `to your resources: ${listOf(names, Infinity)}.`,
      nextStep: "Remove them, unless you still use MetalLB or frr-k8s.",
      command: shell`kubectl patch validatingwebhookconfiguration ${name}
        --patch ${JSON.stringify(patch)}`,
    },
  ];
}
