/** An application behind Traefik, as most clusters run it. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT } from "../../lab/lab.ts";
import { CHECKOUT } from "../../lab/programs.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { RESOURCES } from "../lab/walkthrough/manifests.ts";
import { BUDGET } from "./clients.ts";
import { TRAEFIK_FOLDER } from "./cluster/create.ts";
import type { KindLab } from "./kind-lab.ts";
import { type BackendOptions, backends, onEveryNode, rolledOut } from "./workloads.ts";

/** The VIP of Traefik's Service. It's the first address of the pool `main`. */
export const INGRESS_VIP = "172.20.250.10";

/**
 * The Helm values for Traefik that Herald's guides recommend. The tests don't have Traefik's chart,
 * so the function `traefik` puts the values where the chart's templates would.
 */
const VALUES = load(readFileSync(join(CHECKOUT, "examples/traefik-values.yaml"), "utf8")) as {
  readonly service: { readonly spec: { readonly externalTrafficPolicy: string } };
  readonly env: readonly object[];
  readonly deployment: { readonly kind: string; readonly terminationGracePeriodSeconds: number };
  readonly updateStrategy: object;
  readonly additionalArguments: readonly string[];
};

/** How Traefik and the application behind it are installed. */
export interface IngressOptions {
  /** Makes Traefik a Deployment with this many pods. By default, it's a DaemonSet. */
  readonly replicas?: number;
  /** The policy of Traefik's Service. The default is Local. */
  readonly externalTrafficPolicy?: "Cluster" | "Local";
  /** Whether Traefik has the ingress guide's settings for a fast failover. The default is true. */
  readonly followsGuide?: boolean;
  /**
   * Whether Traefik's pods keep serving for a while after SIGTERM. By default they don't, so that a
   * test ends sooner.
   */
  readonly stopsGracefully?: boolean;
  /** The application. By default, it's a Deployment with one pod on each node. */
  readonly application?: BackendOptions;
}

/**
 * Applies the pool `main` with an advertisement, the workload and Service `traefik`, and the
 * Deployment, Service, and Ingress `web`, all in the default namespace. Herald or MetalLB must be
 * installed. Returns when the application answers at `INGRESS_VIP`.
 */
export async function installIngress(lab: KindLab, options: IngressOptions = {}): Promise<void> {
  const application = options.application ?? { replicas: 3, podSpec: onEveryNode("web") };
  const items = [
    ...permissions(),
    traefik(options),
    service("traefik", 8000, {
      type: "LoadBalancer",
      externalTrafficPolicy:
        options.externalTrafficPolicy ?? VALUES.service.spec.externalTrafficPolicy,
      loadBalancerIP: INGRESS_VIP,
    }),
    backends("web", application),
    service("web", 8080),
    ingress("web"),
  ];
  await lab.apply(JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  // Retry, because MetalLB's controller can be Ready before its webhook answers.
  await eventually(
    () => lab.apply(pool("main", [`${INGRESS_VIP}-172.20.250.60`]) + advertisement("all")),
    { ...BUDGET, what: "the webhooks to admit the pool" },
  );
  await rolledOut(lab, "deployments,daemonsets");
  await eventually(() => lab.curl(CLIENT, `http://${INGRESS_VIP}/`), {
    ...BUDGET,
    what: "the application to answer through Traefik",
  });
}

function traefik({
  replicas,
  followsGuide = true,
  stopsGracefully = false,
}: IngressOptions): object {
  const labels = { app: "traefik" };
  const strategy = VALUES.updateStrategy;
  const recommendedArgs = VALUES.additionalArguments.filter((flag) =>
    flag.includes(".lifeCycle.") ? stopsGracefully : followsGuide,
  );
  const container = {
    name: "traefik",
    // Any image with the C library works, because the program is mounted from the node.
    image: "nginx:1",
    command: [`${TRAEFIK_FOLDER}/traefik`],
    args: [
      "--entryPoints.web.address=:8000",
      "--entryPoints.websecure.address=:8443",
      "--entryPoints.traefik.address=:8080",
      "--ping",
      "--providers.kubernetesIngress",
      "--global.checkNewVersion=false",
      ...recommendedArgs,
    ],
    env: followsGuide ? VALUES.env : [],
    resources: RESOURCES,
    readinessProbe: {
      httpGet: { path: "/ping", port: 8080 },
      initialDelaySeconds: 2,
      periodSeconds: 2,
      timeoutSeconds: 10,
    },
    volumeMounts: [{ name: "program", mountPath: TRAEFIK_FOLDER, readOnly: true }],
  };
  return {
    apiVersion: "apps/v1",
    kind: replicas === undefined ? VALUES.deployment.kind : "Deployment",
    metadata: { name: "traefik" },
    spec: {
      ...(replicas === undefined ? { updateStrategy: strategy } : { replicas, strategy }),
      selector: { matchLabels: labels },
      template: {
        metadata: { labels },
        spec: {
          ...(replicas === undefined ? {} : onEveryNode("traefik")),
          serviceAccountName: "traefik",
          terminationGracePeriodSeconds: VALUES.deployment.terminationGracePeriodSeconds,
          containers: [container],
          volumes: [{ name: "program", hostPath: { path: TRAEFIK_FOLDER } }],
        },
      },
    },
  };
}

function permissions(): object[] {
  const apiVersion = "rbac.authorization.k8s.io/v1";
  const metadata = { name: "traefik" };
  const read = (group: string, ...resources: string[]): object => ({
    apiGroups: [group],
    resources,
    verbs: ["get", "list", "watch"],
  });
  const rules = [
    read("", "configmaps", "namespaces", "nodes", "secrets", "services"),
    read("discovery.k8s.io", "endpointslices"),
    read("networking.k8s.io", "ingressclasses", "ingresses"),
  ];
  return [
    { apiVersion: "v1", kind: "ServiceAccount", metadata },
    { apiVersion, kind: "ClusterRole", metadata, rules },
    {
      apiVersion,
      kind: "ClusterRoleBinding",
      metadata,
      roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "ClusterRole", ...metadata },
      subjects: [{ kind: "ServiceAccount", namespace: "default", ...metadata }],
    },
  ];
}

function service(name: string, targetPort: number, spec: object = {}): object {
  return {
    apiVersion: "v1",
    kind: "Service",
    metadata: { name },
    spec: { selector: { app: name }, ports: [{ port: 80, targetPort }], ...spec },
  };
}

function ingress(name: string): object {
  const backend = { service: { name, port: { number: 80 } } };
  return {
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: { name },
    spec: { rules: [{ http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }] },
  };
}
