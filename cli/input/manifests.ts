/** Parses Kubernetes manifests in YAML or JSON, and the arguments KIND/NAME. */

import {
  boolYaml11Tag,
  CORE_SCHEMA,
  EVENT_ID,
  intYaml11Tag,
  loadAll,
  mergeTag,
  parseEvents,
  YAMLException,
} from "js-yaml";
import * as v from "valibot";
import { SNAPSHOT_SOURCES } from "../../lib/diagnosis/cluster/snapshot.ts";
import { fieldsOf } from "../../lib/status/parse-statuses.ts";
import { listOf } from "../../lib/wording.ts";
import { CliError, type TextFile } from "../context.ts";
import {
  CHANGEABLE_LISTS,
  type ChangeableList,
  isConfiguration,
  type Manifest,
  typeOfList,
} from "../diagnosis/change/manifest.ts";

/** The objects in some files. */
export interface Manifests {
  readonly manifests: readonly Manifest[];
  /** The kind of each object that doesn't affect the prediction. */
  readonly skipped: readonly string[];
}

/** Kubernetes reads YAML 1.1, in which `no` is false, but leaves dates as they are. */
const SCHEMA = CORE_SCHEMA.withTags(boolYaml11Tag, intYaml11Tag, mergeTag);

const SHORT_NAMES: Readonly<Partial<Record<ChangeableList, string>>> = {
  services: "svc",
  namespaces: "ns",
  nodes: "no",
};

const text = v.string("must be a string. Put it in quotes");
const texts = v.nullish(v.array(text, "must be a list"));
const textMap = v.nullish(v.record(v.string(), v.nullable(text), "must be a map"));
const oneOf = (...values: string[]): v.GenericSchema =>
  v.picklist(values, `must be one of ${values.filter(Boolean).join(", ")}`);
const map = <T extends v.ObjectEntries>(
  entries: T,
): v.LooseObjectSchema<T, v.ErrorMessage<v.LooseObjectIssue>> =>
  v.looseObject(entries, ({ input }) => (input === undefined ? "is missing" : "must be a map"));

const anyObject = map({ apiVersion: text, kind: text });
const namedObject = map({
  metadata: map({ name: text, namespace: v.nullish(text), labels: textMap, annotations: textMap }),
  spec: v.nullish(map({})),
});
/** The fields of a Service that Herald reads. lib/config/ validates Herald's own kinds. */
const serviceObject = map({
  spec: map({
    type: v.nullish(oneOf("ClusterIP", "NodePort", "LoadBalancer", "ExternalName")),
    clusterIP: v.nullish(text),
    clusterIPs: texts,
    externalIPs: texts,
    externalTrafficPolicy: v.nullish(oneOf("Cluster", "Local", "")),
    ipFamilies: v.nullish(v.array(oneOf("IPv4", "IPv6"), "must be a list")),
    ipFamilyPolicy: v.nullish(oneOf("SingleStack", "PreferDualStack", "RequireDualStack")),
    loadBalancerClass: v.nullish(text),
    loadBalancerIP: v.nullish(text),
    loadBalancerSourceRanges: texts,
    selector: textMap,
    ports: v.nullish(
      v.array(
        map({
          name: v.nullish(text),
          port: v.number("must be a number"),
          protocol: v.nullish(oneOf("TCP", "UDP", "SCTP")),
        }),
        "must be a list",
      ),
    ),
  }),
});

/** A document that is valid YAML, but no valid manifest. */
class ShapeError extends Error {}

/**
 * Parses the files.
 *
 * @param namespace The namespace of the objects that name none.
 * @throws CliError with the name and the line of a file that can't be parsed
 */
export function parseManifests(files: readonly TextFile[], namespace: string): Manifests {
  const objects = files.flatMap((file) => parseFile(file, namespace));
  return {
    manifests: objects.filter((each) => typeof each !== "string"),
    skipped: objects.filter((each) => typeof each === "string"),
  };
}

/**
 * Parses an argument such as "ipaddresspool/lan" or "svc/web".
 *
 * @param namespaces Where the object is, if it's a Service, and if it's one of Herald's resources.
 * @throws CliError if the kind isn't known
 */
export function parseReference(
  argument: string,
  namespaces: { readonly ofService: string; readonly ofHerald: string },
): Manifest {
  const [, word = "", name = ""] = /^([^/]+)\/([^/]+)$/.exec(argument) ?? [];
  const list = CHANGEABLE_LISTS.find((each) => {
    const { kind, plural, group } = typeOfList(each);
    const names = [kind.toLowerCase(), plural].flatMap((one) => [one, `${one}.${group}`]);
    return [...names, SHORT_NAMES[each]].includes(word.toLowerCase());
  });
  if (list === undefined) {
    const kinds = CHANGEABLE_LISTS.map((each) => typeOfList(each).kind.toLowerCase());
    throw new CliError(
      `"${argument}" names no object that Herald uses. Write KIND/NAME, such as ` +
        `ipaddresspool/lan. The kinds are ${listOf(kinds, Infinity)}.`,
    );
  }
  const namespace = isConfiguration(list) ? namespaces.ofHerald : namespaces.ofService;
  return {
    list,
    object: { metadata: { name, ...(typeOfList(list).namespaced && { namespace }) } },
  };
}

function parseFile({ name, text: source }: TextFile, namespace: string): (Manifest | string)[] {
  const failure = (line: number, why: string, cause: Error): CliError =>
    new CliError(`Can't parse ${name}, line ${line}: ${why}. Correct the file.`, { cause });
  let documents: unknown[];
  try {
    documents = loadAll(source, { schema: SCHEMA });
  } catch (error) {
    if (!(error instanceof YAMLException)) throw error;
    throw failure((error.mark?.line ?? 0) + 1, reasonOf(error), error);
  }
  return documents.flatMap((document, index) => {
    try {
      return document === null ? [] : objectsIn(document, namespace);
    } catch (error) {
      if (!(error instanceof ShapeError)) throw error;
      const why = `in the document that starts there, ${error.message}`;
      throw failure(firstLineOf(source, index), why, error);
    }
  });
}

/** The parser's reason, unless it repeats an alias or a tag, which can be an unquoted password. */
function reasonOf({ reason }: YAMLException): string {
  return /\b(alias|tag)\b/.test(reason)
    ? "an alias or a tag can't be resolved. If a value starts with * or !, put it in quotes"
    : reason;
}

/** The manifests in an object or a List, and the kinds of the objects that are skipped. */
function objectsIn(document: unknown, defaultNamespace: string): (Manifest | string)[] {
  const { apiVersion, kind, items } = checked(anyObject, document);
  if (kind.endsWith("List") && items !== undefined) {
    // The items in a list of one kind, such as a ServiceList, needn't repeat it.
    const type = kind === "List" ? {} : { apiVersion, kind: kind.replace(/List$/, "") };
    return [items ?? []]
      .flat()
      .flatMap((item) => objectsIn({ ...type, ...fieldsOf(item) }, defaultNamespace));
  }
  const group = apiVersion.includes("/") ? apiVersion.split("/", 1).join() : "";
  const isOfKind = ({ type }: (typeof SNAPSHOT_SOURCES)["pools"]): boolean =>
    type.group === group && type.kind === kind;
  const list = CHANGEABLE_LISTS.find((each) => isOfKind(SNAPSHOT_SOURCES[each]));
  if (list === undefined) {
    if (group !== "metallb.io" || Object.values(SNAPSHOT_SOURCES).some(isOfKind)) return [kind];
    throw new ShapeError(`the kind ${JSON.stringify(kind)} isn't one of Herald's`);
  }
  const { metadata, spec } = checked(namedObject, document);
  if (list === "services") checked(serviceObject, document);
  const { name, labels, annotations } = metadata;
  const namespace = typeOfList(list).namespaced
    ? metadata.namespace || defaultNamespace
    : undefined;
  const object = { metadata: { name, namespace, labels, annotations }, spec };
  // The cast is safe, because the nulls in a manifest only remove fields.
  return [{ list, object: object as Manifest["object"] }];
}

function checked<T extends v.GenericSchema>(schema: T, document: unknown): v.InferOutput<T> {
  const result = v.safeParse(schema, document, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new ShapeError(`${v.getDotPath(issue) ?? "the object"} ${issue.message}`);
}

/** The line, from 1, in which the content of a document starts. `index` counts from 0. */
function firstLineOf(source: string, index: number): number {
  const events = parseEvents(source, {});
  const root = events.filter((_, at) => events[at - 1]?.type === EVENT_ID.DOCUMENT)[index];
  const { start, valueStart } = fieldsOf(root);
  return source.slice(0, Number(start ?? valueStart ?? 0)).split("\n").length;
}
