/** The chart's objects are valid with any name that Helm and Kubernetes allow. */
import { expect, test } from "vitest";
import { findProgram } from "../../lab/programs.ts";
import { isDnsName } from "../../lib/net/dns-name.ts";
import { renderedObjects } from "./objects.ts";

const hasHelm = findProgram("helm") !== undefined;
const SERVICE_NAME = /^[a-z]([-a-z0-9]{0,61}[a-z0-9])?$/;
const LABEL_VALUE = /^[a-z0-9]([-\w.]{0,61}[a-z0-9])?$/i;
/** A number that the chart doesn't contain by itself. */
const DIGITS = 4_711;

/** Values with all optional objects, in which `name` is used wherever the user chooses a name. */
function valuesWith(name: string, serviceAccount = {}): string {
  const on = { enabled: true };
  const monitors = { podMonitor: on, serviceMonitor: on, prometheusRule: on, grafanaDashboard: on };
  return JSON.stringify({
    nameOverride: name,
    controller: { serviceAccount, priorityClassName: name, runtimeClassName: name },
    speaker: { serviceAccount, secretName: name, passwordSecrets: [name] },
    tls: { controllerMetricsTLSSecret: name, speakerMetricsTLSSecret: name },
    networkpolicies: { ...on, defaultDeny: true },
    prometheus: { ...monitors, serviceAccount: name, namespace: name },
  });
}

function leavesOf(value: unknown): unknown[] {
  return typeof value === "object" && value ? Object.values(value).flatMap(leavesOf) : [value];
}

test.skipIf(!hasHelm)("a name of digits stays a text everywhere", () => {
  const name = String(DIGITS);
  const values = valuesWith(name, { name });
  const objects = renderedObjects({ release: name, namespace: name, values });
  const withNumber = objects.filter((object) => leavesOf(object).includes(DIGITS));
  expect(withNumber.map(({ kind }) => kind)).toEqual([]);
  expect(leavesOf(objects)).toContain(name);
});

test.skipIf(!hasHelm).each([
  ["a".repeat(31), "herald"],
  ["a".repeat(53), "b".repeat(63)],
  [`${"a".repeat(44)}.b`, `${"b".repeat(62)}.c`],
  [`herald${"a".repeat(45)}.b`, "herald"],
  ["1.2", "herald"],
])("the release %s with the name %s has valid names and labels", (release, name) => {
  const objects = renderedObjects({ release, namespace: "n".repeat(63), values: valuesWith(name) });
  for (const { kind, metadata } of objects) {
    // The names of RBAC objects can have colons.
    expect(metadata.name.split(":").filter((part) => !isDnsName(part))).toEqual([]);
    if (kind === "Service") expect(metadata.name).toMatch(SERVICE_NAME);
    for (const label of Object.values(metadata.labels ?? {})) expect(label).toMatch(LABEL_VALUE);
  }
  const keys = objects.map(({ kind, metadata }) => `${kind} ${metadata.name}`);
  expect(new Set(keys).size).toBe(keys.length);
});
