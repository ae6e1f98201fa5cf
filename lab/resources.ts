/** Herald's resources for tests, in JSON, which is valid YAML. */

/** The manifest of an IPAddressPool with these ranges and CIDRs. `spec` adds further fields. */
export function pool(
  name: string,
  addresses: readonly string[],
  spec: Readonly<Record<string, unknown>> = {},
): string {
  return resource("IPAddressPool", name, { addresses, ...spec });
}

/** The manifest of an L2Advertisement. With an empty spec, it applies to all pools and nodes. */
export function advertisement(name: string, spec: Readonly<Record<string, unknown>> = {}): string {
  return resource("L2Advertisement", name, spec);
}

/** A label selector that matches one node by its name. */
export function nodeNamed(node: string): unknown {
  return { matchLabels: { "kubernetes.io/hostname": node } };
}

function resource(kind: string, name: string, spec: Readonly<Record<string, unknown>>): string {
  const metadata = { name, namespace: "metallb-system" };
  return `${JSON.stringify({ apiVersion: "metallb.io/v1beta1", kind, metadata, spec })}\n---\n`;
}
