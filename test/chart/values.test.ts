/** Which values the chart rejects, and what it makes of values files for MetalLB. */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { findProgram, kubernetesVersion } from "../../lab/programs.ts";
import { AddressError, parseIpRange } from "../../lib/net/ip-address.ts";
import { CHART, helm, packageVersion, renderChart } from "../../scripts/chart-render.ts";
import { defaults } from "../../scripts/reference/values.ts";
import { containerOf, find, nullsIn, renderedObjects } from "./objects.ts";

const hasHelm = findProgram("helm") !== undefined;

/** Values that the chart must refuse, each with a part of the expected message. */
const REFUSED: readonly (readonly [values: string, answer: string])[] = [
  [
    "configInline: {address-pools: []}",
    "configInline is no longer supported. " +
      "Convert it to custom resources with MetalLB's converter",
  ],
  [
    "prometheus: {podMonitor: {enabled: true}}",
    "prometheus.serviceAccount and prometheus.namespace are required",
  ],
  [
    "speaker: {resources: {limits: {memory: 50Mi}}}",
    "speaker.resources.limits.memory is 50Mi, but Herald's speaker needs at least 64Mi",
  ],
  ["controller: {resources: {limits: {memory: 0.06G}}}", "controller needs at least 64Mi"],
  ["controller: {resources: {limits: {memory: 60000000}}}", "controller needs at least 64Mi"],
  [
    "speaker: {layer2: {profile: slow}}",
    "at '/speaker/layer2/profile': value must be one of 'fast', 'default', 'calm'",
  ],
  // Helm turns --set 'speaker.excludeInterfaces.interfaces={}' into this, which matches every
  // interface.
  [
    "speaker: {excludeInterfaces: {interfaces: ['']}}",
    "at '/speaker/excludeInterfaces/interfaces/0'",
  ],
  ["controller: {replicas: 0}", "at '/controller/replicas'"],
  ["controller: {webhookMode: on}", "at '/controller/webhookMode'"],
  ["crds: {validationFailurePolicy: Warn}", "at '/crds/validationFailurePolicy'"],
  ["prometheus: {metricsPort: 70000}", "at '/prometheus/metricsPort'"],
];

/** Values that MetalLB's chart accepts. unusual-values.yaml has more. */
const TAKEN: readonly string[] = [
  "frrk8s: {enabled: true, external: false, namespace: ''}\nfrr-k8s: {prometheus: {}}",
  "speaker: {frr: {enabled: true, image: {repository: quay.io/frrouting/frr, tag: '10'}, " +
    "metricsPort: 9121, resources: {}}, " +
    "reloader: {resources: {}}, frrMetrics: {resources: {}}, " +
    "initContainers: {cpFrrFiles: {resources: {}}}}",
  "speaker: {bgpDebounceTimeout: null, runtimeClassName: '', securityContext: {}}",
  "controller: {image: null, affinity: null, strategy: null, " +
    "podAnnotations: null, resources: null}",
  "controller: {image: {repository: quay.io/metallb/controller}}\n" +
    "speaker: {image: {repository: example.com/mirrored-metallb-speaker, tag: v0.16}}",
  "global: {imageRegistry: example.org}",
  "global:",
  "frr-k8s: null\nfrrk8s: null\ncontroller: {tlsMinVersion: null, tlsCipherSuites: ''}",
  "prometheus: {prometheusRule: {enabled: true, extraAlerts: null}}",
  "psp: {create: true}",
  "prometheus: {rbacProxy: {tag: v1}, secureMetricsPort: 9120, speakerMetricsTLSSecret: s}",
  "controller: {tlsMinVersion: VersionTLS12, tlsCipherSuites: TLS_AES_128_GCM_SHA256}",
  "configInline: {}\nprometheus: {speakerMetricsTLSSecret: ''}",
  "image: null\ntls: null\nnetworkpolicies: null",
  "controller: {readinessProbe: {port: null}}\n" +
    "speaker: {readinessProbe: {port: null}, startupProbe: {port: null}}\n" +
    "prometheus: {prometheusRule: {enabled: true, nodeDown: null}}",
  "speaker: {resources: {limits: {memory: 1Gi}}}\ncontroller: {resources: {limits: {memory: 1e9}}}",
];

const RANGES = [
  "192.0.2.9-192.0.2.10",
  "192.0.2.255 - 192.0.10.0",
  "192.0.2.0/32",
  "192.0.2.7",
  "2001:DB8::f-2001:db8::10",
  "2001:db8::-2001:db8:0:0:0:0:0:1",
  "2001:db8::/128",
];

const MALFORMED_RANGES = [
  "",
  "192.0.2.240-250",
  "192.0.2.250-192.0.2.240",
  "192.0.2.1-192.0.2.256",
  "192.0.2.1-192.0.2.2-192.0.2.3",
  "192.0.2.1,192.0.2.2",
  "192.0.2.0/33",
  "0.0.0.1-2001:db8::1",
  "2001:db8::10-2001:db8::f",
  "2001:db8:1/64",
  "2001::db8::/64",
];

const DIGEST = `sha256:${"0".repeat(64)}`;

type Values = Readonly<Record<string, unknown>>;

/**
 * Returns the values `base`, with null added for each section of the defaults at this depth. It
 * skips the sections in which null would remove a default, such as labels.
 */
function emptySections(section: Values, depth: number, base: Values = {}): Values {
  const isSection = ([name, value]: [string, unknown]): boolean =>
    value?.constructor === Object && !/^(labels|securityContext|.*trategy|tlsConfig)$/.test(name);
  const emptied = Object.entries(section)
    .filter(isSection)
    .map(([name, value]) => [
      name,
      depth === 1 ? null : emptySections(value as Values, depth - 1, base[name] as Values),
    ]);
  return { ...base, ...(Object.fromEntries(emptied) as Values) };
}

describe.skipIf(!hasHelm)(
  `the chart's values${hasHelm ? "" : " (no helm: run 'scripts/setup test')"}`,
  () => {
    test.each(REFUSED)("refuse %s", (values, answer) => {
      const rendering = renderChart({ values });
      expect(rendering).toMatchObject({ kind: "refused" });
      if (rendering.kind === "refused") {
        expect(rendering.message.replaceAll(/\s+/g, " ")).toContain(answer);
      }
    });

    test.each(TAKEN)("take %s", (values) => {
      const rendering = renderChart({ values });
      assert.ok(rendering.kind === "rendered", JSON.stringify(rendering));
      expect(nullsIn(rendering.text)).toEqual([]);
    });

    test.each(MALFORMED_RANGES)("refuse the range '%s', as the controller would", (range) => {
      expect(() => parseIpRange(range)).toThrow(AddressError);
      const values = JSON.stringify({ layer2Addresses: [...RANGES, range] });
      expect(() => renderedObjects({ values })).toThrow(`"${range}" in layer2Addresses isn't`);
    });

    test.each([
      ["10.0.0.1\u201310.0.0.9", '"\\u2013", an en dash'],
      ["10.0.0.0/24\u200b", '"\\u200b", which is invisible'],
    ])("name the character that is hard to see in the range %j", (range, cause) => {
      const values = JSON.stringify({ layer2Addresses: [range] });
      expect(() => renderedObjects({ values })).toThrow(cause);
    });

    test("pass well-formed ranges to the controller", () => {
      const objects = renderedObjects({ values: JSON.stringify({ layer2Addresses: RANGES }) });
      const { args } = containerOf(find(objects, "Deployment", "herald-controller"));
      expect(args).toContain(`--layer2-addresses=${RANGES.join()}`);
      expect(() => RANGES.map(parseIpRange)).not.toThrow();
    });

    test.each([
      ["{}", { requests: { cpu: "25m", memory: "128Mi" } }],
      ["{limits: {cpu: 100m, memory: 100Mi}}", { limits: { cpu: "100m", memory: "100Mi" } }],
      ["{limits: {cpu: 10m}}", { limits: { cpu: "10m" }, requests: { memory: "128Mi" } }],
      [
        "{limits: {cpu: null, memory: 1Gi}}",
        { limits: { memory: "1Gi" }, requests: { cpu: "25m" } },
      ],
      ["{requests: {example.com/a: null}}", { requests: { cpu: "25m", memory: "128Mi" } }],
      ["{requests: {memory: 20Mi}}", { requests: { cpu: "25m", memory: "20Mi" } }],
    ])("get a default request only for what %s leaves open", (resources, expected) => {
      const objects = renderedObjects({ values: `controller: {resources: ${resources}}` });
      const controller = containerOf(find(objects, "Deployment", "herald-controller"));
      expect(controller).toHaveProperty("resources", expected);
    });

    test("give the pod of `helm test` the controller's limits, for a quota", () => {
      const { stdout } = helm([
        "template",
        CHART,
        `--kube-version=${kubernetesVersion()}`,
        "--show-only=templates/tests/services.yaml",
        "--set=tests.enabled=true,controller.resources.limits.cpu=300m",
      ]);
      expect(stdout).toContain('resources: {"limits":{"cpu":"300m"}}');
    });

    test.each([
      [`image: {digest: "${DIGEST}", tag: v1}`, `herald:v1@${DIGEST}`],
      [`image: {digest: "${DIGEST}", tag: "v1@sha256:old"}`, `herald:v1@${DIGEST}`],
      ["image: {tag: v1}\nglobal: {imageRegistry: mirror.example/}", "mirror.example/herald:v1"],
      ["image: {tag: v1, repository: a/b, registry: r.example}", "r.example/a/b:v1"],
      [
        "image: {tag: v1, repository: ghcr.io/a/b, registry: r:5000}\nglobal: {imageRegistry: g}",
        "r:5000/a/b:v1",
      ],
    ])("choose the image with %s", (values, image) => {
      const workloads = renderedObjects({ values }).filter(({ spec }) => spec?.template);
      expect(workloads.map(containerOf)).toMatchObject([{ image }, { image }]);
    });

    test.each([1, 2, 3])("are the defaults if the sections at depth %i are empty", (depth) => {
      const monitors = {
        podMonitor: { enabled: true },
        serviceMonitor: { enabled: true },
        prometheusRule: { enabled: true },
        rbacPrometheus: false,
      };
      const base = depth === 3 ? { prometheus: monitors } : {};
      const values = emptySections(JSON.parse(defaults()) as Values, depth, base);
      expect(renderChart({ values: JSON.stringify(values) })).toEqual({
        kind: "rendered",
        text: (renderChart({ values: JSON.stringify(base) }) as { text: string }).text,
      });
    });

    test("give their warnings to the controller, for those who never see the notes", () => {
      const values = "commonLabels: {a: b}\nspeaker: {memberlist: {enabled: false}}";
      const deployment = find(renderedObjects({ values }), "Deployment", "herald-controller");
      expect(containerOf(deployment).args.at(-1)).toMatch(
        /^--chart-warnings=These values have no effect in Herald:\n {2}commonLabels\n\nspeaker\./,
      );
    });

    test.each([
      ["speaker: {frr: {enabled: false, image: {tag: '10'}}, reloader: {resources: {a: 1}}}", ""],
      ["frrk8s: {enabled: false, external: false}\nfrr-k8s: {frrk8s: {logLevel: info}}", ""],
      ["frrk8s: {external: false}\nfrr-k8s: {prometheus: {serviceMonitor: {enabled: false}}}", ""],
      ["psp: {create: false}\nspeaker: {initContainers: {cpMetrics: {resources: {}}}}", ""],
      ["controller: {replicaCount: 2, tlsMinVersion: VersionTLS13, image: {tag: null}}", ""],
      ["prometheus: {secureMetricsPort: 9120}", ""],
      ["image: {pullPolicy: Always}\nspeaker: {image: {pullPolicy: Always}}", ""],
      ["speaker: {frr: {enabled: true}}", "speaker.frr"],
      ["speaker: {connectionTests: false}", "speaker.connectionTests"],
      ["speaker: {excludeInterface: {enabled: false}}", "speaker.excludeInterface"],
      ["frrk8s: {enabled: false, external: true}", "frrk8s"],
      ["controller: {replicaCount: 3}", "controller.replicaCount"],
      ["speaker: {image: {tag: v0.15.2}}", "speaker.image"],
    ])("with %s warn of '%s'", (values, name) => {
      const deployment = find(renderedObjects({ values }), "Deployment", "herald-controller");
      const args = containerOf(deployment).args.join(" ");
      expect(/--chart-warnings=(?:.*\n {2})?(\S+)/.exec(args)?.[1] ?? "").toBe(name);
    });

    test("never select an image of MetalLB", () => {
      const values = "image: {repository: quay.io/metallb/speaker, tag: v0.15.2}";
      const speaker = containerOf(find(renderedObjects({ values }), "DaemonSet", "herald-speaker"));
      expect(speaker).toHaveProperty("image", `herald:${packageVersion()}`);
    });

    test("keep the defaults of null sections, and the digits of a numeric tag", () => {
      const values = "crds: null\nspeaker: {layer2: null}\nimage: {tag: 20260101}";
      const objects = renderedObjects({ values });
      expect(containerOf(find(objects, "DaemonSet", "herald-speaker"))).toMatchObject({
        image: "herald:20260101",
        args: expect.arrayContaining(["--failback=sticky", "--profile=default"]),
      });
      expect(objects.map(({ kind }) => kind)).toContain("CustomResourceDefinition");
    });

    test("add labels to the pods, but can't change those of the selector", () => {
      const values = "speaker: {labels: {app.kubernetes.io/name: metallb, edge: true}}";
      const { spec } = find(renderedObjects({ values }), "DaemonSet", "herald-speaker");
      expect(spec?.template).toMatchObject({
        metadata: {
          labels: { "app.kubernetes.io/name": "herald", component: "speaker", edge: "true" },
        },
      });
    });

    test.each(["0.0.0.0", "::"])("use the pod's IP instead of the bind address %s", (address) => {
      const values = `speaker.memberlist.mlBindAddrOverride=${address}`;
      const { stdout } = helm(["template", CHART, "--set", values]);
      expect(stdout).toMatch(/METALLB_ML_BIND_ADDR\s+valueFrom:/);
    });

    test("can come from a parent chart that has a copy of the chart, and a condition", () => {
      const parent = mkdtempSync(join(tmpdir(), "herald-parent-"));
      onTestFinished(() => rmSync(parent, { recursive: true }));
      cpSync(CHART, join(parent, "charts/herald"), { recursive: true, verbatimSymlinks: true });
      const version = packageVersion();
      const dependency = {
        name: "herald",
        version,
        alias: "metallb",
        condition: "metallb.enabled",
      };
      const chart = { apiVersion: "v2", name: "platform", version, dependencies: [dependency] };
      writeFileSync(join(parent, "Chart.yaml"), JSON.stringify(chart));
      const render = (values: string): unknown =>
        helm(["template", parent, "--kube-version", kubernetesVersion(), "--set", values]);
      expect(render("metallb.enabled=true,global.team=network")).toMatchObject({
        stderr: "",
        stdout: expect.stringContaining("kind: DaemonSet"),
      });
      expect(render("metallb.enabled=false")).toMatchObject({
        code: 0,
        stdout: expect.not.stringContaining("kind:"),
      });
    });
  },
);
