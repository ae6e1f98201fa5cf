/** The part of the table of reasons for what `kubectl herald simulate` predicts. */
import type { EffectRow, Rows } from "./row.ts";

/** The effects of `simulate apply` and `simulate delete`. */
export const CHANGE_REASONS = {
  Invalid: { severity: "Error", meaning: "A resource has an error" },
  Conflict: {
    severity: "Error",
    classes: ["dependsOnOrder", "ofAddresses", "ofTraffic"],
    meaning: "A resource [conflicts](compatibility.md#validation) with another one",
  },
  WrongNamespace: { severity: "Error", meaning: "A resource is outside Herald's namespace" },
  LosesAddress: {
    severity: "Error",
    classes: ["dependsOnOrder", "ofAddresses"],
    meaning: "A Service loses an IP, and gets no replacement",
  },
  ChangesAddress: {
    severity: "Error",
    classes: ["dependsOnOrder", "ofAddresses"],
    meaning:
      "A Service gets another IP. It's a note if its own manifest asks for that, and unknown if " +
      "a Service that shares the IP can lose it instead",
  },
  StaysPending: {
    severity: "Error",
    classes: ["dependsOnOrder", "ofRequests", "ofAddresses"],
    meaning: "A Service gets no IP",
  },
  RequestRefused: {
    severity: "Error",
    meaning: "A Service has an IP, but not the one that it requests",
  },
  NoLongerAnnounced: {
    severity: "Error",
    classes: ["ofTraffic"],
    meaning: "A Service is served now, but then neither in layer 2 mode nor over BGP",
  },
  OtherLoadBalancerClass: {
    severity: "Error",
    meaning: "Herald's new class excludes a served Service",
  },
  RemovesHerald: { severity: "Error", meaning: "Herald's release or one of its CRDs is deleted" },
  Assumption: {
    severity: "Unknown",
    meaning:
      "A served Service depends on a BGP session that no router has accepted, a new selector, " +
      "namespace, or target port, or an interface outside its IP's subnet. Or layer 2 mode ends " +
      "for its IP in the nodes' subnet",
  },
  UnknownValue: {
    severity: "Unknown",
    meaning:
      "A value is a variable or encrypted, or two releases of Herald conflict. Errors that this " +
      "can prevent are unknown too",
  },
  UnknownNamespace: {
    severity: "Unknown",
    meaning: "An object names no namespace, and exists only outside yours. Add `--namespace`",
  },
  NoConfiguration: {
    severity: "Unknown",
    meaning: "With `--prune`, the files have none of Herald's resources",
  },
  LosesMode: {
    severity: "Warning",
    classes: ["ofTraffic"],
    meaning:
      "A Service is then served only in the other mode. It's an error if the change also adds " +
      "an `UnknownName`",
  },
  NotAnnounced: {
    severity: "Error",
    classes: ["ofTraffic"],
    meaning:
      "A Service gets its first IP of a family, and no node announces it. Or it's unannounced " +
      "already, and the reason changes. It's a warning if only a speaker or a session is " +
      "missing",
  },
  UnknownName: {
    severity: "Warning",
    meaning: "An advertisement names a pool or a peer that doesn't exist",
  },
  HostBits: {
    severity: "Warning",
    meaning: "A CIDR doesn't start at its first address, so the pool is larger than it looks",
  },
  NotFound: { severity: "Warning", meaning: "An object that the files delete doesn't exist" },
  GetsAddress: { severity: "Note", classes: ["dependsOnOrder"], meaning: "A Service gets an IP" },
  GetsAddressBack: {
    severity: "Note",
    classes: ["dependsOnOrder"],
    meaning: "A Service returns to an IP that it has lost, or had before its deletion",
  },
  ReleasesAddress: {
    severity: "Note",
    meaning: "A Service is deleted, or is no longer of type `LoadBalancer`",
  },
} as const satisfies Rows<EffectRow>;

/** The further effects of `simulate switch` and `simulate switch-back`. */
export const SWITCH_REASONS = {
  MetalLBTooOld: {
    severity: "Error",
    meaning: "MetalLB's chart is older than 0.14, or its manifests are older than 0.13.9",
  },
  KubernetesTooOld: { severity: "Error", meaning: "All nodes are older than Kubernetes 1.30" },
  UnsupportedArchitecture: {
    severity: "Error",
    meaning: "MetalLB runs on a node that is neither amd64 nor arm64",
  },
  MetalLBOperator: { severity: "Error", meaning: "MetalLB's operator installs it" },
  NotRead: {
    severity: "Error",
    meaning:
      "MetalLB uses an `AddressPool`, `bgpextras`, or an `FRRConfiguration` of your own, which " +
      "Herald doesn't read",
  },
  Unsupported: {
    severity: "Error",
    meaning: "The MetalLB that you go back to can't use a resource in its version and mode",
  },
  CannotShare: {
    severity: "Error",
    meaning: "MetalLB doesn't let two Services share their IP, because of the policy `Local`",
  },
  ExcludedNodes: {
    severity: "Warning",
    meaning:
      "MetalLB and Herald treat the exclusion label of some nodes differently. On the way back, " +
      "it's an error if a Service needs them",
  },
  IgnoredField: {
    severity: "Error",
    meaning: "MetalLB ignores a field, such as `serviceSelectors`. Minor ones are warnings",
  },
  HostPorts: { severity: "Warning", meaning: "Herald's speakers need other ports" },
  ReleaseName: { severity: "Warning", meaning: "The release isn't named as in the guide" },
  NeedsHelmValue: {
    severity: "Warning",
    meaning: "The result holds only with a Helm value, such as `loadBalancerClass`",
  },
  CRDsNotInRelease: { severity: "Warning", meaning: "You have to replace the CRDs yourself" },
  SecondFamily: {
    severity: "Warning",
    meaning: "A `BGPPeer` needs `dualStackAddressFamily` to keep getting both IP families",
  },
  LocalPreference: {
    severity: "Warning",
    meaning: "iBGP peers get the local preference 100 instead of 0",
  },
  GracefulRestart: {
    severity: "Note",
    meaning:
      "Routers keep a speaker's routes for [another " +
      "time](../guides/configure-bgp.md#upgrade-herald-without-losing-traffic)",
  },
  SharesAddress: {
    severity: "Warning",
    meaning: "A pending Service gets the IP of another one, and shares it",
  },
  IgnoredAnnotation: {
    severity: "Warning",
    meaning: "MetalLB before 0.14.9 ignores a request with the prefix `metallb.io/`",
  },
} as const satisfies Rows<EffectRow>;
