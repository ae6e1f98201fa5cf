import type { CustomResource } from "../../lib/kube/objects.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";

/**
 * A placeholder for the name of the node that ran a successful connection test. The testing node
 * changes whenever a speaker restarts, and a new name in the condition would cause a write to each
 * tested Service.
 */
const ANY_TESTER = "Another node";

/** Reduces a ServiceL2Status to the fields that the condition metallb.io/Announced needs. Pure. */
export function stripL2Status({ metadata, status }: CustomResource): CustomResource {
  const { name, namespace = "", uid = "", resourceVersion = "" } = metadata;
  const { serviceNamespace, serviceName, node, since, interfaces, test } = fieldsOf(status);
  const fields = fieldsOf(test);
  return {
    metadata: { name, namespace, uid, resourceVersion },
    status: {
      serviceNamespace,
      serviceName,
      node,
      since,
      interfaces,
      test: fields["result"] === "Connected" ? { ...fields, from: ANY_TESTER } : test,
    },
  };
}
