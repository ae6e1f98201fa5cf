/**
 * The live page of `kubectl herald ui`. It shows the report of `lib/diagnosis/` as it is, and asks
 * for a new one every second.
 */
import { type ComponentChildren, type JSX, render } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { SessionStatus } from "../../../lib/diagnosis/cluster/speaker-statuses.ts";
import type { Problem } from "../../../lib/diagnosis/problem.ts";
import { announcingNodes } from "../../../lib/diagnosis/reports/announcing-nodes.ts";
import type { ClusterReport } from "../../../lib/diagnosis/reports/cluster-report.ts";
import type { NodeReport } from "../../../lib/diagnosis/reports/node-report.ts";
import type { PoolReport } from "../../../lib/diagnosis/reports/pool-report.ts";
import type { ServiceReport } from "../../../lib/diagnosis/reports/service-report.ts";
import { timelineOf, type TimelineEntry } from "../../../lib/diagnosis/reports/timeline.ts";
import { countOf, listOf } from "../../../lib/diagnosis/wording.ts";

/** `cluster`: the name of the kubeconfig's context. */
type LiveReport = ClusterReport & { readonly isConnected: boolean; readonly cluster: string };

/** Time between two requests (milliseconds). */
const INTERVAL_MS = 1000;
/** Longest wait for an answer (milliseconds). */
const TIMEOUT_MS = 10_000;

function Page(): JSX.Element {
  const [report, setReport] = useState<LiveReport>();
  const [trouble, setTrouble] = useState("");
  useEffect(() => void follow(setReport, setTrouble), []);
  return report === undefined ? (
    <p role="status">{trouble === "" ? "Loading..." : trouble}</p>
  ) : (
    <Report report={report} trouble={trouble} />
  );
}

function Report({
  report,
  trouble,
}: {
  readonly report: LiveReport;
  readonly trouble: string;
}): JSX.Element {
  const { cluster, problems, services, pools, nodes, sessions, isConnected } = report;
  const lost = isConnected
    ? ""
    : "The API server isn't responding, or you lack the RBAC permission to watch all objects. This page may be out of date.";
  const ofCluster = problems.filter(({ subject }) => subject.kind !== "Service");
  const rows = services.map((service) => ({
    service,
    problems: problems.filter(
      ({ subject: { kind, namespace, name } }) =>
        kind === "Service" && `${namespace}/${name}` === service.service,
    ),
  }));
  const affected = rows.filter((row) => row.problems.length > 0);
  const others = problems.length - affected.reduce((sum, row) => sum + row.problems.length, 0);
  // A problem elsewhere can concern a Service later.
  const tone =
    affected.length > 0
      ? toneOf(affected.flatMap((row) => row.problems))
      : others > 0
        ? "warning"
        : "good";
  useEffect(
    () =>
      showInTab(`${problems.length === 0 ? "" : `(${problems.length}) `}${cluster} - Herald`, tone),
    [problems.length, tone],
  );
  return (
    <>
      <header>
        <p class="muted">Herald</p>
        <h1>{cluster}</h1>
        <p role="status" class={`state ${tone}`}>
          {affected.length === 0
            ? "No Service has a problem."
            : `${affected.length} of ${countOf(services.length, "Service")} ${affected.length === 1 ? "has" : "have"} a problem.`}
          {others > 0 &&
            ` There ${others === 1 ? "is 1 problem" : `are ${others} problems`} elsewhere.`}
        </p>
        {(trouble || lost) !== "" && (
          <p role="alert" class="error">
            {trouble || lost}
          </p>
        )}
      </header>
      {ofCluster.length > 0 && (
        <Section title="Cluster problems">
          <Long
            items={ofCluster}
            shown={5}
            show={(problem) => (
              <ClusterProblem
                key={JSON.stringify(problem.subject) + problem.reason}
                problem={problem}
              />
            )}
          />
        </Section>
      )}
      <Services rows={[...affected, ...rows.filter((row) => row.problems.length === 0)]} />
      <Section title="Nodes">
        <Nodes nodes={nodes} />
      </Section>
      <Section title="Pools">
        <Pools pools={pools} />
      </Section>
      {sessions.length > 0 && (
        <Section title="BGP sessions">
          <Sessions sessions={sessions} />
        </Section>
      )}
      <Section title="Failover history">
        <Moves entries={timelineOf(services)} />
      </Section>
    </>
  );
}

function toneOf(problems: readonly Problem[]): "good" | "warning" | "error" {
  return problems.some(({ severity }) => severity === "error")
    ? "error"
    : problems.length > 0
      ? "warning"
      : "good";
}

/** Shows the state also while the user looks at another tab. */
function showInTab(title: string, tone: keyof typeof ICON_COLORS): void {
  document.title = title;
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="4" fill="${ICON_COLORS[tone]}"/></svg>`;
  document
    .querySelector("link[rel=icon]")
    ?.setAttribute("href", `data:image/svg+xml,${encodeURIComponent(icon)}`);
}

const ICON_COLORS = { good: "#3fb950", warning: "#d29922", error: "#f85149" } as const;

function Section({
  title,
  children,
}: {
  readonly title: string;
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <section aria-label={title}>
      <h2>{title}</h2>
      {children}
    </section>
  );
}

/** A list whose end is folded. */
function Long<T>({
  items,
  show,
  shown = 20,
}: {
  readonly items: readonly T[];
  readonly show: (item: T) => JSX.Element;
  readonly shown?: number;
}): JSX.Element {
  const rest = items.slice(shown);
  return (
    <>
      <ul>{items.slice(0, shown).map(show)}</ul>
      {rest.length > 0 && (
        <details class="rest">
          <summary>{rest.length} more</summary>
          <ul>{rest.map(show)}</ul>
        </details>
      )}
    </>
  );
}

function ClusterProblem({
  problem: {
    severity,
    subject: { kind, name },
    message,
    nextStep,
    command,
  },
}: {
  readonly problem: Problem;
}): JSX.Element {
  return (
    <li class="card">
      <details>
        <summary class="line">
          <span class={`state ${severity}`}>{SEVERITY[severity]}</span>
          <span>
            <strong>
              {kind} {name}:
            </strong>{" "}
            {message}
          </span>
        </summary>
        <p>{nextStep}</p>
        <Command text={command} />
      </details>
    </li>
  );
}

const SEVERITY = { error: "Error", warning: "Warning" } as const;

function Explained({
  problem: { severity, message, nextStep, command },
}: {
  readonly problem: Problem;
}): JSX.Element {
  return (
    <div class="problem">
      <p>
        <strong class={severity}>{SEVERITY[severity]}:</strong> {message} {nextStep}
      </p>
      <Command text={command} />
    </div>
  );
}

function Command({ text }: { readonly text: string | undefined }): JSX.Element {
  return text === undefined ? (
    <></>
  ) : (
    <div class="command">
      <pre tabIndex={0}>{text}</pre>
      <Copy text={text} />
    </div>
  );
}

function Copy({ text }: { readonly text: string }): JSX.Element {
  const [isDone, setDone] = useState(false);
  return (
    <button
      type="button"
      onClick={() => void navigator.clipboard.writeText(text).then(() => setDone(true))}
      onBlur={() => setDone(false)}
    >
      {isDone ? "Copied" : "Copy"}
    </button>
  );
}

interface Row {
  readonly service: ServiceReport;
  readonly problems: readonly Problem[];
}

/** The Services with problems come first. */
function Services({ rows }: { readonly rows: readonly Row[] }): JSX.Element {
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
      {rows.length === 0 ? (
        <p>There is no Service of type LoadBalancer yet.</p>
      ) : found.length === 0 ? (
        <p>No Service matches.</p>
      ) : (
        <Long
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
          problems.map((problem) => <Explained key={problem.reason} problem={problem} />)
        )}
        <dl>
          {details.flatMap(([term, value]) =>
            value === "" ? (
              []
            ) : (
              <div key={term}>
                <dt>{term}</dt>
                <dd>{value}</dd>
              </div>
            ),
          )}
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

function Moves({ entries }: { readonly entries: readonly TimelineEntry[] }): JSX.Element {
  if (entries.length === 0) return <p>No address has moved in the last hour.</p>;
  return (
    <Long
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

function Time({ at }: { readonly at: string }): JSX.Element {
  const time = new Date(at);
  return <time dateTime={at}>{Number.isNaN(time.getTime()) ? "" : time.toLocaleTimeString()}</time>;
}

function Table({
  head,
  children,
}: {
  readonly head: readonly string[];
  readonly children: ComponentChildren;
}): JSX.Element {
  return (
    <div class="scroll" tabIndex={0} role="group" aria-label="Table">
      <table>
        <thead>
          <tr>
            {head.map((name) => (
              <th scope="col" key={name}>
                {name}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

function Pools({ pools }: { readonly pools: readonly PoolReport[] }): JSX.Element {
  return (
    <Table head={["Pool", "Used", "Addresses"]}>
      {pools.map(({ name, ipv4, ipv6, addresses }) => {
        const used = ipv4.used + ipv6.used;
        const total = used + ipv4.free + ipv6.free;
        return (
          <tr key={name}>
            <th scope="row">{name}</th>
            <td>
              <meter
                min={0}
                max={total}
                value={used}
                high={total * 0.75}
                optimum={0}
                aria-label={`Used addresses of ${name}`}
              />{" "}
              {used} of {total}
            </td>
            <td>
              <code>{addresses.join(", ")}</code>
            </td>
          </tr>
        );
      })}
    </Table>
  );
}

const SPEAKER = { ready: "Ready", notReady: "Not ready", missing: "None" } as const;

function Nodes({ nodes }: { readonly nodes: readonly NodeReport[] }): JSX.Element {
  return (
    <Table head={["Node", "Speaker", "Layer 2", "BGP", "Note"]}>
      {nodes.map(({ name, speaker, leads, bgpServices, obstacle }) => (
        <tr key={name}>
          <th scope="row">{name}</th>
          <td>
            <span class={`state ${speaker === "ready" ? "good" : "error"}`}>
              {SPEAKER[speaker]}
            </span>
          </td>
          <td>{leads.length === 0 ? "" : leads.length}</td>
          <td>{bgpServices === 0 ? "" : countOf(bgpServices, "Service")}</td>
          <td>{obstacle ?? ""}</td>
        </tr>
      ))}
    </Table>
  );
}

function Sessions({ sessions }: { readonly sessions: readonly SessionStatus[] }): JSX.Element {
  return (
    <Table head={["Node", "Router", "State", "Since", "Prefixes", "BFD", "Last error"]}>
      {sessions
        .toSorted((a, b) => a.node.localeCompare(b.node))
        .map(({ node, peer, vrf, state, since, prefixesSent, bfd, lastError }) => (
          <tr key={`${node} ${peer} ${vrf}`}>
            <th scope="row">{node}</th>
            <td>{peer}</td>
            <td>
              <span class={`state ${state === "Established" ? "good" : "error"}`}>{state}</span>
            </td>
            <td>
              <Time at={since} />
            </td>
            <td>{prefixesSent}</td>
            <td>{bfd}</td>
            <td>{lastError}</td>
          </tr>
        ))}
    </Table>
  );
}

/**
 * Asks for the report until the page is closed. The key is in the address behind #, which browsers
 * never send.
 */
async function follow(
  onReport: (report: LiveReport) => void,
  onTrouble: (message: string) => void,
): Promise<never> {
  let etag = "";
  for (;;) {
    try {
      const response = await fetch("report", {
        headers: { authorization: `Bearer ${location.hash.slice(1)}`, "if-none-match": etag },
        signal: AbortSignal.timeout(TIMEOUT_MS),
      });
      if (response.ok) {
        etag = response.headers.get("etag") ?? "";
        onReport((await response.json()) as LiveReport);
      }
      onTrouble(response.ok || response.status === 304 ? "" : await response.text());
    } catch {
      onTrouble("'kubectl herald ui' isn't responding. Start it again, and open its new address.");
    }
    await new Promise((resolve) => setTimeout(resolve, INTERVAL_MS));
  }
}

render(<Page />, document.querySelector("main") ?? document.body);
