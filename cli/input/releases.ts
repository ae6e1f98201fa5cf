/** Reads the Helm releases that the objects of Flux, Argo CD, and k3s declare. */

import { componentOf } from "../../lib/kube/herald-pod.ts";
import { fieldsOf, textOf } from "../../lib/status/parse-statuses.ts";
import type { Release } from "../diagnosis/proposal/files.ts";
import { YamlError, yamlDocumentsOf } from "./yaml-documents.ts";

type Json = Readonly<Record<string, unknown>>;
type Reader = (metadata: Json, spec: Json) => Release[];

const READERS: Readonly<Record<string, Reader>> = {
  "helm.toolkit.fluxcd.io/HelmRelease": ofFlux,
  "argoproj.io/Application": ofArgoCd,
  "helm.cattle.io/HelmChart": ofK3s,
  "apps/Deployment": ofWorkload,
  "apps/DaemonSet": ofWorkload,
};

/** The releases that an object installs. A rendered workload of Herald counts as one too. */
export function releasesIn(group: string, kind: string, { metadata, spec }: Json): Release[] {
  return READERS[`${group}/${kind}`]?.(fieldsOf(metadata), fieldsOf(spec)) ?? [];
}

function ofFlux(metadata: Json, spec: Json): Release[] {
  const { releaseName, targetNamespace, chartRef, values, valuesFrom, postRenderers } = spec;
  const { chart, sourceRef, valuesFiles } = fieldsOf(fieldsOf(spec["chart"])["spec"]);
  const prefix = targetNamespace === undefined ? "" : `${textOf(targetNamespace)}-`;
  // A chart in a Git repository can be a copy with other defaults.
  const isCopy = fieldsOf(sourceRef)["kind"] === "GitRepository";
  return [
    {
      name: textOf(releaseName) || prefix + textOf(metadata["name"]),
      namespace: textOf(targetNamespace ?? metadata["namespace"]) || undefined,
      chart: lastPartOf(chart ?? fieldsOf(chartRef)["name"]),
      values: typeof values === "string" ? values : fieldsOf(values),
      hasAllValues:
        !isCopy && typeof values !== "string" && areEmpty(valuesFrom, valuesFiles, postRenderers),
    },
  ];
}

function ofArgoCd(metadata: Json, { source, sources, destination }: Json): Release[] {
  const all = [sources ?? source].flat().map(fieldsOf);
  return all.map(({ chart, path, repoURL, helm, plugin }) => {
    const { releaseName, values, valuesObject, parameters, valueFiles, fileParameters } =
      fieldsOf(helm);
    const set = [parameters ?? []].flat().map(fieldsOf);
    const isOci = textOf(repoURL).startsWith("oci://");
    // Argo CD ignores `values` if there is a `valuesObject`.
    const inline = valuesObject ? fieldsOf(valuesObject) : valuesIn(values);
    return {
      name: textOf(releaseName ?? metadata["name"]),
      namespace: textOf(fieldsOf(destination)["namespace"]) || undefined,
      chart: lastPartOf(chart ?? (isOci ? repoURL : path)),
      values: withParameters(
        inline,
        set.map(({ name, value }) => [textOf(name), value]),
      ),
      hasAllValues:
        (chart !== undefined || isOci) &&
        typeof inline !== "string" &&
        areEmpty(valueFiles, fileParameters, plugin),
    };
  });
}

function ofK3s(metadata: Json, spec: Json): Release[] {
  const { chart, targetNamespace, valuesContent, set } = spec;
  return [
    {
      name: textOf(metadata["name"]),
      namespace: textOf(targetNamespace ?? metadata["namespace"]) || undefined,
      chart: lastPartOf(chart),
      values: withParameters(valuesIn(valuesContent), Object.entries(fieldsOf(set))),
      // A HelmChartConfig can add values.
      hasAllValues: false,
    },
  ];
}

function ofWorkload(metadata: Json, spec: Json): Release[] {
  const template = fieldsOf(spec["template"]);
  const containers = [fieldsOf(template["spec"])["containers"] ?? []].flat().map(fieldsOf);
  const args = containers.flatMap((each) => each["args"] ?? []).map(textOf);
  const labels = Object.entries(fieldsOf(fieldsOf(template["metadata"])["labels"]));
  const component = componentOf({
    metadata: { labels: Object.fromEntries(labels.map(([key, value]) => [key, textOf(value)])) },
    spec: { containers: [{ args }] },
  });
  if (component === undefined) return [];
  const flag = (name: string): string | undefined =>
    args
      .map((arg, at) => (arg === name ? `${name}=${args[at + 1] ?? ""}` : arg))
      .findLast((arg) => arg.startsWith(`${name}=`))
      ?.slice(name.length + 1);
  const hasValues = component === "controller" && args.length > 0;
  const values = {
    layer2Addresses: flag("--layer2-addresses")?.split(",").filter(Boolean),
    loadBalancerClass: flag("--lb-class"),
  };
  return [
    {
      name: undefined,
      namespace: textOf(metadata["namespace"]) || undefined,
      chart: "herald",
      values: hasValues ? values : {},
      hasAllValues: hasValues,
    },
  ];
}

/** The values in a text of YAML. The text itself if it's invalid, or only a placeholder. */
function valuesIn(text: unknown): Release["values"] {
  try {
    const values = yamlDocumentsOf(textOf(text))[0]?.value;
    return typeof values === "string" ? values : fieldsOf(values);
  } catch (error) {
    if (error instanceof YamlError) return textOf(text);
    throw error;
  }
}

/** The values with those of Helm's --set on top, such as `list[0]=a` or `list={a,b}`. */
function withParameters(
  values: Release["values"],
  parameters: readonly (readonly [string, unknown])[],
): Release["values"] {
  if (typeof values === "string") return values;
  const result = new Map(Object.entries(values));
  for (const [path, value] of parameters) {
    const [, key = "", index, rest] = /^([^.[]*)(?:\[(\d{1,3})\]|\.(.*))?/.exec(path) ?? [];
    const former = result.get(key);
    if (rest !== undefined) {
      result.set(key, withParameters(fieldsOf(former), [[rest.split(".", 1).join(), value]]));
    } else if (index !== undefined) {
      result.set(key, Object.assign([former ?? []].flat(), { [index]: value }));
    } else {
      result.set(key, /^\{(.*)\}$/.exec(textOf(value))?.[1]?.split(",").filter(Boolean) ?? value);
    }
  }
  return Object.fromEntries(result);
}

function lastPartOf(name: unknown): string {
  return textOf(name).split("/").findLast(Boolean) ?? "";
}

function areEmpty(...lists: unknown[]): boolean {
  return lists.flatMap((each) => each ?? []).length === 0;
}
