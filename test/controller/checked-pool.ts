/** Reads pools for the checkers, and uses no code of the controller. */

/** A pool whose ranges are expanded into a list of all its addresses. */
export interface CheckedPool {
  readonly name: string;
  readonly members: readonly string[];
  readonly autoAssign: boolean;
  readonly allocation:
    | {
        readonly namespaces?: readonly string[];
        readonly namespaceSelectors?: readonly Selector[];
        readonly serviceSelectors?: readonly Selector[];
      }
    | undefined;
}

/** A label selector of a test pool. */
export interface Selector {
  readonly matchLabels: Readonly<Record<string, string>>;
}

/** The spec of a test pool. */
export interface PoolSpec {
  readonly addresses: readonly string[];
  readonly autoAssign?: boolean;
  readonly avoidBuggyIPs?: boolean;
  readonly serviceAllocation?: CheckedPool["allocation"];
}

/** Expands the ranges of a pool, without the addresses that it avoids. */
export function toCheckedPool(name: string, spec: PoolSpec): CheckedPool {
  const members = poolMembers(spec.addresses).filter(
    (address) => spec.avoidBuggyIPs !== true || !/\.(0|255)$/.test(address),
  );
  return { name, members, autoAssign: spec.autoAssign ?? true, allocation: spec.serviceAllocation };
}

/** Expands the entries of a pool's `spec.addresses` into a list of single addresses. */
export function poolMembers(addresses: readonly string[]): string[] {
  return addresses.flatMap(expand);
}

/**
 * Lists the addresses of one entry of a pool. It supports only `A/32`, `A/128`, and ranges whose
 * ends differ in the last part, such as `10.0.0.1-10.0.0.3`.
 */
function expand(entry: string): string[] {
  const [first = "", last = first] = entry.replace(/\/(32|128)$/, "").split("-");
  const separator = first.includes(":") ? ":" : ".";
  const [start, end] = [first, last].map((address) =>
    Number(address.slice(address.lastIndexOf(separator) + 1)),
  );
  const stem = first.slice(0, first.lastIndexOf(separator) + 1);
  return Array.from(
    { length: (end ?? 0) - (start ?? 0) + 1 },
    (_, index) => `${stem}${(start ?? 0) + index}`,
  );
}
