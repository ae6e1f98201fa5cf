/**
 * ServiceLB, the load balancer that is built into k3s and RKE2. It creates a DaemonSet for each
 * Service that it handles, and labels it with the Service's name and namespace. See
 * `newDaemonSet` in pkg/cloudprovider/servicelb.go of github.com/k3s-io/k3s.
 */
import { type KubeObject, namespacedNameOf } from "../../kube/objects.ts";
import type { Problem } from "../problem.ts";
import type { ClusterView } from "../view/cluster-view.ts";
import { listOf } from "../wording.ts";

const DISTRIBUTIONS = {
  k3s:
    "Add servicelb to the list 'disable' in /etc/rancher/k3s/config.yaml on every server, " +
    "and restart k3s. If you start k3s with --disable flags, add --disable=servicelb instead.",
  rke2:
    "Remove enable-servicelb from /etc/rancher/rke2/config.yaml on every server, " +
    "and restart RKE2.",
} as const;

export function serviceLbProblems({ environment, services }: ClusterView): Problem[] {
  return Object.entries(DISTRIBUTIONS).flatMap(([distribution, nextStep]): Problem[] => {
    // With a loadBalancerClass, Herald and ServiceLB have different Services, and can both run.
    const contested = (environment?.systemDaemonSets ?? []).filter((each) =>
      services.has(serviceOf(each, distribution)),
    );
    const [first] = contested;
    if (first === undefined) return [];
    const { namespace, name } = namespacedNameOf(first.metadata);
    const names = listOf(contested.map((each) => serviceOf(each, distribution)));
    return [
      {
        severity: "error",
        subject: { kind: "DaemonSet", namespace, name },
        reason: "ServiceLBRuns",
        message:
          `ServiceLB, the load balancer of ${distribution}, also handles ${names}. ` +
          "It and Herald overwrite each other's IP addresses.",
        nextStep,
      },
    ];
  });
}

/** "namespace/name". */
function serviceOf({ metadata: { labels = {} } }: KubeObject, distribution: string): string {
  const prefix = `svccontroller.${distribution}.cattle.io`;
  return `${labels[`${prefix}/svcnamespace`] ?? ""}/${labels[`${prefix}/svcname`] ?? ""}`;
}
