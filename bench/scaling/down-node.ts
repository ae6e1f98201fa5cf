/** The objects for the benchmark of a node that goes down: its pods, and an admission policy. */
import type { Host } from "../../lab/cluster/hosts.ts";
import type { ApiObject } from "../../lab/kubelet/api.ts";
import type { Testbed } from "./testbed.ts";
import { firstPodOf, placePods, type ServiceGroup } from "./workload.ts";

/** The number of pods on the node that goes down. Each is of another Service. */
export const PODS_ON_NODE = 30;

const POLICIES = "/apis/admissionregistration.k8s.io/v1";

/**
 * Creates a policy that refuses the controller's dry run, without which it marks no pod. The
 * chart's policy can't be used, because it exempts administrators, and the programs here are such.
 */
export async function createPolicy({ api }: Testbed): Promise<void> {
  const metadata = { name: "pods" };
  const resources = { apiGroups: [""], apiVersions: ["v1"], resources: ["pods/status"] };
  await api.call("POST", `${POLICIES}/validatingadmissionpolicies`, {
    metadata,
    spec: {
      matchConstraints: { resourceRules: [{ ...resources, operations: ["UPDATE"] }] },
      validations: [{ expression: "!has(object.status.message)", reason: "Forbidden" }],
    },
  });
  await api.call("POST", `${POLICIES}/validatingadmissionpolicybindings`, {
    metadata,
    spec: { policyName: metadata.name, validationActions: ["Deny"] },
  });
}

/** Replaces the first pod of `PODS_ON_NODE` Services with a new, ready one on the node. */
export async function runPodsOn(testbed: Testbed, group: ServiceGroup, node: Host): Promise<void> {
  for (let index = 0; index < PODS_ON_NODE; index++) {
    const { namespace, generateName, ip } = firstPodOf(group, index);
    const path = `/api/v1/namespaces/${namespace}/pods`;
    const owner = { apiVersion: "apps/v1", kind: "ReplicaSet", name: "shop", uid: "1" };
    const { metadata } = (await testbed.api.call("POST", path, {
      metadata: { generateName, ownerReferences: [{ ...owner, controller: true }] },
      spec: { nodeName: node.name, containers: [{ name: "shop", image: "none" }] },
    })) as ApiObject;
    const { name, uid } = metadata;
    const conditions = ["Ready", "ContainersReady"].map((type) => ({ type, status: "True" }));
    await testbed.api.call("PATCH", `${path}/${name}/status`, {
      status: { phase: "Running", conditions, podIPs: [{ ip }] },
    });
    const first = { nodeName: node.name, targetRef: { kind: "Pod", namespace, name, uid } };
    await placePods(testbed, group, index, { awayFrom: node, first });
  }
}
