/** The part of the table of reasons for the conditions of a Service. */
import type { ConditionRow, Rows } from "./row.ts";

/** The reasons of the condition metallb.io/AddressAssigned. */
export const ASSIGNED_REASONS = {
  Assigned: { status: "True", meaning: "The Service has the IPs listed in the message" },
  RequestRefused: {
    status: "True",
    classes: ["dependsOnOrder", "ofRequests", "ofAddresses"],
    meaning:
      "The IP or pool that you requested isn't available, so the Service keeps its current IP. " +
      "Or no pool allows that IP anymore, and the Service loses it after a [grace " +
      "period](../guides/address-pools.md#when-a-service-keeps-its-ip-address)",
  },
  NoPools: {
    status: "False",
    causes: ["NoPools"],
    meaning:
      "No pool can assign an IP to this Service automatically, for example because of " +
      "`autoAssign` or a reservation. [Create a pool and an " +
      "advertisement](../guides/install.md#create-an-address-pool), or request a pool with " +
      "`metallb.io/address-pool`",
  },
  NoFreeAddress: {
    status: "False",
    meaning:
      "All matching pools are exhausted. The next free IP goes to the oldest pending Service",
  },
  UnknownPool: { status: "False", meaning: "The requested pool doesn't exist, or is invalid" },
  PoolNotAllowed: { status: "False", meaning: "The requested pool is reserved for other Services" },
  PoolHasNoSuchFamily: {
    status: "False",
    meaning: "The matching pools lack an IP family that the Service needs",
  },
  AddressNotInPool: {
    status: "False",
    meaning:
      "The requested IP isn't in any pool. With `avoidBuggyIPs`, this includes IPs that end in " +
      ".0 or .255",
  },
  AddressNotInRequestedPool: {
    status: "False",
    meaning: "You requested both an IP and a pool, but the IP is in a different pool",
  },
  AddressesInDifferentPools: {
    status: "False",
    meaning: "You requested two IPs from different pools",
  },
  AddressInUse: {
    status: "False",
    classes: ["addressTaken"],
    meaning:
      "Another Service uses the requested IP. If their ports differ, they can [share " +
      "it](../guides/share-an-ip.md)",
  },
  SharingConflict: {
    status: "False",
    classes: ["addressTaken"],
    meaning:
      "This Service can't share the IP with the Services that use it. Request the IP, and use " +
      "the same sharing key and different ports",
  },
  FamilyMismatch: {
    status: "False",
    meaning: "The requested IPs don't match the Service's IP families",
  },
  InvalidRequest: {
    status: "False",
    meaning: "Herald can't parse the request, or `spec.loadBalancerIP` is set too",
  },
  NoClusterIp: { status: "False", meaning: "The Service has no cluster IP" },
  NotEnoughClusterIps: {
    status: "False",
    meaning: "The Service has `ipFamilyPolicy: RequireDualStack`, but only one cluster IP",
  },
} as const satisfies Rows<ConditionRow>;

/** The reasons of the condition metallb.io/Announced. */
export const ANNOUNCED_REASONS = {
  Reachable: {
    status: "True",
    meaning:
      "A node announces the VIP, and another node connected to each TCP port that has a " +
      "listener. Other networks aren't tested",
  },
  Announced: {
    status: "True",
    meaning: "The VIP is announced over layer 2 or BGP, but not tested",
  },
  ConnectionTimeout: {
    status: "Unknown",
    classes: ["ofAnyLostPod"],
    meaning:
      "The test got no answer from the ports that the message names, for at least 10 seconds. " +
      "See [Troubleshooting](../troubleshooting.md#connections-dont-reach-the-pods)",
  },
  ConnectionRefused: {
    status: "False",
    meaning:
      "Connections to the ports that the message names are refused. See " +
      "[Troubleshooting](../troubleshooting.md#connections-dont-reach-the-pods). If the message " +
      "names a firewall, the status is `Unknown`",
  },
  SomeConnectionsFail: {
    status: "False",
    classes: ["ofAnyLostPod"],
    meaning:
      "Only some connections of the test worked, for at least 10 seconds. See " +
      "[Troubleshooting](../troubleshooting.md#only-some-connections-work). If the testing node " +
      "has no kube-proxy rules and no connection was refused, the status is `Unknown`",
  },
  StaleRules: {
    status: "Unknown",
    causes: ["KubeProxyFails"],
    meaning: "On a node that announces the Service, kube-proxy calls its rules out of date",
  },
  AddressConflict: {
    status: "False",
    classes: ["maybeAnnounced", "leaderless", "changesAddresses", "independent"],
    meaning: "Another host answers for the IP",
  },
  BroadcastAddress: {
    status: "False",
    classes: ["changesAddresses"],
    meaning:
      "The IP is the broadcast address of the nodes' subnet, so hosts in that subnet can't " +
      "connect",
  },
  ExternalIpConflict: {
    status: "False",
    classes: ["independent", "ofRequests", "ofAddresses"],
    meaning:
      "Another Service has the same port and IP, from `spec.externalIPs` or another load " +
      "balancer, and can get the traffic",
  },
  UnexpectedARPReply: {
    status: "False",
    causes: ["KubeProxyWithoutStrictArp"],
    meaning:
      "Another node answers ARP or NDP for the VIP too. Enable [strict " +
      "ARP](../guides/platforms.md#kube-proxy-in-ipvs-mode), or remove the IP from that node",
  },
  NotForwarded: {
    status: "False",
    classes: ["ofAnyLostPod"],
    meaning:
      "The leader receives connections, but they end with an ICMP error. See " +
      "[Troubleshooting](../troubleshooting.md#connections-dont-reach-the-pods)",
  },
  NoPodOnLeader: {
    status: "False",
    meaning:
      "With the policy `Local`, the traffic arrives at a node without a pod for the Service, or " +
      "for one of its ports. [Put their pods " +
      "together](../guides/share-an-ip.md#share-an-ip-between-applications), or use the policy " +
      "`Cluster`",
  },
  NoTargetPort: {
    status: "False",
    meaning: "The pods have no port with the name in one of the Service's `targetPort` fields",
  },
  NoAnswer: {
    status: "False",
    classes: ["unanswered"],
    meaning:
      "The leader's ARP or NDP replies don't reach another node. See " +
      "[Troubleshooting](../troubleshooting.md#arp-doesnt-work)",
  },
  NoRoute: {
    status: "False",
    classes: ["unanswered", "changesAddresses"],
    meaning:
      "The VIP is outside the node subnet, and there is no route to it. Use IPs in the node " +
      "subnet, or use BGP. For a VLAN without node addresses, list it in the `interfaces` of " +
      "the `L2Advertisement`",
  },
  OtherLoadBalancerClass: {
    status: "False",
    classes: ["notAnnounced"],
    meaning:
      "Herald assigned the IP, but now manages a different `loadBalancerClass`. See [Run two " +
      "load balancers](../guides/install.md#run-two-load-balancers)",
  },
  NoAdvertisement: {
    status: "False",
    classes: ["notAnnounced"],
    meaning: "No `L2Advertisement` or `BGPAdvertisement` matches the pool and the Service",
  },
  NoPods: {
    status: "False",
    classes: ["independent", "notAnnounced", "lacksPods", "notInManifests"],
    meaning: "No running pod matches the Service's selector",
  },
  NoReadyEndpoint: {
    status: "False",
    classes: ["maybeAnnounced", "lacksPods", "ofAllLostPods", "notInManifests"],
    meaning: "None of the Service's pods is ready, or all are on nodes that are down",
  },
  NoEligibleNode: {
    status: "False",
    classes: ["notAnnounced"],
    meaning: "No node is eligible to announce the VIP",
  },
  NoBgpSession: {
    status: "False",
    classes: ["notAnnounced", "notInManifests"],
    causes: ["BgpSessionDown"],
    meaning:
      "Nodes could advertise the VIP over BGP, but [no " +
      "session](../troubleshooting.md#a-router-doesnt-receive-the-routes) that would carry it " +
      "is established",
  },
  NoBgpAddressFamily: {
    status: "False",
    classes: ["notAnnounced"],
    meaning:
      "No BGP session carries the address family of one of the Service's IPs. See [Advertise " +
      "IPv6 addresses](../guides/configure-bgp.md#advertise-ipv6-addresses)",
  },
  NoSpeaker: {
    status: "False",
    classes: ["notAnnounced", "leaderless", "ofAllLostPods", "notInManifests"],
    causes: ["SpeakersForbidden", "ImageMissing", "NoSpeaker"],
    meaning: "None of the eligible nodes has a ready speaker",
  },
  NoUsableInterface: {
    status: "False",
    classes: ["maybeAnnounced", "leaderless"],
    meaning:
      "The interfaces in the `L2Advertisement` are missing or down on all eligible nodes, or " +
      "IPv6 is off",
  },
  SharedAddressWithSelectors: {
    status: "False",
    classes: ["notAnnounced"],
    meaning: "The Service has a sharing key, and the `L2Advertisement` has `serviceSelectors`",
  },
  AddressNotInPool: {
    status: "False",
    classes: ["notAnnounced", "changesAddresses"],
    meaning: "No pool contains the IP",
  },
  NotAnnouncedYet: {
    status: "Unknown",
    classes: ["notAnnounced", "leaderless", "ofAllLostPods"],
    meaning:
      "Eligible speakers are ready, but none reports that it announces the VIP. For a new VIP, " +
      "the status is `False`. If this lasts more than 10 seconds, see " +
      "[Troubleshooting](../troubleshooting.md#no-node-announces-the-vip)",
  },
} as const satisfies Rows<ConditionRow>;
