/**
 * BGP communities: their text, and the names from Community resources. Standard communities have
 * two 16-bit halves, `65535:65282` (RFC 1997). Large communities have three 32-bit numbers,
 * `large:1:2:3` (RFC 8092).
 */
import { compareText } from "../../compare-text.ts";
import { quoteMistyped, quoteVisibly } from "../../typing-mistakes.ts";
import {
  readList,
  readSpec,
  readRequiredFields,
  readString,
  type Field,
  type FieldErrors,
  type ResourceInput,
} from "../field-errors.ts";

/** The syntax of each kind: a prefix, how many numbers follow, and their maximum. */
const KINDS = {
  standard: { prefix: "", count: 2, max: 0xffff },
  large: { prefix: "large:", count: 3, max: 0xffff_ffff },
} as const;

type Kind = keyof typeof KINDS;

/** A BGP community: the two numbers of a standard one, or the three of a large one. */
export interface BgpCommunity {
  readonly kind: Kind;
  readonly numbers: readonly number[];
}

/**
 * The community as text, such as "65535:65282" or "large:1:2:3". `readCommunityValue` is the
 * reverse.
 */
export function formatCommunity({ kind, numbers }: BgpCommunity): string {
  return KINDS[kind].prefix + numbers.join(":");
}

/** The communities without duplicates, sorted by their text. */
export function distinctCommunities(communities: readonly BgpCommunity[]): BgpCommunity[] {
  const byText = new Map(communities.map((community) => [formatCommunity(community), community]));
  return [...byText].sort(([a], [b]) => compareText(a, b)).map(([, community]) => community);
}

/** Whether an entry of an advertisement is a value, and not the name of a community. */
export function looksLikeValue(text: string): boolean {
  return text.includes(":");
}

/** The names from Community resources, with their values. */
export type CommunityNames = ReadonlyMap<string, BgpCommunity>;

/** Reads the names in a Community. Adds invalid values and duplicate names to `errors`. */
export function readCommunity(object: ResourceInput, errors: FieldErrors): CommunityNames {
  const names = new Map<string, BgpCommunity>();
  const field = readSpec(object, errors);
  for (const element of readList(field("communities"))) {
    const entry = readRequiredFields(element);
    if (entry === undefined) continue;
    const nameField = entry("name");
    const name = readString(nameField);
    const value = readCommunityValue(entry("value"));
    if (name === undefined || value === undefined) continue;
    if (name === "") {
      errors.add(nameField.path, "must not be empty");
    } else if (names.has(name)) {
      errors.add(nameField.path, `duplicate definition of community ${JSON.stringify(name)}`);
    } else {
      names.set(name, value);
    }
  }
  return names;
}

/** Reads the text of a community. If it's invalid, adds an error and returns undefined. */
export function readCommunityValue(field: Field): BgpCommunity | undefined {
  const text = readString(field);
  if (text === undefined) return undefined;
  const kind: Kind = text.startsWith(KINDS.large.prefix) ? "large" : "standard";
  const { prefix, count, max } = KINDS[kind];
  const sections = text.slice(prefix.length).split(":");
  const numbers = sections.map((section) =>
    /^[0-9]{1,10}$/.test(section) ? Number(section) : Number.NaN,
  );
  const wrong = numbers.findIndex((number) => !(number <= max));
  if (sections.length !== count) {
    field.errors.add(
      field.path,
      "invalid community value: expected community to be of format <uint16>:<uint16> or " +
        `large:<uint32>:<uint32>:<uint32>, not ${quoteMistyped(text)}`,
    );
  } else if (wrong >= 0) {
    field.errors.add(
      field.path,
      `invalid community value: invalid section ${quoteMistyped(sections[wrong] ?? "")} of ` +
        `community ${quoteVisibly(text)}: must be a number from 0 to ${max}`,
    );
  } else {
    return { kind, numbers };
  }
  return undefined;
}
