/** Reports what each node announces, and what keeps a node from announcing. */

import { describeIneligibility } from "../../../lib/diagnosis/reachability/ineligible-nodes.ts";
import { nonEmpty } from "../../../lib/non-empty.ts";
import type { ServingEndpoints } from "../../../lib/placement/endpoints.ts";
import { isNotReady, nodeInfo } from "../../../lib/placement/object-info.ts";
import type { SpeakerSummary } from "../../../lib/status/herald-pods.ts";
import type { ClusterView } from "../view/cluster-view.ts";

/** The state of one node and of its speaker. It's part of the plugin's JSON output. */
export interface NodeReport {
  readonly name: string;
  /** Whether Kubernetes reports the node as Ready. It takes 50 seconds to notice a failure. */
  readonly ready: boolean;
  /** Set if speakers report the node as down. `since` is when it stopped answering (RFC 3339). */
  readonly down?: { readonly since: string };
  readonly speaker: "ready" | "notReady" | "missing";
  /** Services ("namespace/name") whose layer 2 leader is this node. */
  readonly leads: readonly string[];
  /** The number of Services that this node announces over BGP. */
  readonly bgpServices: number;
  /** Why this node can't announce any address. Absent if it can. */
  readonly obstacle?: string;
}

const ANYWHERE: ServingEndpoints = { any: true, nodes: new Map(), terminating: new Map() };

/** Returns a report for each node of the cluster. */
export function nodeReports(view: ClusterView): NodeReport[] {
  const { snapshot, services, downNodes } = view;
  const { parts } = view.cluster;
  const { speakers, config, bgp } = parts;
  const advertisements = { layer2: config.l2Advertisements, bgp: bgp.advertisements };
  const hasAdvertisements = advertisements.layer2.length + advertisements.bgp.length > 0;
  const settings = view.cluster.coverage.options;
  const criteria = {
    service: { localTraffic: false },
    serving: ANYWHERE,
    advertisements,
    settings,
  };
  const entries = [...services.values()];
  const led = Map.groupBy(entries, ({ leader }) => leader?.node);
  const routes = Map.groupBy(
    entries.flatMap((entry) => entry.sent),
    ({ node }) => node,
  );
  return snapshot.nodes.map((node) => {
    const info = nodeInfo(node);
    const { name } = info;
    const speaker = speakerStateOf(name, speakers);
    const blocked = hasAdvertisements
      ? nonEmpty(describeIneligibility([info], criteria))
      : undefined;
    const since = downNodes.get(name);
    const whyNoSpeaker = since === undefined ? "no speaker is ready there" : "the node is down";
    const obstacle = speaker === "ready" ? blocked : whyNoSpeaker;
    return {
      name,
      ready: !isNotReady(node),
      ...(since === undefined ? {} : { down: { since } }),
      speaker,
      leads: (led.get(name) ?? []).map(({ info: { key } }) => key),
      bgpServices: routes.get(name)?.length ?? 0,
      ...(obstacle === undefined ? {} : { obstacle }),
    };
  });
}

function speakerStateOf(node: string, { ready, all }: SpeakerSummary): NodeReport["speaker"] {
  if (ready.has(node)) return "ready";
  return all.has(node) ? "notReady" : "missing";
}
