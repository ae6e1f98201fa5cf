import type { CustomResource } from "../../lib/kube/objects.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";

/**
 * Replaces the name of the node that ran a successful test. The testing node changes whenever a
 * speaker restarts, and a new name in the condition would cause a write to each tested Service.
 */
const ANY_TESTER = "Another node";

/** What the condition metallb.io/Announced needs of a ServiceL2Status. Pure. */
export function stripL2Status({ metadata, status }: CustomResource): CustomResource {
  const { name, namespace = "", uid = "", resourceVersion = "" } = metadata;
  const { serviceNamespace, serviceName, node, since, test } = fieldsOf(status);
  const fields = fieldsOf(test);
  return {
    metadata: { name, namespace, uid, resourceVersion },
    status: {
      serviceNamespace,
      serviceName,
      node,
      since,
      test: fields["result"] === "Connected" ? { ...fields, from: ANY_TESTER } : test,
    },
  };
}
