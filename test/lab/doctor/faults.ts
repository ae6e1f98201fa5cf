/**
 * The faults that `kubectl herald doctor` has to find, and how to cause each one. They are
 * independent, so that one lab has them all at once.
 */
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { advertisement, nodeNamed, pool } from "../../../lab/resources.ts";
import { app, deployment, service, type AppOptions } from "../walkthrough/manifests.ts";

/**
 * A mistake in the configuration: the objects that cause it, the finding that `doctor` must have,
 * and how the test fixes it.
 */
export interface Fault {
  /** The finding's reason, and the name of its subject. */
  readonly finding: string;
  /** The manifests that cause the fault. */
  readonly cause: readonly string[];
  /**
   * A sed script that makes the fix, if the finding's command opens an editor. Without this and
   * without `kubectl`, the finding's command must fix the fault by itself.
   */
  readonly edit?: string;
  /** Arguments for kubectl that fix the fault, if the finding has no command that does. */
  readonly kubectl?: readonly string[];
}

const TAKEN = "172.20.250.2";

/**
 * The manifests of pools and Services that have no fault. No pool assigns its addresses
 * automatically, so that each Service gets the intended one.
 */
export const WORKING_RESOURCES: readonly string[] = [
  ...announced("a-main", ["172.20.250.1-172.20.250.50"]),
  app({ name: "web", ...fromPool("a-main") }),
  web("has-address", "a-main", { "metallb.io/loadBalancerIPs": TAKEN }),
  ...announced("tiny", ["172.20.247.1/32"]),
  web("first", "tiny"),
];

/** A Service that is created while another machine has the first address of its pool. */
export const LATE_SERVICE: readonly string[] = [
  ...announced("used", ["172.20.248.1-172.20.248.9"]),
  web("late", "used"),
];

/** A Service whose second port has no listener. */
export const WITH_CLOSED_PORT = web("gateway", "a-main").replace(
  "TCP}",
  "TCP}, {name: https, port: 443, targetPort: 9}",
);

/** A Service with one pod on each node. */
export const SPREAD_SERVICE: readonly string[] = [
  ...["node1", "node2"].map((nodeName) =>
    deployment({ name: "spread", replicas: 1, nodeName }).replace(
      "name: spread",
      `name: spread-${nodeName}`,
    ),
  ),
  service({ name: "spread", ...fromPool("a-main") }),
];

/** The mistakes in the configuration that the test makes all at once, and then fixes. */
export const FAULTS: readonly Fault[] = [
  {
    finding: "NoAdvertisement silent",
    cause: [pool("silent", ["172.20.241.0/30"], { autoAssign: false }), web("silent", "silent")],
    kubectl: patch("l2advertisement/tiny", { ipAddressPools: ["tiny", "silent"] }),
  },
  {
    finding: "NoPods empty",
    cause: [service({ name: "empty", ...fromPool("a-main") })],
    kubectl: ["set", "selector", "service", "empty", "app=web"],
  },
  {
    finding: "NoEligibleNode local",
    cause: [
      ...announced("local", ["172.20.242.0/30"], { nodeSelectors: [nodeNamed("node1")] }),
      app({
        name: "local",
        nodeName: "node2",
        externalTrafficPolicy: "Local",
        ...fromPool("local"),
      }),
    ],
    kubectl: [
      "patch",
      "service",
      "local",
      "--patch",
      '{"spec":{"externalTrafficPolicy":"Cluster"}}',
    ],
  },
  {
    finding: "NoUsableInterface wired",
    cause: [
      ...announced("wired", ["172.20.243.0/30"], { interfaces: ["eth9"] }),
      web("wired", "wired"),
    ],
    edit: "s/eth9/eth0/",
  },
  {
    finding: "NodeAddressInPool nodes",
    cause: announced("nodes", ["172.20.0.11-172.20.0.12"]),
    edit: "s/172.20.0.1/172.20.244.1/g",
  },
  {
    finding: "GatewayInPool gateway",
    cause: announced("gateway", ["172.20.0.100/32"]),
    edit: "s/172.20.0.100/172.20.245.100/g",
  },
  {
    finding: "PoolOutsideNetwork far",
    cause: announced("far", ["192.0.2.0/28"]),
    kubectl: patch("ipaddresspool/far", { addresses: ["172.20.246.0/28"] }),
  },
  {
    finding: "NoNodeSelected nowhere",
    cause: [
      advertisement("nowhere", {
        ipAddressPools: ["a-main"],
        nodeSelectors: [{ matchLabels: { rack: "none" } }],
      }),
    ],
    kubectl: patch("l2advertisement/nowhere", { nodeSelectors: [nodeNamed("node1")] }),
  },
  {
    finding: "AddressNotInPool stray",
    cause: [web("stray", "a-main", { "metallb.io/loadBalancerIPs": "172.20.9.9" })],
    kubectl: annotate("stray", "loadBalancerIPs=172.20.250.31"),
  },
  {
    finding: "AddressInUse taken",
    cause: [web("taken", "a-main", { "metallb.io/loadBalancerIPs": TAKEN })],
    kubectl: annotate("taken", "loadBalancerIPs=172.20.250.32"),
  },
  {
    finding: "SharingConflict shares",
    cause: [
      web("shares", "a-main", {
        "metallb.io/loadBalancerIPs": TAKEN,
        "metallb.io/allow-shared-ip": "key",
      }),
    ],
    kubectl: annotate("shares", "loadBalancerIPs=172.20.250.33"),
  },
  {
    finding: "UnknownPool lost",
    cause: [web("lost", "gone")],
    kubectl: annotate("lost", "address-pool=a-main"),
  },
  {
    finding: "NoPools unassigned",
    cause: [service({ name: "unassigned", backend: "web" })],
    kubectl: annotate("unassigned", "address-pool=a-main"),
  },
  {
    finding: "NoFreeAddress second",
    cause: [web("second", "tiny")],
    kubectl: patch("ipaddresspool/tiny", { addresses: ["172.20.247.0/30"] }),
  },
  {
    finding: "WrongNamespace elsewhere",
    cause: [
      advertisement("elsewhere", { ipAddressPools: ["a-main"] }).replace(
        HERALD_NAMESPACE,
        "default",
      ),
    ],
  },
  {
    finding: "KubeProxyWithoutStrictArp kube-proxy",
    cause: [
      {
        apiVersion: "v1",
        kind: "ConfigMap",
        metadata: { name: "kube-proxy", namespace: "kube-system" },
        data: { "config.conf": "ipvs:\n  strictARP: false\nmode: ipvs\n" },
      },
      idleDaemonSet("kube-proxy"),
    ].map((object) => JSON.stringify(object)),
  },
  {
    finding: "ServiceLBRuns svclb-web",
    cause: [
      idleDaemonSet("svclb-web", {
        "svccontroller.k3s.cattle.io/svcnamespace": "default",
        "svccontroller.k3s.cattle.io/svcname": "web",
      }),
    ].map((object) => JSON.stringify(object)),
    kubectl: ["delete", "daemonset", "svclb-web", "--namespace", "kube-system"],
  },
  {
    finding: "MetalLBRuns controller-old-pod",
    cause: [
      JSON.stringify({
        apiVersion: "v1",
        kind: "Pod",
        metadata: {
          name: "controller-old-pod",
          namespace: HERALD_NAMESPACE,
          labels: { app: "metallb", component: "controller" },
        },
        spec: { containers: [{ name: "controller", image: "quay.io/metallb/controller:v0.15.3" }] },
      }),
    ],
    kubectl: [
      "delete",
      "pod",
      "controller-old-pod",
      "--namespace",
      HERALD_NAMESPACE,
      "--grace-period=0",
      "--force",
    ],
  },
  {
    finding: "BgpSessionDown 172.20.0.100",
    cause: [
      JSON.stringify({
        apiVersion: "metallb.io/v1beta2",
        kind: "BGPPeer",
        metadata: { name: "router", namespace: HERALD_NAMESPACE },
        spec: {
          myASN: 64512,
          peerASN: 64513,
          peerAddress: "172.20.0.100",
          nodeSelectors: [nodeNamed("node1")],
        },
      }),
    ],
    kubectl: ["delete", "bgppeer", "router", "--namespace", HERALD_NAMESPACE],
  },
];

/** The additional findings that `doctor` has because of `FAULTS`. They need no fix of their own. */
export const SIDE_EFFECTS: readonly string[] = ["warning PoolNotAnnounced silent"];

/**
 * Services that get an IP address but that clients can't use, each with the reason that Herald must
 * report. For two of them, the test itself gives 172.20.250.41 to another machine, and drops the
 * ARP replies for 172.20.250.42.
 */
export const BROKEN_SERVICES: readonly {
  readonly name: string;
  readonly reason: string;
  readonly cause: readonly string[];
}[] = [
  {
    name: "closed",
    reason: "ConnectionRefused",
    cause: [web("closed", "a-main").replace("targetPort: 8080", "targetPort: 9")],
  },
  {
    name: "portless",
    reason: "NoTargetPort",
    cause: [web("portless", "a-main").replace("targetPort: 8080", "targetPort: nowhere")],
  },
  {
    name: "doubled",
    reason: "AddressConflict",
    cause: [web("doubled", "a-main", { "metallb.io/loadBalancerIPs": "172.20.250.41" })],
  },
  {
    name: "filtered",
    reason: "NoAnswer",
    cause: [web("filtered", "a-main", { "metallb.io/loadBalancerIPs": "172.20.250.42" })],
  },
  {
    name: "unplugged",
    reason: "NoUsableInterface",
    cause: [
      ...announced("unplugged", ["172.20.249.0/30"], {
        interfaces: ["eth9"],
        nodeSelectors: [nodeNamed("node1")],
      }),
      web("unplugged", "unplugged"),
    ],
  },
  {
    name: "outside",
    reason: "NoRoute",
    cause: [...announced("outside", ["192.0.2.16/28"]), web("outside", "outside")],
  },
];

/**
 * The manifest of a Service that selects the pods of `web`, and requests an address from the pool
 * `from`.
 */
function web(name: string, from: string, annotations: AppOptions["annotations"] = {}): string {
  return service({
    name,
    backend: "web",
    annotations: { ...fromPool(from).annotations, ...annotations },
  });
}

function fromPool(name: string): { readonly annotations: Readonly<Record<string, string>> } {
  return { annotations: { "metallb.io/address-pool": name } };
}

/** A pool, and an L2Advertisement for it. */
function announced(
  name: string,
  addresses: readonly string[],
  spec: Readonly<Record<string, unknown>> = {},
): string[] {
  return [
    pool(name, addresses, { autoAssign: false }),
    advertisement(name, { ipAddressPools: [name], ...spec }),
  ];
}

/** A DaemonSet in kube-system that runs on no node. */
function idleDaemonSet(name: string, labels: Readonly<Record<string, string>> = {}): object {
  return {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name, namespace: "kube-system", labels },
    spec: {
      selector: { matchLabels: { app: name } },
      template: {
        metadata: { labels: { app: name } },
        spec: { nodeSelector: { none: "none" }, containers: [{ name, image: name }] },
      },
    },
  };
}

/** Arguments for kubectl that change the spec of one of Herald's resources. */
export function patch(object: string, spec: object): string[] {
  const change = JSON.stringify({ spec });
  return ["patch", object, "--namespace", HERALD_NAMESPACE, "--type=merge", "--patch", change];
}

/**
 * Arguments for kubectl that set a Service's annotation `metallb.io/KEY=VALUE`, given as
 * "KEY=VALUE".
 */
function annotate(name: string, request: string): string[] {
  return ["annotate", "service", name, "--overwrite", `metallb.io/${request}`];
}
