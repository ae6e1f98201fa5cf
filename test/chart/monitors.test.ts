/** The labels that the chart's monitors give to the metrics, and whether the alerts find them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { CHECKOUT } from "../../lab/programs.ts";
import { pageBlocks } from "../lab/page-commands.ts";
import {
  type AlertRule,
  alertRules,
  missingProgram,
  MONITORING_GUIDE,
  runPromtool,
  type Series,
} from "./monitoring.ts";
import { renderedObjects } from "./objects.ts";

const missing = missingProgram();
const because = missing === undefined ? "" : ` (no ${missing}: run 'scripts/setup all')`;

interface Endpoint {
  readonly relabelings: readonly { readonly targetLabel: string; readonly replacement?: string }[];
  readonly metricRelabelings: readonly object[];
}

const RENAME_JOB = { targetLabel: "job", replacement: "mine" };
const EXHAUSTED = ['alertname="MetalLBAddressPoolExhausted"'];
const NO_CONTROLLER = ['alertname="HeraldNoActiveController"'];
const NODE1_FAILED = ["Dead", "Down"].map((end) => `alertname="HeraldNode${end}",node="node1"`);

/** The metrics of an active controller with a full pool, as this job stores them. */
function fullPool(job: string, namespace = "metallb-system"): Series {
  const labels = `job="${job}",namespace="${namespace}"`;
  return {
    [`up{${labels}}`]: "1x13",
    [`herald_controller_active{${labels}}`]: "1x13",
    [`metallb_allocator_addresses_total{${labels},pool="p"}`]: "4x13",
    [`metallb_allocator_addresses_in_use_total{${labels},pool="p"}`]: "4x13",
  };
}

/**
 * The metrics of three nodes while node1 is cut off, as this job stores them. Without
 * `honor_labels`, the label `node` is that of the scraped pod.
 */
function node1CutOff(job: string, { honorsLabels = true } = {}): Series {
  const labelsOf = (node: string, podNode: string): string => {
    const nodes = honorsLabels ? `node="${node}"` : `node="${podNode}",exported_node="${node}"`;
    return `job="${job}",namespace="metallb-system",${nodes}`;
  };
  const report = (node: string, reporter: string): Series => {
    const labels = `${labelsOf(node, reporter)},reporter="${reporter}"`;
    return { [`herald_node_failure_age_seconds{${labels}}`]: "0+60x13" };
  };
  return {
    [`herald_node_down{${labelsOf("node1", "node3")}}`]: "1x13",
    ...report("node1", "node2"),
    ...report("node1", "node3"),
    ...report("node2", "node1"),
    ...report("node3", "node1"),
  };
}

/** Checks that these alerts fire once after 13 minutes, and no others but for a pool's usage. */
function expectOnly(alerts: string[], rules: readonly AlertRule[], series: Series): void {
  const check = {
    expr: 'count by (alertname, node) (ALERTS{alertstate="firing",alertname!~".*Percent"})',
    eval_time: "13m",
    exp_samples: alerts.map((labels) => ({ labels: `{${labels}}`, value: 1 })),
  };
  runPromtool(rules, series, { promql_expr_test: [check] });
}

describe.skipIf(missing !== undefined).each([
  ["PodMonitor", "podMonitor", "podMetricsEndpoints"],
  ["ServiceMonitor", "serviceMonitor", "endpoints"],
])(`a %s${because}`, (kind, key, field) => {
  const monitorWith = (values: object): object => ({
    rbacPrometheus: false,
    [key]: { enabled: true, ...values },
  });
  const rulesWith = (values: object): AlertRule[] => alertRules({}, monitorWith(values));

  function endpointWith(values: object, more = {}): Endpoint {
    const prometheus = monitorWith(values);
    const objects = renderedObjects({ values: JSON.stringify({ prometheus, ...more }) });
    const monitor = objects.find((each) => each.kind === kind);
    return Object(monitor?.spec?.[field])[0] as Endpoint;
  }

  test("names the job as MetalLB's chart does", () => {
    const jobsWith = (values: object, more = {}): unknown[] =>
      endpointWith(values, more)
        .relabelings.filter(({ targetLabel }) => targetLabel === "job")
        .map(({ replacement }) => replacement);
    // The user's relabeling comes after the chart's, so it decides the job.
    expect(jobsWith({ relabelings: [RENAME_JOB] })).toEqual(["metallb", "mine"]);
    expect(jobsWith({ jobLabel: "team" })).toEqual([]);
    expect(jobsWith({}, { nameOverride: "lb" })).toEqual([]);
  });

  test.each([
    { jobLabel: "team" },
    { relabelings: [RENAME_JOB] },
    { metricRelabelings: [RENAME_JOB] },
  ])("with %j has alerts that find its job, but only in its namespace", (values) => {
    expectOnly(EXHAUSTED, rulesWith(values), { ...fullPool("mine"), ...fullPool("mine", "other") });
  });

  test.each([
    {},
    { relabelings: [{ targetLabel: "team", sourceLabels: ["job"] }] },
    { enabled: false, jobLabel: "team" },
  ])("with %j has alerts that ignore other jobs", (values) => {
    expectOnly(NO_CONTROLLER, rulesWith(values), fullPool("kubernetes-pods"));
  });

  test.each([{ honorsLabels: true }, { honorsLabels: false }])(
    "has alerts that name only the failed node if a second job with %j scrapes the same pods",
    (second) => {
      const series = { ...node1CutOff("mine"), ...node1CutOff("kubernetes-pods", second) };
      expectOnly(NODE1_FAILED, rulesWith({ jobLabel: "team" }), series);
    },
  );

  test("restores the labels that overrideHonorLabels renames, before the user's rules", () => {
    const own = { action: "labeldrop", regex: "exported_.*" };
    const restoring = ["node", "service"].map((label) => ({
      action: "replace",
      sourceLabels: [`exported_${label}`],
      regex: "(.+)",
      targetLabel: label,
    }));
    expect(endpointWith({}).metricRelabelings).toEqual(restoring);
    const { metricRelabelings } = endpointWith({ metricRelabelings: [own] });
    expect(metricRelabelings).toEqual([...restoring, own]);
  });
});

test.skipIf(missing !== undefined)(`the guide sets kube-prometheus-stack's label${because}`, () => {
  const blocks = pageBlocks(readFileSync(join(CHECKOUT, MONITORING_GUIDE), "utf8"));
  const values = blocks.find(({ file }) => file === "values.yaml")?.text ?? "";
  const labeled = renderedObjects({ values })
    .filter(({ metadata }) => metadata.labels?.["release"] === "kube-prometheus-stack")
    .map(({ kind }) => kind);
  expect(labeled).toEqual(["PodMonitor", "PodMonitor", "PrometheusRule"]);
});
