import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { findProgram } from "../../lab/programs.ts";
import { pageUrl } from "../../lib/documentation.ts";
import { CHART } from "../../scripts/chart-render.ts";
import {
  controllerMetrics,
  sharedMetrics,
  speakerMetrics,
} from "../../scripts/reference/programs.ts";
import { find, renderedObjects } from "./objects.ts";

const text = readFileSync(join(CHART, "dashboards/herald.json"), "utf8");
const hasHelm = findProgram("helm") !== undefined;

describe("the dashboard", () => {
  test("uses only metrics that Herald has", () => {
    const ours = [sharedMetrics(), controllerMetrics(), speakerMetrics()].flatMap((registry) =>
      registry.getMetricsAsArray().map(({ name }) => name),
    );
    const used = new Set(
      [...text.matchAll(/\b(?:herald|metallb)_\w+/g)].map(([name]) => name.replace(/_bucket$/, "")),
    );
    expect(used.size).toBeGreaterThan(10);
    expect([...used].filter((name) => !ours.includes(name))).toEqual([]);
  });

  test.skipIf(!hasHelm)(
    `is where Grafana's sidecar finds it${hasHelm ? "" : " (no helm: run 'scripts/setup test')"}`,
    () => {
      const map = find(
        renderedObjects({
          values:
            "prometheus: {grafanaDashboard: " +
            "{enabled: true, annotations: {grafana_folder: Network}}}",
        }),
        "ConfigMap",
        "herald-dashboard",
      );
      expect(map).toMatchObject({
        metadata: {
          labels: { grafana_dashboard: "1" },
          annotations: { grafana_folder: "Network" },
        },
        data: { "herald.json": text.replaceAll(/\]\([^)]*docs\//g, `](${pageUrl("")}`) },
      });
    },
  );

  test.skipIf(!hasHelm).each([
    [{ prometheusRule: { serviceDown: { excludePools: "calico-\\d|b" } } }, {}, "calico-\\d|b"],
    [{}, { enabled: false }, ".+"],
  ])(
    "excludes the same pools as the alert, with %j and the speakers %j",
    (more, speaker, query) => {
      const prometheus = { ...more, grafanaDashboard: { enabled: true } };
      const objects = renderedObjects({ values: JSON.stringify({ prometheus, speaker }) });
      const { data } = Object(find(objects, "ConfigMap", "herald-dashboard"));
      expect(JSON.parse(data["herald.json"])).toMatchObject({
        templating: { list: [{ name: "datasource" }, { name: "excludePools", query }] },
      });
    },
  );
});
