/** A field without a sample could be renamed, and no test would notice. */

import { globSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { type Schema, schemaOf } from "../crds/schemas.ts";
import { readSamplesOfAllVersions } from "./samples.ts";

const KINDS = globSync(`${import.meta.dirname}/../../charts/herald/definitions/*.yaml`).map(
  (file) => basename(file, ".yaml"),
);

function valuesOf(objects: readonly unknown[], field: string): unknown[] {
  return objects
    .map((object) => (object as Record<string, unknown>)[field])
    .filter((value) => value !== undefined);
}

/** The paths of the fields of a CRD's schema that none of the values has. */
function missingInStatuses(schema: Schema, values: readonly unknown[], path: string): string[] {
  const inner = schema.items ?? schema.additionalProperties;
  if (values.length === 0) return [path];
  if (inner !== undefined) {
    const entries = values.flatMap((value): unknown[] => Object.values(value as object));
    return missingInStatuses(inner, entries, `${path}[]`);
  }
  return Object.entries(schema.properties ?? {}).flatMap(([field, child]) =>
    missingInStatuses(child, valuesOf(values, field), `${path}.${field}`),
  );
}

test("each field of each CRD's status has a sample", () => {
  const samples = readSamplesOfAllVersions<object>("statuses.yaml");
  const missing = KINDS.flatMap((kind) => {
    const schema = schemaOf(kind).properties?.["status"];
    if (schema?.properties === undefined) return [];
    return missingInStatuses(schema, valuesOf(samples, kind), kind);
  });
  expect(KINDS).toContain("speakerstatus");
  expect(missing, "Add these fields to test/released/next/statuses.yaml").toEqual([]);
});
