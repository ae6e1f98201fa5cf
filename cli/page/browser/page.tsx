/**
 * The live page of `kubectl herald ui`. It shows the report of `lib/diagnosis/` as it is, and asks
 * for a new one every second.
 */
import { type JSX, render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { timelineOf } from "../../../lib/diagnosis/reports/timeline.ts";
import { countOf } from "../../../lib/diagnosis/wording.ts";
import { Section, Long } from "./layout.tsx";
import { type LiveReport, follow } from "./live-report.ts";
import { toneOf, ClusterProblem } from "./problems.tsx";
import { Services, Moves } from "./services.tsx";
import { Pools, Nodes, Sessions } from "./tables.tsx";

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

/** Shows the state also while the user looks at another tab. */
function showInTab(title: string, tone: keyof typeof ICON_COLORS): void {
  document.title = title;
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8"><circle cx="4" cy="4" r="4" fill="${ICON_COLORS[tone]}"/></svg>`;
  document
    .querySelector("link[rel=icon]")
    ?.setAttribute("href", `data:image/svg+xml,${encodeURIComponent(icon)}`);
}

const ICON_COLORS = { good: "#3fb950", warning: "#d29922", error: "#f85149" } as const;

render(<Page />, document.querySelector("main") ?? document.body);
