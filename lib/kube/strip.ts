/**
 * The part of an object that an informer keeps: the fields that `objects.ts` declares, and the
 * annotations that Herald reads. Most of an API server's response is something else: managed
 * fields, pod specifications, images of nodes.
 */
import { ANNOTATIONS_READ, unknownKey } from "../config/annotations.ts";
import {
  ADDRESS_ASSIGNED,
  ANNOUNCED,
  hasReplaceableAddresses,
} from "../config/service-conditions.ts";
import {
  type EndpointSlice,
  type KubeObject,
  type Node,
  type ObjectMeta,
  type Pod,
  type ResourceType,
  type Service,
  SERVICE_NAME_LABEL,
  type ServicePort,
} from "./objects.ts";

type AnyObject = KubeObject & Record<string, unknown>;

/**
 * The default transform of an informer for `type`. Pure: returns a new object, and the same result
 * when applied twice.
 */
export function stripFor<T extends KubeObject>(type: ResourceType<T>): (object: T) => T {
  const body = bodies[`${type.group}/${type.plural}`] ?? keepBody;
  // Every body function keeps all fields that the kind's own type declares.
  return (object) =>
    ({
      metadata: stripMetadata(object.metadata),
      ...body(object as KubeObject as AnyObject),
    }) as KubeObject as T;
}

/** The API server accepts any text as loadBalancerIP, up to 1.5 MiB. */
const MAX_ADDRESS_LENGTH = 64;
/** The API server also accepts any number of external IPs. */
const MAX_EXTERNAL_IPS = 256;

const bodies: Readonly<Record<string, (object: AnyObject) => object>> = {
  "/pods": stripPod,
  "/nodes": stripNode,
  "/services": stripService,
  "discovery.k8s.io/endpointslices": stripEndpointSlice,
};

const IDENTITY = ["name", "namespace", "uid", "resourceVersion"] as const;

/** What an informer needs of every object. */
export function identityOf(metadata: ObjectMeta): ObjectMeta {
  return defined(metadata, IDENTITY);
}

/**
 * The metadata without managed fields, owners, finalizers, and the annotations that Herald doesn't
 * read. The key of one probably misspelled annotation stays, for a warning.
 */
export function stripMetadata(metadata: ObjectMeta): ObjectMeta {
  const kept: ObjectMeta = defined(metadata, [
    ...IDENTITY,
    "generation",
    "creationTimestamp",
    "deletionTimestamp",
    "labels",
  ]);
  if (metadata.annotations !== undefined) {
    const unknown = unknownKey(metadata.annotations);
    const annotations = {
      ...defined(metadata.annotations, ANNOTATIONS_READ),
      ...(unknown === undefined ? {} : { [unknown]: "" }),
    };
    if (Object.keys(annotations).length > 0) kept.annotations = annotations;
  }
  return kept;
}

function keepBody(object: AnyObject): object {
  const { apiVersion: _apiVersion, kind: _kind, metadata: _metadata, ...body } = object;
  return body;
}

/** Controllers and speakers only follow the pods of speakers, and read their flags. */
function stripPod(object: KubeObject): object {
  const { spec, status } = object as Pod;
  const kept: Pick<Pod, "spec" | "status"> = {};
  if (spec !== undefined) {
    kept.spec = defined(spec, ["nodeName", "hostNetwork"]);
    const containers = spec.containers?.map((container) =>
      defined(container, ["name", "image", "args"]),
    );
    if (containers !== undefined) kept.spec.containers = containers;
  }
  if (status !== undefined) {
    kept.status = {
      ...defined(status, ["phase", "podIP", "podIPs", "hostIP", "hostIPs"]),
      ...conditionsOf(status, ["Ready"]),
    };
  }
  return kept;
}

function stripNode(object: KubeObject): object {
  const { spec, status } = object as Node;
  if (status === undefined) return {};
  return {
    ...(spec?.unschedulable === true && { spec: { unschedulable: true } }),
    status: {
      ...defined(status, ["addresses", "daemonEndpoints"]),
      ...conditionsOf(status, ["Ready", "NetworkUnavailable"]),
    },
  };
}

function conditionsOf(
  { conditions }: NonNullable<Node["status"]>,
  types: readonly string[],
): Pick<NonNullable<Node["status"]>, "conditions"> {
  if (conditions === undefined) return {};
  const wanted = conditions.filter(({ type }) => types.includes(type));
  return { conditions: wanted.map(({ type, status }) => ({ type, status })) };
}

const NO_ADDRESSES = { addresses: [] };

/**
 * Drops the addresses of the endpoints, because a cluster can have hundreds of thousands. The names
 * of their pods stay only during a rolling update.
 */
function stripEndpointSlice(object: KubeObject): object {
  const { metadata, addressType, endpoints, ports } = object as EndpointSlice;
  const isRolling = endpoints?.some(({ conditions }) => conditions?.terminating === true);
  return {
    metadata: {
      ...identityOf(metadata),
      labels: defined(metadata.labels ?? {}, [SERVICE_NAME_LABEL]),
    },
    addressType,
    endpoints: (endpoints ?? []).map((endpoint) => {
      const pod = isRolling === true ? { targetRef: { name: endpoint.targetRef?.name } } : {};
      return Object.assign(defined(endpoint, ["nodeName", "conditions"]), NO_ADDRESSES, pod);
    }),
    ports: (ports ?? []).map((port) => defined(port, ["name"])),
  };
}

/** Whether this is the Service through which pods reach the API server. */
export function isApiService({ namespace, name }: Service["metadata"]): boolean {
  return namespace === "default" && name === "kubernetes";
}

/**
 * What a speaker needs of a Service. Every node keeps all Services, so a speaker keeps fewer fields
 * than the controller.
 */
export function stripServiceForSpeaker({ metadata, spec, status }: Service): Service {
  if (spec.type !== "LoadBalancer") {
    const kept = defined(spec, isApiService(metadata) ? ["type", "clusterIP", "ports"] : ["type"]);
    return { metadata: identityOf(metadata), spec: kept };
  }
  const ingress = status?.loadBalancer?.ingress?.map((entry) => defined(entry, ["ip"])) ?? [];
  // The conditions stay only while they tell the speaker that the addresses can be replaced.
  const conditions = hasReplaceableAddresses({ metadata, spec, status: status ?? {} })
    ? status?.conditions?.filter(({ type }) => type === ADDRESS_ASSIGNED || type === ANNOUNCED)
    : undefined;
  return {
    metadata: stripMetadata(metadata),
    spec: {
      ...defined(spec, [
        "type",
        "loadBalancerClass",
        "externalTrafficPolicy",
        "loadBalancerSourceRanges",
      ]),
      ...portsOf(spec),
    },
    status: { loadBalancer: { ingress }, ...(conditions !== undefined && { conditions }) },
  };
}

const LOAD_BALANCER_FIELDS = [
  "type",
  "clusterIP",
  "clusterIPs",
  "ipFamilies",
  "ipFamilyPolicy",
  "loadBalancerIP",
  "loadBalancerClass",
  "loadBalancerSourceRanges",
  "externalTrafficPolicy",
  "selector",
] as const;

function stripService(object: KubeObject): object {
  const { spec, status } = object as Service;
  const isLoadBalancer = spec.type === "LoadBalancer";
  const kept = defined(spec, isLoadBalancer ? LOAD_BALANCER_FIELDS : ["type"]);
  if ((kept.loadBalancerIP?.length ?? 0) > MAX_ADDRESS_LENGTH) {
    kept.loadBalancerIP = "(a text that is too long for an address)";
  }
  if (isLoadBalancer || spec.externalIPs !== undefined) Object.assign(kept, namedPortsOf(spec));
  if (spec.externalIPs !== undefined) {
    const externalIPs = spec.externalIPs.slice(0, MAX_EXTERNAL_IPS);
    Object.assign(kept, defined(spec, ["clusterIP"]), { externalIPs });
  }
  return { spec: kept, ...(status === undefined ? {} : { status }) };
}

function portsOf({ ports }: Service["spec"]): Pick<Service["spec"], "ports"> {
  return ports === undefined
    ? {}
    : { ports: ports.map((port) => defined(port, ["protocol", "port"])) };
}

/** Also keeps what the diagnosis needs to look for a named targetPort in the EndpointSlices. */
function namedPortsOf({ ports }: Service["spec"]): Pick<Service["spec"], "ports"> {
  const strip = (port: ServicePort): ServicePort =>
    typeof port.targetPort === "string"
      ? defined(port, ["protocol", "port", "name", "targetPort"])
      : defined(port, ["protocol", "port"]);
  return ports === undefined ? {} : { ports: ports.map(strip) };
}

/** A copy with the named fields, those that are undefined left out. */
function defined<T extends object>(from: T, keys: readonly (keyof T)[]): T {
  const kept: Partial<T> = {};
  for (const key of keys) if (from[key] !== undefined) kept[key] = from[key];
  // The fields left out are optional or not declared by the type.
  return kept as T;
}
