/**
 * The part of an object that an informer keeps: the fields of the `Cached` types below, and the
 * annotations that Herald reads. Most of an API server's response is something else: managed
 * fields, pod specifications, images of nodes.
 */
import {
  ANNOTATIONS_READ,
  readServiceAnnotations,
  unknownAnnotationKey,
} from "../config/annotations.ts";
import {
  ADDRESS_ASSIGNED,
  ANNOUNCED,
  gainedAddressOf,
  hasReplaceableAddresses,
} from "../config/service-conditions.ts";
import {
  type Condition,
  type Container,
  type Endpoint,
  type EndpointSlice,
  type KubeObject,
  type Node,
  type ObjectMeta,
  type Pod,
  type ResourceType,
  type Service,
  SLICE_SERVICE_LABEL,
  type ServicePort,
} from "./objects.ts";

type Spec<T extends { spec?: unknown }> = NonNullable<T["spec"]>;
type Status<T extends { status?: unknown }> = NonNullable<T["status"]>;

interface CachedObject {
  metadata: Pick<ObjectMeta, (typeof METADATA_FIELDS)[number] | "annotations">;
}

/** A Service in the controller's cache. Most fields are kept only for the type LoadBalancer. */
export interface CachedService extends CachedObject, Pick<Service, "status"> {
  spec: Pick<Spec<Service>, (typeof LOAD_BALANCER_FIELDS)[number] | "externalIPs" | "ports">;
}

/** A Service in a speaker's cache. Only the API server's Service has `clusterIP`. */
export interface SpeakerService extends CachedObject, Pick<Service, "status"> {
  spec: Pick<Spec<Service>, (typeof SPEAKER_FIELDS)[number] | "clusterIP" | "ports" | "selector">;
}

/** A Node in an informer's cache. It has only the conditions Ready and NetworkUnavailable. */
export interface CachedNode extends CachedObject, Pick<Node, "status"> {
  spec?: Pick<Spec<Node>, "unschedulable" | "taints">;
}

/** A Pod in an informer's cache. It has only the condition Ready. */
export interface CachedPod extends CachedObject {
  spec?: Pick<Spec<Pod>, "nodeName" | "hostNetwork"> & {
    containers?: Pick<Container, (typeof CONTAINER_FIELDS)[number]>[];
  };
  status?: Pick<
    Status<Pod>,
    (typeof POD_STATUS_FIELDS)[number] | "conditions" | "containerStatuses"
  >;
}

/** An EndpointSlice in an informer's cache. */
export interface CachedEndpointSlice extends Pick<EndpointSlice, "addressType"> {
  metadata: Pick<ObjectMeta, (typeof IDENTITY)[number] | "labels">;
  /** The endpoints, each with an empty list of `addresses` to save memory. */
  endpoints?: Pick<Endpoint, "addresses" | "nodeName" | "conditions" | "targetRef">[] | null;
  ports?: { name?: string; protocol?: string }[] | null;
  /** Whether an endpoint is a physical or virtual machine, and not an ordinary pod. */
  hasMachines?: boolean;
}

type AnyObject = KubeObject & Record<string, unknown>;

/**
 * The default transform of an informer for `type`. Pure: returns a new object, and the same result
 * when applied twice.
 */
export function stripFor<T extends KubeObject>(type: ResourceType<T>): (object: T) => T {
  const body = bodies[`${type.group}/${type.plural}`] ?? keepBody;
  // Only optional fields are dropped. Declare the informer with the kind's `Cached` type.
  return (object) =>
    ({
      metadata: stripMetadata(object.metadata),
      ...body(object as KubeObject as AnyObject),
    }) as KubeObject as T;
}

/** The longest `loadBalancerIP` that is cached. The API server accepts any text, up to 1.5 MiB. */
const MAX_ADDRESS_LENGTH = 64;
/**
 * The maximum number of a Service's external IPs that are cached. The API server accepts any
 * number.
 */
const MAX_EXTERNAL_IPS = 256;

const bodies: Readonly<Record<string, (object: AnyObject) => object>> = {
  "/pods": stripPod,
  "/nodes": stripNode,
  "/services": stripService,
  "discovery.k8s.io/endpointslices": stripEndpointSlice,
};

const IDENTITY = ["name", "namespace", "uid", "resourceVersion"] as const;

const METADATA_FIELDS = [
  ...IDENTITY,
  "generation",
  "creationTimestamp",
  "deletionTimestamp",
  "labels",
] as const;

/** The metadata that identifies an object and its version. An informer always needs it. */
export function identityOf(metadata: ObjectMeta): ObjectMeta {
  return defined(metadata, IDENTITY);
}

/**
 * The metadata without managed fields, owners, finalizers, and the annotations that Herald doesn't
 * read. The key of one probably misspelled annotation stays, for a warning.
 */
export function stripMetadata(metadata: ObjectMeta): ObjectMeta {
  const kept: ObjectMeta = defined(metadata, METADATA_FIELDS);
  if (metadata.annotations !== undefined) {
    const unknown = unknownAnnotationKey(metadata.annotations);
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

const CONTAINER_FIELDS = ["name", "image", "args"] as const;

const POD_STATUS_FIELDS = ["phase", "podIP", "podIPs", "hostIP", "hostIPs"] as const;

/**
 * The cached fields of a Pod. Images and arguments stay, because they tell Herald's pods from
 * MetalLB's.
 */
function stripPod(object: KubeObject): object {
  const { spec, status } = object as Pod;
  const kept: Pick<Pod, "spec" | "status"> = {};
  if (spec !== undefined) {
    kept.spec = defined(spec, ["nodeName", "hostNetwork"]);
    const containers = spec.containers?.map((container) => defined(container, CONTAINER_FIELDS));
    if (containers !== undefined) kept.spec.containers = containers;
  }
  if (status !== undefined) {
    kept.status = {
      ...defined(status, POD_STATUS_FIELDS),
      ...conditionsOf(status, ["Ready"]),
      ...runningContainersOf(status),
    };
  }
  return kept;
}

/**
 * The running containers of a pod that isn't ready, and since when it isn't. They tell a start from
 * a crash loop, and from a program that hangs.
 */
function runningContainersOf({
  conditions,
  containerStatuses = [],
}: Status<Pod>): Pick<Status<Pod>, "conditions" | "containerStatuses"> {
  const unready = conditions?.find(({ type, status }) => type === "Ready" && status !== "True");
  const running = containerStatuses.filter(({ state }) => state?.running !== undefined);
  if (unready === undefined || running.length === 0) return {};
  return {
    conditions: [defined(unready, ["type", "status", "lastTransitionTime"])],
    containerStatuses: running.map((each) => defined(each, ["name", "state"])),
  };
}

function stripNode(object: KubeObject): object {
  const { spec, status } = object as Node;
  if (status === undefined) return {};
  const kept = defined(spec ?? {}, ["unschedulable", "taints"]);
  return {
    ...(Object.keys(kept).length > 0 && { spec: kept }),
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
  const { hasMachines = endpoints?.some(isMachine) } = object as CachedEndpointSlice;
  const isRolling = endpoints?.some(({ conditions }) => conditions?.terminating === true);
  return {
    metadata: {
      ...identityOf(metadata),
      labels: defined(metadata.labels ?? {}, [SLICE_SERVICE_LABEL]),
    },
    addressType,
    endpoints: (endpoints ?? []).map((endpoint) => {
      const pod = isRolling === true ? { targetRef: { name: endpoint.targetRef?.name } } : {};
      return Object.assign(defined(endpoint, ["nodeName", "conditions"]), NO_ADDRESSES, pod);
    }),
    ports: (ports ?? []).map((port) => defined(port, ["name", "protocol"])),
    hasMachines: hasMachines === true,
  };
}

/** Whether the endpoint isn't a pod, or is the pod in which KubeVirt runs a virtual machine. */
function isMachine({ targetRef }: Endpoint): boolean {
  return targetRef?.kind !== "Pod" || targetRef.name?.startsWith("virt-launcher-") === true;
}

/** Whether this is the Service through which pods reach the API server. */
export function isApiService({ namespace, name }: Service["metadata"]): boolean {
  return namespace === "default" && name === "kubernetes";
}

const SPEAKER_FIELDS = [
  "type",
  "loadBalancerClass",
  "externalTrafficPolicy",
  "loadBalancerSourceRanges",
] as const;

/**
 * What a speaker needs of a Service. Every node keeps all Services, so a speaker keeps fewer fields
 * than the controller.
 */
export function stripServiceForSpeaker({ metadata, spec, status }: Service): SpeakerService {
  if (spec.type !== "LoadBalancer") {
    const kept = defined(spec, isApiService(metadata) ? ["type", "clusterIP", "ports"] : ["type"]);
    return { metadata: identityOf(metadata), spec: kept };
  }
  const ingress = status?.loadBalancer?.ingress?.map((entry) => defined(entry, ["ip"])) ?? [];
  // The conditions stay only while they tell the speaker that an address is new, or since when the
  // Service has had an IP that it can share.
  const service = { metadata, spec, status: status ?? {} };
  const needsConditions =
    hasReplaceableAddresses(service) ||
    gainedAddressOf(service) !== undefined ||
    readServiceAnnotations(metadata).allowSharedIp !== undefined;
  const conditions = needsConditions ? status?.conditions?.filter(isOwnCondition) : undefined;
  return {
    metadata: stripMetadata(metadata),
    spec: {
      ...defined(spec, SPEAKER_FIELDS),
      ...portsOf(spec),
      ...(spec.externalTrafficPolicy === "Local" && defined(spec, ["selector"])),
    },
    status: { loadBalancer: { ingress }, ...(conditions !== undefined && { conditions }) },
  };
}

function isOwnCondition({ type }: Condition): boolean {
  return type === ADDRESS_ASSIGNED || type === ANNOUNCED;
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
  "sessionAffinity",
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
    : { ports: ports.map((port) => defined(port, ["name", "protocol", "port", "targetPort"])) };
}

/**
 * The name, protocol, and number of each port. A `targetPort` stays only if it's a name, which the
 * pods can lack.
 */
function namedPortsOf({ ports }: Service["spec"]): Pick<Service["spec"], "ports"> {
  const strip = (port: ServicePort): ServicePort =>
    typeof port.targetPort === "string"
      ? defined(port, ["protocol", "port", "name", "targetPort"])
      : defined(port, ["protocol", "port", "name"]);
  return ports === undefined ? {} : { ports: ports.map(strip) };
}

/** A copy with the named fields, those that are undefined left out. */
export function defined<T extends object>(from: T, keys: readonly (keyof T)[]): T {
  const kept: Partial<T> = {};
  for (const key of keys) if (from[key] !== undefined) kept[key] = from[key];
  // The cast is safe, because the fields that were left out are optional, or not declared by the
  // type.
  return kept as T;
}
