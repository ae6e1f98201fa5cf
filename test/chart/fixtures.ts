/** Names and objects that the tests of the chart share. */

/** The namespace in which the tests install Herald and MetalLB. */
export const NAMESPACE = "metallb-system";
/** The flag that selects that namespace in a kubectl or Helm command. */
export const HERE = `--namespace ${NAMESPACE}`;

/** The namespaced kinds that Herald's and MetalLB's charts create, as an argument of kubectl. */
export const NAMESPACED =
  "deployments,daemonsets,services,configmaps,serviceaccounts,roles,rolebindings";
/** The cluster-scoped kinds that the charts create, except CRDs, as an argument of kubectl. */
export const GLOBAL =
  "clusterroles,clusterrolebindings,validatingwebhookconfigurations," +
  "validatingadmissionpolicies,validatingadmissionpolicybindings";

/** Returns a minimal CRD for a kind of the Prometheus Operator, which accepts any spec. */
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

/**
 * Returns a workload like MetalLB's controller or speaker. It has only the fields that Herald's
 * chart reads to detect a running MetalLB: the image and the ports.
 */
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
