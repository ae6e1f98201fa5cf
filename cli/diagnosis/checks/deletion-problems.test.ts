import { expect, test } from "vitest";
import { service, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import { explainCluster } from "../summary/report-fake.ts";

test.each([
  [29, []],
  [30, [{ reason: "StuckInDeletion", subject: { name: "web" } }]],
])("a Service that still exists %d s after its deletion", (seconds, problems) => {
  const web = service("web", "10.0.0.1");
  const snapshot = snapshotWith({ services: [web] });
  web.metadata.deletionTimestamp = new Date(Date.parse(snapshot.at) - seconds * 1000).toISOString();
  expect(explainCluster(snapshot).problems).toMatchObject(problems);
});
