/** Helpers for the tests of pools and L2Advertisements. */
import { expect } from "vitest";
import type { CustomResource } from "../kube/objects.ts";
import type { Config, FieldError } from "./config.ts";
import { parseConfig } from "./parse-config.ts";

export function pool(
  name: string,
  spec: unknown,
  labels: Record<string, string> = {},
): CustomResource {
  return { metadata: { name, labels }, spec };
}

export function advertisement(spec: unknown, name = "ad"): CustomResource {
  return { metadata: { name }, spec };
}

export function valid(pools: CustomResource[], l2Advertisements: CustomResource[] = []): Config {
  const { config, errors } = parseConfig({ pools, l2Advertisements });
  expect(errors).toEqual([]);
  return config;
}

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
