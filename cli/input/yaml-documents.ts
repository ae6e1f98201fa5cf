/** Reads YAML as kubectl does. */

import {
  binaryTag,
  boolYaml11Tag,
  constructFromEvents,
  CORE_SCHEMA,
  EVENT_ID,
  intYaml11Tag,
  mergeTag,
  NOT_RESOLVED,
  parseEvents,
  YAMLException,
} from "js-yaml";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";

/**
 * How many values the aliases of one file may add. A few lines of nested aliases can stand for
 * billions. Real files add some hundreds, and this many take a fraction of a second.
 */
export const MAX_ALIASED_VALUES = 100_000;
/** A long text counts as one more value for each of these many characters. */
const CHARACTERS_PER_VALUE = 100;
/** How many closing brackets of one file may lack indentation. Each costs another parse. */
const MAX_REPAIRS = 100;

/** Kubernetes has no numbers in base 60, so a BGP community such as 65000:10 is a string. */
const intTag: typeof intYaml11Tag = {
  ...intYaml11Tag,
  resolve: (source, ...rest) =>
    source.includes(":") ? NOT_RESOLVED : intYaml11Tag.resolve(source, ...rest),
};
/** Kubernetes reads YAML 1.1, in which `no` is false, but leaves dates as they are. */
const SCHEMA = CORE_SCHEMA.withTags(binaryTag, boolYaml11Tag, intTag, mergeTag);

/** A text that can't be read. The message says why, and repeats nothing of the text. */
export class YamlError extends Error {
  /** Counted from 1. */
  readonly line: number;

  constructor(message: string, line: number, options?: ErrorOptions) {
    super(message, options);
    this.line = line;
  }
}

/** One document of a file. */
export interface YamlDocument {
  /** Of two equal keys, the last one counts. */
  readonly value: unknown;
  /** The line, from 1, in which its content starts. */
  readonly line: () => number;
  /** @throws YamlError if a map has a key twice */
  readonly refuseDuplicateKeys: () => void;
}

/**
 * The documents of a text, without the empty ones.
 *
 * @throws YamlError
 */
export function yamlDocumentsOf(text: string): YamlDocument[] {
  const { source, events } = translated(() => parsed(text));
  const starts = events.flatMap(({ type }, at) => (type === EVENT_ID.DOCUMENT ? at : []));
  let budget = events.length + source.length / CHARACTERS_PER_VALUE + MAX_ALIASED_VALUES;
  return starts.flatMap((first, index) => {
    const own = events.slice(first, starts[index + 1]);
    const construct = (json: boolean): unknown =>
      translated(() => constructFromEvents(own, { source, schema: SCHEMA, json }), line)[0];
    const line = (): number => {
      const { start, valueStart } = fieldsOf(own[1]);
      return source.slice(0, Number(start ?? valueStart ?? 0)).split("\n").length;
    };
    const value = construct(true);
    if (own.some(({ type }) => type === EVENT_ID.ALIAS)) budget -= sizeOf(value, new Map());
    if (budget < 0) {
      const limit = MAX_ALIASED_VALUES.toLocaleString("en-US");
      throw new YamlError(
        `aliases repeat more than ${limit} values, or contain themselves`,
        line(),
      );
    }
    return value === null ? [] : { value, line, refuseDuplicateKeys: () => void construct(false) };
  });
}

/** kubectl accepts a closing bracket right below its key, which YAML 1.2 wants indented. */
function parsed(
  source: string,
  repairs = 0,
): { source: string; events: ReturnType<typeof parseEvents> } {
  try {
    return { source, events: parseEvents(source, {}) };
  } catch (error) {
    const isShallow = error instanceof YAMLException && error.reason === "deficient indentation";
    const at = isShallow ? (error.mark?.position ?? -1) : -1;
    if (!["]", "}"].includes(source.charAt(at)) || repairs === MAX_REPAIRS) throw error;
    return parsed(`${source.slice(0, at)}  ${source.slice(at)}`, repairs + 1);
  }
}

/** The number of values if all aliases were copies. Infinity for a cycle. */
function sizeOf(value: unknown, sizes: Map<object, number>): number {
  if (typeof value === "string") return 1 + value.length / CHARACTERS_PER_VALUE;
  if (typeof value !== "object" || value === null) return 1;
  const known = sizes.get(value);
  if (known !== undefined) return known;
  sizes.set(value, Infinity);
  const size = Object.entries(value).reduce(
    (sum, [key, each]) => sum + key.length / CHARACTERS_PER_VALUE + sizeOf(each, sizes),
    1,
  );
  sizes.set(value, size);
  return size;
}

/** @param start the line of the document, for an error whose own line isn't known */
function translated<T>(read: () => T, start = (): number => 1): T {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof YAMLException)) throw error;
    if (error.reason.includes("complex keys")) {
      const why = "in the document that starts there, a key is no text. If it has a template";
      throw new YamlError(`${why} such as {{ .Values.name }}, render it first`, start());
    }
    // The parser's reason can repeat an alias or a tag, which can be an unquoted password.
    const reason = /\b(alias|tag)\b/.test(error.reason)
      ? "an alias or a tag can't be resolved. If a value starts with * or !, put it in quotes"
      : error.reason;
    throw new YamlError(reason, (error.mark?.line ?? 0) + 1, { cause: error });
  }
}
