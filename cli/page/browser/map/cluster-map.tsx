/** The map: routers and the local network on top, and below them the nodes with their VIPs. */
import type { JSX } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { MapService, PageReport } from "../../model/page-report.ts";
import { nodesOf, vipsByNode } from "../../model/placement.ts";
import type { Found } from "../../model/search.ts";
import type { ServiceDetails } from "../../model/service-details.ts";
import {
  ALL_NODES_ANCHOR,
  anchorOf,
  bundleUplinks,
  podWiresOf,
  uplinksOf,
  uplinksThrough,
} from "../../model/wiring.ts";
import { Card, useShowMore } from "../layout.tsx";
import type { Selection } from "../selection.ts";
import { Chip } from "./chip.tsx";
import { moveFocus } from "./keyboard.ts";
import { useChipMotion } from "./motion.ts";
import { NodeBox } from "./node-box.tsx";
import { Upstreams } from "./upstreams.tsx";
import { Wires } from "./wires.tsx";

/**
 * The maximum number of nodes that are drawn in full. With more, each node is a small tile, and its
 * VIPs are dots.
 */
const MAX_LARGE_NODES = 12;
/**
 * The least width of a node (pixels) if all nodes are in one row, each with its own wire. With less
 * room, the nodes fill several rows.
 */
const MIN_NODE_WIDTH = 150;
/** The number of nodes that stay in one row however narrow the screen is, even on a phone. */
const MIN_ROW = 3;

interface MapProps {
  readonly report: PageReport;
  /** The nodes and Services to draw. Counts include the others too. */
  readonly found: Found;
  readonly selection: Selection | undefined;
  /** The details of the selected Service. */
  readonly path: ServiceDetails | undefined;
}

/** Draws the map, and highlights the path of the selected Service or router. */
export function ClusterMap({ report, found, selection, path }: MapProps): JSX.Element {
  const { nodes, services } = found;
  const map = useRef<HTMLDivElement>(null);
  const width = useWidth(map);
  useChipMotion(map);
  const vips = useMemo(() => vipsByNode(services), [services]);
  const allVips = useMemo(() => vipsByNode(report.services), [report]);
  const selectedName = selection?.kind === "Service" ? selection.name : undefined;
  const drawn = { ...report, nodes };
  const isDense = nodes.length > MAX_LARGE_NODES;
  const isOneRow = !isDense && nodes.length <= Math.max(MIN_ROW, width / MIN_NODE_WIDTH);
  const selected = services.find(({ name }) => name === path?.service);
  const entries = selected === undefined ? [] : nodesOf(selected);
  const uplinks =
    selection?.kind === "Router" ? uplinksThrough(drawn, selection.name) : uplinksOf(drawn, path);
  const onPath = new Set(uplinks.filter(({ isOnPath }) => isOnPath).map(({ to }) => to));
  const emphasis = `${path === undefined ? "" : "has-path"} ${onPath.size > 0 ? "is-faded" : ""}`;
  const podWires = path === undefined || !isOneRow ? [] : podWiresOf(path, entries);
  const layout = `${isOneRow ? "row" : "grid"} ${isDense ? "dense" : ""}`;
  return (
    <Card title="Map" note={<Legend />} class="map-card">
      <div ref={map} class={`map ${emphasis}`}>
        <Wires wires={isOneRow ? [...uplinks, ...podWires] : bundleUplinks(uplinks)} />
        <Upstreams report={report} uplinks={uplinks} selection={selection} />
        {nodes.length === 0 && <p class="empty">No node matches.</p>}
        <ul
          class={`nodes ${layout}`}
          data-anchor={ALL_NODES_ANCHOR}
          aria-label="Nodes"
          onKeyDown={moveFocus}
        >
          {nodes.map((node, index) => (
            <NodeBox
              key={node.name}
              node={node}
              vips={vips.get(node.name) ?? []}
              total={allVips.get(node.name)?.length ?? 0}
              selected={selectedName}
              isDense={isDense}
              isTabStop={!isDense || index === 0}
              isSelected={selection?.kind === "Node" && selection.name === node.name}
              isOnPath={onPath.has(anchorOf("node", node.name))}
              hasPlug={report.isPlayground}
              path={path}
            />
          ))}
        </ul>
        <Unannounced services={services} selected={selectedName} />
      </div>
    </Card>
  );
}

function useWidth(element: { readonly current: HTMLElement | null }): number {
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = (): void => setWidth(element.current?.clientWidth ?? 0);
    measure();
    addEventListener("resize", measure);
    return () => removeEventListener("resize", measure);
  }, []);
  return width;
}

function Legend(): JSX.Element {
  return (
    <>
      <span class="key layer2">Layer 2</span>
      <span class="key bgp">BGP</span>
      <span class="key untested">Not tested</span>
      <span class="key error">Down</span>
    </>
  );
}

interface UnannouncedProps {
  readonly services: readonly MapService[];
  readonly selected: string | undefined;
}

/** The Services that no node announces. */
function Unannounced({ services, selected }: UnannouncedProps): JSX.Element | null {
  const [shown, more] = useShowMore(
    services.filter((service) => nodesOf(service).length === 0),
    8,
  );
  if (shown.length === 0) return null;
  return (
    <div class="unannounced" role="group" aria-label="Not announced">
      <h3>Not announced</h3>
      {shown.map((service) => (
        <Chip
          key={service.name}
          vip={{ service, address: service.addresses[0], protocol: "layer2" }}
          isSelected={service.name === selected}
        />
      ))}
      {more}
    </div>
  );
}
