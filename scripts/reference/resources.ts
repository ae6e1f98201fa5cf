/** The tables of docs/reference/resources.md, from crds/*.yaml. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";

const CRD_FOLDER = join(import.meta.dirname, "../../charts/herald/definitions");
/** Descriptions of fields that MetalLB doesn't have begin with this. */
const ADDITION = "Herald's addition. ";

interface Schema {
  readonly description?: string;
  readonly type?: string;
  readonly format?: string;
  readonly enum?: readonly string[];
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minItems?: number;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly "x-kubernetes-validations"?: readonly { readonly message: string }[];
}

interface Crd {
  readonly spec: {
    readonly names: { readonly kind: string };
    readonly versions: readonly {
      readonly name: string;
      readonly deprecated?: boolean;
      readonly schema: { readonly openAPIV3Schema: Schema };
    }[];
  };
}

const REPORTS = new Set([
  "ServiceL2Status",
  "SpeakerStatus",
  "ConfigurationState",
  "BGPSessionState",
  "ServiceBGPStatus",
]);

/** Kinds in the order in which a newcomer needs them. */
const ORDER = [
  "IPAddressPool",
  "L2Advertisement",
  "BGPPeer",
  "BGPAdvertisement",
  "BFDProfile",
  "Community",
  ...REPORTS,
];

/** The reference of the CRDs in Markdown: one section per kind, with the fields that users set. */
export function resourceTables(): string {
  const crds = readdirSync(CRD_FOLDER)
    .filter((file) => file.endsWith(".yaml"))
    .map((file) => load(readFileSync(join(CRD_FOLDER, file), "utf8")) as Crd);
  return crds
    .toSorted((a, b) => ORDER.indexOf(a.spec.names.kind) - ORDER.indexOf(b.spec.names.kind))
    .flatMap(({ spec }) =>
      // The deprecated version has the same fields.
      spec.versions
        .filter(({ deprecated }) => deprecated !== true)
        .map((version) => {
          const root = version.schema.openAPIV3Schema;
          const heading = `## ${spec.names.kind}\n\n${root.description ?? ""}`;
          // Only Herald writes these kinds, and `kubectl explain` describes their fields.
          if (REPORTS.has(spec.names.kind)) return heading;
          const rows = Object.entries(root.properties ?? {})
            .filter(([name]) => name === "spec" || name === "status")
            .flatMap(([name, schema]) =>
              fieldRows(name, schema, root.required?.includes(name) ?? false),
            );
          return [heading, "", "| Field | Type | Meaning |", "|---|---|---|", ...rows].join("\n");
        }),
    )
    .join("\n\n");
}

/**
 * Rows of a field and of the fields inside it. Selectors and conditions are described once, at the
 * top of the page.
 */
function fieldRows(path: string, schema: Schema, required: boolean): string[] {
  const inner = schema.items ?? schema;
  const isOpaque = isSelector(inner) || isCondition(inner);
  const children = isOpaque
    ? []
    : Object.entries(inner.properties ?? {}).flatMap(([name, child]) =>
        fieldRows(
          `${path}${schema.items === undefined ? "" : "[]"}.${name}`,
          child,
          inner.required?.includes(name) ?? false,
        ),
      );
  // A spec or status that only groups its fields needs no row of its own, unless it has rules.
  const rules = schema["x-kubernetes-validations"] ?? [];
  const isGroup = !path.includes(".") && rules.length === 0;
  return isGroup ? children : [row(path, schema, required), ...children];
}

function row(path: string, schema: Schema, required: boolean): string {
  const text = schema.description ?? "";
  const isAddition = text.startsWith(ADDITION);
  // Only Herald writes a status, so its rules don't concern the reader.
  const validations = path.startsWith("status") ? [] : (schema["x-kubernetes-validations"] ?? []);
  const rules = validations.map(({ message }) => `${message}.`);
  const meaning = [
    isAddition ? text.slice(ADDITION.length) : text,
    ...(rules.length > 0 ? [`Rules: ${rules.join(" ")}`] : []),
  ]
    .join(" ")
    .replaceAll("|", "\\|");
  const value =
    schema.default === undefined ? "" : `, default \`${JSON.stringify(schema.default)}\``;
  const marks = (required ? " \\*" : "") + (isAddition ? " **+**" : "");
  return `| \`${path}\`${marks} | ${typeText(schema)}${value} | ${meaning} |`;
}

function typeText(schema: Schema): string {
  if (schema.items !== undefined) {
    const minimum = schema.minItems === undefined ? "" : `, at least ${schema.minItems}`;
    return `list of ${typeText(schema.items)}${minimum}`;
  }
  if (isSelector(schema)) return "LabelSelector";
  if (isCondition(schema)) return "Condition";
  if (schema.enum !== undefined) return schema.enum.join(", ");
  if (schema.format === "date-time") return "time";
  const base = schema.type ?? "any";
  if (schema.minimum !== undefined && schema.maximum !== undefined) {
    return `${base}, ${schema.minimum} to ${schema.maximum}`;
  }
  if (schema.maximum !== undefined) return `${base}, at most ${schema.maximum}`;
  return base;
}

function isSelector(schema: Schema): boolean {
  return schema.properties?.["matchLabels"] !== undefined;
}

function isCondition(schema: Schema): boolean {
  return schema.properties?.["lastTransitionTime"] !== undefined;
}
