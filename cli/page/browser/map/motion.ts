/** Animates a VIP's move from its old leader to the new one, to make a failover visible. */
import { useLayoutEffect, useRef } from "preact/hooks";

const FLIGHT_MS = 700;
/** How long a VIP stays marked after it has moved (milliseconds). */
const GLOW_MS = 4_000;

/** The node in which a VIP was last drawn, and its position relative to the map (pixels). */
interface Place {
  readonly node: string;
  readonly x: number;
  readonly y: number;
}

/** A hook that animates each VIP of the map that is in another node than at the last render. */
export function useChipMotion(map: { readonly current: HTMLElement | null }): void {
  const places = useRef(new Map<string, Place>());
  useLayoutEffect(() => {
    if (map.current === null) return;
    const before = places.current;
    places.current = new Map();
    const origin = map.current.getBoundingClientRect();
    const moves: [HTMLElement, Place, Place][] = [];
    for (const chip of map.current.querySelectorAll<HTMLElement>("[data-protocol=layer2]")) {
      const key = `${chip.dataset["service"]} ${chip.dataset["vip"]}`;
      const previous = before.get(key);
      const node = chip.closest<HTMLElement>("[data-node]")?.dataset["node"];
      // During a failover, a VIP has no leader for a moment. Keep its last place as the start of
      // the animation.
      if (node === undefined) {
        if (previous !== undefined) places.current.set(key, previous);
        continue;
      }
      const { left, top } = chip.getBoundingClientRect();
      const place = { node, x: left - origin.left, y: top - origin.top };
      if (previous !== undefined && previous.node !== node) moves.push([chip, previous, place]);
      places.current.set(key, place);
    }
    for (const move of moves) animate(...move);
  });
}

function animate(chip: HTMLElement, from: Place, to: Place): void {
  const ring = "0 0 0 2px var(--tone)";
  chip.animate({ boxShadow: [ring, ring, "0 0 0 2px transparent"] }, GLOW_MS);
  if (matchMedia("(prefers-reduced-motion: reduce)").matches) return;
  chip.animate(
    { translate: [`${from.x - to.x}px ${from.y - to.y}px`, "0 0"], zIndex: [2, 2] },
    { duration: FLIGHT_MS, easing: "cubic-bezier(0.5, 0, 0.2, 1)" },
  );
}
