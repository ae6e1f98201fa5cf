/**
 * The speaker's command line: MetalLB's flags and environment names, so that its manifests start
 * Herald unchanged.
 */
import {
  defineFlags,
  type FlagValues,
  type ParsedFlags,
  parseFlags,
} from "../../lib/runtime/flags.ts";
import { logLevels } from "../../lib/runtime/log.ts";

const port = { kind: "int", min: 0, max: 65_535 } as const;
const string = { kind: "string" } as const;

/** The definitions of the speaker's flags, by name. */
export const speakerFlags = defineFlags({
  "node-name": {
    ...string,
    env: "METALLB_NODE_NAME",
    required: true,
    help: "Name of the Node that this speaker runs on",
  },
  namespace: {
    ...string,
    env: "METALLB_NAMESPACE",
    help:
      "Namespace of Herald's own resources. " +
      "Defaults to the namespace of the service account, or metallb-system",
  },
  "pod-name": {
    ...string,
    env: "METALLB_POD_NAME",
    help: "Name of this speaker's pod. Herald makes it the owner of the objects that it creates",
  },
  "log-level": { kind: "enum", choices: logLevels, default: "info", help: "Minimum log level" },
  port: { ...port, default: 9120, help: "Port of /metrics. 0 turns it off" },
  "health-probe-port": {
    ...port,
    default: 17_472,
    help: "Port of /healthz and /readyz on 127.0.0.1. 0 picks a free port",
  },
  "lb-class": {
    ...string,
    help:
      "Handle only Services with this loadBalancerClass. " +
      "If empty, handle only Services without one",
  },
  "ignore-exclude-lb": {
    kind: "bool",
    default: false,
    help:
      "Also announce from nodes with the label " +
      "node.kubernetes.io/exclude-from-external-load-balancers",
  },
  "connection-draining": {
    kind: "bool",
    default: false,
    help:
      "When a VIP moves, forward its established TCP connections to the former leader, " +
      "and move VIPs away from cordoned nodes. Needs the NET_ADMIN capability",
  },
  "answer-ping": {
    kind: "bool",
    default: false,
    help: "Answer ping for the VIPs that this node leads. Needs the NET_ADMIN capability",
  },
  "connection-test": {
    kind: "bool",
    default: true,
    help: "Test the layer 2 Services that other nodes lead, by sending TCP SYNs to their ports",
  },
  excludel2: {
    ...string,
    default: "/etc/metallb/excludel2.yaml",
    env: "HERALD_EXCLUDEL2",
    help: "File that lists the interfaces to exclude from layer 2 announcements",
  },
  host: {
    ...string,
    env: "METALLB_HOST",
    help: "IP address of the node. It replaces an --ml-bindaddr of 0.0.0.0 or ::",
  },
  "bgp-type": { ...string, env: "METALLB_BGP_TYPE", notInEffect: true, help: "BGP implementation" },
  "bgp-debounce-timeout": {
    ...port,
    max: 2 ** 31,
    default: 3000,
    env: "METALLB_BGP_DEBOUNCE_TIMEOUT",
    notInEffect: true,
    help: "Milliseconds to wait for further changes of the BGP configuration",
  },
  "gratuitous-arp-interval": {
    kind: "int",
    min: 0,
    max: 2 ** 31,
    default: 0,
    notInEffect: true,
    help:
      "Seconds between gratuitous ARP packets. " +
      "Herald sends them for 30 seconds after an address moves, and also once a minute",
  },
  "frrk8s-namespace": {
    ...string,
    env: "FRRK8S_NAMESPACE",
    notInEffect: true,
    help: "Namespace of frr-k8s",
  },
  "frrk8s-secret-passthrough": {
    kind: "bool",
    default: false,
    notInEffect: true,
    help: "Pass secrets on to frr-k8s",
  },
  "ml-bindaddr": {
    ...string,
    env: "METALLB_ML_BIND_ADDR",
    required: true,
    help: "IP address where the other speakers reach this one",
  },
  "ml-bindport": {
    ...port,
    min: 1,
    default: 7947,
    env: "METALLB_ML_BIND_PORT",
    help: "UDP port for the traffic between speakers. It must be the same on every node",
  },
  "ml-labels": {
    ...string,
    env: "METALLB_ML_LABELS",
    required: true,
    help: "Label selector for the other speaker pods",
  },
  "ml-secret-name": {
    ...string,
    env: "METALLB_ML_SECRET_NAME",
    help:
      "Name of the Secret that is mounted at --ml-secret-key-path. " +
      "If the file secretkey is missing there, the speaker waits for this Secret",
  },
  "ml-secret-key-path": {
    ...string,
    env: "METALLB_ML_SECRET_KEY_PATH",
    help:
      "Directory with the file secretkey, which contains the key for traffic between speakers. " +
      "Speakers also accept the key in the optional file secondkey. " +
      "If empty, the traffic isn't encrypted",
  },
  "ml-wan-config": {
    kind: "bool",
    default: false,
    help:
      "Use longer timeouts between distant nodes. " +
      "--profile sets how quickly a failed node is detected",
  },
  failback: {
    kind: "enum",
    choices: ["sticky", "rank"],
    default: "sticky",
    help:
      "What happens when a failed node returns: " +
      "sticky leaves addresses where they are, rank moves them back",
  },
  profile: {
    kind: "enum",
    choices: ["fast", "default", "calm"],
    default: "default",
    help:
      "How long a node can be silent without a failover: " +
      "fast (0.15 s), default (0.9 s), or calm (6 s)",
  },
  "pprof-bind-address": { ...string, notInEffect: true, help: "Address of the profiler" },
  "tls-min-version": {
    ...string,
    default: "VersionTLS13",
    help: "Minimum TLS version of /metrics: VersionTLS12 or VersionTLS13",
  },
  "tls-cipher-suites": {
    ...string,
    help: "Comma-separated cipher suites for TLS 1.2 on /metrics, by IANA name",
  },
  "tls-curve-preferences": {
    ...string,
    help: "Comma-separated key exchange curves for /metrics: names or numbers, preferred first",
  },
  "metrics-cert-dir": {
    ...string,
    help:
      "Directory with tls.crt and tls.key for /metrics. " +
      "If empty, Herald uses a self-signed certificate",
  },
  "metrics-plain": {
    kind: "bool",
    default: false,
    help: "Serve /metrics over HTTP without authentication",
  },
});

/** The parsed values of the speaker's flags, by name. */
export type SpeakerFlagValues = FlagValues<typeof speakerFlags>;

/** Reads the speaker's command line and environment. Never throws. */
export function parseSpeakerFlags(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): ParsedFlags<typeof speakerFlags> {
  return parseFlags(speakerFlags, argv, env);
}
