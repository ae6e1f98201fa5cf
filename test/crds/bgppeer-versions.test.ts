import { expect, test } from "vitest";
import { schemaOf } from "./schemas.ts";

const IGNORED = new Set(["description", "x-kubernetes-map-type", "x-kubernetes-list-type"]);

/** One line for each setting of a schema, such as ".spec.peerPort.minimum: 1". */
function linesOf(value: unknown, path = ""): string[] {
  if (typeof value !== "object" || value === null) return [`${path}: ${String(value)}`];
  return Object.entries(value)
    .filter(([key, inner]) => !(IGNORED.has(key) && typeof inner === "string"))
    .flatMap(([key, inner]) => linesOf(inner, key === "properties" ? path : `${path}.${key}`));
}

const ADVICE =
  "A field that one version lacks is lost when a client writes through that version. " +
  "Change both versions in crds/bgppeer.yaml";

test("both versions of BGPPeer have the same fields, and differ only in these details", () => {
  const older = new Set(linesOf(schemaOf("bgppeer", "v1beta1")));
  const newer = new Set(linesOf(schemaOf("bgppeer", "v1beta2")));
  expect([...older.difference(newer)], ADVICE).toEqual([
    ".spec.peerPort.minimum: 0",
    ".spec.nodeSelectors.items.matchExpressions.items.values.minItems: 1",
  ]);
  expect([...newer.difference(older)], ADVICE).toEqual([
    ".spec.peerPort.minimum: 1",
    ".spec.peerPort.default: 179",
    ".spec.disableMP.default: false",
    ".spec.dualStackAddressFamily.default: false",
  ]);
});
