/** Reads the schemas in crds/, for tests that need no API server. */

import { readFileSync } from "node:fs";
import { load } from "js-yaml";

/** The part of an OpenAPI schema that says which fields and values an object can have. */
export interface Schema {
  readonly type: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema;
  readonly required?: readonly string[];
  readonly items?: Schema;
  readonly enum?: readonly unknown[];
  readonly format?: string;
  readonly pattern?: string;
  readonly maxLength?: number;
  readonly maxItems?: number;
  readonly minimum?: number;
  readonly maximum?: number;
}

interface Definition {
  readonly spec: { versions: { name: string; schema: { openAPIV3Schema: Schema } }[] };
}

/**
 * Reads the OpenAPI schema of one version of a CRD.
 *
 * @param file the CRD's file in crds/, without its ending, such as "bgppeer"
 */
export function schemaOf(file: string, version = "v1beta1"): Schema {
  const text = readFileSync(
    new URL(`../../charts/herald/definitions/${file}.yaml`, import.meta.url),
    "utf8",
  );
  const found = (load(text) as Definition).spec.versions.find(({ name }) => name === version);
  if (found === undefined) throw new Error(`crds/${file}.yaml has no version ${version}.`);
  return found.schema.openAPIV3Schema;
}
