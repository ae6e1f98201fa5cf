/**
 * A small cluster for tests: three nodes, a pool that an L2Advertisement includes, and the Service
 * default/web on node1.
 */
import { ADDRESS_ASSIGNED } from "../../config/service-conditions.ts";
import type { CustomResource, EndpointSlice, Node, Pod, Service } from "../../kube/objects.ts";
import type { SpeakerSettings, SpeakerStatus } from "../../status/speaker-status.ts";
import type { Snapshot } from "./snapshot.ts";

const NAMESPACE = "metallb-system";
/** The time at which the fake snapshot was read. */
export const NOW = "2026-01-01T12:00:00Z";
/** An argument of another application's pods, which no output may contain. */
export const OTHER_APP_SECRET = "license-key-of-a-stranger";

const CRASHING = {
  phase: "Running",
  conditions: [{ type: "Ready", status: "False" }],
  containerStatuses: [{ name: "controller", state: { waiting: { reason: "CrashLoopBackOff" } } }],
};

/** Returns the snapshot of a healthy cluster. Each list in `changes` replaces the default one. */
export function snapshotWith(changes: Partial<Snapshot> = {}): Snapshot {
  return {
    namespace: NAMESPACE,
    at: NOW,
    services: [service("web", "10.0.0.1")],
    endpointSlices: [endpoints("web", "node1", "node2")],
    nodes: [node("node1"), node("node2"), node("node3")],
    pools: [
      resource(
        "pool",
        { addresses: ["10.0.0.0/24"] },
        { assignedIPv4: 1, availableIPv4: 255, assignedIPv6: 0, availableIPv6: 0 },
      ),
    ],
    l2Advertisements: [resource("layer2", { ipAddressPools: ["pool"] })],
    bgpAdvertisements: [],
    bgpPeers: [],
    bfdProfiles: [],
    communities: [],
    l2Statuses: [l2Status("web", "node1")],
    bgpStatuses: [],
    bgpSessions: [],
    speakerStatuses: [],
    configurationStates: [],
    pods: [
      pod("controller", "node1"),
      pod("speaker", "node1"),
      pod("speaker", "node2"),
      pod("speaker", "node3"),
      otherAppPod("node2"),
      { ...otherAppPod("node3"), status: CRASHING },
    ],
    namespaces: [{ metadata: { name: NAMESPACE } }],
    ...changes,
  };
}

/** A Service of type LoadBalancer in the namespace default. Without `address`, it has no IP yet. */
export function service(
  name: string,
  address?: string,
  rest: Partial<Service["spec"]> & {
    readonly labels?: Record<string, string>;
    readonly annotations?: Record<string, string>;
  } = {},
): Service {
  const { labels = {}, annotations = {}, ...spec } = rest;
  return {
    metadata: {
      namespace: "default",
      name,
      labels,
      annotations,
      creationTimestamp: "2025-12-31T12:00:00Z",
    },
    spec: { type: "LoadBalancer", ports: [{ port: 80 }], selector: { app: name }, ...spec },
    status: { loadBalancer: address === undefined ? {} : { ingress: [{ ip: address }] } },
  };
}

/**
 * A Service without an IP, whose condition says that the controller has refused it one for
 * `reason`.
 */
export function pendingService(
  name: string,
  reason: string,
  rest: Parameters<typeof service>[2] = {},
): Service {
  const message = `The fixes for ${name}.`;
  const condition = { type: ADDRESS_ASSIGNED, reason, message, lastTransitionTime: NOW };
  const status: Service["status"] = { conditions: [{ ...condition, status: "False" }] };
  return { ...service(name, undefined, rest), status };
}

/** An EndpointSlice of the Service `name`, with one ready pod on each of the nodes. */
export function endpoints(name: string, ...nodes: string[]): EndpointSlice {
  return sliceOf(name, nodes, true);
}

/** An EndpointSlice of the Service `name`, with a pod that isn't ready on each of the nodes. */
export function unreadyEndpoints(name: string, ...nodes: string[]): EndpointSlice {
  return sliceOf(name, nodes, false);
}

function sliceOf(name: string, nodes: readonly string[], ready: boolean): EndpointSlice {
  return {
    metadata: {
      namespace: "default",
      name: `${name}-slice`,
      labels: { "kubernetes.io/service-name": name },
    },
    addressType: "IPv4",
    endpoints: nodes.map((nodeName) => ({
      addresses: ["10.1.0.1"],
      nodeName,
      conditions: { ready },
    })),
  };
}

/** A Node with these labels and conditions. It's Ready unless `conditions` says otherwise. */
export function node(
  name: string,
  labels: Record<string, string> = {},
  conditions: Record<string, string> = {},
): Node {
  return {
    metadata: { name, labels },
    status: {
      conditions: Object.entries({ Ready: "True", ...conditions }).map(([type, status]) => ({
        type,
        status,
      })),
    },
  };
}

/** A pod of Herald's speaker or controller on this node. */
export function pod(component: "speaker" | "controller", nodeName: string, phase = "Running"): Pod {
  return {
    metadata: {
      namespace: NAMESPACE,
      name: `${component}-${nodeName}`,
      labels: { "app.kubernetes.io/name": "herald", "app.kubernetes.io/component": component },
    },
    spec: { nodeName, containers: [{ name: component }] },
    status: { phase },
  };
}

/** A pod of another application in Herald's namespace, with the label of a controller. */
export function otherAppPod(nodeName: string): Pod {
  const args = [`--maxmind-license-key=${OTHER_APP_SECRET}`];
  return {
    metadata: {
      namespace: NAMESPACE,
      name: `ingress-nginx-controller-${nodeName}`,
      labels: {
        "app.kubernetes.io/name": "ingress-nginx",
        "app.kubernetes.io/component": "controller",
      },
    },
    spec: { nodeName, containers: [{ name: "controller", image: "ingress-nginx:v1", args }] },
    status: { phase: "Running" },
  };
}

/** A custom resource of any kind. */
export function resource(name: string, spec: object, status: object = {}): CustomResource {
  return { metadata: { namespace: NAMESPACE, name }, spec, status };
}

/**
 * The ServiceL2Status which says that `leader` announces the Service.
 *
 * @param reason why that node is the leader
 * @param result the result of the connection test from another node
 */
export function l2Status(
  serviceName: string,
  leader: string,
  reason = "FirstInRank",
  result = "Connected",
  connections = { attempts: 32, connected: 32, refused: 0 },
): CustomResource {
  const test = {
    from: leader === "node2" ? "node3" : "node2",
    result,
    mac: "02:00:00:00:00:99",
    ports: [80],
    connections,
  };
  return resource(
    `l2-${serviceName}`,
    {},
    {
      node: leader,
      serviceName,
      serviceNamespace: "default",
      since: "2026-01-01T11:00:00Z",
      reason,
      mac: "02:00:00:00:00:01",
      test,
    },
  );
}

/** The ServiceBGPStatus which says that the node `from` announces the Service to these BGPPeers. */
export function bgpStatus(serviceName: string, from: string, ...peers: string[]): CustomResource {
  return resource(
    `bgp-${serviceName}-${from}`,
    {},
    { node: from, serviceName, serviceNamespace: "default", peers },
  );
}

/**
 * The BGPSessionState of an IPv4 session between the node `from` and the BGPPeer "router". `more`
 * replaces fields of its status.
 */
export function session(
  from: string,
  bgpStatus: string,
  lastError = "",
  more: object = {},
): CustomResource {
  const nextHop = bgpStatus === "Established" ? { nextHop: "10.0.0.11" } : {};
  return resource(
    `session-${from}`,
    {},
    {
      node: from,
      bgpPeer: "router",
      peer: "10.0.0.254",
      vrf: "",
      bgpStatus,
      bfdStatus: "N/A",
      since: "2026-01-01T11:00:00Z",
      addressFamilies: [{ family: "IPv4", ...nextHop }],
      prefixesSent: 0,
      lastError,
      ...more,
    },
  );
}

/** The SpeakerStatus of a node that reports these nodes as down. */
export function reportsDown(reporter: string, ...down: string[]): CustomResource {
  const downNodes = down.map((name) => ({ node: name, since: "2026-01-01T11:59:57.000Z" }));
  return resource(reporter, {}, { downNodes });
}

/** The SpeakerStatus object of the node `reporter`. */
export function speakerStatus(reporter: string, status: SpeakerStatus): CustomResource {
  return resource(reporter, {}, status);
}

/** The SpeakerStatus of a speaker with these settings, and otherwise with the defaults. */
export function statusWithSettings(
  reporter: string,
  settings: Partial<SpeakerSettings>,
): CustomResource {
  const defaults = {
    ignoreExcludeLb: false,
    connectionDraining: false,
    answerPing: false,
    connectionTest: true,
  };
  return speakerStatus(reporter, { settings: { failback: "sticky", ...defaults, ...settings } });
}
