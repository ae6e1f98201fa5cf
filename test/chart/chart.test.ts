/** Tests of what the chart renders. They need Helm, but no cluster. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { load, loadAll } from "js-yaml";
import { describe, expect, test } from "vitest";
import { parseControllerFlags } from "../../controller/flags.ts";
import { findProgram, kubernetesVersion } from "../../lab/programs.ts";
import { CHART, helm, packageVersion, renderChart } from "../../scripts/chart-render.ts";
import { manifests } from "../../scripts/manifests.ts";
import { parseExcludeInterfaces } from "../../speaker/settings/exclude-interfaces.ts";
import { parseSpeakerFlags } from "../../speaker/settings/flags.ts";
import { compileInterfacePattern } from "../../speaker/settings/interface-pattern.ts";
import { chartCase, MATRIX } from "./matrix.ts";
import { containerOf, find, nullsIn, renderedObjects, type Rendered } from "./objects.ts";

const hasHelm = findProgram("helm") !== undefined;
const because = hasHelm ? "" : " (no helm: run 'scripts/setup test')";

/**
 * Prepares the chart's output for a snapshot: it masks the version, and drops the repository's URL
 * and the CRDs, which another test compares with their files.
 */
function snapshotOf(text: string): string {
  const version = packageVersion().replaceAll(".", String.raw`\.`);
  return text
    .split(/^---\n/m)
    .filter((document) => !document.includes("kind: CustomResourceDefinition"))
    .join("---\n")
    .replaceAll(/https:\/\/github\.com\/\S+?\/blob\/[^/]+\//g, "")
    .replaceAll(
      new RegExp(
        `(helm.sh/chart: herald-|app.kubernetes.io/version: "?|image: "herald:)${version}`,
        "g",
      ),
      "$1VERSION",
    );
}

/** The container's arguments and environment. */
function commandLine(workload: Rendered): { argv: readonly string[]; env: Record<string, string> } {
  const { args, env } = containerOf(workload);
  // Kubernetes sets these values, so any text is fine here.
  return {
    argv: args.slice(1),
    env: Object.fromEntries(env.map(({ name, value }) => [name, value ?? "filled-in"])),
  };
}

const kindsOf = (objects: readonly Rendered[]): string => objects.map(({ kind }) => kind).join();

describe.skipIf(!hasHelm)(`the chart${because}`, () => {
  test("has the version of package.json", () => {
    const chart = load(readFileSync(join(CHART, "Chart.yaml"), "utf8")) as {
      version: string;
      appVersion: string;
    };
    expect(chart).toMatchObject({ version: packageVersion(), appVersion: packageVersion() });
  });

  test("passes helm lint", () => {
    const { code, stdout, stderr } = helm(["lint", "--strict", CHART]);
    assert.equal(code, 0, stdout + stderr);
  });

  test.each(["defaults", "all-features"])("renders %s as it did", async (name) => {
    const rendering = renderChart(chartCase(name));
    assert.ok(rendering.kind === "rendered", JSON.stringify(rendering));
    await expect(snapshotOf(rendering.text)).toMatchFileSnapshot(
      join(import.meta.dirname, "snapshots", `${name}.yaml`),
    );
  });

  test.each(MATRIX)("renders no null: $name", (options) => {
    const rendering = renderChart(options);
    assert.ok(rendering.kind === "rendered", JSON.stringify(rendering));
    expect(nullsIn(rendering.text)).toEqual([]);
  });

  test.each(MATRIX)("gives the programs flags that they know: $name", ({ values, ...where }) => {
    const workloads = renderedObjects({ values, ...where }).filter(
      ({ kind }) => kind === "Deployment" || kind === "DaemonSet",
    );
    expect(workloads.length).toBeGreaterThan(0);
    for (const workload of workloads) {
      const { argv, env } = commandLine(workload);
      const isSpeaker = workload.kind === "DaemonSet";
      expect(containerOf(workload).args[0]).toBe(
        isSpeaker ? "/opt/herald/speaker.mjs" : "/opt/herald/controller.mjs",
      );
      expect(
        isSpeaker ? parseSpeakerFlags(argv, env) : parseControllerFlags(argv, env),
      ).toMatchObject({ kind: "run" });
    }
  });

  test.each([
    ["1.30.0", false],
    ["1.31.0", true],
  ])("on %s, spreads the controllers of each revision: %s", (kubeVersion, expected) => {
    const { spec } = find(renderedObjects({ kubeVersion }), "Deployment", "herald-controller");
    const affinity = JSON.stringify(spec?.template?.spec["affinity"]);
    expect(affinity.includes('"matchLabelKeys":["pod-template-hash"]')).toBe(expected);
    expect(affinity).not.toContain("required");
  });

  test.each([
    ["true", true],
    ["null", true],
    ["false", false],
  ])("grants the permissions for marks only with their policies: %s", (value, isOn) => {
    const objects = renderedObjects({ values: `controller: {markDownNodePods: ${value}}` });
    const { args } = containerOf(find(objects, "Deployment", "herald-controller"));
    const resources = objects.flatMap(({ rules = [] }) => rules.flatMap((rule) => rule.resources));
    expect({
      flag: args.find((each) => each.startsWith("--mark-down-node-pods="))?.split("=")[1],
      hasRight: resources.includes("pods/status"),
      hasPolicy: objects.some(({ metadata }) => metadata.name.endsWith("-pod-status")),
    }).toEqual({ flag: String(isOn), hasRight: isOn, hasPolicy: isOn });
    const slicePatches = objects
      .flatMap(({ rules = [] }) => rules)
      .filter((rule) => rule.resources?.includes("endpointslices") && rule.verbs.includes("patch"));
    const slicePolicies = objects.filter(({ metadata }) => metadata.name.endsWith("-readiness"));
    expect([slicePatches.length, slicePolicies.length]).toEqual(isOn ? [1, 2] : [0, 0]);
  });

  test.each(["[]", "null"])("can write no pool with layer2Addresses: %s", (value) => {
    const writable = renderedObjects({ values: `layer2Addresses: ${value}` })
      .flatMap(({ rules = [] }) => rules)
      .filter(({ verbs }) => verbs.includes("create") || verbs.includes("patch"))
      .flatMap(({ resources = [] }) => resources);
    expect(writable).not.toContain("ipaddresspools");
    expect(writable).not.toContain("l2advertisements");
  });

  test("refuses Kubernetes before 1.30", () => {
    expect(() => renderedObjects({ kubeVersion: "1.29.14" })).toThrow(">=1.30.0-0");
  });

  test("takes a values file of MetalLB's to mean the same", () => {
    const objects = renderedObjects(chartCase("from-metallb"));
    const speaker = find(objects, "DaemonSet", "lb-herald-speaker");
    const { argv, env } = commandLine(speaker);
    const parsed = parseSpeakerFlags(argv, env);
    assert.ok(parsed.kind === "run");
    expect(parsed.values).toMatchObject({
      port: 7472,
      "lb-class": "example.org/metallb",
      "ml-bindport": 7948,
      "ignore-exclude-lb": true,
    });
    expect(speaker.spec?.template?.spec).toMatchObject({
      nodeSelector: { edge: "true", "kubernetes.io/os": "linux" },
      tolerations: [{ key: "dedicated" }],
      volumes: [{ name: "memberlist", secret: { secretName: "my-memberlist" } }],
    });
    expect(speaker.spec?.["revisionHistoryLimit"]).toBe(0);
    const controller = find(objects, "Deployment", "lb-herald-controller");
    expect(commandLine(controller).env).toMatchObject({ METALLB_ML_SECRET_NAME: "my-memberlist" });
    expect(containerOf(controller)).toMatchObject({
      args: expect.arrayContaining(["--health-probe-port=17473", "--webhook-mode=disabled"]),
      readinessProbe: { httpGet: { port: 17473 }, initialDelaySeconds: 10, periodSeconds: 10 },
    });
    expect(JSON.stringify(objects)).not.toMatch(/metallb-webhook|MetalLBBGPSessionDown/);
  });

  test("has only the speaker's objects without a controller, with the user's account", () => {
    const objects = renderedObjects(chartCase("speaker-only"));
    expect(kindsOf(objects)).not.toMatch(/Deployment|Secret|Service|Webhook/);
    const name = "herald-metallb-speaker";
    expect(find(objects, "DaemonSet", name).spec?.template?.spec).toMatchObject({
      serviceAccountName: "mine",
    });
    const binding = { subjects: [{ name: "mine" }] };
    expect(find(objects, "RoleBinding", name)).toMatchObject(binding);
    expect(find(objects, "ClusterRoleBinding", `metallb-system:${name}`)).toMatchObject(binding);
  });

  test("can leave out the speakers, the roles, and the definitions", () => {
    const objects = renderedObjects(chartCase("controller-only"));
    expect(kindsOf(objects)).not.toMatch(/DaemonSet|ConfigMap|Role|Definition/);
    expect(find(objects, "Deployment", "herald-controller").spec?.replicas).toBe(1);
  });

  test("can leave out the speaker's interface list and startup probe", () => {
    const objects = renderedObjects(chartCase("minimal-speaker"));
    expect(JSON.stringify(objects)).not.toContain("excludel2");
    const speaker = containerOf(find(objects, "DaemonSet", "herald-speaker"));
    expect(speaker).not.toHaveProperty("startupProbe");
  });

  test("lets Prometheus find the pods through ServiceMonitors, and read their metrics", () => {
    const objects = renderedObjects(chartCase("service-monitors"));
    const authorization = { credentials: { name: "herald-metrics-reader" } };
    expect(JSON.stringify(objects)).not.toContain("bearerToken");
    for (const [program, tlsConfig] of [
      ["controller", { insecureSkipVerify: true }],
      ["speaker", { insecureSkipVerify: false, serverName: "speaker" }],
    ] as const) {
      const name = `herald-${program}-monitor-service`;
      expect(find(objects, "ServiceMonitor", `herald-${program}-monitor`).spec).toMatchObject({
        selector: { matchLabels: { name } },
        endpoints: [{ port: "metricshttps", scheme: "https", authorization, tlsConfig }],
      });
      expect(find(objects, "Service", name)).toMatchObject({
        metadata: { labels: { name } },
        spec: {
          selector: { "app.kubernetes.io/component": program },
          ports: [{ name: "metricshttps" }],
        },
      });
    }
    const binding = { subjects: [{ name: "prometheus", namespace: "monitoring" }] };
    const reader = "metallb-system:herald-metrics-reader";
    expect(find(objects, "ClusterRoleBinding", reader)).toMatchObject({
      subjects: [authorization.credentials, ...binding.subjects],
    });
    expect(find(objects, "RoleBinding", "herald-prometheus")).toMatchObject(binding);
  });

  test("uses neither TLS nor tokens for plain metrics", () => {
    const objects = renderedObjects(chartCase("plain-metrics"));
    const plain = { args: expect.arrayContaining(["--metrics-plain=true"]) };
    const workloads = objects.filter(({ spec }) => spec?.template);
    expect(workloads.map(containerOf)).toMatchObject([plain, plain]);
    expect(JSON.stringify(objects)).not.toMatch(/tokenreviews|metrics-reader|"scheme":"https"/);
  });

  test.each([
    ["no certificate when nothing is said", "", { insecureSkipVerify: true }],
    [
      "certificates by an authority",
      "tlsConfig: {insecureSkipVerify: false, " +
        "ca: {secret: {name: ca, key: ca.crt}}, serverName: herald}",
      {
        insecureSkipVerify: false,
        ca: { secret: { name: "ca", key: "ca.crt" } },
        serverName: "herald",
      },
    ],
  ])("lets a PodMonitor check %s", (_whose, tlsConfig, expected) => {
    const podMonitor = `{enabled: true, ${tlsConfig}}`;
    const values = `prometheus: {serviceAccount: p, namespace: m, podMonitor: ${podMonitor}}`;
    const { spec } = find(renderedObjects({ values }), "PodMonitor", "herald-speaker");
    expect(spec?.["podMetricsEndpoints"]).toMatchObject([{ tlsConfig: expected }]);
  });

  test("excludes the interfaces that MetalLB excludes", async () => {
    const { data } = find(renderedObjects(), "ConfigMap", "metallb-excludel2") as Rendered & {
      readonly data: Record<string, string>;
    };
    const patterns = await Promise.all(
      parseExcludeInterfaces(data["excludel2.yaml"] ?? "").map(compileInterfacePattern),
    );
    const excluded = (name: string): boolean => patterns.some((pattern) => pattern.test(name));
    expect(
      [
        "docker0",
        "cbr0",
        "dummy0",
        "virbr0",
        "lxcbr0",
        "veth1a2b",
        "lo",
        "cali12",
        "tunl0",
        "flannel.1",
        "kube-ipvs0",
        "cni0",
        "nodelocaldns",
        "lxc1",
      ].filter((name) => !excluded(name)),
    ).toEqual([]);
    expect(["eth0", "ens3", "bond0", "br0", "vlan.10", "lo0"].filter(excluded)).toEqual([]);
  });

  test("restarts the speakers when the interface list changes, which they read once", () => {
    const template = (values: string): unknown =>
      find(renderedObjects({ values }), "DaemonSet", "herald-speaker").spec?.template;
    expect(template("speaker: {excludeInterfaces: {interfaces: [^eth9$]}}")).not.toEqual(
      template(""),
    );
  });

  test("keeps every definition when it is uninstalled", () => {
    const definitions = renderedObjects().filter(({ kind }) => kind === "CustomResourceDefinition");
    expect(definitions).toHaveLength(11);
    for (const { metadata } of definitions) {
      expect(metadata.annotations).toMatchObject({ "helm.sh/resource-policy": "keep" });
    }
  });

  test.each([
    ["connectionDraining", "--connection-draining=true"],
    ["answerPing", "--answer-ping=true"],
  ])("adds NET_ADMIN with speaker.%s", (name, flag) => {
    const objects = renderedObjects({ values: JSON.stringify({ speaker: { [name]: true } }) });
    expect(containerOf(find(objects, "DaemonSet", "herald-speaker"))).toMatchObject({
      args: expect.arrayContaining([flag]),
      securityContext: { capabilities: { add: ["NET_RAW", "NET_ADMIN"] } },
    });
  });

  test.each([false, null])("passes speaker.connectionTest: %s to the speaker", (connectionTest) => {
    const objects = renderedObjects({ values: JSON.stringify({ speaker: { connectionTest } }) });
    const { args } = containerOf(find(objects, "DaemonSet", "herald-speaker"));
    expect(args?.includes("--connection-test=false")).toBe(connectionTest === false);
  });

  test("gives the speaker one capability, and the controller none", () => {
    const objects = renderedObjects();
    const common = {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      seccompProfile: { type: "RuntimeDefault" },
    };
    expect(containerOf(find(objects, "DaemonSet", "herald-speaker")).securityContext).toEqual({
      ...common,
      runAsNonRoot: false,
      runAsUser: 0,
      runAsGroup: 0,
      capabilities: { drop: ["ALL"], add: ["NET_RAW"] },
    });
    expect(containerOf(find(objects, "Deployment", "herald-controller")).securityContext).toEqual({
      ...common,
      capabilities: { drop: ["ALL"] },
    });
    expect(find(objects, "Deployment", "herald-controller").spec?.template?.spec).toMatchObject({
      securityContext: { runAsNonRoot: true, runAsUser: 65534 },
    });
  });

  test("runs helm test where the controller can run, and lets it reach the API server", () => {
    const tolerations = [{ key: "dedicated", operator: "Exists" }];
    const input = JSON.stringify({
      tests: { enabled: true },
      controller: { tolerations, tolerateMaster: false, nodeSelector: { role: "infra" } },
      networkpolicies: { enabled: true, defaultDeny: true },
    });
    const show = (template: string): unknown =>
      load(
        helm(
          [
            "template",
            "herald",
            CHART,
            "--kube-version",
            kubernetesVersion(),
            "--show-only",
            `templates/${template}`,
            "--values",
            "-",
          ],
          { input },
        )
          .stdout.replace(/^---\n/, "")
          .split("\n---\n", 1)
          .join(),
      );
    expect(show("tests/services.yaml")).toMatchObject({
      metadata: { labels: { "app.kubernetes.io/component": "test" } },
      spec: { tolerations, nodeSelector: { role: "infra" } },
    });
    expect(show("network-policies.yaml")).toMatchObject({
      spec: {
        podSelector: {
          matchExpressions: [
            { key: "app.kubernetes.io/component", operator: "In", values: ["controller", "test"] },
          ],
        },
      },
    });
  });

  test("names containers and ports as MetalLB's chart does", () => {
    const objects = renderedObjects({ values: "controller: {webhookMode: enabled}" });
    const names = (workload: Rendered): unknown => [
      containerOf(workload).name,
      ...containerOf(workload).ports.map(({ name, containerPort }) => `${name} ${containerPort}`),
    ];
    expect(names(find(objects, "Deployment", "herald-controller"))).toEqual([
      "controller",
      "metricshttps 9120",
      "webhook-server 9443",
    ]);
    expect(names(find(objects, "DaemonSet", "herald-speaker"))).toEqual([
      "speaker",
      "metricshttps 9120",
      "memberlist-udp 7947",
    ]);
  });
});

describe.skipIf(!hasHelm)(`plain manifests${because}`, () => {
  test("contain the namespace, all that the chart renders, and nothing of helm's", () => {
    const text = manifests();
    const kinds = (loadAll(text) as Rendered[]).map(
      ({ kind, metadata }) => `${kind} ${metadata.name}`,
    );
    expect(kinds[0]).toBe("Namespace metallb-system");
    expect(kinds.slice(1)).toEqual(
      renderedObjects().map(({ kind, metadata }) => `${kind} ${metadata.name}`),
    );
    expect(text).not.toMatch(/helm\.sh|app\.kubernetes\.io\/managed-by/);
  });

  test("name the image of the registry that a release is published to", () => {
    const images = [...manifests("example.org/herald-image").matchAll(/^ +image: (.*)$/gm)].map(
      ([, image]) => image?.replaceAll('"', ""),
    );
    expect([...new Set(images)]).toEqual([`example.org/herald-image:${packageVersion()}`]);
  });
});
