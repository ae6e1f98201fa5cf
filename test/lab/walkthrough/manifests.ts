/** Builds the YAML of Deployments and Services for the walkthrough and for most other lab tests. */
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { BACKEND_IMAGE } from "../../../lab/images.ts";

/** The path of a manifest with the pool and the advertisement from the documentation. */
export const POOL_FILE = new URL("./pool.yaml", import.meta.url);

/**
 * The resource requests of the tests' pods. Without a CPU request, a pod on a busy node can be
 * paused for ten seconds. Then clients lose requests, whatever Herald does.
 */
export const RESOURCES = { requests: { cpu: "200m" } } as const;

/**
 * The `preStop` sleep of a pod that must serve until its traffic has moved to another node. On a
 * busy machine, that can take more than 5 s.
 */
export const PRE_STOP_SECONDS = 10;

/** Describes a test application: a Deployment of web servers, and its LoadBalancer Service. */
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
 * The application that clients use continuously in tests of failovers. Its pods run on the host
 * `backend`, so they survive the failure of any node.
 */
export const BUSY: AppOptions = { name: "busy", nodeName: BACKEND_HOST, udp: true };

/** A Deployment of a web server, and a Service of type LoadBalancer for it. */
export function app(options: AppOptions): string {
  return `${deployment(options)}---\n${service(options)}`;
}

/** The YAML of a Deployment whose pods answer HTTP on port 8080, and have the label `app: NAME`. */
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

/** The YAML of a LoadBalancer Service on port 80, for the pods with the label `app: BACKEND`. */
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
