/**
 * The parts of a snapshot that a bug report needs. The result has no field that can contain a
 * secret: no password, no annotation that Herald doesn't read, and no environment or arguments of
 * other programs. Its diagnosis is the same as that of the whole snapshot.
 */
import { ALLOW_SHARED_IP } from "../../lib/config/annotations.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import {
  type CoreEvent,
  type CustomResource,
  keyOf,
  type KubeObject,
  type Node,
  type Pod,
  type Service,
} from "../../lib/kube/objects.ts";
import { defined, stripMetadata } from "../../lib/kube/strip.ts";
import { isSliceOfAny } from "../../lib/placement/object-info.ts";
import { heraldPodsOf } from "../../lib/status/herald-pods.ts";
import { fieldsOf, textOf } from "../../lib/status/parse-statuses.ts";

const REMOVED = "(removed)";
/** The containers of Herald's pods that run Herald. */
const OWN_CONTAINERS = new Set(["controller", "speaker"]);
/**
 * Matches the usual names of the chart's workloads, and of their ReplicaSets and pods. It finds the
 * events of pods that were deleted, and so aren't in the snapshot.
 */
const OWN_WORKLOADS = /(^|-)herald-(controller|speaker)(-|$)/;

/**
 * Returns a copy of the snapshot without secrets, and without the objects that don't concern
 * Herald.
 */
export function shareableSnapshot(snapshot: Snapshot): Snapshot {
  const services = withAliasesForSharingKeys(
    snapshot.services
      .filter(({ spec }) => spec.type === "LoadBalancer" || spec.externalIPs !== undefined)
      .map(withStrippedMetadata),
  );
  const keys = new Set(services.map(keyOf));
  const clean = <T extends KubeObject>(objects: readonly T[]): T[] =>
    objects.map(withStrippedMetadata);
  return {
    namespace: snapshot.namespace,
    at: snapshot.at,
    services,
    endpointSlices: clean(snapshot.endpointSlices.filter((slice) => isSliceOfAny(slice, keys))),
    nodes: snapshot.nodes.map(nodeOf),
    pools: clean(snapshot.pools),
    l2Advertisements: clean(snapshot.l2Advertisements),
    bgpAdvertisements: clean(snapshot.bgpAdvertisements),
    bgpPeers: clean(snapshot.bgpPeers).map(withoutPassword),
    bfdProfiles: clean(snapshot.bfdProfiles),
    communities: clean(snapshot.communities),
    l2Statuses: clean(snapshot.l2Statuses),
    bgpStatuses: clean(snapshot.bgpStatuses),
    bgpSessions: clean(snapshot.bgpSessions),
    speakerStatuses: clean(snapshot.speakerStatuses),
    configurationStates: clean(snapshot.configurationStates),
    pods: heraldPodsOf(snapshot.pods).map(podOf),
    namespaces: clean(snapshot.namespaces),
  };
}

/**
 * The events about Herald and about the Services of a shareable snapshot. They help whoever reads
 * the bug report. The diagnosis doesn't use them.
 */
export function shareableEvents(events: readonly CoreEvent[], snapshot: Snapshot): CoreEvent[] {
  const keys = new Set(snapshot.services.map(keyOf));
  return events.filter((event) => concerns(event, snapshot, keys)).map(withStrippedMetadata);
}

function withStrippedMetadata<T extends KubeObject>(object: T): T {
  return { ...object, metadata: stripMetadata(object.metadata) };
}

/**
 * Replaces the values of the annotation allow-shared-ip with aliases such as "key-1", because
 * whoever knows such a sharing key can put a Service on that IP. Equal keys get the same alias.
 */
function withAliasesForSharingKeys(services: readonly Service[]): Service[] {
  // An empty key means that the Service doesn't share, so it stays empty.
  const aliases = new Map([["", ""]]);
  const hide = ([name, value]: [string, string]): [string, string] => {
    if (!name.endsWith(`/${ALLOW_SHARED_IP}`)) return [name, value];
    const alias = aliases.get(value) ?? `key-${aliases.size}`;
    aliases.set(value, alias);
    return [name, alias];
  };
  return services.map(({ metadata, ...rest }) => {
    const annotations = Object.fromEntries(Object.entries(metadata.annotations ?? {}).map(hide));
    return { ...rest, metadata: { ...metadata, annotations } };
  });
}

function withoutPassword(peer: CustomResource): CustomResource {
  const spec = fieldsOf(peer.spec);
  return "password" in spec ? { ...peer, spec: { ...spec, password: REMOVED } } : peer;
}

function nodeOf({ metadata, status }: Node): Node {
  const kept = defined(fieldsOf(status), ["conditions", "addresses", "nodeInfo"]);
  return { metadata: stripMetadata(metadata), status: kept as NonNullable<Node["status"]> };
}

function podOf({ metadata, spec, status }: Pod): Pod {
  const { containers = [] } = spec ?? {};
  const states = fieldsOf(status)["containerStatuses"];
  return {
    metadata: stripMetadata(metadata),
    spec: {
      ...defined(spec ?? {}, ["nodeName", "hostNetwork"]),
      containers: containers.map(({ name, image = "", args = [] }) => ({
        name,
        image,
        ...(OWN_CONTAINERS.has(name) ? { args } : {}),
      })),
    },
    status: {
      ...defined(status ?? {}, ["phase", "podIP", "hostIP", "conditions"]),
      ...(Array.isArray(states) ? { containerStatuses: states.map(containerOf) } : {}),
    },
  };
}

/**
 * The status of a container without its messages, which can contain the last output of a
 * program.
 */
function containerOf(value: unknown): object {
  const { name, ready, restartCount, imageID, state, lastState } = fieldsOf(value);
  return {
    name,
    ready,
    restartCount,
    imageID,
    state: stateOf(state),
    lastState: stateOf(lastState),
  };
}

function stateOf(value: unknown): object {
  return Object.fromEntries(
    Object.entries(fieldsOf(value)).map(([kind, details]) => {
      const { reason, exitCode, startedAt, finishedAt } = fieldsOf(details);
      return [kind, { reason, exitCode, startedAt, finishedAt }];
    }),
  );
}

/**
 * Whether the event is about a Service with an address or about Herald, or comes from Herald. Other
 * applications can share Herald's namespace, and their events can quote their output.
 */
function concerns(
  { involvedObject: { kind, namespace = "", name = "" }, source }: CoreEvent,
  own: Snapshot,
  services: ReadonlySet<string>,
): boolean {
  if (kind === "Service" && services.has(`${namespace}/${name}`)) return true;
  const isOwnName = OWN_WORKLOADS.test(name) || own.pods.some((pod) => pod.metadata.name === name);
  if (namespace === own.namespace && isOwnName) return true;
  return kind !== "Pod" && textOf(fieldsOf(source)["component"]).startsWith("metallb-");
}
