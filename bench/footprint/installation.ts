/** Installs a product's Helm chart in a lab, and runs the chart's probes. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { setInterval } from "node:timers/promises";
import { loadAll } from "js-yaml";
import { heraldNamespace } from "../../lab/cluster/herald-workloads.ts";
import { eventually } from "../../lab/eventually.ts";
import { type HttpProbe, httpProbeSucceeds } from "../../lab/kubelet/http-probe.ts";
import * as pods from "../../lab/kubelet/pods.ts";
import { CLIENT, type Lab } from "../../lab/lab.ts";
import { programPath } from "../../lab/programs.ts";
import { entryPoint } from "../../test/lab/chart/pods.ts";
import { deployment, service } from "../../test/lab/walkthrough/manifests.ts";
import { IMAGE_ENVIRONMENT } from "../process-memory.ts";
import { type Component, CONTROLLER_PROBE_PORT, type Product } from "./products.ts";

const SERVICES = 10;
const HERE = `--namespace=${pods.HERALD_NAMESPACE}`;
const START = { timeoutMs: 240_000, intervalMs: 1_000 };
const HOUR_MS = 3_600_000;

const POOL = `apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: lan, namespace: ${pods.HERALD_NAMESPACE}}
spec: {addresses: [172.20.255.1-172.20.255.${SERVICES}]}
---
apiVersion: metallb.io/v1beta1
kind: L2Advertisement
metadata: {name: lan, namespace: ${pods.HERALD_NAMESPACE}}
spec: {}
`;

interface ChartProbe {
  httpGet: { host?: string; path: string; port: number | string };
  periodSeconds: number;
}

interface Container {
  name: string;
  ports?: { name?: string; containerPort: number }[];
  livenessProbe?: ChartProbe;
  readinessProbe?: ChartProbe | undefined;
}

interface Manifest {
  kind: string;
  spec?: {
    template?: {
      metadata: { annotations?: object };
      spec: { containers: [Container, ...Container[]] };
    };
  };
}

/** A liveness or readiness probe of one pod. `namespace` is the network namespace of its node. */
export interface Probe extends HttpProbe {
  readonly namespace: string;
  readonly periodSeconds: number;
}

/**
 * Installs the product with a pool and ten Services, and waits until every VIP and every probe
 * answers. Returns the probes of all its pods.
 */
export async function install(lab: Lab, product: Product): Promise<Probe[]> {
  const manifests = render(product);
  const apply = (items: readonly unknown[]): Promise<string> =>
    lab.kubectl(["create", HERE, "--validate=false", "-f-"], {
      input: JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    });
  const isCrd = ({ kind }: Manifest): boolean => kind === "CustomResourceDefinition";

  // The lab's API server can't reach a webhook, so the pool comes before the webhooks.
  await apply([heraldNamespace(), ...manifests.filter(isCrd)]);
  await lab.kubectl(["wait", "--for=condition=Established", "--timeout=90s", "crd", "--all"]);
  const names = Array.from({ length: SERVICES }, (_, index) => `web-${index}`);
  const services = names.map((name) => service({ name, backend: "web" }));
  await lab.apply([POOL, deployment({ name: "web", replicas: 3 }), ...services].join("\n---\n"));
  await apply(manifests.filter((each) => !isCrd(each)).map((each) => adapt(lab, product, each)));
  await product.mount?.(lab);

  for (let last = 1; last <= SERVICES; last++) {
    const url = `http://172.20.255.${last}/`;
    await eventually(() => lab.curl(CLIENT, url), { ...START, what: `an answer from ${url}` });
  }
  const probes = await probesOf(lab, manifests);
  for (const probe of probes) {
    await eventually(async () => assert.ok(await httpProbeSucceeds(probe.namespace, probe)), {
      ...START,
      what: `the probe ${JSON.stringify(probe)}`,
    });
  }
  return probes;
}

/** Asserts that no pod of the product has restarted, which would spoil its figures. */
export async function expectNoRestarts(lab: Lab): Promise<void> {
  const counts = "--output=jsonpath={.items[*].status.containerStatuses[*].restartCount}";
  const restarts = await lab.kubectl(["get", "pods", HERE, counts]);
  assert.match(restarts.trim(), /^0( 0)+$/, `the pods in ${lab.name} have restarts: ${restarts}`);
}

/** Repeats a probe until the signal is aborted. */
export async function repeatProbe(probe: Probe, signal: AbortSignal): Promise<void> {
  for await (const _ of setInterval(probe.periodSeconds * 1000)) {
    if (signal.aborted) return;
    await httpProbeSucceeds(probe.namespace, probe);
  }
}

function render({ release, chart, values }: Product): Manifest[] {
  const args = ["template", release, chart, HERE, "--no-hooks", "--kube-version=1.34.0", ...values];
  const text = execFileSync(programPath("helm"), args, { encoding: "utf8", maxBuffer: 1e8 });
  return loadAll(text).filter((each) => each !== null) as Manifest[];
}

/**
 * Changes a Deployment or DaemonSet of the chart so that the lab's kubelet simulator can run its
 * pods. Other objects stay as they are.
 */
function adapt(lab: Lab, product: Product, original: Manifest): Manifest {
  const manifest = structuredClone(original);
  const template = manifest.spec?.template;
  if (template === undefined) return manifest;
  const [container] = template.spec.containers;

  const entry = entryPoint(lab);
  const overrides = lab.nodes.map((node): [string, pods.ProgramOverride] => {
    const { program = [], args, env } = product.launch(lab, container.name as Component, node);
    const command = entry.command.concat(program);
    const environment = { ...entry.env, ...IMAGE_ENVIRONMENT, ...env };
    // Once the pod is ready, only `repeatProbe` probes it.
    return [node, { command, args, env: environment, probeIntervalMs: HOUR_MS }];
  });
  template.metadata.annotations = {
    [pods.PROGRAM_ANNOTATION]: container.name,
    [pods.OVERRIDES_ANNOTATION]: JSON.stringify(Object.fromEntries(overrides)),
  };

  // The kubelet simulator finds Herald's health port by itself. For MetalLB, it needs a port
  // number, because it can't resolve the name of a port.
  const probe = container.readinessProbe;
  if (probe === undefined || product.release === "herald") container.readinessProbe = undefined;
  else probe.httpGet.port = portOf(container, probe);
  return manifest;
}

function portOf({ name, ports = [] }: Container, { httpGet: { port } }: ChartProbe): number {
  if (name === "controller") return CONTROLLER_PROBE_PORT;
  return ports.find((each) => each.name === port)?.containerPort ?? Number(port);
}

async function probesOf(lab: Lab, manifests: readonly Manifest[]): Promise<Probe[]> {
  const path = `/api/v1/namespaces/${pods.HERALD_NAMESPACE}/pods`;
  const { items } = (await lab.read(path)) as { items: pods.Pod[] };
  const workloads = manifests.map(({ spec }) => spec?.template?.spec.containers);

  return items.flatMap(({ spec, status }) => {
    const containers = workloads.find((each) => each?.[0].name === spec.containers[0]?.name) ?? [];
    return containers.flatMap((container) =>
      [container.livenessProbe, container.readinessProbe]
        .filter((probe) => probe !== undefined)
        .map((probe) => ({
          namespace: lab.namespace(spec.nodeName ?? ""),
          host: probe.httpGet.host ?? status?.podIP ?? "",
          port: portOf(container, probe),
          path: probe.httpGet.path.replace(/^\/?/, "/"),
          periodSeconds: probe.periodSeconds,
        })),
    );
  });
}
