/** A node on the map, with its VIPs, and with the pods of the selected Service. */
import type { JSX } from "preact";
import { useContext } from "preact/hooks";
import { countOf } from "../../../../lib/wording.ts";
import type { MapNode } from "../../model/page-report.ts";
import type { Vip } from "../../model/placement.ts";
import type { PodEndpoint, ServiceDetails } from "../../model/service-details.ts";
import { hostName, nodeStateOf } from "../../model/summary.ts";
import { anchorOf } from "../../model/wiring.ts";
import { Icon } from "../icons.tsx";
import { formatCount, Link, Time } from "../layout.tsx";
import { Plug } from "../playground.tsx";
import { SelectContext } from "../selection.ts";
import { Chip } from "./chip.tsx";

/** The maximum number of VIPs that a large node shows, each as a chip with its name. */
const MAX_CHIPS = 6;
/** The maximum number of VIPs that a small node shows, each as a dot. */
const MAX_DOTS = 21;

interface NodeBoxProps {
  readonly node: MapNode;
  /** The node's VIPs that match the search. */
  readonly vips: readonly Vip[];
  /** The number of all its VIPs. */
  readonly total: number;
  readonly isDense: boolean;
  readonly isTabStop: boolean;
  readonly isSelected: boolean;
  readonly isOnPath: boolean;
  readonly hasPlug: boolean;
  /** The name of the selected Service. */
  readonly selected: string | undefined;
  /** The details of the selected Service. */
  readonly path: ServiceDetails | undefined;
}

/** Draws one node: its name and state, its VIPs, and in the playground its power button. */
export function NodeBox(props: NodeBoxProps): JSX.Element {
  const { node, total, isDense, isTabStop, isSelected, isOnPath, hasPlug, path } = props;
  const { name, address, isDown } = node;
  const select = useContext(SelectContext);
  const { tone, label } = nodeStateOf(node);
  const pods = path?.pods.filter((pod) => pod.node === name) ?? [];

  return (
    <li class={isOnPath ? "on-path" : ""}>
      <div
        class={`node ${tone}`}
        data-node={name}
        data-state={isDown ? "down" : "up"}
        data-anchor={anchorOf("node", name)}
      >
        <button
          type="button"
          class="node-name"
          title={`${name}: ${label}, ${countOf(total, "VIP")}`}
          aria-pressed={isSelected}
          tabIndex={isTabStop ? 0 : -1}
          onClick={() => select(isSelected ? undefined : { kind: "Node", name })}
        >
          <Icon name="node" />
          <strong>
            <bdi>{hostName(name)}</bdi>
          </strong>
          <code>{address}</code>
          <span class="state">
            <span>{label}</span>
          </span>
        </button>
        {isDense ? <Dots {...props} /> : <Chips {...props} />}
        {hasPlug && <Plug node={node} />}
      </div>
      <div class="pod-slot">{pods.length > 0 && <Pods node={name} pods={pods} />}</div>
    </li>
  );
}

function Chips({ node, vips, total, selected }: NodeBoxProps): JSX.Element {
  const shown = mostImportant(vips, MAX_CHIPS, selected);
  return (
    <div class="chips">
      {shown.map((vip) => (
        <Chip key={keyOf(vip)} vip={vip} isSelected={vip.service.name === selected} />
      ))}
      {vips.length > shown.length && (
        <Link kind="Node" name={node.name}>
          {formatCount(vips.length - shown.length)} more
        </Link>
      )}
      {total === 0 && <NoVipsNote node={node} />}
      {total > vips.length && (
        <p class="vacancy">The search hides {countOf(total - vips.length, "VIP")}</p>
      )}
    </div>
  );
}

function NoVipsNote({ node: { downSince } }: { readonly node: MapNode }): JSX.Element {
  return (
    <p class="vacancy">
      {downSince === undefined ? (
        "No VIPs"
      ) : (
        <>
          Down since <Time at={downSince} />
        </>
      )}
    </p>
  );
}

/**
 * Draws a node's VIPs as dots, for a map with many nodes. VIPs that are routed with BGP are the
 * same on most nodes, so they're only counted.
 */
function Dots({ node, vips, total, selected }: NodeBoxProps): JSX.Element {
  const { tone, label } = nodeStateOf(node);
  const led = vips.filter(({ protocol }) => protocol === "layer2");
  const shown = mostImportant(led, MAX_DOTS, selected);
  return (
    <div class="dots">
      {tone !== "good" && <strong>{label}</strong>}
      {shown.map((vip) => (
        <Chip key={keyOf(vip)} vip={vip} isSelected={vip.service.name === selected} isDot />
      ))}
      {led.length > shown.length && <small>+{led.length - shown.length}</small>}
      {tone === "good" && vips.length > led.length && (
        <small class="routes">{vips.length - led.length} routed</small>
      )}
      {total > vips.length && <small class="hidden">{total - vips.length} hidden</small>}
    </div>
  );
}

/**
 * At most `count` VIPs, in their original order. VIPs of the selected Service and of Services with
 * problems are the last to be left out.
 */
function mostImportant(vips: readonly Vip[], count: number, selected?: string): readonly Vip[] {
  const weightOf = ({ service: { name, severity } }: Vip): number =>
    name === selected ? 2 : Number(severity !== undefined);
  const kept = new Set(vips.toSorted((a, b) => weightOf(b) - weightOf(a)).slice(0, count));
  return vips.filter((vip) => kept.has(vip));
}

function keyOf({ service, address }: Vip): string {
  return `${service.name} ${address}`;
}

function Pods({
  node,
  pods,
}: {
  readonly node: string;
  readonly pods: readonly PodEndpoint[];
}): JSX.Element {
  const ready = pods.filter(({ isReady }) => isReady).length;
  return (
    <span class={`pods ${ready === 0 ? "error" : "good"}`} data-anchor={anchorOf("pods", node)}>
      <Icon name="pod" />
      {ready < pods.length && `${ready} of `}
      {countOf(pods.length, "pod")}
    </span>
  );
}
