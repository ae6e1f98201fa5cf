/** The part of the table of reasons for the other problems that the plugin finds. */
import type { DescribedRow, Row, Rows } from "./row.ts";

/** The reasons that only the plugin uses, or that mean something else there. */
export const FINDING_REASONS = {
  ConfigurationError: {
    classes: ["independent", "ignoredResource"],
    meaning: "See [Configuration conditions](#configuration-conditions)",
  },
  WrongNamespace: {
    classes: ["ignoredResource"],
    meaning: "A resource is outside Herald's namespace, so Herald ignores it",
  },
  NoBgpPeer: {
    meaning:
      "In a simulation: nodes could advertise the VIP over BGP, but no `BGPPeer` would get the " +
      "route",
  },
  NoNodeSelected: {
    classes: ["independent"],
    meaning: "The `nodeSelectors` of an advertisement or a `BGPPeer` match no node",
  },
  OnlyExcludedNodes: {
    classes: ["independent"],
    meaning:
      "All nodes that a `BGPAdvertisement` selects have the exclusion label, so none advertises " +
      "its routes. [Set the label to `false`](../guides/platforms.md#control-plane-nodes) on " +
      "the nodes that should receive traffic",
  },
  PoolInClusterNetwork: {
    meaning:
      "A pool overlaps the pod or Service CIDR. [Renumber the " +
      "pool](../guides/address-pools.md#renumber-a-pool) with free IPs in your node subnet. If " +
      "the CIDR covers that subnet, as Calico's usual `192.168.0.0/16` can, a pod or a Service " +
      "can get the address of a VIP, so your cluster needs another CIDR",
  },
  ExternalIpNotAnnounced: {
    meaning:
      "A Service has an IP of a pool in `spec.externalIPs`, which Herald doesn't announce. " +
      "Envoy Gateway copies the `addresses` of a Gateway there. Request the IP with the " +
      "annotation `metallb.io/loadBalancerIPs`",
  },
  StuckInDeletion: {
    meaning:
      "A deleted Service keeps its IP, because it still has a finalizer. [Remove the finalizer " +
      "of ServiceLB](../guides/install-on-k3s.md#1-disable-servicelb), or check the controller " +
      "that set it",
  },
  ClosedPorts: { meaning: "Some TCP ports of a Service work, and no pod listens on the others" },
  PoolNotAnnounced: { meaning: "No advertisement includes the pool" },
  PoolOutsideNetwork: {
    classes: ["changesAddresses", "independent"],
    meaning:
      "An `L2Advertisement` includes the pool, but no eligible node is in its subnet. See " +
      "`NoRoute`",
  },
  PoolInsideNetwork: {
    classes: ["independent"],
    meaning:
      "A pool is in the nodes' subnet, but only a `BGPAdvertisement` includes it. Hosts in that " +
      "subnet can't connect",
  },
  PoolHasHostBits: { meaning: "A CIDR such as `192.168.1.240/24` means its whole subnet" },
  PoolFull: { meaning: "A pool with `autoAssign` is exhausted" },
  NotAssignedYet: {
    causes: ["MetalLBRuns", "NoController"],
    meaning: "Herald hasn't processed a new Service yet",
  },
  OtherLoadBalancerClass: {
    meaning: "A Service of another `loadBalancerClass` is pending, or has an IP of a pool",
  },
  SpeakerClassDiffers: { meaning: "A speaker and the controller have different classes" },
  AnnotationAsLabel: {
    classes: ["independent"],
    meaning: "A Service has one of Herald's annotations as a label",
  },
  UnknownPreferredNode: {
    meaning: "The annotation `metallb.io/preferred-node` names no existing node",
  },
  ServiceLBRuns: {
    meaning:
      "ServiceLB, the load balancer of k3s, handles the same Services as Herald. [Disable " +
      "ServiceLB](../guides/install-on-k3s.md#1-disable-servicelb)",
  },
  MetalLBWebhook: {
    meaning: "A webhook named `*.metallb.io` isn't Herald's, and can reject your changes",
  },
  BgpSessionDown: {
    classes: ["independent", "unfinished"],
    meaning: "A BGP session isn't established",
  },
  BackupRoutes: {
    meaning: "A node sends [backup routes](../guides/configure-bgp.md#when-a-node-cant-forward)",
  },
  KubeProxyFails: {
    meaning:
      "A node's kube-proxy says that its rules are out of date. See " +
      "[Troubleshooting](../troubleshooting.md#the-rules-of-kube-proxy-are-out-of-date)",
  },
  KubeProxyWithoutStrictArp: {
    meaning:
      "kube-proxy runs in IPVS mode, and every node answers ARP for every VIP. Enable [strict " +
      "ARP](../guides/platforms.md#kube-proxy-in-ipvs-mode)",
  },
  NftablesFailed: {
    meaning:
      "[Connection draining](../guides/connection-draining.md) or ping is on, but a node can't " +
      "install its rules",
  },
  NoKubeProxy: { meaning: "Connection draining is on, but a node has no rules of kube-proxy" },
  NoNodeAddress: {
    meaning:
      "Connection draining is on, but a VIP's former leader has no address in the VIP's network",
  },
  SpeakersForbidden: {
    classes: ["unfinished"],
    meaning:
      "Pod Security admission rejects the speaker pods. [Configure Pod " +
      "Security](../guides/install.md#configure-pod-security)",
  },
  ImageMissing: {
    classes: ["unfinished"],
    meaning:
      "Nodes don't have the Herald image, and can't pull it. [Load the " +
      "image](../guides/install.md#load-the-image) on these nodes",
  },
  NotScheduled: { classes: ["unfinished"], meaning: "A Herald pod can't be scheduled" },
  Crashing: { classes: ["unfinished"], meaning: "A Herald container is crash-looping" },
  NoController: {
    classes: ["ofAllLostPods"],
    meaning: "No controller is ready or renews its Lease, so new Services stay pending",
  },
  CRDMissing: {
    meaning:
      "The CRD of `SpeakerStatus` isn't installed, so the pods of a node that is down stay in " +
      "their Services. Set the Helm value `crds.enabled` to `true`, or [replace the " +
      "CRDs](../guides/migrate-from-metallb.md#replace-the-crds-yourself)",
  },
  NodeDown: {
    meaning:
      "The speakers get no answer from a node. It's an error while Services have ready pods " +
      "there, or while [a router can still use " +
      "it](../guides/configure-bgp.md#choose-a-failover-time)",
  },
  SlowRecovery: {
    meaning:
      "If a node failed now, a controller [might not mark its " +
      "pods](../concepts/node-failure.md#check-it-before-a-node-fails)",
  },
  NodeUnreachable: {
    meaning:
      "The speakers get no answer from a node that is Ready, but [nothing shows that it's " +
      "down](../contributing/down-nodes.md#down-or-unreachable). If the node is at another " +
      "site, run no speaker there",
  },
  NodeNotReady: {
    meaning: "Kubernetes reports that a node isn't ready, and it has no ready speaker",
  },
} as const satisfies Rows<DescribedRow>;

/** The findings that are events too. The reference describes them with the events. */
export const EVENT_REASONS = {
  StatusContested: { causes: ["ServiceLBRuns"] },
  MetadataContested: {},
  StatusRefused: {},
  UnknownAnnotation: { classes: ["independent"] },
  NodeAddressInPool: { classes: ["wrongAddress"] },
  GatewayInPool: { classes: ["wrongAddress", "independent"] },
  BroadcastAddressInPool: { classes: ["wrongAddress"] },
  SpeakersUnreachable: { classes: ["unfinished"] },
  ChartValues: {},
  MetalLBRuns: {},
  MetalLBSpeakersRun: {},
} as const satisfies Rows<Row>;
