/** Creates the watchers that tell the leader election about the cluster and the node's network. */
import type { IpFamily } from "../../../lib/net/ip-address.ts";
import { registerFreshness } from "../../../lib/server/metrics.ts";
import { GatewayReader } from "../gateway-reader.ts";
import { NodeAddressWatcher } from "../node-address.ts";
import { MetalLbSpeakers } from "../table/metallb-speakers.ts";
import type { Context } from "./context.ts";

/** A component that watches something from `start` to `stop`. */
export interface Watcher {
  start(): void;
  stop(): unknown;
}

/**
 * The watchers that tell the leader election about the other speakers, the default gateways,
 * kube-proxy, and whether the informers are up to date.
 */
export function createElectionWatchers(
  { options, thread, speakerPods, freshness, staleRules }: Context,
  nodeAddress: Watcher,
): Watcher[] {
  const { clock, membership, metrics, defaultGateways } = options;
  // The election probes only the first gateway, so list the IP family first in which the speakers
  // talk to each other. The other gateways are listed so that the election recognizes their
  // addresses.
  const families: IpFamily[] = membership.family === "IPv6" ? ["IPv6", "IPv4"] : ["IPv4", "IPv6"];
  const gateways = new GatewayReader(
    clock,
    () => families.flatMap((family) => defaultGateways(family)),
    (gateways) => thread.send({ kind: "gateways", gateways }),
  );
  registerFreshness(metrics.registry, () => freshness.fresh);
  return [speakerPods, nodeAddress, gateways, freshness, staleRules];
}

export function createMetalLbSpeakers({ options, thread }: Context): MetalLbSpeakers {
  const { namespace, client, clock, random, log } = options;
  const onNodes = (names: readonly string[]): void =>
    thread.send({ kind: "metalLbNodes", nodes: names });
  return new MetalLbSpeakers({ namespace, client, clock, random, log, onNodes });
}

export function createNodeAddressWatcher({ options, speakerPods }: Context): NodeAddressWatcher {
  const { clock, log, membership, podName, hasOwnAddress } = options;
  return new NodeAddressWatcher({
    clock,
    log,
    bindAddress: membership.bindAddress,
    podAddress: () => (podName === undefined ? undefined : speakerPods.addressOf(podName)),
    hasAddress: hasOwnAddress,
  });
}
