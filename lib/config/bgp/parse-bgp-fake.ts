/** Helpers for the tests of the BGP resources. */
import assert from "node:assert/strict";
import type { CustomResource } from "../../kube/objects.ts";
import type { FieldError } from "../config.ts";
import { parseBgp, type BgpConfig, type ConfiguredNodes, type BgpResources } from "./parse-bgp.ts";

/**
 * The default nodes of these tests: an empty list, so only objects without node selectors can
 * conflict.
 */
export const everywhere: ConfiguredNodes = [];
/** A node selector for the label `zone`. */
export const zone = (name: string): object => ({ matchLabels: { zone: name } });

/** A custom resource with this spec. */
export function object(spec: unknown, name = "x", labels?: Record<string, string>): CustomResource {
  return { metadata: { name, ...(labels === undefined ? {} : { labels }) }, spec };
}

/** Parses the resources, and asserts that they have no errors. */
export function valid(resources: BgpResources, context = everywhere): BgpConfig {
  const { config, errors } = parseBgp(resources, context);
  assert.deepEqual(errors, []);
  return config;
}

/**
 * The errors in the resources. A reference to a Community or BFDProfile that isn't given is an
 * error.
 */
export function errorsOf(resources: BgpResources, context = everywhere): readonly FieldError[] {
  return parseBgp({ communities: [], bfdProfiles: [], ...resources }, context).errors.map(
    ({ kind, name, path, message }) => ({ kind, name, path, message }),
  );
}
