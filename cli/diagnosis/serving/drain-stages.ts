/** The states of a cluster while you cordon a node, evict its pods, and stop it. */

import { ClusterInfo } from "../../../lib/diagnosis/cluster/cluster-info.ts";
import { backendsOf } from "../../../lib/diagnosis/reachability/service-state.ts";
import type { EndpointSlice } from "../../../lib/kube/objects.ts";
import { serviceKeyOfSlice } from "../../../lib/placement/object-info.ts";
import { type ClusterView, tableOf } from "../view/cluster-view.ts";

/** The view after the node was cordoned. */
export function withCordon(node: string, view: ClusterView): ClusterView {
  const { parts } = view.cluster;
  const nodes = parts.nodes.map((each) =>
    each.name === node ? { ...each, isCordoned: true } : each,
  );
  const cluster = new ClusterInfo({ ...parts, nodes });
  return { ...view, cluster, table: tableOf(view.services, cluster) };
}

/**
 * The view after the node's pods are gone. Pods that are terminating, or on a node that is down,
 * are no substitute for them, and so are gone too.
 */
export function withoutPodsOn(node: string, view: ClusterView): ClusterView {
  const withLasting = (slice: EndpointSlice): EndpointSlice => ({
    ...slice,
    endpoints: (slice.endpoints ?? []).filter(
      ({ nodeName = "", conditions }) =>
        nodeName !== node && !view.downNodes.has(nodeName) && conditions?.ready !== false,
    ),
  });
  const slices = Map.groupBy(view.snapshot.endpointSlices, serviceKeyOfSlice);
  const services = new Map(view.services);
  for (const [key, entry] of view.services) {
    if (!entry.serving.nodes.has(node)) continue;
    const lasting = (slices.get(key) ?? []).map(withLasting);
    services.set(key, { ...entry, ...backendsOf(entry.object, lasting) });
  }
  return { ...view, services, table: tableOf(services, view.cluster) };
}

/** The view after the node's speaker has stopped. */
export function withoutSpeakerOn(node: string, view: ClusterView): ClusterView {
  const { parts } = view.cluster;
  const gone = new Set([node]);
  const { ready, all } = parts.speakers;
  const speakers = { ...parts.speakers, ready: ready.difference(gone), all: all.difference(gone) };
  const leaders = new Map([...view.leaders].filter(([, leader]) => leader !== node));
  return { ...view, cluster: new ClusterInfo({ ...parts, speakers }), leaders };
}
