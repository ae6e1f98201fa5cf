/**
 * Services that Herald ignores because of their loadBalancerClass, if they have no address or still
 * have one from Herald.
 */
import { ANNOTATION_PREFIX, LOAD_BALANCER_IPS } from "../../config/annotations.ts";
import { serviceInfo } from "../../placement/object-info.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { Problem } from "../problem.ts";
import { explainClass, wasServed } from "../reachability/reachability.ts";

export function classProblems({ snapshot: { services }, cluster }: ClusterView): Problem[] {
  const own = cluster.parts.speakers.settings.loadBalancerClass;
  return services
    .filter(({ spec }) => spec.type === "LoadBalancer" && spec.loadBalancerClass !== own)
    .flatMap((service): Problem[] => {
      const {
        metadata: { namespace = "", name },
        spec: { loadBalancerIP = "" },
      } = service;
      const info = serviceInfo(service);
      const hasOurAddress = wasServed(info, cluster);
      if (!hasOurAddress && info.ingress.length > 0) return [];
      // Kubernetes allows a change of the class only together with the type. The type NodePort
      // keeps the ports.
      const target = `service ${name} --namespace ${namespace}`;
      const patch = (spec: object, metadata?: object): string =>
        `kubectl patch ${target} --patch '${JSON.stringify({ metadata, spec })}'`;
      // Changing the type releases the address, so the Service must request it again.
      const annotations = { [ANNOTATION_PREFIX + LOAD_BALANCER_IPS]: info.ingress.join(",") };
      const request = hasOurAddress && loadBalancerIP === "" ? { annotations } : undefined;
      const toNodePort = patch({ type: "NodePort" }, request);
      const toLoadBalancer = patch({ type: "LoadBalancer", loadBalancerClass: own });
      return [
        {
          ...explainClass(info, cluster),
          severity: hasOurAddress ? "error" : "warning",
          subject: { kind: "Service", namespace, name },
          nextStep: "If Herald should handle this Service, change its class with this command.",
          command: `${toNodePort} && ${toLoadBalancer}`,
        },
      ];
    });
}
