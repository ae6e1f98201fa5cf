/**
 * What an object looks like after its manifest is applied: the fields that the manifest set before
 * are replaced, and those of other writers stay. The object's `managedFields` say who set what. See
 * https://kubernetes.io/docs/reference/using-api/server-side-apply/#field-management.
 */

import { IP_ALLOCATED_FROM_POOL } from "../../../lib/config/annotations.ts";
import type { ObjectMeta } from "../../../lib/kube/objects.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import type { Manifest } from "./manifest.ts";

type Json = Readonly<Record<string, unknown>>;
type Stored = Manifest["object"];

/** The path of a value that isn't a map, as JSON. A list counts as one value. */
type Path = string;

const LABELS: Path = JSON.stringify(["metadata", "labels"]);

/** Where client-side apply records the manifest. */
const LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration";

/** The field managers of the usual tools that apply manifests. */
const APPLIERS =
  /^(kubectl(-client-side-apply|-create|-replace)?|helm|(helm|kustomize|argocd)-controller)$/;

/** The object after the manifest is applied, without the defaults that the API server adds. */
export function appliedObject(stored: Stored, { list, object }: Manifest): Stored {
  const hasSpec = list !== "nodes" && list !== "namespaces";
  const wanted = editablePart(object, hasSpec);
  const current = editablePart(stored, hasSpec);
  const former = formerPaths(stored, wanted, list) ?? (hasSpec ? pathsOf(current) : []);
  const gone = new Set(former);
  // The controller writes this annotation, and would at once do so again.
  gone.delete(JSON.stringify(["metadata", "annotations", IP_ALLOCATED_FROM_POOL]));
  // Client-side apply removes the labels of all writers if the manifest drops the whole map.
  if (!object.metadata.labels && hasClientSideLabels(stored.metadata)) gone.add(LABELS);
  const { metadata, spec } = overlay(without(current, gone), wanted);
  const { labels = {}, annotations = {} } = fieldsOf(metadata) as Partial<ObjectMeta>;
  return {
    ...stored,
    metadata: { ...stored.metadata, labels, annotations },
    ...(hasSpec && { spec: spec ?? {} }),
  };
}

function editablePart({ metadata, spec }: Partial<Stored>, hasSpec: boolean): Json {
  const { labels, annotations } = metadata ?? {};
  return {
    metadata: { labels: labels ?? {}, annotations: annotations ?? {} },
    ...(hasSpec && { spec: spec ?? {} }),
  };
}

/** The fields that the manifest set before. Undefined if the object has no record of any writer. */
function formerPaths(
  { metadata }: Stored,
  wanted: Json,
  list: Manifest["list"],
): Path[] | undefined {
  const lastApplied = lastAppliedPaths(metadata);
  const writers = writersOf(metadata);
  if (writers.length === 0) return lastApplied;
  const wantedPaths = new Set(pathsOf(wanted));
  const managed = writers.flatMap(({ manager, operation, fieldsV1 }) => {
    const paths = pathsOf(managedPart(fieldsV1));
    if (APPLIERS.test(String(manager))) return paths;
    // Commands such as `kubectl edit` change single fields. Any other tool has applied this
    // manifest if it has set the same fields. Without server-side apply, only the spec shows that,
    // because kubelets and controllers also write labels that way.
    if (String(manager).startsWith("kubectl-")) return [];
    // A Namespace's manifest can have dropped all labels that it had set.
    if (operation === "Apply" && list === "namespaces") return paths;
    const shared = paths.filter((path) => wantedPaths.has(path));
    const isApplier = shared.some((path) => operation === "Apply" || path.startsWith('["spec"'));
    return isApplier ? paths : [];
  });
  return [...(lastApplied ?? []), ...managed];
}

/** The entries of `managedFields`, without those for the status. */
function writersOf(metadata: ObjectMeta): Json[] {
  const entries = [fieldsOf(metadata)["managedFields"] ?? []].flat().map(fieldsOf);
  return entries.filter(({ subresource }) => subresource === undefined);
}

function hasClientSideLabels(metadata: ObjectMeta): boolean {
  const isLabel = (path: Path): boolean => path.startsWith(LABELS.slice(0, -1));
  const isServerSide = writersOf(metadata).some(({ operation }) => operation === "Apply");
  return !isServerSide && (lastAppliedPaths(metadata) ?? []).some(isLabel);
}

function lastAppliedPaths({ annotations }: ObjectMeta): Path[] | undefined {
  try {
    return pathsOf(editablePart(JSON.parse(annotations?.[LAST_APPLIED] ?? ""), true));
  } catch {
    return undefined;
  }
}

/**
 * Turns FieldsV1 into a value with the same paths as the fields that it names. "f:NAME" is a field
 * of a map, "." is the map itself, and other keys are the entries of a list.
 */
function managedPart(fields: unknown): unknown {
  const keys = Object.entries(fieldsOf(fields));
  const named = keys.filter(([key]) => key.startsWith("f:"));
  if (named.length === 0) return keys.length === 1 && keys[0]?.[0] === "." ? {} : true;
  return Object.fromEntries(named.map(([key, value]) => [key.slice(2), managedPart(value)]));
}

function pathsOf(value: unknown, parents: readonly string[] = []): Path[] {
  if (!isMap(value)) return [JSON.stringify(parents)];
  return Object.entries(value).flatMap(([key, each]) => pathsOf(each, [...parents, key]));
}

/** The map without these fields, and without the maps that become empty. */
function without(map: Json, gone: ReadonlySet<Path>, parents: readonly string[] = []): Json {
  const kept = Object.entries(map).flatMap(([key, value]): [string, unknown][] => {
    const path = [...parents, key];
    if (gone.has(JSON.stringify(path))) return [];
    if (!isMap(value)) return [[key, value]];
    const rest = without(value, gone, path);
    return Object.keys(rest).length === 0 ? [] : [[key, rest]];
  });
  return Object.fromEntries(kept);
}

/** The map with the fields of `wanted` on top. A field whose value is null is removed. */
function overlay(map: Json, wanted: Json): Json {
  const result = new Map(Object.entries(map));
  for (const [key, value] of Object.entries(wanted)) {
    if (value === null || value === undefined) result.delete(key);
    else result.set(key, isMap(value) ? overlay(fieldsOf(result.get(key)), value) : value);
  }
  return Object.fromEntries(result);
}

function isMap(value: unknown): value is Json {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
