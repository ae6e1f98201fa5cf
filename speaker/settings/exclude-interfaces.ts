/**
 * Parses MetalLB's file `excludel2.yaml`, which lists regular expressions for the interfaces that
 * never announce addresses. `interface-pattern.ts` compiles the expressions.
 */

import { loadAll } from "js-yaml";
import { messageOf } from "../../lib/error-message.ts";

/**
 * The maximum number of regular expressions in the file. This limit and the next are far above real
 * use, and keep a wrong file from slowing down the matching of interface names.
 */
export const MAX_EXCLUDE_ENTRIES = 1_000;
/** The maximum length of one regular expression, in characters. */
export const MAX_EXCLUDE_LENGTH = 1_000;

const FIELD = "announcedInterfacesToExclude";

/**
 * Reads the text of the file. Returns the expressions in order, or none if the list is empty or
 * missing.
 *
 * @throws Error when the file isn't a list of expressions. The message names the entry.
 */
export function parseExcludeInterfaces(text: string): string[] {
  let document: unknown;
  try {
    // A file with only comments contains no document.
    document = loadAll(text)[0];
  } catch (error) {
    throw new Error(`not YAML: ${messageOf(error)}`, {
      cause: error,
    });
  }
  if (document === null || document === undefined) return [];
  if (typeof document !== "object" || Array.isArray(document)) {
    throw new Error(`write a mapping with the key ${FIELD}`);
  }
  const list: unknown = (document as Readonly<Record<string, unknown>>)[FIELD];
  if (list === null || list === undefined) return [];
  if (!Array.isArray(list)) throw new Error(`${FIELD} is not a list`);
  if (list.length > MAX_EXCLUDE_ENTRIES) {
    throw new Error(`${FIELD} has ${list.length} entries, more than ${MAX_EXCLUDE_ENTRIES}`);
  }
  return list.map((entry: unknown, index) => {
    if (typeof entry !== "string") throw new Error(`${FIELD}[${index}] is not a string`);
    if (entry.length > MAX_EXCLUDE_LENGTH) {
      throw new Error(
        `${FIELD}[${index}] has ${entry.length} characters, more than ${MAX_EXCLUDE_LENGTH}`,
      );
    }
    return entry;
  });
}
