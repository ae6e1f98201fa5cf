/**
 * Services that Herald ignores because of their loadBalancerClass, and that have no address or
 * still one of Herald.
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
      const isSilent = wasServed(info, cluster);
      if (!isSilent && info.ingress.length > 0) return [];
      // Kubernetes allows a change of the class only together with the type. The type NodePort
      // keeps the ports.
      const patch = (spec: object, metadata?: object): string =>
        `kubectl patch service ${name} --namespace ${namespace} --patch '${JSON.stringify({ metadata, spec })}'`;
      // The change of the type takes the address away, so the Service requests it.
      const request =
        !isSilent || loadBalancerIP !== ""
          ? undefined
          : {
              annotations: {
                [`${ANNOTATION_PREFIX}${LOAD_BALANCER_IPS}`]: info.ingress.join(","),
              },
            };
      return [
        {
          ...explainClass(info, cluster),
          severity: isSilent ? "error" : "warning",
          subject: { kind: "Service", namespace, name },
          nextStep: "If Herald should handle this Service, change its class with this command.",
          command: `${patch({ type: "NodePort" }, request)} && ${patch({ type: "LoadBalancer", ...(own === undefined ? {} : { loadBalancerClass: own }) })}`,
        },
      ];
    });
}
