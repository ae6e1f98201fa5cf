/** The configuration of Prometheus from the guide "Monitor Herald", and the chart's alerts. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { load } from "js-yaml";
import { CHECKOUT, findProgram } from "../../lab/programs.ts";
import { pageBlocks } from "../lab/page-commands.ts";
import { PATIENCE_MS } from "../patience.ts";
import { find, renderedObjects } from "./objects.ts";

/** The path of the guide whose examples the tests run. */
export const MONITORING_GUIDE = "docs/guides/monitor.md";

/** Prometheus time series: each name with its labels, and its values in promtool's notation. */
export type Series = Readonly<Record<string, string>>;

interface ScrapeJob {
  readonly relabel_configs: readonly object[];
}

/** An alerting rule in the chart's PrometheusRule. */
export interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: {
    readonly summary: string;
    readonly description: string;
    readonly message: string;
    readonly runbook_url: string;
  };
}

/** Names a program that the tests of the alerts need, and that isn't installed. */
export function missingProgram(): string | undefined {
  if (findProgram("helm") === undefined) return "helm";
  return spawnSync("promtool", ["--version"]).error === undefined ? undefined : "promtool";
}

/** The chart's alerts with these Helm values. `monitors` has further values of `prometheus`. */
export function alertRules(
  values: { prometheusRule?: object } & object = {},
  monitors: object = {},
): AlertRule[] {
  const { prometheusRule, ...others } = values;
  const prometheus = { ...monitors, prometheusRule: { enabled: true, ...prometheusRule } };
  const objects = renderedObjects({ values: JSON.stringify({ ...others, prometheus }) });
  const groups = find(objects, "PrometheusRule", "herald").spec?.["groups"];
  return (groups as { rules: AlertRule[] }[]).flatMap(({ rules }) => rules);
}

/** Returns the scrape job from the guide's example of prometheus.yml. */
export function scrapeJobOfGuide(): ScrapeJob {
  const blocks = pageBlocks(readFileSync(join(CHECKOUT, MONITORING_GUIDE), "utf8"));
  const text = blocks.find(({ file }) => file === "prometheus.yml")?.text;
  assert.ok(text !== undefined, `${MONITORING_GUIDE} has a prometheus.yml`);
  return (load(text) as { scrape_configs: [ScrapeJob] }).scrape_configs[0];
}

/**
 * Runs one test of promtool, with one value of each series a minute.
 *
 * @throws AssertionError with promtool's output if a check fails.
 */
export function runPromtool(rules: readonly AlertRule[], series: Series, checks: object): void {
  const folder = mkdtempSync(join(tmpdir(), "herald-alerts-"));
  const input = Object.entries(series).map(([name, values]) => ({ series: name, values }));
  const tests = [{ interval: "1m", input_series: input, ...checks }];
  const groups = [{ name: "herald", rules }];
  writeFileSync(join(folder, "rules.json"), JSON.stringify({ groups }));
  writeFileSync(
    join(folder, "test.json"),
    JSON.stringify({ rule_files: ["rules.json"], evaluation_interval: "1m", tests }),
  );
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", "test.json"], {
    cwd: folder,
    encoding: "utf8",
    timeout: PATIENCE_MS,
  });
  rmSync(folder, { recursive: true });
  assert.equal(status, 0, stdout + stderr);
}
