import { expect, test } from "vitest";
import { resource, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf } from "../view/cluster-view.ts";
import { configurationProblems } from "./configuration-problems.ts";

const pool = (name: string, range: string): ReturnType<typeof resource> =>
  resource(name, { addresses: [range] });
const withAdvertisement = (spec: object): Partial<Snapshot> => ({
  pools: [pool("a", "10.0.0.1-10.0.0.240")],
  bgpAdvertisements: [resource("routed", spec)],
});

test.each<[string, Partial<Snapshot>, RegExp]>([
  [
    "a range that is too small for its aggregate",
    withAdvertisement({ aggregationLength: 24 }),
    /host routes instead of the aggregate\. Herald applies the rest\.$/,
  ],
  [
    "pools that overlap",
    { pools: [pool("a", "10.0.0.0/25"), pool("b", "10.0.0.0/24")] },
    /Herald applies the rest\.$/,
  ],
  ["an invalid length", withAdvertisement({ aggregationLength: 33 }), /last valid version/],
  ["an unknown community", withAdvertisement({ communities: ["typo"] }), /last valid version/],
])("says which version Herald uses after %s", (_, changes, message) => {
  expect(configurationProblems(viewOf(snapshotWith(changes)))).toMatchObject([
    { message: expect.stringMatching(message) },
  ]);
});
