/**
 * Checks for ServiceLB, the load balancer that is built into k3s and RKE2. It creates a DaemonSet
 * for each Service that it handles, and labels it with the Service's name and namespace. See
 * `newDaemonSet` in pkg/cloudprovider/servicelb.go of github.com/k3s-io/k3s.
 */

import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { type KubeObject, namespacedNameOf } from "../../../lib/kube/objects.ts";
import { listOf } from "../../../lib/wording.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** How to turn off ServiceLB in each distribution that has it. */
const DISTRIBUTIONS = {
  k3s:
    "Add servicelb to the list 'disable' in /etc/rancher/k3s/config.yaml on every server, " +
    "and restart k3s. If you start k3s with --disable flags, add --disable=servicelb instead.",
  rke2:
    "Remove enable-servicelb from /etc/rancher/rke2/config.yaml on every server, " +
    "and restart RKE2.",
} as const;

/**
 * Reports that ServiceLB runs: as an error if it handles a Service that Herald handles too, and
 * otherwise as a warning.
 */
export function serviceLbProblems({ environment, services }: ClusterView): Problem[] {
  return Object.entries(DISTRIBUTIONS).flatMap(([distribution, nextStep]): Problem[] => {
    const all = (environment?.systemDaemonSets ?? []).filter(
      (each) => serviceOf(each, distribution) !== "/",
    );
    const handledByBoth = all.filter((each) => services.has(serviceOf(each, distribution)));
    const first = handledByBoth[0] ?? all[0];
    if (first === undefined) return [];
    const { namespace, name } = namespacedNameOf(first.metadata);
    const names = listOf(handledByBoth.map((each) => serviceOf(each, distribution)));
    // ServiceLB can harm even the Services that it doesn't handle, because its functions
    // `onChangeEndpointSlice` and `updateStatus` don't read a Service's class.
    const effect =
      handledByBoth.length > 0
        ? `also handles ${names}. It and Herald overwrite each other's IP addresses.`
        : "is running. It can clear the IP addresses of Herald's Services whenever their pods " +
          "change, even if they have a loadBalancerClass.";
    return [
      {
        severity: handledByBoth.length > 0 ? "error" : "warning",
        subject: { kind: "DaemonSet", namespace, name },
        reason: "ServiceLBRuns",
        message: `ServiceLB, the load balancer of ${distribution}, ${effect}`,
        nextStep,
      },
    ];
  });
}

/**
 * Returns the "namespace/name" of the Service for which ServiceLB has created this DaemonSet, or
 * "/" if the DaemonSet isn't ServiceLB's.
 */
function serviceOf({ metadata: { labels = {} } }: KubeObject, distribution: string): string {
  const prefix = `svccontroller.${distribution}.cattle.io`;
  return `${labels[`${prefix}/svcnamespace`] ?? ""}/${labels[`${prefix}/svcname`] ?? ""}`;
}
