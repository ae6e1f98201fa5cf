/**
 * The controller's command line: MetalLB's flags and environment names, so that its manifests start
 * Herald unchanged.
 */
import { defineFlags, type ParsedFlags, parseFlags } from "../lib/runtime/flags.ts";
import { logLevels } from "../lib/runtime/log.ts";

const port = { kind: "int", min: 0, max: 65_535 } as const;
const string = { kind: "string" } as const;

/** Port of the webhooks, as in MetalLB. It isn't configurable. */
export const WEBHOOK_PORT = 9443;

/** The definitions of the controller's command-line flags, by name. */
export const controllerFlags = defineFlags({
  namespace: {
    ...string,
    env: "METALLB_NAMESPACE",
    help:
      "Namespace of Herald's own resources. " +
      "By default the one of the service account, or metallb-system",
  },
  "pod-name": {
    ...string,
    env: "METALLB_POD_NAME",
    help: "Name of this controller's pod. Herald makes it the owner of the objects that it creates",
  },
  "log-level": { kind: "enum", choices: logLevels, default: "info", help: "Minimum log level" },
  port: { ...port, default: 9120, help: "Port of /metrics. 0 turns it off" },
  "health-probe-port": {
    ...port,
    default: 17_472,
    help: "Port of /healthz and /readyz. 0 picks a free port",
  },
  "lb-class": {
    ...string,
    help:
      "Handle only Services with this loadBalancerClass. " +
      "If empty, handle only Services without one",
  },
  "layer2-addresses": {
    ...string,
    help:
      "IP ranges, separated by commas. The controller creates an IPAddressPool " +
      "and an L2Advertisement named herald for them",
  },
  "mark-down-node-pods": {
    kind: "bool",
    default: false,
    help:
      "Mark the stateless pods of a node that is down as not ready, so that all Services " +
      "stop using them. Requires an admission policy that limits the controller to this change",
  },
  "ml-secret-name": {
    ...string,
    env: "METALLB_ML_SECRET_NAME",
    help:
      "Name of the Secret with the key that encrypts the traffic between speakers. " +
      "The controller creates it if it's missing",
  },
  deployment: {
    ...string,
    env: "METALLB_DEPLOYMENT",
    notInEffect: true,
    help: "Name of the Deployment that owns this Secret",
  },
  "chart-warnings": {
    ...string,
    help:
      "The Helm chart's warnings about its values, separated by empty lines. " +
      "The controller reports them in its log and in events",
  },
  "bgp-type": {
    ...string,
    env: "METALLB_BGP_TYPE",
    notInEffect: true,
    help: "BGP implementation that the webhooks validate for",
  },
  "pprof-bind-address": { ...string, notInEffect: true, help: "Address of the profiler" },
  "tls-min-version": {
    ...string,
    default: "VersionTLS13",
    help: "Minimum TLS version of /metrics and the webhooks: VersionTLS12 or VersionTLS13",
  },
  "tls-cipher-suites": {
    ...string,
    help: "Cipher suites for TLS 1.2 on /metrics and the webhooks: IANA names, separated by commas",
  },
  "tls-curve-preferences": {
    ...string,
    help:
      "Key exchange curves for /metrics and the webhooks: names or numbers, separated by commas, " +
      "preferred ones first",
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
  "disable-cert-rotation": {
    kind: "bool",
    default: false,
    help: "Read the webhooks' certificate from --cert-dir, instead of creating it",
  },
  "cert-dir": {
    ...string,
    default: "/tmp/k8s-webhook-server/serving-certs",
    help:
      "Directory with tls.crt and tls.key for the webhooks. " +
      "Used only with --disable-cert-rotation",
  },
  "cert-service-name": {
    ...string,
    default: "metallb-webhook-service",
    help: "Name of the webhooks' Service, which their certificate is issued for",
  },
  "webhook-secret": {
    ...string,
    default: "metallb-webhook-cert",
    help: "Name of the Secret where the controller keeps the webhooks' certificates, but no key",
  },
  "webhook-mode": {
    kind: "enum",
    choices: ["enabled", "disabled", "onlywebhook"],
    default: "enabled",
    help: "Whether to serve the webhooks. onlywebhook serves them and doesn't assign addresses",
  },
  "conversion-webhook": {
    kind: "bool",
    default: false,
    help: "Also write the webhooks' certificate into the conversion webhook of the BGPPeer CRD",
  },
  "webhook-http2": {
    kind: "bool",
    default: false,
    notInEffect: true,
    help: "Serve the webhooks over HTTP/2",
  },
});

/** Reads the controller's command line and environment. Never throws. */
export function parseControllerFlags(
  argv: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): ParsedFlags<typeof controllerFlags> {
  return parseFlags(controllerFlags, argv, env);
}
