/** Ordinary workloads, each with a pod on each of three nodes. */
import { BACKEND_IMAGE } from "../../../lab/images.ts";
import { READY_ANNOTATION } from "../../../lab/kubelet/pods.ts";

/** The VIP of each workload that has a LoadBalancer Service. */
export const VIPS = { front: "172.20.250.1", edge: "172.20.250.2", db: "172.20.250.3" } as const;

const replicas = 3;
const SURGE = { rollingUpdate: { maxSurge: 1, maxUnavailable: 0 } };
const HTTP = { name: "http", port: 80, targetPort: 8080 };
const UDP = { name: "udp", port: 81, targetPort: 8081, protocol: "UDP" };

/**
 * The manifests of three Deployments, a DaemonSet, and a StatefulSet.
 *
 * @param isBroken gives `front`, `edge`, and `db` a pod template that never becomes ready
 */
export function workloads({ isBroken }: { readonly isBroken: boolean }): object[] {
  const annotations = isBroken ? { [READY_ANNOTATION]: "false" } : {};
  return [
    workload("Deployment", "front", { replicas, strategy: SURGE }, annotations),
    workload("DaemonSet", "edge", { updateStrategy: SURGE }, annotations),
    workload("StatefulSet", "db", { replicas, serviceName: "db-members" }, annotations),
    workload("Deployment", "shop", { replicas }),
    workload("Deployment", "vpn", { replicas }),
  ];
}

/**
 * The manifests of the workloads' Services: three LoadBalancers, a headless one, one with ClientIP
 * affinity, and one for UDP.
 */
export function services(): object[] {
  return [
    ...Object.entries(VIPS).map(([app, loadBalancerIP]) =>
      service(app, { type: "LoadBalancer", loadBalancerIP }),
    ),
    service("db-members", { clusterIP: "None", selector: { app: "db" } }),
    service("shop", { sessionAffinity: "ClientIP" }),
    service("vpn", { ports: [UDP] }),
  ];
}

function workload(kind: string, app: string, spec: object, annotations = {}): object {
  const ports = [{ containerPort: 8080 }, { containerPort: 8081, protocol: "UDP" }];
  const template = {
    metadata: { labels: { app }, annotations },
    spec: { containers: [{ name: app, image: BACKEND_IMAGE, ports }] },
  };
  return {
    apiVersion: "apps/v1",
    kind,
    metadata: { name: app },
    spec: { ...spec, selector: { matchLabels: { app } }, template },
  };
}

function service(name: string, spec: object): object {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name },
    spec: { selector: { app: name }, ports: [HTTP], ...spec },
  };
}
