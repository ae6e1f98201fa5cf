/**
 * Herald's own types for its custom resources: validated, with parsed addresses. All code outside
 * lib/config/ and lib/kube/ uses only these types.
 */
import type { IpRange } from "../net/ip-address.ts";

/** A valid label selector. All fields must match. An empty selector matches everything. */
export interface LabelSelector {
  readonly matchLabels: Readonly<Record<string, string>>;
  readonly matchExpressions: readonly LabelRequirement[];
}

/** One entry of a label selector's `matchExpressions`. */
export interface LabelRequirement {
  readonly key: string;
  readonly operator: "In" | "NotIn" | "Exists" | "DoesNotExist";
  readonly values: readonly string[];
}

/** The labels of a Kubernetes object. */
export type Labels = Readonly<Record<string, string>>;

/**
 * The Services that can use a pool: in one of the namespaces (by name or selector), and matching
 * one of the serviceSelectors.
 */
export interface ServiceAllocation {
  /**
   * The pool's priority among the pools that a Service can use. The lowest number comes first, but
   * 0 means no priority, and comes last.
   */
  readonly priority: number;
  readonly namespaces: readonly string[];
  readonly namespaceSelectors: readonly LabelSelector[];
  readonly serviceSelectors: readonly LabelSelector[];
}

/** A validated IPAddressPool. */
export interface Pool {
  readonly name: string;
  /**
   * The pool's addresses, in the order of the spec. The ranges overlap neither each other nor those
   * of other pools.
   */
  readonly ranges: readonly IpRange[];
  /**
   * The ranges as the spec declares them. Set only if they overlap another pool, so that `ranges`
   * lacks the common addresses.
   */
  readonly declared?: readonly IpRange[];
  /**
   * The spec is invalid, so its ranges are unknown. Services keep the addresses that they got from
   * this pool.
   */
  readonly hasError?: true;
  readonly autoAssign: boolean;
  /** Skip IPv4 addresses that end in .0 or .255. */
  readonly avoidBuggyIps: boolean;
  readonly serviceAllocation?: ServiceAllocation;
}

/** A weighted node preference of an L2Advertisement. `weight` is 1 to 100. */
export interface PreferredNodes {
  readonly weight: number;
  readonly preference: LabelSelector;
}

/** A validated L2Advertisement. */
export interface L2Advertisement {
  readonly name: string;
  /** Names of the selected pools, sorted. They exist in the same Config. */
  readonly pools: readonly string[];
  /** Set if it has `ipAddressPoolSelectors`, and they match no pool. */
  readonly selectsNoPool?: true;
  /** A node may lead the VIPs if any of these selectors matches it, or if there are none. */
  readonly nodeSelectors: readonly LabelSelector[];
  /** A Service is announced if any of these selectors matches it, or if there are none. */
  readonly serviceSelectors: readonly LabelSelector[];
  /**
   * Names of the interfaces on which to announce, without wildcards. An empty list means every
   * interface.
   */
  readonly interfaces: readonly string[];
  readonly preferredNodes: readonly PreferredNodes[];
}

/** The pools and L2Advertisements that are in use. */
export interface Config {
  /** The pools by their name, sorted. */
  readonly pools: ReadonlyMap<string, Pool>;
  readonly l2Advertisements: readonly L2Advertisement[];
}

/** One error in one object. */
export interface FieldError {
  /**
   * The error is a conflict with another object. A change of either object can resolve it, so the
   * webhooks only warn.
   */
  readonly isConflict?: true;
  /** Herald uses this version of the object despite the error, and not an earlier one. */
  readonly isApplied?: true;
  /** Kind of the resource, e.g. "IPAddressPool". */
  readonly kind: string;
  /** metadata.name of the object. */
  readonly name: string;
  /** Path of the field, e.g. "spec.addresses[1]". */
  readonly path: string;
  /** The error, as a sentence for the user. */
  readonly message: string;
}

/** The valid part of the resources, and the errors in the rest. */
export interface ParseResult<T> {
  readonly config: T;
  /** The errors, sorted by kind, name, and field. */
  readonly errors: readonly FieldError[];
}

/**
 * Whether two parts of a configuration are equal. Both must come from the same parser, so that
 * their fields have the same order.
 */
export function isSameConfig(a: unknown, b: unknown): boolean {
  return configText(a) === configText(b);
}

/** A part of a configuration as text, for comparisons. */
export function configText(value: unknown): string {
  return JSON.stringify(value, toJson);
}

function toJson(_key: string, value: unknown): unknown {
  if (typeof value === "bigint") return String(value);
  return value instanceof Map ? [...value] : value;
}

/** One error with its object, for the user: `IPAddressPool "a": spec.addresses[0]: ...`. */
export function describeFieldError({ kind, name, path, message }: FieldError): string {
  return `${kind} ${JSON.stringify(name)}: ${path}: ${message}`;
}
