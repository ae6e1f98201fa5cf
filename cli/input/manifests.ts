/** Parses Kubernetes manifests in YAML or JSON, and the arguments KIND/NAME. */

import { dirname } from "node:path";
import * as v from "valibot";
import { SNAPSHOT_SOURCES } from "../../lib/diagnosis/cluster/snapshot.ts";
import { shell } from "../../lib/shell-command.ts";
import { fieldsOf, textOf } from "../../lib/status/parse-statuses.ts";
import { listOf } from "../../lib/wording.ts";
import { CliError, type TextFile } from "../context.ts";
import {
  CHANGEABLE_LISTS,
  type ChangeableList,
  isConfiguration,
  typeOfList,
} from "../diagnosis/change/manifest.ts";
import type { FileManifest, FileObjects, OtherObject } from "../diagnosis/proposal/files.ts";
import { isEncrypted, isPlaceholder } from "../diagnosis/proposal/placeholders.ts";
import { releasesIn } from "./releases.ts";
import { type YamlDocument, yamlDocumentsOf, YamlError } from "./yaml-documents.ts";

/** The names that kustomize looks for. Such a file needs no apiVersion and no kind. */
const KUSTOMIZATION_FILE = /(^|[/\\])(kustomization\.ya?ml|Kustomization)$/;
/** How many commands a message shows for the kustomizations in a tree. */
const MAX_COMMANDS = 5;

/** The other kinds that an argument can name, because their deletion can remove Herald. */
const OTHER_KINDS = [
  { kind: "CustomResourceDefinition", group: "apiextensions.k8s.io", short: "crd" },
  { kind: "HelmRelease", group: "helm.toolkit.fluxcd.io", short: "hr" },
  { kind: "Application", group: "argoproj.io", short: "app" },
];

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
 * @param command the one that reads these files from standard input, for a message
 * @throws CliError if a file can't be parsed, with its name and the line, or needs kustomize
 */
export function parseManifests(
  files: readonly TextFile[],
  namespace: string,
  command = "kubectl herald simulate apply -f -",
): FileObjects {
  // This comes first, because the patches of a kustomization needn't be valid manifests.
  refuseKustomizations(files.filter(isKustomization), command);
  return sorted(files.flatMap((file) => parseFile(file, namespace)));
}

/**
 * Parses arguments such as "ipaddresspool/lan" or "svc/web".
 *
 * @param namespaces Where an object is, if it's a Service, and if it's one of Herald's resources.
 * @throws CliError if a kind isn't known
 */
export function parseReferences(words: readonly string[], namespaces: Namespaces): FileObjects {
  return sorted(words.map((each) => parseReference(each, namespaces)));
}

interface Namespaces {
  readonly ofService: string;
  readonly ofHerald: string;
}

function sorted(objects: readonly (FileManifest | OtherObject)[]): FileObjects {
  return {
    manifests: objects.filter((each) => "list" in each),
    others: objects.filter((each) => "releases" in each),
  };
}

function parseReference(argument: string, namespaces: Namespaces): FileManifest | OtherObject {
  const [, word = "", name = ""] = /^([^/]+)\/([^/]+)$/.exec(argument) ?? [];
  const isNamed = (group: string, ...names: (string | undefined)[]): boolean =>
    names.flatMap((one) => [one, `${one}.${group}`]).includes(word.toLowerCase());
  const list = CHANGEABLE_LISTS.find((each) => {
    const { kind, plural, group } = typeOfList(each);
    return isNamed(group, kind.toLowerCase(), plural, SHORT_NAMES[each]);
  });
  const other = OTHER_KINDS.find(({ kind, group, short }) =>
    isNamed(group, kind.toLowerCase(), `${kind.toLowerCase()}s`, short, `${short}s`),
  );
  if (other !== undefined) {
    // Only the name shows which release is meant. Flux puts a targetNamespace before it.
    const releases = [name, `${namespaces.ofHerald}-${name}`].map((each) => ({
      name: each,
      namespace: undefined,
      chart: name,
      values: {},
      hasAllValues: false,
    }));
    return { group: other.group, kind: other.kind, metadata: { name }, releases };
  }
  if (list === undefined) {
    const kinds = [...CHANGEABLE_LISTS.map(typeOfList), ...OTHER_KINDS].map(({ kind }) =>
      kind.toLowerCase(),
    );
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

function isKustomization({ name, text: source }: TextFile): boolean {
  const hasName = KUSTOMIZATION_FILE.test(name);
  if (!hasName && !source.includes("kustomize.config.k8s.io")) return false;
  try {
    return yamlDocumentsOf(source).some(({ value }) => {
      const { apiVersion } = fieldsOf(value);
      return apiVersion === undefined
        ? hasName
        : textOf(apiVersion).startsWith("kustomize.config.k8s.io/");
    });
  } catch (error) {
    if (error instanceof YamlError) return hasName;
    throw error;
  }
}

function refuseKustomizations(files: readonly TextFile[], command: string): void {
  if (files.length === 0) return;
  const names = files.map(({ name }) => name);
  const directories = names.map((name) =>
    name === "standard input" ? "DIRECTORY" : dirname(name),
  );
  const which = files.length === 1 ? "it" : "the one that you deploy";
  throw new CliError(
    `Can't tell what the files change, because kustomize has to render ${listOf(names)}. ` +
      `Check the output of ${which} instead:`,
    {
      commands: [...new Set(directories)]
        .slice(0, MAX_COMMANDS)
        .map((directory) => `${shell`kubectl kustomize ${directory}`} | ${command}`),
    },
  );
}

function parseFile(
  { name, text: source }: TextFile,
  namespace: string,
): (FileManifest | OtherObject)[] {
  try {
    return yamlDocumentsOf(source).flatMap((document) => parseDocument(document, name, namespace));
  } catch (error) {
    if (!(error instanceof YamlError)) throw error;
    const message = `Can't parse ${name}, line ${error.line}: ${error.message}. Correct the file.`;
    throw new CliError(message, { cause: error });
  }
}

function parseDocument(
  document: YamlDocument,
  file: string,
  namespace: string,
): (FileManifest | OtherObject)[] {
  const { apiVersion, kind } = fieldsOf(document.value);
  if ([apiVersion, kind].some(isEncrypted)) {
    throw new CliError(
      `Can't tell what ${file} changes, because SOPS has encrypted even the kind in line ` +
        `${document.line()}. Decrypt the file first with 'sops decrypt', or leave it out.`,
    );
  }
  // kubectl takes the last of two equal keys, and some charts rely on that. In Herald's resources,
  // they mostly mean that a line with "---" is missing.
  if (textOf(apiVersion).startsWith("metallb.io/")) document.refuseDuplicateKeys();
  try {
    return objectsIn(document.value, namespace);
  } catch (error) {
    if (!(error instanceof ShapeError)) throw error;
    const why = `in the document that starts there, ${error.message}`;
    throw new YamlError(why, document.line(), { cause: error });
  }
}

/** The objects in a document, which can be a List. */
function objectsIn(document: unknown, defaultNamespace: string): (FileManifest | OtherObject)[] {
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
    if (group !== "metallb.io" || Object.values(SNAPSHOT_SOURCES).some(isOfKind)) {
      return [otherObject(group, kind, fieldsOf(document))];
    }
    throw new ShapeError(`the kind ${JSON.stringify(kind)} isn't one of Herald's`);
  }
  const { metadata, spec } = checked(namedObject, document);
  if (list === "services") refuseMistakes(serviceObject, document);
  const { name, labels, annotations } = metadata;
  const namespace = typeOfList(list).namespaced
    ? metadata.namespace || defaultNamespace
    : undefined;
  const object = { metadata: { name, namespace, labels, annotations }, spec };
  const lacksNamespace = namespace !== undefined && !metadata.namespace;
  // The cast is safe, because the nulls in a manifest only remove fields.
  return [
    { list, object: object as FileManifest["object"], ...(lacksNamespace && { lacksNamespace }) },
  ];
}

function otherObject(
  group: string,
  kind: string,
  document: Readonly<Record<string, unknown>>,
): OtherObject {
  const { name, namespace, labels, annotations } = fieldsOf(document["metadata"]);
  const textsIn = (value: unknown): Record<string, string> =>
    Object.fromEntries(Object.entries(fieldsOf(value)).map(([key, each]) => [key, textOf(each)]));
  const metadata = {
    name: textOf(name),
    ...(textOf(namespace) !== "" && { namespace: textOf(namespace) }),
    labels: textsIn(labels),
    annotations: textsIn(annotations),
  };
  return { group, kind, metadata, releases: releasesIn(group, kind, document) };
}

function checked<T extends v.GenericSchema>(schema: T, document: unknown): v.InferOutput<T> {
  const result = v.safeParse(schema, document, { abortEarly: true });
  if (result.success) return result.output;
  throw shapeError(result.issues[0]);
}

/** Like `checked`, but a placeholder can stand for a value of any type. */
function refuseMistakes(schema: v.GenericSchema, document: unknown): void {
  const issue = v.safeParse(schema, document).issues?.find(({ input }) => !isPlaceholder(input));
  if (issue !== undefined) throw shapeError(issue);
}

function shapeError(issue: v.BaseIssue<unknown>): ShapeError {
  return new ShapeError(`${v.getDotPath(issue) ?? "the object"} ${issue.message}`);
}
