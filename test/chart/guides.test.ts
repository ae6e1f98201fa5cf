/** Runs the commands that the guides and the chart print, with Helm 3 and Helm 4. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { foreignWebhooks } from "../../cli/diagnosis/checks/webhook-problems.ts";
import { helm4Path, oldestMetalLbManifests, programPath } from "../../lab/programs.ts";
import type { Problem } from "../../lib/diagnosis/problem.ts";
import type { Pod, ValidatingWebhookConfiguration } from "../../lib/kube/objects.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "../../lib/placement/exclusion-label.ts";
import { CHART } from "../../scripts/chart-render.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { PageCommands, SWITCH_PAGES } from "../lab/page-commands.ts";
import { metalLbChart, metalLbManifests } from "../peers/metallb/installation.ts";
import { HERE, NAMESPACE, NAMESPACED } from "./fixtures.ts";
import {
  LocalTerminal,
  METALLB_ANNOUNCES,
  TIMEOUT_MS,
  twice,
  withFailures,
  WITHOUT_PODS,
} from "./terminal.ts";

const GLOBAL = "clusterroles,clusterrolebindings,validatingwebhookconfigurations";

/**
 * Values for MetalLB's chart, with names and a port that Herald can't share with it, and with
 * settings that Herald must keep.
 */
const METALLB_VALUES = {
  fullnameOverride: "lb",
  loadBalancerClass: "example.org/lb",
  crds: { validationFailurePolicy: "Ignore" },
  prometheus: { metricsPort: 7472 },
  speaker: { frr: { enabled: false }, memberlist: { mlBindPort: 7946 } },
};

const ADVERTISEMENT = JSON.stringify({
  apiVersion: "metallb.io/v1beta1",
  kind: "L2Advertisement",
  metadata: { name: "lan", namespace: NAMESPACE },
  spec: { ipAddressPools: ["lan"], interfaces: ["eth1"] },
});

const PEER = JSON.stringify({
  apiVersion: "metallb.io/v1beta2",
  kind: "BGPPeer",
  metadata: { name: "router", namespace: NAMESPACE },
  spec: { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.1" },
});

const CONTROL_PLANE_NODE = JSON.stringify({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name: "control", labels: { [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: "" } },
});

const STEP_BY_STEP = { ...WITHOUT_PODS, " --wait": "", "oci://REGISTRY/herald": "charts/herald" };

const FROM_MANIFESTS = {
  ...STEP_BY_STEP,
  "metallb=app.kubernetes.io/instance=metallb": "metallb=app=metallb; touch metallb-values.yaml",
};

let server: ApiServer;

beforeAll(async () => {
  // A webhook without endpoints then fails at once, and no packet goes to its cluster IP.
  server = await startApiServer({ serverArgs: ["--enable-aggregator-routing"] });
  await server.kubectl(["create", "namespace", NAMESPACE]);
});
afterAll(() => server?.stop());

// A namespace can't be deleted without the controller manager.
beforeEach(() =>
  new LocalTerminal(server, programPath("helm")).run(`
    kubectl get ${GLOBAL},validatingadmissionpolicies,validatingadmissionpolicybindings -o name |
      { grep -E 'metallb|herald|frr-k8s|/lb' || true; } | xargs -r kubectl delete
    kubectl delete ${NAMESPACED},secrets ${HERE} --all --wait=false
    kubectl delete crds --all`),
);

describe.each([
  { name: "Helm 3", helmPath: () => programPath("helm") },
  { name: "Helm 4", helmPath: helm4Path },
])("$name", { timeout: TIMEOUT_MS }, ({ name, helmPath }) => {
  let shell: LocalTerminal;

  beforeAll(() => {
    shell = new LocalTerminal(server, helmPath());
  });

  function open(page: string, replacements: Readonly<Record<string, string>>): PageCommands {
    const paths = page === "migrate-from-metallb" ? SWITCH_PAGES : `docs/guides/${page}.md`;
    const commands = new PageCommands(shell, paths, replacements);
    onTestFinished(() => commands.close());
    return commands;
  }

  function read(object: string, path: string): Promise<string> {
    return shell.run(`kubectl get ${object} ${HERE} --output 'jsonpath={${path}}'`);
  }

  test("installs, upgrades, rotates the key, rolls back, and uninstalls", async () => {
    const installation = open("install", { " --wait": "" });
    const guide = open("upgrade-and-uninstall", WITHOUT_PODS);
    const rotation = open("rotate-the-key", {
      ...WITHOUT_PODS,
      // kubectl refuses two restarts within a second.
      "kubectl -n metallb-system rollout restart":
        "sleep 1; kubectl -n metallb-system rollout restart",
    });
    const key = (): Promise<string> => read("secret/herald-memberlist", ".data");

    const notes = await installation.run("Install with Helm");
    await shell.run("kubectl wait --for=condition=Established --timeout=60s crds --all");
    await shell.run(commandsOf(notes).replace("rollout status", "get"));
    expect(await read("ipaddresspools,l2advertisements", ".items[*].metadata.name")).toBe(
      "first-pool first-pool",
    );
    expect(await read(`namespace/${NAMESPACE}`, ".metadata.labels")).toContain("privileged");

    await actAsController("herald");
    const firstKey = await key();
    await guide.run("Upgrade");
    expect(await key()).toBe(firstKey);
    await rotation.run("Rotate the encryption key");
    const rotatedKey = await key();
    expect(rotatedKey).not.toBe(firstKey);

    await shell.run(`helm upgrade herald charts/herald ${HERE} --set controller.replicas=3`);
    await guide.run("Roll back");
    expect(await read("deployment/herald-controller", ".spec.replicas")).toBe("2");
    expect(await key()).toBe(rotatedKey);
    expect(await read("validatingwebhookconfigurations", "..caBundle")).not.toBe("");

    // The backup also replaces a pool that has changed since.
    const change = `kubectl patch ipaddresspool first-pool ${HERE} --type=merge \
      --patch '{"spec": {"addresses": ["192.0.2.0/24"]}}'`;
    const restore = "kubectl apply -f bgp-passwords.yaml -f herald-config.yaml";
    await open("back-up-and-restore", {}).run("Back up and restore", (step) =>
      step.includes("helm get values") ? `${step}${change}\n${restore}\n` : step,
    );
    expect(await read("ipaddresspools", "..spec.addresses")).toContain("192.168.1.240");

    await shell.run(`helm uninstall herald ${HERE}`);
    expect(await objectsWith("app.kubernetes.io/instance=herald")).toEqual([]);
    expect(await read("ipaddresspools", ".items[*].metadata.name")).toBe("first-pool");
  });

  // The tests on kind switch step by step with Helm 3.
  if (name === "Helm 3") return;

  test("replaces the manifests and webhooks of MetalLB 0.13, also if they return", async () => {
    const guide = open("migrate-from-metallb", { ...FROM_MANIFESTS, " --cascade=orphan": "" });
    const manifests = readFileSync(join(oldestMetalLbManifests(), "metallb-native.yaml"), "utf8");
    const applyManifests = (): Promise<string> =>
      shell.run("kubectl apply --filename -", manifests);
    // No pod answers for the webhooks, so they must not be required for the first resource.
    await shell.run("kubectl apply -f -", manifests.replaceAll("Policy: Fail", "Policy: Ignore"));
    await configureMetalLb();
    await shell.run("kubectl apply --filename -", PEER);
    await applyManifests();
    const uid = await read("l2advertisements", "..uid");
    const sendBothFamilies = (): Promise<string> =>
      shell.run(`kubectl patch bgppeers.metallb.io router ${HERE} --type=merge \
        --patch '{"spec": {"dualStackAddressFamily": true}}'`);

    // The check's value for control plane nodes is set once, and must survive a repeated step 3.
    await shell.run("kubectl apply --filename -", CONTROL_PLANE_NODE);
    await startPodOf("daemonset/speaker");
    const advice = await guide.run("Before you begin");
    expect(advice).toMatch(/MetalLB 0\.13\.9 in native mode.*#switch-step-by-step/s);
    const [, value, file] = /write '(.*?)' into (\S*)/.exec(advice) ?? expect.fail(advice);
    await guide.run("Before you begin", () => `echo '${value}' >${file}`);
    await shell.run(`kubectl delete pods,nodes --all ${HERE}`);

    // Steps 1 and 3, at first without the patch that removes MetalLB's webhooks.
    await guide.run("Switch step by step", (step) =>
      step.includes("--replicas=0") || step.includes("helm upgrade")
        ? step.replace("kubectl patch", "echo")
        : "",
    );
    expect(await webhookProblems()).toMatchObject([
      { message: expect.stringMatching(/: \w+\.metallb\.io and \w+\.metallb\.io\.$/) },
    ]);
    await expect(sendBothFamilies()).rejects.toThrow("bgppeersvalidationwebhook");
    await guide.run("Switch step by step", (step) => (step.includes("helm upgrade") ? step : ""));
    expect(await read("daemonset/herald-speaker", "..args")).toContain("--ignore-exclude-lb");
    await sendBothFamilies();
    expect(await read("bgppeers.metallb.io/router", ".spec.dualStackAddressFamily")).toBe("true");
    await guide.run("Switch step by step", (step) =>
      step.includes("delete daemonsets") ? `metallb=app=metallb\n${twice(step)}` : "",
    );
    await expectOnlyHerald("app=metallb");

    // Only Helm 3 runs the rest, to save time.
    if (name === "Helm 4") return;

    await applyManifests();
    const [problem] = await webhookProblems();
    await shell.run(problem?.command ?? expect.fail("doctor finds no webhook"));
    expect(await webhookProblems()).toEqual([]);
    await open("migrate-from-metallb", {
      "helm pull": "# helm pull",
      "$chart/metallb": CHART,
      "$(mktemp -d)": "",
    }).run("Replace the CRDs yourself");
    await guide.run("Switch step by step");
    await expectOnlyHerald("app=metallb");

    await guide.run("Undo the steps", (step) => (step.includes("helm uninstall") ? step : ""));
    await applyManifests();
    expect(await read("l2advertisements", "..uid")).toBe(uid);
  });

  test("replaces MetalLB's release and returns to it, with every step repeated", async () => {
    const replacements = {
      ...STEP_BY_STEP,
      "daemonset/metallb-speaker": "daemonset/lb-speaker",
      // Without a garbage collector, the DaemonSet would keep its finalizer.
      " --cascade=orphan": "",
    };
    const guide = open("migrate-from-metallb", { ...replacements, ...METALLB_ANNOUNCES });
    await installMetalLbChart();
    const before = await objectsWith("app.kubernetes.io/instance=metallb");

    await guide.run("Switch step by step", withFailures);
    await expectOnlyHerald("app.kubernetes.io/instance=metallb");
    expect(await read("daemonset/herald-speaker", "..args")).toContain("--lb-class=example.org/lb");

    await guide.run("Undo the steps", twice);
    expect(await objectsWith("app.kubernetes.io/instance=metallb")).toEqual(before);
    expect(await read("deployment/lb-controller", ".spec.replicas")).toBe("1");
    expect(await read("l2advertisements", ".items[*].metadata.name")).toBe("lan");

    // No pod runs here, so the real logs have no announcement, and the last step stops.
    const lastStep = open("migrate-from-metallb", replacements).run("Undo the steps", (step) =>
      step.includes("delete pods") ? step : "",
    );
    await expect(lastStep).rejects.toThrow(/^0$/m);
  });

  test("replaces MetalLB's manifests with frr-k8s after an attempt that was killed", async () => {
    const guide = open("migrate-from-metallb", FROM_MANIFESTS);
    const input = metalLbManifests().replaceAll("failurePolicy: Fail", "failurePolicy: Ignore");
    expect(await server.kubectl(["apply", "-f", "-"], { input })).toMatchObject({ code: 0 });
    await configureMetalLb();
    // This MetalLB uses Herald's ports for metrics and health checks, so the chart refuses.
    const refusal = await guide.run("Switch step by step").catch(String);
    const ports = /^ {4}--set (.*)/m.exec(refusal)?.[1] ?? expect.fail(refusal);
    await killWhileInstalling(ports);

    await guide.run("Switch step by step", (step) =>
      step.replace("--take-ownership", `$& --set ${ports}`),
    );
    await expectOnlyHerald("app=metallb");
    expect((await objectsWith("''")).filter((each) => each.includes("frr-k8s"))).toEqual([]);

    // On its own, frr-k8s has another namespace, but the same ClusterRoles.
    await shell.run(`
      kubectl create clusterrole frr-k8s-daemon-role --verb=get --resource=nodes
      kubectl label clusterrole frr-k8s-daemon-role app.kubernetes.io/part-of=frr-k8s`);
    await guide.run("Switch step by step", (step) => (step.includes("helm ") ? "" : step));
    await shell.run("kubectl get clusterrole frr-k8s-daemon-role");
  });

  test("lists the state of a Service after a switch", async () => {
    const ingress = [{ ip: "192.0.2.1" }, { ip: "2001:db8::1" }];
    const conditions = [
      { type: "metallb.io/AddressAssigned", status: "True", reason: "Assigned" },
      { type: "metallb.io/Announced", status: "False", reason: "NoPods" },
    ].map((each) => ({ ...each, message: "", lastTransitionTime: "2026-01-01T00:00:00Z" }));
    const status = JSON.stringify({ status: { loadBalancer: { ingress }, conditions } });
    await shell.run(`
      kubectl create service loadbalancer web --tcp=80 ${HERE}
      kubectl patch service web ${HERE} --subresource=status --patch '${status}'`);

    const guide = open("migrate-from-metallb", {});
    expect(
      await guide.run("Switch step by step", (step) => (step.includes("get pods") ? step : "")),
    ).toBe(`${NAMESPACE}/web 192.0.2.1 2001:db8::1 False NoPods\n`);
  });

  test("removes the exclusion label before the way back, but only where it's false", async () => {
    for (const value of ["false", "true", ""]) {
      const metadata = { name: `node-${value || "empty"}`, labels: { [EXCLUDE_LABEL]: value } };
      await shell.run(
        "kubectl apply -f -",
        JSON.stringify({ apiVersion: "v1", kind: "Node", metadata }),
      );
    }
    // The check finds Herald by its Deployment, although no pod has ever run.
    await shell.run(`helm install herald charts/herald ${HERE}`);
    const guide = open("migrate-from-metallb", {});
    const advice = await guide.run("Before you go back");
    await shell.run(/kubectl label .*/.exec(advice)?.[0] ?? expect.fail(advice));
    expect(await guide.run("Before you go back")).toMatch(/^No errors\./);
    expect(await read(`nodes --selector '!${EXCLUDE_LABEL}'`, "..metadata.name")).toBe(
      "node-false",
    );
  });

  test("removes the finalizer of ServiceLB in all namespaces, and no other", async () => {
    const finalizers = ["service.kubernetes.io/load-balancer-cleanup", "example.org/other"];
    const patch = JSON.stringify({ metadata: { finalizers } });
    await shell.run(`
      kubectl create service loadbalancer old --tcp=80 --namespace kube-system
      kubectl patch service old -n kube-system -p '${patch}'`);

    const guide = open("install-on-k3s", { "sudo systemctl restart k3s": "" });
    await guide.run("1. Disable ServiceLB", twice);
    expect(await shell.run("kubectl get services -A -o 'jsonpath={..finalizers[*]}'")).toBe(
      "example.org/other",
    );
  });

  /** Creates a pod from a workload's template, as the controller manager would. It never runs. */
  async function startPodOf(workload: string): Promise<void> {
    const { metadata, spec } = JSON.parse(await read(workload, ".spec.template")) as Pod;
    const pod = { apiVersion: "v1", kind: "Pod", metadata: { ...metadata, name: "first" }, spec };
    await shell.run(`kubectl create ${HERE} --filename -`, JSON.stringify(pod));
  }

  async function installMetalLbChart(): Promise<void> {
    const values = join(dirname(server.kubeconfig), "values.json");
    writeFileSync(values, JSON.stringify(METALLB_VALUES));
    await shell.run(`helm install metallb ${metalLbChart()} ${HERE} --values ${values}`);
    await configureMetalLb();
  }

  async function configureMetalLb(): Promise<void> {
    await shell.run(`
      kubectl wait --for=condition=Established --timeout=60s crds --all
      kubectl apply --filename - <<<'${ADVERTISEMENT}'`);
    await actAsController("metallb");
  }

  /** Writes what a running controller writes. Server-side apply doesn't remove such fields. */
  async function actAsController(of: "herald" | "metallb"): Promise<void> {
    const value = Buffer.from(server.certificateAuthority).toString("base64");
    const add = (object: string, path: string): Promise<string> => {
      const patch = JSON.stringify([{ op: "add", path, value }]);
      return shell.run(`kubectl patch ${object} ${HERE} --type=json --patch '${patch}'`);
    };
    await add(
      "validatingwebhookconfiguration/metallb-webhook-configuration",
      "/webhooks/0/clientConfig/caBundle",
    );
    if (of === "herald") {
      const key = "herald-memberlist --from-literal=secretkey=first";
      await shell.run(`kubectl create secret generic ${key} ${HERE}`);
    } else {
      await add("crd/bgppeers.metallb.io", "/spec/conversion/webhook/clientConfig/caBundle");
    }
  }

  /** Kills Helm during an installation, which leaves a release that Helm considers in progress. */
  async function killWhileInstalling(values: string): Promise<void> {
    const flags = ["--namespace", NAMESPACE, "--kubeconfig", server.kubeconfig, "--set", values];
    const args = ["install", "herald", CHART, "--take-ownership", "--wait", ...flags];
    const helm = spawn(shell.helmPath, args, { stdio: "ignore" });
    const exited = once(helm, "exit");
    onTestFinished(() => void helm.kill("SIGKILL"));
    const status = (): Promise<string> => read("secrets", ".items[*].metadata.labels.status");
    await expect.poll(status).not.toBe("");
    helm.kill("SIGKILL");
    await exited;
  }

  /** Expects that Herald is complete and upgradable, MetalLB gone, and the advertisement intact. */
  async function expectOnlyHerald(metalLbSelector: string): Promise<void> {
    expect(await objectsWith(metalLbSelector)).toEqual([]);
    expect(await shell.run(`helm list --short ${HERE}`)).toBe("herald\n");
    await shell.run(`helm get manifest herald ${HERE} | kubectl get --filename -`);
    await shell.run(`helm upgrade herald charts/herald ${HERE}`);
    expect(await read("crd/bgppeers.metallb.io", ".spec.conversion")).toBe('{"strategy":"None"}');
    expect(JSON.parse(await read("l2advertisements", ".items"))).toMatchObject([
      JSON.parse(ADVERTISEMENT),
    ]);
    expect(await webhookProblems()).toEqual([]);
    const webhooks = await read("validatingwebhookconfigurations", "..webhooks[*].failurePolicy");
    expect(webhooks.split(" ")).toEqual(Array(6).fill("Ignore"));
    const selector = await read("service/metallb-webhook-service", ".spec.selector");
    const labels = await read("deployment/herald-controller", ".spec.template.metadata.labels");
    expect(JSON.parse(labels)).toMatchObject(JSON.parse(selector) as object);
  }

  /** What `doctor` says about the cluster's webhooks. */
  async function webhookProblems(): Promise<Problem[]> {
    const items = await read("validatingwebhookconfigurations", ".items");
    return (JSON.parse(items) as ValidatingWebhookConfiguration[]).flatMap(foreignWebhooks);
  }

  async function objectsWith(selector: string): Promise<string[]> {
    const command = `kubectl get ${NAMESPACED},${GLOBAL} ${HERE} --selector ${selector} -o name`;
    return (await shell.run(command)).split("\n").filter((line) => line !== "");
  }
});

/** The paragraphs of the chart's notes that are commands, as a user would paste them. */
function commandsOf(notes: string): string {
  const paragraphs = notes.split("\n\n");
  return paragraphs.filter((paragraph) => /^ *kubectl /.test(paragraph)).join("\n");
}
