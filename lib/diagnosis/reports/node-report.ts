/** What a node does for Herald, and whether it may do more. */
import type { Serving } from "../../placement/eligibility.ts";
import { isNotReady, nodeInfo } from "../../placement/object-info.ts";
import type { ClusterView } from "../cluster/cluster-view.ts";
import type { Speakers } from "../cluster/speaker-settings.ts";
import { describeObstacles } from "../reachability/node-obstacles.ts";

export interface NodeReport {
  readonly name: string;
  /** As Kubernetes reports it. Herald's speakers find out by themselves whether a node is alive. */
  readonly ready: boolean;
  readonly speaker: "ready" | "notReady" | "missing";
  /** Services ("namespace/name") and next hops whose layer 2 leader is this node. */
  readonly leads: readonly string[];
  /** Number of Services that it announces over BGP. */
  readonly bgpServices: number;
  /** Why this node can't announce any address. Absent if it can. */
  readonly obstacle?: string;
}

const ANYWHERE: Serving = { any: true, nodes: new Map(), ending: new Map() };

export function nodeReports({ snapshot, cluster: { parts }, services }: ClusterView): NodeReport[] {
  const { speakers, config, bgp } = parts;
  const advertisements = [...config.l2Advertisements, ...bgp.advertisements];
  const entries = [...services.values()];
  const led = Map.groupBy(entries, ({ leader }) => leader?.node);
  const routes = Map.groupBy(
    entries.flatMap((entry) => entry.routes),
    ({ node }) => node,
  );
  return snapshot.nodes.map((node) => {
    const info = nodeInfo(node);
    const { name } = info;
    const speaker = speakerStateOf(name, speakers);
    const blocked =
      advertisements.length === 0
        ? ""
        : describeObstacles([info], {
            service: { localTraffic: false },
            serving: ANYWHERE,
            advertisements,
            settings: speakers.settings,
          });
    const obstacle = speaker === "ready" ? blocked : "no speaker is ready there";
    return {
      name,
      ready: !isNotReady(node),
      speaker,
      leads: [
        ...(led.get(name) ?? []).map(({ info: { key } }) => key),
        ...parts.nextHops.filter((hop) => hop.node === name).map(({ address }) => address),
      ],
      bgpServices: routes.get(name)?.length ?? 0,
      ...(obstacle === "" ? {} : { obstacle }),
    };
  });
}

function speakerStateOf(node: string, { ready, all }: Speakers): NodeReport["speaker"] {
  if (ready.has(node)) return "ready";
  return all.has(node) ? "notReady" : "missing";
}
