/** What RBAC must allow and deny for Herald's programs, checked by SubjectAccessReviews. */
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import type { KindLab } from "./kind-lab.ts";

/** The name of the controller's ServiceAccount, and also of its Deployment and its Lease. */
export const CONTROLLER = "herald-controller";
/** The name of the speakers' ServiceAccount. */
export const SPEAKER = "herald-speaker";
/** The name of the Secret with the key that encrypts the messages between speakers. */
export const KEY_SECRET = "herald-memberlist";
/** The name of the Secret with the webhooks' TLS certificate. */
export const CERT_SECRET = "metallb-webhook-cert";

type AccessRequest = readonly [
  verb: string,
  resource: string,
  where?: {
    readonly group?: string;
    readonly namespace?: string;
    readonly name?: string;
    readonly subresource?: string;
  },
];

/** Typical requests that each ServiceAccount must be allowed to make. */
export const ALLOWED_REQUESTS: Readonly<Record<string, readonly AccessRequest[]>> = {
  [SPEAKER]: [
    ["list", "services"],
    ["watch", "nodes"],
    ["list", "endpointslices", { group: "discovery.k8s.io" }],
    ["create", "events", { namespace: "default" }],
    ["patch", "servicel2statuses", { group: "metallb.io", namespace: HERALD_NAMESPACE }],
    ["list", "pods", { namespace: HERALD_NAMESPACE }],
    ["list", "secrets", { namespace: HERALD_NAMESPACE }],
  ],
  [CONTROLLER]: [
    ["patch", "services", { subresource: "status" }],
    ["get", "secrets", { namespace: HERALD_NAMESPACE, name: KEY_SECRET }],
    ["patch", "secrets", { namespace: HERALD_NAMESPACE, name: CERT_SECRET }],
    [
      "patch",
      "leases",
      { group: "coordination.k8s.io", namespace: HERALD_NAMESPACE, name: CONTROLLER },
    ],
    ["list", "ipaddresspools", { group: "metallb.io", namespace: HERALD_NAMESPACE }],
  ],
};

/** Requests that RBAC must deny to both the controller and the speakers. */
export const DENIED_TO_BOTH: readonly AccessRequest[] = [
  ["list", "events"],
  ["watch", "events"],
  ["list", "secrets"],
  ["watch", "secrets"],
  ["list", "secrets", { namespace: "kube-system" }],
  ["get", "secrets", { namespace: "default", name: KEY_SECRET }],
  ["delete", "secrets", { namespace: HERALD_NAMESPACE, name: KEY_SECRET }],
  ["create", "secrets", { namespace: "default" }],
  ["patch", "services"],
  ["update", "services", { subresource: "status" }],
  ["delete", "services"],
  ["create", "services", { namespace: "default" }],
  ["delete", "pods", { namespace: HERALD_NAMESPACE }],
  ["create", "pods", { namespace: HERALD_NAMESPACE }],
  ["create", "pods", { subresource: "exec", namespace: HERALD_NAMESPACE }],
  ["list", "pods", { namespace: "kube-system" }],
  ["patch", "nodes"],
  ["update", "nodes", { subresource: "status" }],
  ["get", "nodes", { subresource: "proxy" }],
  ["create", "leases", { group: "coordination.k8s.io", namespace: "kube-system" }],
  [
    "patch",
    "leases",
    { group: "coordination.k8s.io", namespace: HERALD_NAMESPACE, name: "another" },
  ],
  ["patch", "ipaddresspools", { group: "metallb.io", namespace: HERALD_NAMESPACE }],
  ["delete", "ipaddresspools", { group: "metallb.io", namespace: HERALD_NAMESPACE }],
  [
    "patch",
    "validatingwebhookconfigurations",
    { group: "admissionregistration.k8s.io", name: "another" },
  ],
  ["create", "validatingwebhookconfigurations", { group: "admissionregistration.k8s.io" }],
  [
    "patch",
    "customresourcedefinitions",
    { group: "apiextensions.k8s.io", name: "bgppeers.metallb.io" },
  ],
  ["delete", "customresourcedefinitions", { group: "apiextensions.k8s.io" }],
  ["create", "clusterrolebindings", { group: "rbac.authorization.k8s.io" }],
  ["impersonate", "users"],
  ["create", "serviceaccounts", { subresource: "token", namespace: HERALD_NAMESPACE }],
];

/** Requests that RBAC must deny to the speakers, although the controller may make them. */
export const DENIED_TO_SPEAKER: readonly AccessRequest[] = [
  ...(ALLOWED_REQUESTS[CONTROLLER]?.filter(
    ([, resource, where]) => resource !== "ipaddresspools" && where?.name !== KEY_SECRET,
  ) ?? []),
  ["create", "secrets", { namespace: HERALD_NAMESPACE }],
  ["create", "leases", { group: "coordination.k8s.io", namespace: HERALD_NAMESPACE }],
  [
    "patch",
    "ipaddresspools",
    { group: "metallb.io", namespace: HERALD_NAMESPACE, subresource: "status" },
  ],
];

/**
 * Asks the API server whether this ServiceAccount may make each request. Returns the allowed
 * requests if `answer` is true, and the denied ones if it's false.
 */
export async function filterByDecision(
  lab: KindLab,
  answer: boolean,
  serviceAccount: string,
  requests: readonly AccessRequest[],
): Promise<AccessRequest[]> {
  const waiting = [...requests];
  const found: AccessRequest[] = [];
  const reviewNext = async (): Promise<void> => {
    for (let request = waiting.pop(); request !== undefined; request = waiting.pop()) {
      const [verb, resource, where = {}] = request;
      const user = `system:serviceaccount:${HERALD_NAMESPACE}:${serviceAccount}`;
      const groups = [
        "system:serviceaccounts",
        `system:serviceaccounts:${HERALD_NAMESPACE}`,
        "system:authenticated",
      ];
      const review = {
        apiVersion: "authorization.k8s.io/v1",
        kind: "SubjectAccessReview",
        spec: { user, groups, resourceAttributes: { verb, resource, ...where } },
      };
      const { status } = JSON.parse(
        await lab.kubectl(
          ["create", "--raw", "/apis/authorization.k8s.io/v1/subjectaccessreviews", "-f", "-"],
          { input: JSON.stringify(review) },
        ),
      ) as { status: { allowed: boolean } };
      if (status.allowed === answer) found.push(request);
    }
  };
  await Promise.all([reviewNext(), reviewNext(), reviewNext()]);
  return found;
}
