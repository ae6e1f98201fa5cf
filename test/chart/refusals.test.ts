/** Values that the chart rejects, with the messages. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { renderChart } from "../../scripts/chart-render.ts";
import { findProgram } from "../lab/programs.ts";

const hasHelm = findProgram("helm") !== undefined;

const MONITORED = "serviceAccount: p, namespace: m";

/** Values, and a part of the message. */
const REFUSED: readonly (readonly [values: string, answer: string])[] = [
  [
    "configInline: {address-pools: []}",
    "configInline is no longer supported. " +
      "Convert it to custom resources: kubectl herald convert --source VALUES-FILE",
  ],
  [
    "existingConfigMap: config",
    "kubectl -n metallb-system get configmap config -o yaml | kubectl herald convert --source -",
  ],
  [
    "controller: {image: {repository: example.com/herald}}",
    "controller.image isn't supported, because one image contains both the controller " +
      "and the speaker. Remove it, and set image.repository",
  ],
  ["image: {repository: quay.io/metallb/speaker}", "image.repository refers to a MetalLB image"],
  [
    "speaker: {command: /speaker}",
    "speaker.command isn't supported, because Herald's chart sets the command itself. Remove it.",
  ],
  ["frrk8s: {enabled: false, external: true}", "an external frr-k8s advertises your routes"],
  [
    `prometheus: {${MONITORED}, podMonitor: {enabled: true}, serviceMonitor: {enabled: true}}`,
    "Set one of them to false.",
  ],
  [
    "prometheus: {podMonitor: {enabled: true}}",
    "prometheus.serviceAccount and prometheus.namespace are required",
  ],
  [
    "tls: {cipherSuites: TLS_AES_128_GCM_SHA256}",
    "tls.cipherSuites applies only to TLS 1.2. Set tls.minVersion",
  ],
  ["speakers: {}", "additional properties 'speakers' not allowed"],
  [
    "speaker: {layer2: {fence: quorum}}",
    "at '/speaker/layer2': additional properties 'fence' not allowed",
  ],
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

/** Values for missing features that are in MetalLB's own values file, but have no effect there. */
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
  "frr-k8s: null\nfrrk8s: null\ncontroller: {tlsMinVersion: null, tlsCipherSuites: ''}",
  "prometheus: {prometheusRule: {enabled: true, extraAlerts: null}}",
  "psp: {create: true}",
  "prometheus: {rbacProxy: {tag: v1}, secureMetricsPort: 9120, speakerMetricsTLSSecret: s}",
  "controller: {tlsMinVersion: VersionTLS12, tlsCipherSuites: TLS_AES_128_GCM_SHA256}",
  "configInline: {}\nprometheus: {speakerMetricsTLSSecret: ''}",
];

describe.skipIf(!hasHelm)(
  `the chart's values${hasHelm ? "" : " (no helm: run 'scripts/setup test')"}`,
  () => {
    it.each(REFUSED)("refuse %s", (values, answer) => {
      const rendering = renderChart({ values });
      expect(rendering).toMatchObject({ kind: "refused" });
      if (rendering.kind === "refused") {
        expect(rendering.message.replaceAll(/\s+/g, " ")).toContain(answer);
      }
    });

    it.each(TAKEN)("take %s", (values) => {
      expect(renderChart({ values })).toMatchObject({ kind: "rendered" });
    });

    it("leave nothing unchecked: every section of the schema names its properties", () => {
      const schema: unknown = JSON.parse(
        readFileSync(join(import.meta.dirname, "../../charts/herald/values.schema.json"), "utf8"),
      );
      const open: string[] = [];
      const visit = (value: unknown, path: string): void => {
        if (typeof value !== "object" || value === null) return;
        if (
          "properties" in value &&
          (!("additionalProperties" in value) || value.additionalProperties !== false)
        ) {
          open.push(path);
        }
        for (const [key, inner] of Object.entries(value)) visit(inner, `${path}/${key}`);
      };
      visit(schema, "");
      expect(open).toEqual([]);
    });
  },
);
