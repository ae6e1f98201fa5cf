/** What the EndpointSlices of today say about the pods of a Service after a change. */

import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import {
  type EndpointSlice,
  keyOf,
  type Node,
  type Service,
  type ServicePort,
  SLICE_SERVICE_LABEL,
} from "../../../lib/kube/objects.ts";
import { endpointInfo, servingEndpointsOf } from "../../../lib/placement/endpoints.ts";
import { serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import { ANY_ADDRESS } from "./service-defaults.ts";

/** The selector of a Service, as text. Undefined if it has none. */
export function selectorOf({ spec }: Pick<Service, "spec">): string | undefined {
  const labels = Object.entries(spec.selector ?? {}).map((each) => each.join("="));
  return labels.length === 0 ? undefined : JSON.stringify(labels.sort());
}

/** The namespace and the selector of a Service, as text. Undefined if it has no selector. */
export function selectionOf(service: Pick<Service, "metadata" | "spec">): string | undefined {
  const selector = selectorOf(service);
  return selector === undefined ? undefined : `${service.metadata.namespace} ${selector}`;
}

/** The pods that the stored Services select. */
export class KnownPods {
  readonly #stored: ReadonlyMap<string, Service>;
  readonly #bySelection: ReadonlyMap<string | undefined, readonly Service[]>;
  readonly #slices: ReadonlyMap<string | undefined, readonly EndpointSlice[]>;

  constructor({ services, endpointSlices }: Snapshot) {
    this.#stored = new Map(services.map((each) => [keyOf(each), each]));
    this.#bySelection = Map.groupBy(services, selectionOf);
    this.#slices = Map.groupBy(endpointSlices, serviceKeyOfSlice);
  }

  /** Whether a stored Service shows which pods this one selects. */
  knowsPodsOf(service: Service): boolean {
    return this.#sourcesFor(service).length > 0;
  }

  /**
   * The ports of the Service whose target port no stored Service uses for the same pods.
   *
   * @param openPortsOf the ports of a stored Service that aren't known to be closed. Only they
   *   count
   */
  unknownPortsOf(service: Service, openPortsOf: (stored: Service) => ServicePort[]): ServicePort[] {
    const sources = this.#sourcesFor(service).map((each) => ({
      ...each,
      spec: { ...each.spec, ports: openPortsOf(each) },
    }));
    return (service.spec.ports ?? []).filter((port) =>
      sources.every((source) => this.#portFor(port, source) === undefined),
    );
  }

  /**
   * The EndpointSlices that the Service would have. What isn't known is the best case: a ready pod
   * on each node, and a pod that has each new target port.
   */
  slicesOf(service: Service, nodes: readonly Node[]): EndpointSlice[] {
    const { metadata, spec } = service;
    const labels = { [SLICE_SERVICE_LABEL]: metadata.name };
    const ports = spec.ports ?? [];
    const [source] = this.#sourcesFor(service);
    if (source === undefined) {
      return (spec.ipFamilies ?? []).map((addressType) => ({
        metadata: { ...metadata, name: `${metadata.name}-${addressType}`, labels },
        addressType,
        ports,
        endpoints: nodes.map(({ metadata: { name: nodeName } }) => ({
          addresses: [ANY_ADDRESS[addressType]],
          nodeName,
          conditions: { ready: true },
        })),
      }));
    }
    const slices = this.#slices.get(keyOf(source)) ?? [];
    // Kubernetes doesn't write the slices of a Service without a selector.
    if (selectionOf(service) === undefined) return [...slices];
    return slices.map((slice) => ({
      ...slice,
      metadata: { ...slice.metadata, labels },
      ports: ports.filter((port) => {
        const former = this.#portFor(port, source);
        return former === undefined || listedIn(slice, former) !== undefined;
      }),
    }));
  }

  /** The stored Services with the same pods: this one, and others whose pods are ready. */
  #sourcesFor(service: Service): Service[] {
    const selection = selectionOf(service);
    const stored = this.#stored.get(keyOf(service));
    const own = stored !== undefined && selectionOf(stored) === selection ? [stored] : [];
    if (selection === undefined) return own;
    const others = (this.#bySelection.get(selection) ?? []).filter(
      (each) =>
        each !== stored &&
        servingEndpointsOf((this.#slices.get(keyOf(each)) ?? []).flatMap(endpointInfo)).any,
    );
    return [...own, ...others];
  }

  /** The port of a stored Service that leads to the same port of the pods. */
  #portFor(wanted: ServicePort, source: Service): ServicePort | undefined {
    const target = targetOf(wanted);
    const slices = this.#slices.get(keyOf(source)) ?? [];
    const hasNumber = (port: ServicePort): boolean =>
      typeof port.targetPort === "string" &&
      slices.some((slice) => listedIn(slice, port)?.port === target);
    return source.spec.ports?.find(
      (port) =>
        (port.protocol ?? "TCP") === (wanted.protocol ?? "TCP") &&
        (targetOf(port) === target || hasNumber(port)),
    );
  }
}

/** The port of the pods to which a Service's port leads. */
export function targetOf({ port, targetPort }: ServicePort): number | string {
  return targetPort || port;
}

function listedIn(slice: EndpointSlice, { name = "" }: ServicePort): { port?: number } | undefined {
  return slice.ports?.find((each) => (each.name ?? "") === name);
}
