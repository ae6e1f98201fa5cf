/** Commands that get an address for a Service that waits for one. */
import {
  ADDRESS_POOL,
  ANNOTATION_PREFIX,
  LEGACY_ANNOTATION_PREFIX,
  LOAD_BALANCER_IPS,
} from "../../config/annotations.ts";
import type { Service } from "../../kube/objects.ts";
import type { ClusterInfo } from "../cluster/cluster-info.ts";
import type { Explanation } from "../explanation.ts";

const ABOUT_ADDRESS = [
  "AddressNotInPool",
  "AddressNotInRequestedPool",
  "AddressesInDifferentPools",
  "AddressInUse",
  "SharingConflict",
  "FamilyMismatch",
  "InvalidRequest",
];
const ABOUT_POOL = ["UnknownPool", "PoolNotAllowed", "PoolHasNoSuchFamily"];

const REMOVES_REQUEST =
  "This command removes the request, so that the Service gets any free address.";

/** `nextStep` explains the command. The condition's message has the other advice. */
export function pendingFix(
  reason: string,
  { metadata, spec }: Service,
  { parts: { namespace: own, config } }: ClusterInfo,
): Pick<Explanation, "nextStep"> & { readonly command: string } {
  const { namespace = "", name, annotations = {} } = metadata;
  const service = `service ${name} --namespace ${namespace}`;
  const isAboutAddress = ABOUT_ADDRESS.includes(reason);
  const requested = [
    ...(isAboutAddress ? [LOAD_BALANCER_IPS] : []),
    ...(ABOUT_POOL.includes(reason) ? [ADDRESS_POOL] : []),
  ];
  const keys = requested
    .flatMap((suffix) =>
      [ANNOTATION_PREFIX, LEGACY_ANNOTATION_PREFIX].map((prefix) => prefix + suffix),
    )
    .filter((key) => Object.hasOwn(annotations, key));
  if (keys.length > 0) {
    return {
      nextStep: REMOVES_REQUEST,
      command: `kubectl annotate ${service} ${keys.map((key) => `${key}-`).join(" ")}`,
    };
  }
  if (isAboutAddress && spec.loadBalancerIP !== undefined) {
    return {
      nextStep: REMOVES_REQUEST,
      command: `kubectl patch ${service} --type merge --patch '{"spec":{"loadBalancerIP":null}}'`,
    };
  }
  const pools = reason === "NoPools" ? [...config.pools.values()] : [];
  const wrong = pools.find(({ hasError }) => hasError);
  if (wrong !== undefined) {
    return {
      nextStep: `This command opens pool "${wrong.name}" in your editor.`,
      command: `kubectl edit ipaddresspool ${wrong.name} --namespace ${own}`,
    };
  }
  const reserved = pools.find(
    ({ autoAssign, serviceAllocation }) => !autoAssign && serviceAllocation === undefined,
  );
  if (reserved !== undefined) {
    return {
      nextStep: `This command requests an address from pool "${reserved.name}".`,
      command: `kubectl annotate ${service} ${ANNOTATION_PREFIX}${ADDRESS_POOL}=${reserved.name}`,
    };
  }
  if (reason === "NoFreeAddress") {
    return {
      nextStep: "This command opens the pools in your editor.",
      command: `kubectl edit ipaddresspools --namespace ${own}`,
    };
  }
  return {
    nextStep: "This command shows the Service and its events.",
    command: `kubectl describe ${service}`,
  };
}
