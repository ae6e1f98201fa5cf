/** Failovers and handovers: the last hour at a glance, and a line for each. */
import type { JSX } from "preact";
import type { Incident } from "../model/incidents.ts";
import { Card, Link, Time, useShowMore, useNow } from "./layout.tsx";

const HOUR_MS = 3_600_000;

/** The card with the recent failovers and handovers, the newest first. */
export function Timeline({ incidents }: { readonly incidents: readonly Incident[] }): JSX.Element {
  const [shown, more] = useShowMore(incidents, 4);
  return (
    <Card title="Failovers" class="timeline">
      <LastHour incidents={incidents} />
      {incidents.length === 0 && <p class="empty">No VIP has moved recently.</p>}
      <ol class="rows">
        {shown.map((incident) => (
          <Entry key={`${incident.at} ${incident.from} ${incident.message}`} incident={incident} />
        ))}
      </ol>
      {more}
    </Card>
  );
}

function LastHour({ incidents }: { readonly incidents: readonly Incident[] }): JSX.Element {
  const now = useNow();
  const marks = incidents
    .map((incident) => ({ ...incident, age: Math.max(0, now - Date.parse(incident.at)) / HOUR_MS }))
    .filter(({ age }) => age <= 1);
  return (
    <div class="hour" aria-hidden="true">
      <div class="track">
        {marks.toReversed().map(({ at, message, isFailover, age }) => (
          <i
            key={`${at} ${message}`}
            class={isFailover ? "error" : "planned"}
            title={message}
            style={{ right: `${age * 100}%` }}
          />
        ))}
      </div>
      <div class="axis">
        <span>1 hour ago</span>
        <span>now</span>
      </div>
    </div>
  );
}

function Entry({ incident }: { readonly incident: Incident }): JSX.Element {
  const { at, isFailover, message } = incident;
  const [moves, more] = useShowMore(incident.moves, 8);
  return (
    <li>
      <details class={`incident ${isFailover ? "error" : "planned"}`}>
        <summary>
          <strong class="state">{isFailover ? "Failover" : "Handover"}</strong>
          <Time at={at} />
          <p>{message}</p>
        </summary>
        <ul>
          {moves.map(({ service, to }) => (
            <li key={`${service} ${to}`}>
              <Link kind="Service" name={service} /> to {to}
            </li>
          ))}
        </ul>
        {more}
      </details>
    </li>
  );
}
