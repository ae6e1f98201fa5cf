/** The table of Services. Services with problems come first. */
import type { JSX } from "preact";
import { countOf } from "../../../lib/wording.ts";
import type { MapService } from "../model/page-report.ts";
import { STATE_LABELS, toneOfService } from "../model/summary.ts";
import { Card, formatCount, Link, Unbroken, useShowMore } from "./layout.tsx";

const ORDER = { error: 0, warning: 1, good: 2 } as const;

interface ServicesProps {
  /** The Services that match the search. */
  readonly services: readonly MapService[];
  readonly total: number;
  /** The number of Services that the search leaves out, because it has an exact match. */
  readonly partialMatches: number;
  readonly onShowPartial: () => void;
}

/** The card with the table of the Services that match the search. */
export function Services({
  services,
  total,
  partialMatches,
  onShowPartial,
}: ServicesProps): JSX.Element {
  const sorted = services.toSorted(
    (a, b) => ORDER[a.severity ?? "good"] - ORDER[b.severity ?? "good"],
  );
  const [shown, more] = useShowMore(sorted, 10);
  const matching = services.length === total ? "" : `${formatCount(services.length)} of `;
  return (
    <Card title="Services" class="services" note={`${matching}${formatCount(total)}`}>
      {total === 0 && <p class="empty">Create a Service of type LoadBalancer to see it here.</p>}
      {total > 0 && services.length === 0 && <p class="empty">No Service matches.</p>}
      {services.length > 0 && (
        <table>
          <thead>
            <tr>
              {["Service", "State", "VIP", "Pool", "Announced by"].map((name) => (
                <th scope="col" key={name}>
                  {name}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map((service) => (
              <Row key={service.name} service={service} />
            ))}
          </tbody>
        </table>
      )}
      {more}
      {partialMatches > 0 && (
        <button type="button" class="link more partial" onClick={onShowPartial}>
          Add {countOf(partialMatches, "Service")} with a partial match
        </button>
      )}
    </Card>
  );
}

function Row({ service }: { readonly service: MapService }): JSX.Element {
  const { addresses, pool, leader, bgpNodes } = service;
  const [namespace, name] = service.name.split("/");
  return (
    <tr>
      <th scope="row">
        <Link kind="Service" name={service.name}>
          {name}
        </Link>{" "}
        <span class="muted">{namespace}</span>
      </th>
      <td>
        <ServiceState service={service} />
      </td>
      <td>
        {addresses.map((address) => (
          <code key={address}>{address}</code>
        ))}
      </td>
      <td>{pool}</td>
      <td>
        {leader !== undefined && (
          <span class="tag layer2">
            <Unbroken text={leader} />
          </span>
        )}{" "}
        {bgpNodes.length > 0 && (
          <span class="tag bgp">BGP, {countOf(bgpNodes.length, "node")}</span>
        )}
      </td>
    </tr>
  );
}

/** Shows the state of a Service, such as "Reachable", in its color. */
export function ServiceState({ service }: { readonly service: MapService }): JSX.Element {
  return <span class={`state ${toneOfService(service)}`}>{STATE_LABELS[service.state]}</span>;
}
