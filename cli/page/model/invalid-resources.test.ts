import { expect, test } from "vitest";
import { viewOf } from "../../diagnosis/view/cluster-view.ts";
import { fakeCluster } from "../cluster-fake.ts";
import { type PageReport, pageReportOf } from "./page-report.ts";
import { serviceDetailsOf } from "./service-details.ts";
import { usesLayer2 } from "./wiring.ts";

const HEALTHY = fakeCluster({ nodes: 3, services: 5 });
const SELECTOR = { matchExpressions: [{ key: "zone", operator: "in", values: ["lan"] }] };
const PAGE = { cluster: "", server: "", isPlayground: false };

function mapOf(report: PageReport): unknown[] {
  return [
    usesLayer2(report),
    report.routers.map(({ peers }) => peers),
    report.services.map(({ state }) => state),
  ];
}

test.each([
  ["l2Advertisements", { nodeSelectors: [SELECTOR] }, { isUnknown: true }],
  ["bgpAdvertisements", { nodeSelectors: [SELECTOR] }, { next: "node2" }],
  ["bgpPeers", { nodeSelectors: [SELECTOR] }, { next: "node2" }],
  ["bfdProfiles", { detectMultiplier: 0 }, { next: "node2" }],
  ["pools", { addresses: ["lan"] }, { isUnknown: true }],
] as const)("invalid %s that are still in force cause only their errors", (kind, spec, backup) => {
  const invalid = HEALTHY[kind].map((each) => ({
    ...each,
    spec: { ...Object(each.spec), ...spec },
  }));
  const view = viewOf({ ...HEALTHY, [kind]: invalid });
  const report = pageReportOf(view, PAGE);
  expect(report.problems).toMatchObject(
    invalid.map(() => ({ reason: "ConfigurationError", related: [] })),
  );
  expect(mapOf(report)).toEqual(mapOf(pageReportOf(viewOf(HEALTHY), PAGE)));
  expect(serviceDetailsOf("default/web", view)?.backup).toMatchObject(backup);
});

test("an invalid advertisement that isn't in force is the cause of its Services' errors", () => {
  const l2Advertisements = HEALTHY.l2Advertisements.map((each) => ({
    ...each,
    spec: { nodeSelectors: [SELECTOR] },
  }));
  const { problems } = pageReportOf(viewOf({ ...HEALTHY, l2Advertisements, l2Statuses: [] }), PAGE);
  expect(problems.map(({ reason, related }) => [reason, related.length])).toEqual([
    ["ConfigurationError", 4],
  ]);
});
