/** A small cluster and its manifests, for the tests of `simulate apply` and `simulate delete`. */

import { dump } from "js-yaml";
import { endpoints, resource, service } from "../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../lib/diagnosis/cluster/snapshot.ts";
import type { Service } from "../lib/kube/objects.ts";
import { herald, type Result } from "./command-fake.ts";
import type { Effect } from "./diagnosis/change/effect.ts";

/** The annotation that requests IPs. */
export const IPS = "metallb.io/loadBalancerIPs";
/** The annotation that requests a pool. */
export const POOL = "metallb.io/address-pool";

/** A Service as the cluster has it, with an IP of the pool "pool". */
export function stored(
  name: string,
  ip?: string,
  annotations: Record<string, string> = {},
): Service {
  const record = ip === undefined ? {} : { "metallb.io/ip-allocated-from-pool": "pool" };
  return service(name, ip, {
    clusterIPs: ["10.96.0.1"],
    annotations: { ...record, ...annotations },
  });
}

/** The pool "pool" has 10.0.0.0/24, and the L2Advertisement "layer2" names it. */
export const CLUSTER: Partial<Snapshot> = {
  services: [stored("web", "10.0.0.1"), stored("db", "10.0.0.200")],
  endpointSlices: [endpoints("web", "node1"), endpoints("db", "node2")],
};
/** The spec of a BGPPeer. */
export const PEER = { myASN: 64_512, peerASN: 64_513, peerAddress: "10.0.0.254" };
/** A peer and an advertisement for all pools. */
export const WITH_BGP = {
  bgpPeers: [resource("router", PEER)],
  bgpAdvertisements: [resource("bgp", {})],
};

/** The manifest of one of Herald's resources. */
export function own(kind: string, name: string, spec: object): object {
  const metadata = { name, namespace: "metallb-system" };
  return { apiVersion: "metallb.io/v1beta1", kind, metadata, spec };
}

/** The manifest of a pool. */
export function pool(name: string, range: string, spec: object = {}): object {
  return own("IPAddressPool", name, { addresses: [range], ...spec });
}

/** The manifest of a Service. */
export function manifest(name: string, annotations: object = {}, more: object = {}): object {
  const spec = { type: "LoadBalancer", ports: [{ port: 80 }], selector: { app: name }, ...more };
  return { apiVersion: "v1", kind: "Service", metadata: { name, annotations }, spec };
}

/** Makes the L2Advertisement include all pools. */
export const FOR_ALL_POOLS: object = own("L2Advertisement", "layer2", {});

/** Runs `simulate` with the objects in the file "file". A text stands for itself. */
export function run(
  words: string,
  objects: readonly (object | string)[] = [],
  cluster: Partial<Snapshot> = {},
): Promise<Result> {
  const files = {
    file: objects.map((each) => (typeof each === "string" ? each : dump(each))).join("---\n"),
  };
  return herald(`simulate ${words}`, { ...CLUSTER, ...cluster }, { files });
}

/** The exit code, and each effect as "severity name reason". */
export async function judge(...[words, ...rest]: Parameters<typeof run>): Promise<unknown[]> {
  const { code, out, err } = await run(`${words} -o json`, ...rest);
  if (err !== "") throw new Error(err);
  const effects: Effect[] = JSON.parse(out).effects;
  return [code, ...effects.map((each) => `${each.severity} ${each.subject.name} ${each.reason}`)];
}
