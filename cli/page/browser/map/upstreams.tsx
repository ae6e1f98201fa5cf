/** The top row of the map: where traffic comes from. */
import type { JSX } from "preact";
import { useContext } from "preact/hooks";
import { countOf } from "../../../../lib/wording.ts";
import type { PageReport } from "../../model/page-report.ts";
import type { Router } from "../../model/routers.ts";
import type { Tone } from "../../model/summary.ts";
import { anchorOf, NETWORK_ANCHOR, usesLayer2, type Wire } from "../../model/wiring.ts";
import { Icon } from "../icons.tsx";
import { Unbroken } from "../layout.tsx";
import { SelectContext, type Selection } from "../selection.ts";

const MAX_LARGE_ROUTERS = 3;

interface UpstreamsProps {
  readonly report: PageReport;
  readonly uplinks: readonly Wire[];
  readonly selection: Selection | undefined;
}

/** Draws a box for the local network, if any pool uses layer 2, and one for each BGP router. */
export function Upstreams({ report, uplinks, selection }: UpstreamsProps): JSX.Element {
  const onPath = new Set(uplinks.filter(({ isOnPath }) => isOnPath).map(({ from }) => from));
  const led = report.services.filter(({ leader }) => leader !== undefined);
  const vips = new Set(led.flatMap(({ addresses }) => addresses));
  return (
    <div class={`upstreams ${report.routers.length > MAX_LARGE_ROUTERS ? "many" : ""}`}>
      {usesLayer2(report) && (
        <div
          class={`upstream layer2 ${onPath.has(NETWORK_ANCHOR) ? "on-path" : ""}`}
          data-anchor={NETWORK_ANCHOR}
        >
          <Icon name="network" />
          <strong>Local network</strong>
          <span class="muted">ARP and NDP</span>
          <span class="muted">{countOf(vips.size, "VIP")}</span>
        </div>
      )}
      {report.routers.map((router) => (
        <RouterBox
          key={router.name}
          router={router}
          isOnPath={onPath.has(anchorOf("router", router.name))}
          isSelected={selection?.kind === "Router" && selection.name === router.name}
        />
      ))}
    </div>
  );
}

interface RouterBoxProps {
  readonly router: Router;
  readonly isOnPath: boolean;
  readonly isSelected: boolean;
}

function RouterBox({ router, isOnPath, isSelected }: RouterBoxProps): JSX.Element {
  const select = useContext(SelectContext);
  const { name, peers } = router;
  return (
    <button
      type="button"
      class={`upstream bgp ${isOnPath ? "on-path" : ""}`}
      data-router={name}
      data-anchor={anchorOf("router", name)}
      aria-pressed={isSelected}
      onClick={() => select(isSelected ? undefined : { kind: "Router", name })}
    >
      <Icon name="router" />
      <strong>{peers.length === 1 ? peers[0] : <Unbroken text={name} />}</strong>
      <code class="muted">{peers.length === 1 ? name : countOf(peers.length, "BGPPeer")}</code>
      <SessionCount router={router} />
    </button>
  );
}

/** Shows how many of a router's BGP sessions are established, such as "2/3 sessions". */
export function SessionCount({ router: { sessions } }: { readonly router: Router }): JSX.Element {
  if (sessions.length === 0) return <span class="muted">No sessions</span>;
  const up = sessions.filter(({ state }) => state === "Established").length;
  return (
    <span class={`state ${toneOf(up, sessions.length)}`}>
      {up}/{countOf(sessions.length, "session")}
    </span>
  );
}

function toneOf(up: number, all: number): Tone {
  if (up === all) return "good";
  return up === 0 ? "error" : "warning";
}
