/** The manifests of the walkthrough, as YAML that users can copy. */
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { BACKEND_IMAGE } from "../../../lab/images.ts";

/** The pool and the advertisement from the documentation, also in pool.yaml. */
export const POOL_FILE = new URL("./pool.yaml", import.meta.url);

/**
 * Without a share of the CPU, a pod on a busy node can be paused for ten seconds. Then clients
 * lose requests, whatever Herald does.
 */
export const RESOURCES = { requests: { cpu: "200m" } } as const;

export interface AppOptions {
  readonly name: string;
  /** Name of the Deployment with the Service's pods. The default is the Service's own name. */
  readonly backend?: string;
  readonly replicas?: number;
  readonly externalTrafficPolicy?: "Cluster" | "Local";
  /** Runs the pods on this host only. */
  readonly nodeName?: string;
  /** Further lines of the Service's spec, unindented. */
  readonly serviceSpec?: readonly string[];
  readonly annotations?: Readonly<Record<string, string>>;
  /** Also answers UDP on port 81. */
  readonly udp?: boolean;
  /** A deleted pod continues to answer for this time. */
  readonly preStopSeconds?: number;
}

/**
 * An app whose pods survive the failure of any node. They start one step early, and run until the
 * end.
 */
export const BUSY: AppOptions = { name: "busy", nodeName: BACKEND_HOST, udp: true };

/** A Deployment of a web server, and a Service of type LoadBalancer for it. */
export function app(options: AppOptions): string {
  return `${deployment(options)}---\n${service(options)}`;
}

export function deployment({
  name,
  replicas = 2,
  nodeName,
  udp = false,
  preStopSeconds,
}: AppOptions): string {
  const place =
    nodeName === undefined
      ? {}
      : {
          nodeSelector: { "kubernetes.io/hostname": nodeName },
          tolerations: [{ operator: "Exists" }],
        };
  const placeLines = Object.entries(place)
    .map(([key, value]) => `      ${key}: ${JSON.stringify(value)}\n`)
    .join("");
  const lifecycleLine =
    preStopSeconds === undefined
      ? ""
      : `        lifecycle: {preStop: {sleep: {seconds: ${preStopSeconds}}}}\n`;
  return `apiVersion: apps/v1
kind: Deployment
metadata: {name: ${name}, namespace: default}
spec:
  replicas: ${replicas}
  selector: {matchLabels: {app: ${name}}}
  template:
    metadata: {labels: {app: ${name}}}
    spec:
${placeLines}      containers:
      - name: web
        image: ${BACKEND_IMAGE}
        resources: ${JSON.stringify(RESOURCES)}
        ports: [{containerPort: 8080}${udp ? ", {containerPort: 8081, protocol: UDP}" : ""}]
${lifecycleLine}        readinessProbe:
          httpGet: {path: /healthz, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 10
        env:
        - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
`;
}

export function service({
  name,
  backend = name,
  externalTrafficPolicy = "Cluster",
  serviceSpec = [],
  annotations = {},
  udp = false,
}: AppOptions): string {
  const udpPort = udp ? ", {name: udp, port: 81, targetPort: 8081, protocol: UDP}" : "";
  return `apiVersion: v1
kind: Service
metadata:
  name: ${name}
  namespace: default
  annotations: ${JSON.stringify(annotations)}
spec:
  type: LoadBalancer
  externalTrafficPolicy: ${externalTrafficPolicy}
  selector: {app: ${backend}}
  ports: [{name: http, port: 80, targetPort: 8080, protocol: TCP}${udpPort}]
${serviceSpec.map((line) => `  ${line}\n`).join("")}`;
}
