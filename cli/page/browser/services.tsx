/** The searchable list of Services, and their failover history. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { announcingNodes } from "../../../lib/diagnosis/reports/announcing-nodes.ts";
import type { ServiceReport } from "../../../lib/diagnosis/reports/service-report.ts";
import type { TimelineEntry } from "../../../lib/diagnosis/reports/timeline.ts";
import { listOf } from "../../../lib/diagnosis/wording.ts";
import { Section, FoldedList, Time } from "./layout.tsx";
import { toneOf, ServiceProblem } from "./problems.tsx";

export interface Row {
  readonly service: ServiceReport;
  readonly problems: readonly Problem[];
}

/** The Services with problems come first. */
export function Services({ rows }: { readonly rows: readonly Row[] }): JSX.Element {
  const [wanted, setWanted] = useState("");
  const words = wanted.toLowerCase().split(/\s+/);
  const found = rows.filter(({ service }) => {
    const text = [
      service.service,
      ...service.addresses,
      service.pool,
      ...announcingNodes(service),
      service.state,
    ]
      .join(" ")
      .toLowerCase();
    return words.every((word) => text.includes(word));
  });
  return (
    <Section title="Services">
      {rows.length > 5 && (
        <input
          type="search"
          placeholder="Name, address, node, or pool"
          aria-label="Search Services"
          value={wanted}
          onInput={({ currentTarget }) => setWanted(currentTarget.value)}
        />
      )}
      {rows.length === 0 && <p>There is no Service of type LoadBalancer yet.</p>}
      {rows.length > 0 && found.length === 0 && <p>No Service matches.</p>}
      {found.length > 0 && (
        <FoldedList
          items={found}
          shown={50}
          show={(row) => <ServiceItem key={row.service.service} {...row} />}
        />
      )}
    </Section>
  );
}

const STATES: Readonly<Record<string, string>> = {
  reachable: "Reachable",
  announced: "Announced",
  degraded: "Degraded",
  unreachable: "Unreachable",
  starting: "Starting",
  pending: "No address",
};

function ServiceItem({ service, problems }: Row): JSX.Element {
  const { service: key, addresses, state, summary, pool, layer2, bgp, history } = service;
  const [namespace, name] = key.split("/");
  const details: readonly (readonly [string, string])[] = [
    ["Pool", pool ?? ""],
    ["Leader", layer2 === undefined ? "" : `${layer2.node}. ${layer2.why}`],
    ["BGP", bgp.map(({ node, peers }) => `${node} to ${listOf(peers)}`).join(", ")],
  ];
  return (
    <li class="card">
      <details open={problems.length > 0}>
        <summary class="line service">
          <span class={`state ${toneOf(problems)}`}>{STATES[state] ?? state}</span>
          <span>
            <strong>{name}</strong> <span class="muted">{namespace}</span>
          </span>
          <code>{addresses.join(" ")}</code>
          <span class="muted">{listOf(announcingNodes(service))}</span>
        </summary>
        {problems.length === 0 ? (
          <p>{summary}</p>
        ) : (
          problems.map((problem) => <ServiceProblem key={problem.reason} problem={problem} />)
        )}
        <dl>
          {details
            .filter(([, value]) => value !== "")
            .map(([term, value]) => (
              <div key={term}>
                <dt>{term}</dt>
                <dd>{value}</dd>
              </div>
            ))}
        </dl>
        {history.length > 0 && (
          <ul class="history">
            {history
              .toReversed()
              .slice(0, 5)
              .map(({ at, reason, message }) => (
                <li key={`${at} ${reason} ${message}`}>
                  <Time at={at} /> {message}
                </li>
              ))}
          </ul>
        )}
      </details>
    </li>
  );
}

export function FailoverHistory({
  entries,
}: {
  readonly entries: readonly TimelineEntry[];
}): JSX.Element {
  if (entries.length === 0) return <p>No address has moved in the last hour.</p>;
  return (
    <FoldedList
      items={entries}
      shown={5}
      show={({ at, service, message }) => (
        <li key={`${at} ${service} ${message}`}>
          <Time at={at} /> <strong>{service}:</strong> {message}
        </li>
      )}
    />
  );
}
