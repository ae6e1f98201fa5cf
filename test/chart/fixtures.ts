/** Objects that exist in the cluster before the chart is installed. */

export const NAMESPACE = "metallb-system";
export const HERE = `--namespace ${NAMESPACE}`;

/** The kinds that a chart creates in its namespace, and outside of it, for kubectl. */
export const NAMESPACED =
  "deployments,daemonsets,services,configmaps,serviceaccounts,roles,rolebindings";
export const GLOBAL =
  "clusterroles,clusterrolebindings,validatingwebhookconfigurations," +
  "validatingadmissionpolicies,validatingadmissionpolicybindings";

/** Minimal CRDs for the kinds of the Prometheus Operator. */
export function monitoringDefinition(kind: string, plural: string): unknown {
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.monitoring.coreos.com` },
    spec: {
      group: "monitoring.coreos.com",
      scope: "Namespaced",
      names: { kind, plural },
      versions: [
        {
          name: "v1",
          served: true,
          storage: true,
          schema: {
            openAPIV3Schema: {
              type: "object",
              properties: {
                spec: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
              },
            },
          },
        },
      ],
    },
  };
}

/** One of MetalLB's workloads, with what the chart looks at. */
export function metalLbWorkload(
  kind: "Deployment" | "DaemonSet",
  spec: object,
  image: string,
  namespace = NAMESPACE,
): unknown {
  const labels = { x: "y" };
  const livenessProbe = { httpGet: { port: 17472 } };
  const container = { name: "lb", image, ports: [{ containerPort: 7946 }], livenessProbe };
  return {
    apiVersion: "apps/v1",
    kind,
    metadata: { name: "lb", namespace },
    spec: {
      ...spec,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: { containers: [container] } },
    },
  };
}
