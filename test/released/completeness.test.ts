/** A field without a sample could be renamed, and no test would notice. */

import { globSync } from "node:fs";
import { basename } from "node:path";
import { expect, test } from "vitest";
import { messageSchema } from "../../speaker/election/messages/message.ts";
import { type Schema, schemaOf } from "../crds/schemas.ts";
import { readSamplesOfAllVersions } from "./samples.ts";

const KINDS = globSync(`${import.meta.dirname}/../../charts/herald/definitions/*.yaml`).map(
  (file) => basename(file, ".yaml"),
);

/** The properties through which Valibot's schemas refer to their parts. */
interface MessageSchema {
  readonly type: string;
  readonly entries?: Readonly<Record<string, MessageSchema>>;
  readonly item?: MessageSchema;
  readonly wrapped?: MessageSchema;
  readonly options?: readonly unknown[];
  readonly literal?: unknown;
}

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

/** The paths of the fields, kinds, and states of a message's schema that none of the values has. */
function missingInMessages(
  schema: MessageSchema,
  values: readonly unknown[],
  path: string,
): string[] {
  const { type, entries = {}, item, wrapped, options = [] } = schema;
  if (values.length === 0) return [path];
  if (wrapped !== undefined) return missingInMessages(wrapped, values, path);
  if (item !== undefined) return missingInMessages(item, values.flat(), `${path}[]`);
  if (type === "picklist") {
    const missing = options.filter((option) => !values.includes(option));
    return missing.map((option) => `${path}=${String(option)}`);
  }
  if (type === "variant") {
    return (options as MessageSchema[]).flatMap((option) => {
      const kind = option.entries?.["kind"]?.literal;
      const ofKind = values.filter((value) => valuesOf([value], "kind").includes(kind));
      return missingInMessages(option, ofKind, `${path}(${String(kind)})`);
    });
  }
  return Object.entries(entries).flatMap(([field, child]) =>
    missingInMessages(child, valuesOf(values, field), `${path}.${field}`),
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

test("each field, kind, and state of a message has a sample", () => {
  const samples = readSamplesOfAllVersions<object>("messages.yaml").flatMap((messages): unknown[] =>
    Object.values(messages),
  );
  expect(
    missingInMessages(messageSchema, samples, "message"),
    "Add these fields to test/released/next/messages.yaml",
  ).toEqual([]);
});
