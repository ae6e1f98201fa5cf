/** Reads L2Advertisement resources. */
import { memoize } from "../memoize.ts";
import type { L2Advertisement, Labels, PreferredNodes } from "./config.ts";
import {
  readInteger,
  readList,
  readSpec,
  isAbsent,
  readRequiredFields,
  readStrings,
  readUniqueStrings,
  type Field,
  type FieldErrors,
  type Fields,
  type ResourceInput,
} from "./field-errors.ts";
import { readSelector, readSelectors, matchesAny } from "./label-selector.ts";

/** Weights have the same range as in Kubernetes' preferred node affinity. */
const MIN_WEIGHT = 1;
const MAX_WEIGHT = 100;

/** The name and labels of a pool. */
export interface SelectablePool {
  readonly name: string;
  readonly labels?: Labels | undefined;
}

/** The pools by their names. Each advertisement looks up some of the same pools. */
export const poolsByName = memoize(
  (pools: readonly SelectablePool[]): ReadonlyMap<string, SelectablePool> =>
    new Map(pools.map((pool) => [pool.name, pool])),
);

/** Reads the spec of an advertisement, and adds errors to `errors`. */
export function readL2Advertisement(
  object: ResourceInput,
  errors: FieldErrors,
  pools: readonly SelectablePool[],
): L2Advertisement {
  const field = readSpec(object, errors);
  return {
    name: object.name,
    ...readPools(field, pools),
    nodeSelectors: readSelectors(field("nodeSelectors"), "nodeSelectors"),
    serviceSelectors: readSelectors(field("serviceSelectors"), "serviceSelectors"),
    // Duplicate names of interfaces are harmless.
    interfaces: [...new Set(readStrings(field("interfaces")))],
    preferredNodes: readPreferredNodes(field("preferredNodeSelectors")),
  };
}

/**
 * The sorted names of the pools that an advertisement includes: by name and by label, or all if
 * both lists are empty. Names of missing pools are ignored, because they can be created later.
 */
export function readPools(
  field: Fields,
  pools: readonly SelectablePool[],
): Pick<L2Advertisement, "pools" | "selectsNoPool"> {
  const names = readUniqueStrings(field("ipAddressPools"), "ipAddressPools");
  const selectors = readSelectors(field("ipAddressPoolSelectors"), "ipAddressPoolSelectors");
  const named = names.filter((name) => poolsByName(pools).has(name));
  const isOnlyByName = names.length > 0 && selectors.length === 0;
  const selected = isOnlyByName ? [] : pools.filter(({ labels }) => matchesAny(selectors, labels));
  return {
    pools: [...new Set([...named, ...selected.map(({ name }) => name)])].sort(),
    ...(selectors.length > 0 && selected.length === 0 && { selectsNoPool: true }),
  };
}

function readPreferredNodes(field: Field): PreferredNodes[] {
  return readList(field).flatMap((element) => {
    const entry = readRequiredFields(element);
    if (entry === undefined) return [];
    const weight = readWeight(entry("weight"));
    const preference = readSelector(entry("preference"));
    return weight === undefined || preference === undefined ? [] : [{ weight, preference }];
  });
}

function readWeight(field: Field): number | undefined {
  const weight = readInteger(field);
  if (weight !== undefined && weight >= MIN_WEIGHT && weight <= MAX_WEIGHT) return weight;
  const absent = isAbsent(field.value);
  if (weight !== undefined || absent) {
    field.errors.add(
      field.path,
      `weight must be from ${MIN_WEIGHT} to ${MAX_WEIGHT}${absent ? "" : `, not ${weight}`}`,
    );
  }
  return undefined;
}
