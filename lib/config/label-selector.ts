/**
 * Label selectors: reads them from JSON, validates them, and matches labels. In addition to the
 * rules of Kubernetes, a selector must not repeat a value, requirement, or selector, because that
 * is usually a mistake.
 */
import { isDnsName } from "../net/dns-name.ts";
import { quoteMistyped } from "../typing-mistakes.ts";
import type { LabelRequirement, LabelSelector, Labels } from "./config.ts";
import {
  readList,
  readObject,
  readRequiredFields,
  readString,
  type Field,
} from "./field-errors.ts";

/** Maximum length of a label's name and value in Kubernetes. */
const MAX_LABEL_NAME = 63;
const LABEL_NAME = /^[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$/;
const OPERATORS: ReadonlySet<string> = new Set<LabelRequirement["operator"]>([
  "In",
  "NotIn",
  "Exists",
  "DoesNotExist",
]);

/** Whether the labels match the whole selector. An empty selector matches everything. */
export function selectorMatches(selector: LabelSelector, labels: Labels | undefined): boolean {
  const value = (key: string): string | undefined =>
    labels !== undefined && Object.hasOwn(labels, key) ? labels[key] : undefined;
  return (
    Object.entries(selector.matchLabels).every(([key, wanted]) => value(key) === wanted) &&
    selector.matchExpressions.every((requirement) =>
      requirementMatches(requirement, value(requirement.key)),
    )
  );
}

/** Whether at least one selector matches. Without selectors, everything matches. */
export function matchesAny(
  selectors: readonly LabelSelector[],
  labels: Labels | undefined,
): boolean {
  return selectors.length === 0 || selectors.some((selector) => selectorMatches(selector, labels));
}

function requirementMatches(requirement: LabelRequirement, value: string | undefined): boolean {
  switch (requirement.operator) {
    case "In":
      return value !== undefined && requirement.values.includes(value);
    case "NotIn":
      return value === undefined || !requirement.values.includes(value);
    case "Exists":
      return value !== undefined;
    case "DoesNotExist":
      return value === undefined;
  }
}

/**
 * Reads a list of label selectors. Invalid and duplicate ones add errors, and are left out. `what`
 * names the list in those errors.
 */
export function readSelectors(field: Field, what: string): LabelSelector[] {
  const selectors = new Map<string, LabelSelector>();
  for (const element of readList(field)) {
    const selector = readSelector(element);
    if (selector === undefined) continue;
    const key = selectorText(selector);
    if (selectors.has(key)) {
      element.errors.add(element.path, `duplicate definition of ${what} ${JSON.stringify(key)}`);
    } else {
      selectors.set(key, selector);
    }
  }
  return [...selectors.values()];
}

/** Reads one label selector. If it's invalid, adds errors and returns undefined. */
export function readSelector(field: Field): LabelSelector | undefined {
  const selector = readRequiredFields(field);
  if (selector === undefined) return undefined;
  const before = field.errors.list.length;
  const matchLabels = readMatchLabels(selector("matchLabels"));
  const matchExpressions = readRequirements(selector("matchExpressions"));
  return field.errors.list.length === before ? { matchLabels, matchExpressions } : undefined;
}

function readMatchLabels(field: Field): Record<string, string> {
  const entries: [string, string][] = [];
  for (const [key, value] of Object.entries(readObject(field) ?? {})) {
    const label: Field = {
      value,
      path: `${field.path}[${JSON.stringify(key)}]`,
      errors: field.errors,
    };
    checkLabelKey(label, key);
    const text = readString(label);
    if (text === undefined) continue;
    checkLabelValue(label, text);
    entries.push([key, text]);
  }
  return Object.fromEntries(entries);
}

function readRequirements(field: Field): LabelRequirement[] {
  const requirements = new Map<string, LabelRequirement>();
  for (const element of readList(field)) {
    const requirement = readRequirement(element);
    if (requirement === undefined) continue;
    const text = requirementText(requirement);
    if (requirements.has(text)) {
      element.errors.add(
        element.path,
        `duplicate definition of match expression ${JSON.stringify(text)}`,
      );
    }
    requirements.set(text, requirement);
  }
  return [...requirements.values()];
}

function readRequirement(field: Field): LabelRequirement | undefined {
  const requirement = readRequiredFields(field);
  if (requirement === undefined) return undefined;
  const keyField = requirement("key");
  const key = readString(keyField);
  if (key !== undefined) checkLabelKey(keyField, key);
  const operatorField = requirement("operator");
  const operator = readString(operatorField);
  const valuesField = requirement("values");
  const values = new Set<string>();
  for (const element of readList(valuesField)) {
    const value = readString(element);
    if (value === undefined) continue;
    checkLabelValue(element, value);
    if (values.has(value)) {
      element.errors.add(
        element.path,
        `duplicate definition of match expression value ${JSON.stringify(value)}`,
      );
    }
    values.add(value);
  }
  if (operator === undefined) return undefined;
  if (!isOperator(operator)) {
    operatorField.errors.add(
      operatorField.path,
      `${quoteMistyped(operator)} is not a valid label selector operator: use In, NotIn, ` +
        "Exists or DoesNotExist",
    );
    return undefined;
  }
  const takesValues = operator === "In" || operator === "NotIn";
  if (takesValues && values.size === 0) {
    valuesField.errors.add(valuesField.path, `must not be empty when the operator is ${operator}`);
  }
  if (!takesValues && values.size > 0) {
    valuesField.errors.add(valuesField.path, `must be empty when the operator is ${operator}`);
  }
  return key === undefined ? undefined : { key, operator, values: [...values] };
}

function isOperator(text: string): text is LabelRequirement["operator"] {
  return OPERATORS.has(text);
}

function checkLabelKey(field: Field, key: string): void {
  const slash = key.indexOf("/");
  const prefix = slash < 0 ? undefined : key.slice(0, slash);
  const name = key.slice(slash + 1);
  const prefixOk = prefix === undefined || isDnsName(prefix);
  if (!prefixOk || !isLabelName(name)) {
    field.errors.add(field.path, `invalid label key ${quoteMistyped(key)}`);
  }
}

function isLabelName(text: string): boolean {
  return text.length <= MAX_LABEL_NAME && LABEL_NAME.test(text);
}

function checkLabelValue(field: Field, value: string): void {
  if (value !== "" && !isLabelName(value)) {
    field.errors.add(field.path, `invalid label value ${quoteMistyped(value)}`);
  }
}

/**
 * The selector as text, to find duplicates. The text is equal for selectors that differ only in the
 * order of labels, requirements, or values.
 */
function selectorText(selector: LabelSelector): string {
  const labels = Object.entries(selector.matchLabels).map(([key, value]) => `${key}=${value}`);
  return [...labels.sort(), ...selector.matchExpressions.map(requirementText).sort()].join(",");
}

function requirementText(requirement: LabelRequirement): string {
  const values = requirement.values.toSorted().join(",");
  switch (requirement.operator) {
    case "In":
      return `${requirement.key} in (${values})`;
    case "NotIn":
      return `${requirement.key} notin (${values})`;
    case "Exists":
      return requirement.key;
    case "DoesNotExist":
      return `!${requirement.key}`;
  }
}
