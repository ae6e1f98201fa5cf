/** Draws the wires between the elements of the map that have a `data-anchor`. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { ALL_NODES_ANCHOR, type Wire } from "../../model/wiring.ts";

/** Distance between two wires that end at the same node (pixels). */
const PORT_SPACING = 16;

interface Point {
  readonly x: number;
  readonly y: number;
}

interface Curve extends Wire {
  readonly start: Point;
  readonly end: Point;
}

/** Draws the wires as SVG curves over the map, and again whenever the map changes its size. */
export function Wires({ wires }: { readonly wires: readonly Wire[] }): JSX.Element {
  const svg = useRef<SVGSVGElement>(null);
  const [curves, setCurves] = useState<readonly Curve[]>([]);
  useLayoutEffect(() => {
    const map = svg.current?.parentElement;
    if (map === null || map === undefined) return undefined;
    // A ResizeObserver also reports the initial size, so this draws the wires for the first time
    // too.
    const observer = new ResizeObserver(() => setCurves(curvesIn(map, wires)));
    observer.observe(map);
    return () => observer.disconnect();
  }, [wires]);
  return (
    <svg ref={svg} class="wires" aria-hidden="true">
      {curves.map(({ from, to, kind, isUp, isOnPath, start, end }) => {
        const middle = (start.y + end.y) / 2;
        return (
          <g key={`${from} ${to}`} class={`${isUp ? kind : "error"} ${isOnPath ? "on-path" : ""}`}>
            <path
              d={`M${start.x} ${start.y}C${start.x} ${middle} ${end.x} ${middle} ${end.x} ${end.y}`}
            />
            <circle cx={end.x} cy={end.y} r={4} />
          </g>
        );
      })}
    </svg>
  );
}

/**
 * Computes the end points of each wire, relative to the map: from the bottom of one element to the
 * top of another.
 */
function curvesIn(map: HTMLElement, wires: readonly Wire[]): Curve[] {
  const origin = map.getBoundingClientRect();
  const anchors = [...map.querySelectorAll<HTMLElement>("[data-anchor]")];
  const boxes = new Map(
    anchors.map((each) => [each.dataset["anchor"], each.getBoundingClientRect()]),
  );
  const byEnd = Map.groupBy(wires, ({ to }) => to);
  return wires.flatMap((wire) => {
    const from = boxes.get(wire.from);
    const to = boxes.get(wire.to);
    if (from === undefined || to === undefined) return [];
    const sameEnd = byEnd.get(wire.to) ?? [];
    const port = sameEnd.indexOf(wire) - (sameEnd.length - 1) / 2;
    const spacing = Math.min(PORT_SPACING, to.width / (sameEnd.length + 1));
    const startX = centerOf(from);
    const endX = wire.to === ALL_NODES_ANCHOR ? startX : centerOf(to) + port * spacing;
    const start = { x: startX - origin.left, y: from.bottom - origin.top };
    return [{ ...wire, start, end: { x: endX - origin.left, y: to.top - origin.top } }];
  });
}

function centerOf({ left, width }: DOMRect): number {
  return left + width / 2;
}
