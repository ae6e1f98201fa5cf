/**
 * Manifests for backend pods, which answer HTTP on port 8080 and UDP on port 8081 with their own
 * name, their node, and the client's address.
 */
import { BACKEND_IMAGE } from "../../lab/images.ts";
import type { Lab } from "../../lab/lab.ts";
import { RESOURCES } from "../lab/walkthrough/manifests.ts";

/** How many backend pods run, where they run, and how they stop. */
export interface BackendOptions {
  /** The number of pods. Without this and `node`, a DaemonSet runs one pod on every node. */
  readonly replicas?: number;
  /** Runs all pods on this node. */
  readonly node?: string;
  /** Seconds that a pod continues to answer after SIGTERM. The default is 0. */
  readonly drainSeconds?: number;
  readonly labels?: Readonly<Record<string, string>>;
  /** More fields of the pod's spec. */
  readonly podSpec?: object;
}

const HOSTNAME = "kubernetes.io/hostname";

/** Ports of a backend. */
const BACKEND_PORTS = { http: 8080, udp: 8081 } as const;

/** A Deployment, or a DaemonSet, of backends with the label `app: NAME`. */
export function backends(name: string, options: BackendOptions = {}): object {
  const labels = { app: name, ...options.labels };
  const isDeployment = options.replicas !== undefined || options.node !== undefined;
  return {
    apiVersion: "apps/v1",
    kind: isDeployment ? "Deployment" : "DaemonSet",
    metadata: { name, namespace: "default" },
    spec: {
      ...(isDeployment ? { replicas: options.replicas ?? 1 } : {}),
      selector: { matchLabels: { app: name } },
      template: {
        metadata: { labels },
        spec: {
          ...(options.node === undefined ? {} : { nodeSelector: { [HOSTNAME]: options.node } }),
          ...options.podSpec,
          ...backendPod(options.drainSeconds ?? 0),
        },
      },
    },
  };
}

/** The container of a backend, and the time for stopping it. */
function backendPod(drainSeconds = 0): object {
  const field = (name: string, fieldPath: string): object => ({
    name,
    valueFrom: { fieldRef: { fieldPath } },
  });
  return {
    terminationGracePeriodSeconds: drainSeconds + 3,
    containers: [
      {
        name: "backend",
        image: BACKEND_IMAGE,
        imagePullPolicy: "IfNotPresent",
        resources: RESOURCES,
        env: [
          field("POD_NAME", "metadata.name"),
          field("NODE_NAME", "spec.nodeName"),
          { name: "DRAIN_SECONDS", value: String(drainSeconds) },
        ],
        ports: [
          { name: "http", containerPort: BACKEND_PORTS.http },
          { name: "udp", containerPort: BACKEND_PORTS.udp, protocol: "UDP" },
        ],
        readinessProbe: {
          httpGet: { path: "/healthz", port: BACKEND_PORTS.http },
          periodSeconds: 1,
          timeoutSeconds: 10,
        },
      },
    ],
  };
}

/** Fields of a pod's spec that spread the pods with the label `app: NAME` evenly over the nodes. */
export function onEveryNode(name: string): object {
  const constraint = {
    maxSkew: 1,
    topologyKey: HOSTNAME,
    whenUnsatisfiable: "DoNotSchedule",
    nodeTaintsPolicy: "Honor",
    labelSelector: { matchLabels: { app: name } },
    matchLabelKeys: ["pod-template-hash"],
  };
  return { topologySpreadConstraints: [constraint] };
}

/** Waits until workloads of the default namespace are ready, such as `deployment/web`. */
export async function rolledOut(lab: Lab, workloads: string): Promise<void> {
  await lab.kubectl(["rollout", "status", workloads, "--timeout=180s"]);
}
