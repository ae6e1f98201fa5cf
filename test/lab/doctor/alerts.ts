/**
 * Compares the chart's Prometheus alerts with the findings of `kubectl herald doctor`. It scrapes
 * Herald's metrics once, and lets promtool evaluate the alerts on them. A running Prometheus would
 * need 5 minutes, and the access reviews for its scrapes would count as writes of Herald.
 */
import assert from "node:assert/strict";
import { HERALD_SELECTOR } from "../../../lab/cluster/herald-workloads.ts";
import { eventually } from "../../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import type { Lab } from "../../../lab/lab.ts";
import { metricsOf } from "../../../lab/observers/metrics.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { isError, type Problem } from "../../../lib/diagnosis/problem.ts";
import type { Pod } from "../../../lib/kube/objects.ts";
import { type AlertRule, alertRules, runPromtool, type Series } from "../../chart/monitoring.ts";

/**
 * For how many minutes promtool sees the scraped values. It's longer than the delay of any alert
 * about a Service.
 */
const MINUTES = 6;

let rules: readonly AlertRule[] | undefined;

/**
 * Waits until the alert HeraldServiceDown would fire for exactly the Services for which `doctor`
 * has an error, and HeraldConnectionTestFailed for those whose connection test gets no answer. Use
 * it only for Services that aren't announced with BGP.
 */
export function expectAlertsAgree(lab: Lab): Promise<void> {
  return eventually(
    async () => {
      const [series, doctor] = await Promise.all([
        scrape(lab),
        lab.herald(["doctor", "--output=json"]),
      ]);
      const isActive = Object.keys(series).some((name) => name.startsWith("herald_controller_"));
      assert.ok(isActive, "the active controller serves its metrics");

      const { findings } = JSON.parse(doctor.stdout) as { findings: Problem[] };
      const expected = new Set(findings.flatMap((finding) => alertFor(finding) ?? []));
      const check = {
        expr: 'count by (alertname, service) (ALERTS{alertstate="firing",service!=""})',
        eval_time: `${MINUTES}m`,
        exp_samples: [...expected].map((labels) => ({ labels, value: 1 })),
      };
      rules ??= alertRules();
      runPromtool(rules, series, { promql_expr_test: [check] });
    },
    { ...WITHIN, intervalMs: 1_000, what: "the alerts to agree with doctor" },
  );
}

/** The labels of the alert that a finding should raise. */
function alertFor(finding: Problem): string | undefined {
  const { reason, subject } = finding;
  if (subject.kind !== "Service" || reason === "OtherLoadBalancerClass") return undefined;
  const service = `service="${subject.namespace}/${subject.name}"`;
  if (isError(finding)) return `{alertname="HeraldServiceDown",${service}}`;
  const isUnanswered = reason === "ConnectionTimeout" || reason === "NoAnswer";
  return isUnanswered ? `{alertname="HeraldConnectionTestFailed",${service}}` : undefined;
}

/**
 * Scrapes the metrics of Herald's pods, and returns them as series for promtool that stay constant
 * for `MINUTES`.
 */
async function scrape(lab: Lab): Promise<Series> {
  const list = ["get", "pods", "-n", HERALD_NAMESPACE, "-l", HERALD_SELECTOR, "--output=json"];
  const { items } = JSON.parse(await lab.kubectl(list)) as { items: Pod[] };
  const series: Record<string, string> = {};
  for (const { metadata, spec } of items) {
    const program = spec?.containers?.[0]?.name === "speaker" ? "speaker" : "controller";
    // As in Prometheus, a pod that doesn't answer has no series.
    const text = await metricsOf(lab, { node: spec?.nodeName ?? "", program }).catch(() => "");
    const target = `job="metallb",namespace="${HERALD_NAMESPACE}",pod="${metadata.name}"`;
    for (const [, name, labels, value] of text.matchAll(/^(\w+)(?:\{(.+)\})? (\S+)$/gm)) {
      const all = labels === undefined ? target : `${target},${labels}`;
      series[`${name}{${all}}`] = `${value} `.repeat(MINUTES + 1).trim();
    }
  }
  return series;
}
