/** The contents of the side panel for a node and for a router. Both list BGP sessions. */
import type { JSX } from "preact";
import type { SessionStatus } from "../../../../lib/status/parse-statuses.ts";
import { countOf } from "../../../../lib/wording.ts";
import type { MapNode, PageReport } from "../../model/page-report.ts";
import { PROTOCOL_NAMES, vipsByNode } from "../../model/placement.ts";
import type { Router } from "../../model/routers.ts";
import { nodeStateOf } from "../../model/summary.ts";
import { DescriptionList, Link, Time, useShowMore } from "../layout.tsx";
import { SessionCount } from "../map/upstreams.tsx";
import { Command } from "../problems.tsx";
import type { Selection } from "../selection.ts";

const SPEAKER = { ready: "Ready", notReady: "Not ready", missing: "None" } as const;

interface NodePanelProps {
  readonly node: MapNode;
  readonly report: PageReport;
}

/** Shows a node's state, its BGP sessions, and its VIPs. */
export function NodePanel({ node, report }: NodePanelProps): JSX.Element {
  const { name, address, ready, speaker, obstacle, downSince } = node;
  const { tone, label } = nodeStateOf(node);
  const vips = vipsByNode(report.services).get(name) ?? [];
  const [shown, more] = useShowMore(vips, 12);
  const sessions = report.routers.flatMap((router) =>
    router.sessions
      .filter((session) => session.node === name)
      .map((session) => ({ router, session })),
  );
  return (
    <>
      <DescriptionList
        values={{
          State: <span class={`state ${tone}`}>{label}</span>,
          Since: downSince !== undefined && <Time at={downSince} />,
          Address: address !== undefined && <code>{address}</code>,
          Kubernetes: ready ? "Ready" : "Not ready",
          Speaker: !node.isDown && SPEAKER[speaker],
          "Can't announce": !node.isDown && obstacle,
        }}
      />
      {sessions.length > 0 && <h3>BGP sessions</h3>}
      <ul class="sessions">
        {sessions.map(({ router, session }) => (
          <Session
            key={router.name}
            session={session}
            other={{ kind: "Router", name: router.name }}
          />
        ))}
      </ul>
      <h3>{countOf(vips.length, "VIP")}</h3>
      <ul class="vips">
        {shown.map(({ service, address: vip, protocol }) => (
          <li key={`${service.name} ${vip}`}>
            <Link kind="Service" name={service.name} />
            <code>{vip}</code>
            <span class={`tag ${protocol}`}>{PROTOCOL_NAMES[protocol]}</span>
          </li>
        ))}
      </ul>
      {more}
      {!node.isDown && node.command !== undefined && (
        <>
          <h3>See what a drain would move</h3>
          <Command text={node.command} />
        </>
      )}
    </>
  );
}

/** Shows a router's BGPPeers and its sessions with the nodes, the broken sessions first. */
export function RouterPanel({ router }: { readonly router: Router }): JSX.Element {
  const brokenFirst = router.sessions.toSorted(
    (a, b) => Number(a.state === "Established") - Number(b.state === "Established"),
  );
  const [shown, more] = useShowMore(brokenFirst, 10);
  return (
    <>
      <DescriptionList
        values={{
          State: <SessionCount router={router} />,
          BGPPeer: router.peers.join(", "),
          ASN: router.asn,
        }}
      />
      {shown.length > 0 && <h3>BGP sessions</h3>}
      <ul class="sessions">
        {shown.map((session) => (
          <Session
            key={session.node}
            session={session}
            other={{ kind: "Node", name: session.node }}
          />
        ))}
      </ul>
      {more}
    </>
  );
}

interface SessionProps {
  readonly session: SessionStatus;
  /** The other end of the session: a router in the panel of a node, and the reverse. */
  readonly other: Selection;
}

function Session({ session, other }: SessionProps): JSX.Element {
  const { state, since, prefixesSent, bfd, lastError } = session;
  const isUp = state === "Established";
  return (
    <li>
      <Link {...other} />
      <span class={`state ${isUp ? "good" : "error"}`}>
        {state === "Unknown" ? "No speaker" : state}
      </span>
      {isUp && (
        <p class="muted">
          {countOf(prefixesSent, "route")} sent{bfd !== "N/A" && `, BFD ${bfd}`}
          {since !== undefined && ", up since "}
          {since !== undefined && <Time at={since} />}
        </p>
      )}
      {lastError !== undefined && <p>{lastError}</p>}
    </li>
  );
}
