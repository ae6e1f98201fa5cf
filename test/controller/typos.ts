/** Random commits with a typing mistake in a manifest that the cluster already has. */

import fc from "fast-check";
import {
  change,
  NODES,
  someServices,
  type TestChange,
  type TestManifest,
} from "./random-changes.ts";

type Spec = NonNullable<TestManifest["spec"]>;

/** The kind that each mistake is in, and the fields that it changes. One is no mistake at all. */
const TYPOS: readonly (readonly [kind: string, edit: (spec: Spec) => Spec])[] = [
  ["BGPPeer", () => ({ peerASN: 64_531 })],
  ["BGPPeer", () => ({ nodeSelectors: [{ matchLabels: { color: "rde" } }] })],
  ["BGPPeer", () => ({ connectTime: "5s" })],
  ["BGPAdvertisement", () => ({ peers: ["rihgt"] })],
  ["L2Advertisement", () => ({ nodeSelectors: [{ matchLabels: { color: "rde" } }] })],
  ["Service", () => ({ selector: { app: "typo" } })],
  ["Service", () => ({ ports: [{ port: 80, targetPort: "htpp" }] })],
  ["Service", () => ({ externalIPs: ["10.0.0.1", "10.0.0.20", "10.0.0.30"] })],
  ["IPAddressPool", ({ addresses }) => ({ addresses: [addresses].flat().map(withOtherSubnet) })],
  ["IPAddressPool", ({ addresses }) => ({ addresses: [addresses].flat().map(withLostDigit) })],
];

function withOtherSubnet(range: unknown): string {
  return String(range).replaceAll("10.0.0.", "10.9.0.");
}

function withLostDigit(range: unknown): string {
  return String(range).replace(/-10\.0\.0\.\d+$/, "/32");
}

/** Which mistake to make, and in which of the manifests of its kind. */
const typo = fc.record({ which: fc.nat(TYPOS.length - 1), where: fc.nat(5) });

/** A mistake that `withTypo` can make. */
type Typo = typeof typo extends fc.Arbitrary<infer T> ? T : never;

/** The commit with the mistake. Like a pipeline, it passes the unchanged manifests too. */
export function withTypo(manifests: readonly TestManifest[], { which, where }: Typo): TestChange {
  const [kind, edit] = TYPOS[which] ?? [];
  const ofKind = manifests.filter((each) => each.kind === kind);
  const target = ofKind[where % ofKind.length];
  return {
    verb: "apply",
    manifests: manifests.map((each) =>
      each === target ? { ...each, spec: { ...each.spec, ...edit?.(each.spec ?? {}) } } : each,
    ),
  };
}

function resource(kind: string, name: string, spec: Spec): TestManifest {
  return {
    apiVersion: "metallb.io/v1beta1",
    kind,
    metadata: { name, namespace: "metallb-system" },
    spec,
  };
}

/** Configurations that work, so that a mistake has something to break: BGP, layer 2, or both. */
const working: fc.Arbitrary<TestManifest[]> = fc
  .subarray([resource("BGPAdvertisement", "one", {}), resource("L2Advertisement", "one", {})], {
    minLength: 1,
  })
  .map((advertisements) => [
    resource("IPAddressPool", "a", { addresses: ["10.0.0.1-10.0.0.8"] }),
    resource("BGPPeer", "right", { myASN: 64_512, peerASN: 64_513, peerAddress: "172.20.0.1" }),
    ...advertisements,
  ]);

/** A cluster that mostly works, and commits of which most have a typing mistake. */
export const historyWithTypos = fc.record({
  configuration: working,
  services: someServices,
  podNodes: fc.subarray(NODES, { minLength: 1 }),
  commits: fc.array(fc.oneof(typo, typo, change), { minLength: 1, maxLength: 8, size: "max" }),
});
