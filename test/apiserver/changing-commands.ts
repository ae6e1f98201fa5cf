/**
 * Each command that Herald prints, and that changes the cluster without an editor, with a fault for
 * which Herald prints it. changing-commands.test.ts runs them, and test/printed-commands.test.ts
 * checks that none is missing.
 */

import type { MetalLbRelease } from "../../cli/diagnosis/switch/metallb-release.ts";
import { node, pod, service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { EXCLUDE_LABEL } from "../../lib/placement/exclusion-label.ts";

/** Herald's namespace in these faults. */
export const NAMESPACE = "metallb-system";
const HERE = `--namespace ${NAMESPACE}`;

/** A printed command, the fault that it cures, and its effect. */
export interface ChangingCommand {
  /** How the command's template in the source begins. */
  readonly start: string;
  /** The objects of the fault, with their statuses. */
  readonly objects: readonly object[];
  /** A shell command that reads the effect. */
  readonly read: string;
  /** What `read` prints after the command. */
  readonly effect: string | RegExp;
  /** The pod that Kubernetes would delete afterwards. The API server runs without controllers. */
  readonly deletedPod?: string;
  /** Set if `simulate switch` or `simulate switch-back` prints the command, for this MetalLB. */
  readonly switches?: { readonly from: MetalLbRelease } | { readonly to: MetalLbRelease };
}

function core(kind: string, object: object): object {
  return { apiVersion: "v1", kind, ...object };
}

function custom(kind: string, name: string, spec: object, namespace = NAMESPACE): object {
  const apiVersion = `metallb.io/${kind === "BGPPeer" ? "v1beta2" : "v1beta1"}`;
  return { apiVersion, kind, metadata: { namespace, name }, spec };
}

function podSpec(nodeName?: string): object {
  return { nodeName, containers: [{ name: "main", image: "example" }] };
}

function workload(kind: string, name: string, namespace = NAMESPACE): object {
  const labels = { app: name };
  const template = { metadata: { labels }, spec: podSpec() };
  const spec = { selector: { matchLabels: labels }, template };
  return { apiVersion: "apps/v1", kind, metadata: { namespace, name }, spec };
}

function readyPod(metadata: object, nodeName: string): object {
  const status = { phase: "Running", conditions: [{ type: "Ready", status: "True" }] };
  // Without a kubelet, the deletion of a pod ends only if it has no grace period.
  const spec = { ...podSpec(nodeName), terminationGracePeriodSeconds: 0 };
  return core("Pod", { metadata, spec, status });
}

function heraldPod(component: "controller" | "speaker", name: string): object {
  return readyPod({ ...pod(component, "node1").metadata, name }, "node1");
}

function metalLbPod(component: string, name: string): object {
  return readyPod({ namespace: NAMESPACE, name, labels: { app: "metallb", component } }, "node1");
}

function webhook(name: string): object {
  const clientConfig = { url: "https://127.0.0.1" };
  return { name, clientConfig, sideEffects: "None", admissionReviewVersions: ["v1"] };
}

/** The objects that exist during every fault. */
export const CLUSTER = [
  core("Namespace", { metadata: { name: NAMESPACE } }),
  core("Node", node("node1")),
  core("Node", node("node2")),
  heraldPod("controller", "herald-controller-a"),
];

const POOL = custom("IPAddressPool", "lan", { addresses: ["192.0.2.0/24"] });
const ADVERTISEMENT = custom("L2Advertisement", "lan", {});
const SPEAKERS = {
  ...workload("DaemonSet", "herald-speaker"),
  metadata: { ...pod("speaker", "node1").metadata, name: "herald-speaker" },
};
const SPEAKER = heraldPod("speaker", "herald-speaker-a");
const ALLOCATED = { "metallb.io/ip-allocated-from-pool": "lan" };
const PORT = { port: 80, nodePort: 30002 };
const KUBE_PROXY = 'ipvs:\n  scheduler: lc\n  strictARP: false\nmode: "ipvs"\n';

const PEER = { myASN: 1, peerASN: 2, peerAddress: "198.51.100.1" };
const METALLB_SPEAKER = metalLbPod("speaker", "metallb-speaker-x2b4z");
const NATIVE = { version: "0.15.2", mode: "native" } as const;
const BEFORE_NEW_ANNOTATIONS = { version: "0.14.8", mode: "native" } as const;
const READ_ANNOTATIONS = "kubectl get service web --output jsonpath={.metadata.annotations}";
const READ_PEER = `kubectl get bgppeers.metallb.io router ${HERE} --output jsonpath=`;

function annotated(annotations: Record<string, string>): object {
  return core("Service", service("web", "192.0.2.1", { annotations }));
}

/** The commands of the checks before a switch from MetalLB, and before the way back. */
const SWITCH_COMMANDS: readonly ChangingCommand[] = [
  {
    start: "kubectl annotate service ${name} --namespace ${namespace} ${keys",
    switches: { from: BEFORE_NEW_ANNOTATIONS },
    objects: [
      POOL,
      METALLB_SPEAKER,
      annotated({ "metallb.io/loadBalancerIPs": "192.0.2.9", a: "b" }),
    ],
    read: READ_ANNOTATIONS,
    effect: '{"a":"b"}',
  },
  {
    start: "kubectl patch bgppeers.metallb.io ${name} --namespace ${namespace}",
    switches: { from: { version: "0.14.9", mode: "frr" } },
    objects: [
      METALLB_SPEAKER,
      custom("IPAddressPool", "six", { addresses: ["2001:db8::/120"] }),
      custom("BGPAdvertisement", "all", {}),
      custom("BGPPeer", "router", PEER),
    ],
    read: `${READ_PEER}'{.spec.dualStackAddressFamily} {.spec.peerAddress}'`,
    effect: `true ${PEER.peerAddress}`,
  },
  {
    start: "kubectl annotate service ${name} --namespace ${namespace} --overwrite",
    switches: { to: BEFORE_NEW_ANNOTATIONS },
    objects: [POOL, annotated({ "metallb.io/address-pool": "lan" })],
    read: READ_ANNOTATIONS,
    effect: '{"metallb.io/address-pool":"lan","metallb.universe.tf/address-pool":"lan"}',
  },
  {
    start: "kubectl patch bgppeers.metallb.io ${name} --namespace ${snapshot.namespace}",
    switches: { to: NATIVE },
    objects: [custom("BGPPeer", "router", { ...PEER, holdTime: "30s", keepaliveTime: "10s" })],
    read: `${READ_PEER}'{.spec.holdTime}{.spec.keepaliveTime}'`,
    effect: "30s",
  },
  {
    start: "kubectl delete bfdprofiles.metallb.io ",
    switches: { to: NATIVE },
    objects: [custom("BFDProfile", "fast", {})],
    read: `kubectl get bfdprofiles.metallb.io ${HERE} --output name`,
    effect: "",
  },
  {
    start: "kubectl label nodes ",
    switches: { to: NATIVE },
    objects: [core("Node", node("node2", { [EXCLUDE_LABEL]: "false", rack: "a" }))],
    read: "kubectl get node node2 --output jsonpath={.metadata.labels}",
    effect: /^(?!.*exclude).*"rack":"a"/,
  },
];

/** One row for each command. A template belongs to the first row that it starts with. */
export const CHANGING_COMMANDS: readonly ChangingCommand[] = [
  ...SWITCH_COMMANDS,
  {
    start: "kubectl patch service ",
    objects: [
      POOL,
      core(
        "Service",
        service("web", "192.0.2.1", {
          annotations: ALLOCATED,
          loadBalancerClass: "example.com/former",
          allocateLoadBalancerNodePorts: false,
          externalTrafficPolicy: "Local",
          healthCheckNodePort: 30001,
          ports: [PORT],
        }),
      ),
    ],
    read: `kubectl get service web --output jsonpath='{.spec.type} class={.spec.loadBalancerClass} \
{.metadata.annotations.metallb\\.io/loadBalancerIPs} {.spec.allocateLoadBalancerNodePorts} \
{.spec.externalTrafficPolicy} {.spec.healthCheckNodePort} {..nodePort}'`,
    effect: "LoadBalancer class= 192.0.2.1 false Local 30001 30002",
  },
  {
    start: "kubectl get configmap kube-proxy ",
    objects: [
      POOL,
      ADVERTISEMENT,
      workload("DaemonSet", "kube-proxy", "kube-system"),
      core("ConfigMap", {
        metadata: { namespace: "kube-system", name: "kube-proxy" },
        data: { "config.conf": KUBE_PROXY },
      }),
    ],
    read: `kubectl get configmap,daemonset kube-proxy --namespace kube-system \
      --output jsonpath='{..data.config\\.conf}{..template.metadata.annotations}'`,
    effect: new RegExp(`^${KUBE_PROXY.replace("false", "true")}.*restartedAt`),
  },
  {
    start: "kubectl scale deployment ",
    objects: [
      workload("Deployment", "metallb-controller"),
      metalLbPod("controller", "metallb-controller-5d7f9c-x2b4z"),
    ],
    read: `kubectl get deployment metallb-controller ${HERE} --output jsonpath={.spec.replicas}`,
    effect: "0",
    deletedPod: "metallb-controller-5d7f9c-x2b4z",
  },
  {
    start: "kubectl get ${type} ${name} ",
    objects: [
      custom("BGPPeer", "router", { myASN: 1, peerASN: 2, peerAddress: "192.0.2.1" }, "default"),
    ],
    read: `kubectl get bgppeers.metallb.io --all-namespaces \
      --output jsonpath='{.items[*].metadata.namespace} {.items[*].spec.peerAddress}'`,
    effect: `${NAMESPACE} 192.0.2.1`,
  },
  {
    start: "kubectl delete daemonset ",
    objects: [
      SPEAKER,
      SPEAKERS,
      workload("DaemonSet", "metallb-speaker"),
      metalLbPod("speaker", "metallb-speaker-x2b4z"),
    ],
    read: `kubectl get daemonsets ${HERE} --output jsonpath={.items[*].metadata.name}`,
    effect: "herald-speaker",
    deletedPod: "metallb-speaker-x2b4z",
  },
  {
    start: "kubectl label namespace ",
    objects: [
      SPEAKERS,
      core("Namespace", {
        metadata: {
          name: NAMESPACE,
          labels: { "pod-security.kubernetes.io/enforce": "baseline", team: "network" },
        },
      }),
    ],
    read: `kubectl get namespace ${NAMESPACE} --output jsonpath={.metadata.labels}`,
    effect: /\/enforce":"privileged","team":"network"/,
  },
  {
    start: "kubectl patch validatingwebhookconfiguration ",
    objects: [
      {
        apiVersion: "admissionregistration.k8s.io/v1",
        kind: "ValidatingWebhookConfiguration",
        metadata: { name: "webhooks" },
        webhooks: [webhook("addresspoolvalidationwebhook.metallb.io"), webhook("a.example.com")],
      },
    ],
    read: "kubectl get validatingwebhookconfigurations --output jsonpath={..webhooks[*].name}",
    effect: "a.example.com",
  },
  {
    start: "kubectl annotate service ",
    objects: [
      POOL,
      ADVERTISEMENT,
      core(
        "Service",
        service("web", "192.0.2.1", {
          annotations: { ...ALLOCATED, "metallb.io/preferred-node": "node1" },
        }),
      ),
      {
        apiVersion: "discovery.k8s.io/v1",
        kind: "EndpointSlice",
        metadata: { name: "web", labels: { "kubernetes.io/service-name": "web" } },
        addressType: "IPv4",
        endpoints: [{ addresses: ["10.1.0.1"], nodeName: "node1" }],
      },
    ],
    read: READ_ANNOTATIONS,
    effect: JSON.stringify(ALLOCATED),
  },
  {
    start: "echo ${JSON.stringify(resource)} | kubectl create ",
    objects: [POOL],
    read: `kubectl get l2advertisements.metallb.io ${HERE} --output jsonpath={.items[*].spec}`,
    effect: '{"ipAddressPools":["lan"]}',
  },
  {
    start: "kubectl delete pod ",
    objects: [heraldPod("controller", "herald-controller-0")],
    read: `kubectl get pods ${HERE} --output jsonpath={.items[*].metadata.name}`,
    effect: "herald-controller-a",
  },
];
