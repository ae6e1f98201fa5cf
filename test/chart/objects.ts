/** Renders the chart, and parses its output into objects that tests can inspect. */
import { loadAll } from "js-yaml";
import { renderChart, type RenderOptions } from "../../scripts/chart-render.ts";

/** The fields of a rendered container that tests read. */
export interface Container {
  readonly name: string;
  readonly args: readonly string[];
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly securityContext: Readonly<Record<string, unknown>>;
}

/** An RBAC rule in a Role or ClusterRole. */
export interface Rule {
  readonly apiGroups?: readonly string[];
  readonly resources?: readonly string[];
  readonly nonResourceURLs?: readonly string[];
  readonly resourceNames?: readonly string[];
  readonly verbs: readonly string[];
}

/** A Kubernetes object that the chart has rendered, with the fields that tests read. */
export interface Rendered {
  readonly kind: string;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string;
    readonly labels?: Readonly<Record<string, string>>;
    readonly annotations?: Readonly<Record<string, string>>;
  };
  readonly rules?: readonly Rule[];
  readonly spec?: Readonly<Record<string, unknown>> & {
    readonly replicas?: number;
    readonly template?: {
      readonly spec: { readonly containers: readonly Container[] } & Readonly<
        Record<string, unknown>
      >;
    };
  };
}

/**
 * Renders the chart with Helm, and returns its objects.
 *
 * @throws Error with Helm's message when it rejects the values.
 */
export function renderedObjects(options: RenderOptions = {}): Rendered[] {
  const rendering = renderChart(options);
  if (rendering.kind === "refused") throw new Error(rendering.message);
  return (loadAll(rendering.text) as (Rendered | null)[]).filter((object) => object !== null);
}

/**
 * The only object with this kind and name.
 *
 * @throws Error when there is none.
 */
export function find(objects: readonly Rendered[], kind: string, name: string): Rendered {
  const found = objects.filter((object) => object.kind === kind && object.metadata.name === name);
  if (found[0] === undefined || found.length > 1) {
    throw new Error(`${found.length} of ${kind} ${name}`);
  }
  return found[0];
}

/**
 * The container with Herald in a workload.
 *
 * @throws Error when there is none.
 */
export function containerOf(workload: Rendered): Container {
  const container = workload.spec?.template?.spec.containers[0];
  if (container === undefined) {
    throw new Error(`${workload.kind} ${workload.metadata.name} has no container`);
  }
  return container;
}

/**
 * The paths of all nulls in rendered objects. The API server stores no null, so Argo CD can show
 * such an object as OutOfSync forever.
 */
export function nullsIn(text: string): string[] {
  const objects = (loadAll(text) as (Rendered | null)[]).filter((object) => object !== null);
  return objects.flatMap((each) => pathsOfNulls(each, `${each.kind} ${each.metadata.name}`));
}

function pathsOfNulls(value: unknown, path: string): string[] {
  if (value === null) return [path];
  if (typeof value !== "object") return [];
  return Object.entries(value).flatMap(([key, each]) => pathsOfNulls(each, `${path}.${key}`));
}
