/** Reads IPAddressPool resources. */
import type { CustomResource } from "../kube/objects.ts";
import {
  AddressError,
  formatIpAddress,
  formatIpRange,
  parseIpAddress,
  parseIpRange,
  type IpRange,
} from "../net/ip-address.ts";
import { isSameConfig, type Pool, type ServiceAllocation } from "./config.ts";
import {
  childFieldsOf,
  isAbsent,
  readSpec,
  readBoolean,
  readInteger,
  readList,
  readObject,
  readString,
  readUniqueStrings,
  type Field,
  FieldErrors,
  type ResourceInput,
} from "./field-errors.ts";
import { readSelectors } from "./label-selector.ts";
import { RangeSet } from "./range-set.ts";

/** Reads the spec of a pool, and adds errors to `errors`. */
export function readIpAddressPool(object: ResourceInput, errors: FieldErrors): Pool {
  const field = readSpec(object, errors);
  const ranges = readAddresses(field("addresses"));
  const serviceAllocation = readServiceAllocation(field("serviceAllocation"));
  return {
    name: object.name,
    ranges,
    autoAssign: readBoolean(field("autoAssign"), true),
    avoidBuggyIps: readBoolean(field("avoidBuggyIPs"), false),
    ...(serviceAllocation === undefined ? {} : { serviceAllocation }),
  };
}

/** The valid ranges in the spec of a pool, whatever errors it has. */
export function validRangesOf({ metadata: { name }, spec }: CustomResource): readonly IpRange[] {
  const ignored = new FieldErrors({ kind: "IPAddressPool", name });
  return readIpAddressPool({ name, spec }, ignored).ranges;
}

/**
 * A warning for each CIDR of the pool that doesn't start at its first address. As in MetalLB,
 * 192.168.1.240/24 is the whole subnet, although its author may mean the part from .240 on.
 */
export function hostBitsWarnings({
  metadata: { name },
  spec,
}: CustomResource): { readonly message: string; readonly nextStep: string }[] {
  const ignored = new FieldErrors({ kind: "IPAddressPool", name });
  return readList(readSpec({ spec }, ignored)("addresses")).flatMap((entry) => {
    const range = readRange(entry);
    const [address = "", length] = String(entry.value).trim().split("/");
    if (range === undefined || length === undefined) return [];
    const { family, first, last } = range;
    if (parseIpAddress(address).value === first) return [];
    const ends = [first, last].map((value) => formatIpAddress({ family, value }));
    // The webhook truncates a warning after 256 characters, so both texts are short.
    return {
      message: `${address}/${length} has host bits, so it means all of ${ends.join("-")}.`,
      nextStep: `Write ${formatIpRange(range)} if you mean that, or else the range that you mean.`,
    };
  });
}

/**
 * Returns the pool without the addresses that belong to pools that were accepted before it, and
 * adds an error for each overlap. `defined` has the ranges of those pools, and this function adds
 * the pool's own.
 */
export function withoutOverlaps(pool: Pool, errors: FieldErrors, defined: RangeSet<string>): Pool {
  const ranges = pool.ranges.flatMap((range, index) => {
    const text = formatIpRange(range);
    const { free, overlapped } = defined.add(
      range,
      `${JSON.stringify(text)} of pool ${JSON.stringify(pool.name)}`,
    );
    if (overlapped !== undefined) {
      errors.addConflict(
        `spec.addresses[${index}]`,
        `CIDR ${JSON.stringify(text)} overlaps with already defined CIDR ${overlapped}, ` +
          "which keeps the common addresses. Keep each address in only one pool",
      );
    }
    return free;
  });
  return isSameConfig(ranges, pool.ranges) ? pool : { ...pool, ranges, declared: pool.ranges };
}

function readAddresses(field: Field): IpRange[] {
  const entries = readList(field);
  const isEmpty = isAbsent(field.value) || (Array.isArray(field.value) && field.value.length === 0);
  if (isEmpty) {
    field.errors.add(
      field.path,
      "pool has no prefixes defined. Add a range, for example 192.168.1.240-192.168.1.250",
    );
  }
  const ranges: IpRange[] = [];
  const defined = new RangeSet<string>();
  for (const entry of entries) {
    const range = readRange(entry);
    if (range === undefined) continue;
    const text = String(entry.value);
    const { overlapped } = defined.add(range, text);
    if (overlapped === undefined) {
      ranges.push(range);
    } else {
      entry.errors.add(
        entry.path,
        `CIDR ${JSON.stringify(text)} overlaps with already defined CIDR ` +
          `${JSON.stringify(overlapped)} of the same pool. Keep each address in only one range`,
      );
    }
  }
  return ranges;
}

/** A CIDR, a range, or a single address. Undefined after an error. */
function readRange(field: Field): IpRange | undefined {
  const text = readString(field);
  try {
    return text === undefined ? undefined : parseIpRange(text);
  } catch (error) {
    if (!(error instanceof AddressError)) throw error;
    field.errors.add(field.path, error.message);
    return undefined;
  }
}

function readServiceAllocation(field: Field): ServiceAllocation | undefined {
  const object = readObject(field);
  if (object === undefined) return undefined;
  const allocation = childFieldsOf(object, field);
  return {
    priority: readInteger(allocation("priority")) ?? 0,
    namespaces: readUniqueStrings(allocation("namespaces"), "namespaces"),
    namespaceSelectors: readSelectors(allocation("namespaceSelectors"), "namespaceSelectors"),
    serviceSelectors: readSelectors(allocation("serviceSelectors"), "serviceSelectors"),
  };
}
