/**
 * Compares the chart's RBAC permissions with the requests that Herald sent on kind, which are in
 * test-results/audit. Runs after the tests on kind. Afterwards, `vitest run --project rights`
 * repeats only this.
 */
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { HERALD_NAMESPACE } from "../lab/kubelet/pods.ts";
import { renderedObjects } from "./chart/objects.ts";
import { comparePermissions, type Exemption, permissionsOf } from "./chart/permissions.ts";
import { type AuditedRequest, TRAIL_FOLDER } from "./kind/audit-trail.ts";

/** Permissions that no test needs, with the reason to have them. */
const EXEMPTIONS: readonly Exemption[] = [];

test("the chart has the permissions that Herald needs, and no others", () => {
  const ran = existsSync(TRAIL_FOLDER)
    ? readdirSync(TRAIL_FOLDER).map((file) => file.replace(/\.jsonl$/, ""))
    : [];
  const absent = namesOfGroups(join(import.meta.dirname, "kind")).filter(
    (name) => !ran.includes(name),
  );
  expect(absent, "groups of tests on kind that didn't run: run 'make test-e2e'").toEqual([]);
  const requests = ran.flatMap(requestsOf);
  const permissions = permissionsOf(renderedObjects({ namespace: HERALD_NAMESPACE }));
  expect(
    comparePermissions({ permissions, requests, home: HERALD_NAMESPACE, exemptions: EXEMPTIONS }),
  ).toEqual({
    missing: [],
    surplus: [],
    staleExemptions: [],
  });
});

function requestsOf(name: string): AuditedRequest[] {
  return readFileSync(join(TRAIL_FOLDER, `${name}.jsonl`), "utf8")
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as AuditedRequest);
}

/** Returns the name of each `describeOnKind` group in a directory. Each saves its audit log. */
function namesOfGroups(folder: string): string[] {
  const tests = readdirSync(folder, { recursive: true, encoding: "utf8" }).filter((file) =>
    file.endsWith(".test.ts"),
  );
  return tests
    .flatMap((file) =>
      [
        ...readFileSync(join(folder, file), "utf8").matchAll(
          /^\s*describeOnKind\(.*?\bname: "([a-z0-9-]+)"/gms,
        ),
      ].map((match) => match[1] ?? ""),
    )
    .toSorted();
}
