/** Helpers for the tests of pools and L2Advertisements. */
import { expect } from "vitest";
import type { CustomResource } from "../kube/objects.ts";
import type { Config, FieldError } from "./config.ts";
import { parseConfig } from "./parse-config.ts";

/** An IPAddressPool with this spec. */
export function pool(
  name: string,
  spec: unknown,
  labels: Record<string, string> = {},
): CustomResource {
  return { metadata: { name, labels }, spec };
}

/** An L2Advertisement with this spec. */
export function advertisement(spec: unknown, name = "ad"): CustomResource {
  return { metadata: { name }, spec };
}

/** Parses the resources, and asserts that they have no errors. */
export function valid(pools: CustomResource[], l2Advertisements: CustomResource[] = []): Config {
  const { config, errors } = parseConfig({ pools, l2Advertisements });
  expect(errors).toEqual([]);
  return config;
}

/** The errors that the parser finds in the resources. */
export function errorsOf(
  pools: CustomResource[],
  l2Advertisements: CustomResource[] = [],
): readonly FieldError[] {
  return parseConfig({ pools, l2Advertisements }).errors.map(({ kind, name, path, message }) => ({
    kind,
    name,
    path,
    message,
  }));
}
