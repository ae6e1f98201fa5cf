/**
 * Reads untyped JSON field by field. For any input, a function returns a value of the expected
 * type, or adds an error with the field's path. None throws. null counts as absent, as in the API
 * server. Decision 0007 explains why this isn't valibot.
 */
import { shorten } from "../shorten.ts";
import type { FieldError } from "./config.ts";

/**
 * Maximum length of a message. An entry of a spec can have megabytes, and messages appear in
 * conditions.
 */
const MAX_MESSAGE = 512;

/**
 * Maximum number of entries in a list. An object has room for a hundred thousand, which would take
 * seconds to process.
 */
export const MAX_ENTRIES = 10_000;

/** The errors of one object, in the order in which its fields are read. */
export class FieldErrors {
  readonly #object: { readonly kind: string; readonly name: string };
  readonly #errors: FieldError[] = [];

  constructor(object: { readonly kind: string; readonly name: string }) {
    this.#object = object;
  }

  /** Adds an error for the field at `path`. Long messages are truncated. */
  add(path: string, message: string, isConflict = false): void {
    const short = shorten(message, MAX_MESSAGE);
    this.#errors.push({
      ...this.#object,
      path,
      message: short,
      ...(isConflict ? { isConflict } : {}),
    });
  }

  /** Adds an error that a change of another object can solve. */
  addConflict(path: string, message: string): void {
    this.add(path, message, true);
  }

  get list(): readonly FieldError[] {
    return this.#errors;
  }
}

/** The parts of a resource that a reader needs. */
export interface ResourceInput {
  readonly name: string;
  readonly spec: unknown;
}

/** A JSON object whose fields haven't been read yet. */
type JsonObject = Readonly<Record<string, unknown>>;

/** A field and its path. Its errors go to `errors`. */
export interface Field {
  readonly value: unknown;
  /** Where the field is in its object, such as "spec.addresses[1]". */
  readonly path: string;
  readonly errors: FieldErrors;
}

/** Returns the field of an object with the given name. */
export type Fields = (name: string) => Field;

/** The fields of a resource's spec. An absent spec counts as empty. */
export function readSpec(resource: { readonly spec: unknown }, errors: FieldErrors): Fields {
  return readFields({ value: resource.spec, path: "spec", errors });
}

/**
 * The fields of an object. If it's absent, it counts as empty. So does a value of another type,
 * which is an error.
 */
export function readFields(field: Field): Fields {
  return childFieldsOf(readObject(field) ?? {}, field);
}

/**
 * The fields of `object`, which is the value of `parent`. A field's value is undefined if the
 * object lacks it, or only inherits it.
 */
export function childFieldsOf(object: JsonObject, parent: Field): Fields {
  return (name) => ({
    value: Object.hasOwn(object, name) ? object[name] : undefined,
    path: `${parent.path}.${name}`,
    errors: parent.errors,
  });
}

/** Whether a field is missing or null. */
export function isAbsent(value: unknown): value is null | undefined {
  return value === null || value === undefined;
}

/** The field as an object, or undefined. A value of another type is an error. */
export function readObject(field: Field): JsonObject | undefined {
  if (isAbsent(field.value)) return undefined;
  if (typeof field.value === "object" && !Array.isArray(field.value)) {
    return field.value as JsonObject;
  }
  field.errors.add(field.path, `must be an object, not ${typeName(field.value)}`);
  return undefined;
}

/** The fields of a required object. For any other value, adds an error and returns undefined. */
export function readRequiredFields(field: Field): Fields | undefined {
  if (isAbsent(field.value)) field.errors.add(field.path, "must be an object, not null");
  const object = readObject(field);
  return object && childFieldsOf(object, field);
}

/**
 * The elements of a list as fields. Empty if it's absent. Another type, or more than `MAX_ENTRIES`
 * elements, is an error.
 */
export function readList(field: Field): Field[] {
  if (isAbsent(field.value)) return [];
  if (!Array.isArray(field.value)) {
    field.errors.add(field.path, `must be a list, not ${typeName(field.value)}`);
    return [];
  }
  if (field.value.length > MAX_ENTRIES) {
    field.errors.add(
      field.path,
      `has ${field.value.length} entries, but at most ${MAX_ENTRIES} are allowed`,
    );
    return [];
  }
  return field.value.map((value: unknown, index) => ({
    value,
    path: `${field.path}[${index}]`,
    errors: field.errors,
  }));
}

/** Reads a required string. For any other value, adds an error and returns undefined. */
export function readString(field: Field): string | undefined {
  if (typeof field.value === "string") return field.value;
  field.errors.add(field.path, `must be a string, not ${typeName(field.value)}`);
  return undefined;
}

/**
 * An optional string. Undefined if it's absent or empty, or if it has another type, which is an
 * error.
 */
export function readOptionalString(field: Field): string | undefined {
  return isAbsent(field.value) || field.value === "" ? undefined : readString(field);
}

/** The strings of a list. Elements of another type are errors, and are left out. */
export function readStrings(field: Field): string[] {
  return readList(field).flatMap((element) => readString(element) ?? []);
}

/**
 * Reads a list of strings. A duplicate adds an error, in which `what` names the list, and is left
 * out.
 */
export function readUniqueStrings(field: Field, what: string): string[] {
  const strings = new Set<string>();
  for (const element of readList(field)) {
    const text = readString(element);
    if (text === undefined) continue;
    if (strings.has(text)) {
      element.errors.add(element.path, `duplicate definition of ${what} ${JSON.stringify(text)}`);
    }
    strings.add(text);
  }
  return [...strings];
}

/**
 * Reads a boolean. Returns the default `absent` if the field is missing, or if it has another type,
 * which adds an error.
 */
export function readBoolean<Absent>(field: Field, absent: Absent): boolean | Absent {
  if (isAbsent(field.value)) return absent;
  if (typeof field.value === "boolean") return field.value;
  field.errors.add(field.path, `must be true or false, not ${typeName(field.value)}`);
  return absent;
}

/**
 * A whole number that a double can represent exactly. Undefined if it's absent, or if it has
 * another type, which is an error.
 */
export function readInteger(field: Field): number | undefined {
  if (isAbsent(field.value)) return undefined;
  if (typeof field.value === "number" && Number.isSafeInteger(field.value)) return field.value;
  const actual = typeof field.value === "number" ? String(field.value) : typeName(field.value);
  field.errors.add(field.path, `must be a whole number, not ${actual}`);
  return undefined;
}

/** The JSON name of the value's type, for messages. */
function typeName(value: unknown): string {
  if (isAbsent(value)) return "null";
  if (Array.isArray(value)) return "a list";
  return typeof value === "object" ? "an object" : `a ${typeof value}`;
}
