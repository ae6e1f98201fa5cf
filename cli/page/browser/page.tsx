/**
 * The live page of `kubectl herald ui`. It shows the report of `lib/diagnosis/` as it is, and polls
 * for a new one every second.
 */
import { type JSX, render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { timelineOf } from "../../../lib/diagnosis/reports/timeline.ts";
import { countOf } from "../../../lib/diagnosis/wording.ts";
import { Section, FoldedList } from "./layout.tsx";
import { type LiveReport, follow } from "./live-report.ts";
import { type Tone, toneOf, ClusterProblem } from "./problems.tsx";
import { FailoverHistory, type Row, Services } from "./services.tsx";
import { Pools, Nodes, Sessions } from "./tables.tsx";

function Page(): JSX.Element {
  const [report, setReport] = useState<LiveReport>();
  const [trouble, setTrouble] = useState("");
  useEffect(() => {
    void follow(setReport, setTrouble);
  }, []);
  return report === undefined ? (
    <p role="status">{trouble === "" ? "Loading..." : trouble}</p>
  ) : (
    <Report report={report} trouble={trouble} />
  );
}

interface ReportProps {
  readonly report: LiveReport;
  /** Why the page can't get a new report, or "". */
  readonly trouble: string;
}

function Report({ report, trouble }: ReportProps): JSX.Element {
  const { problems, services, pools, nodes, sessions } = report;
  const ofCluster = problems.filter(({ subject }) => subject.kind !== "Service");
  const rows = services.map((service) => ({
    service,
    problems: problems.filter(
      ({ subject: { kind, namespace, name } }) =>
        kind === "Service" && `${namespace}/${name}` === service.service,
    ),
  }));
  const affected = rows.filter((row) => row.problems.length > 0);
  return (
    <>
      <Header report={report} trouble={trouble} affected={affected} />
      {ofCluster.length > 0 && (
        <Section title="Cluster problems">
          <FoldedList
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
        <FailoverHistory entries={timelineOf(services)} />
      </Section>
    </>
  );
}

const DISCONNECTED =
  "The API server isn't responding, or you lack the RBAC permission to watch all objects. " +
  "This page may be out of date.";

interface HeaderProps extends ReportProps {
  /** The Services that have a problem. */
  readonly affected: readonly Row[];
}

function Header({ report, trouble, affected }: HeaderProps): JSX.Element {
  const { cluster, problems, services, isConnected } = report;
  const ofServices = affected.flatMap((row) => row.problems);
  const others = problems.length - ofServices.length;
  // A problem elsewhere is only a warning, because it doesn't affect a Service yet.
  const tone = ofServices.length === 0 && others > 0 ? "warning" : toneOf(ofServices);
  const title = `${problems.length === 0 ? "" : `(${problems.length}) `}${cluster} - Herald`;
  useEffect(() => showInTab(title, tone), [title, tone]);

  const alert = trouble === "" && !isConnected ? DISCONNECTED : trouble;
  const verb = affected.length === 1 ? "has" : "have";
  return (
    <header>
      <p class="muted">Herald</p>
      <h1>{cluster}</h1>
      <p role="status" class={`state ${tone}`}>
        {affected.length === 0
          ? "No Service has a problem."
          : `${affected.length} of ${countOf(services.length, "Service")} ${verb} a problem.`}
        {others > 0 &&
          ` There ${others === 1 ? "is" : "are"} ${countOf(others, "problem")} elsewhere.`}
      </p>
      {alert !== "" && (
        <p role="alert" class="error">
          {alert}
        </p>
      )}
    </header>
  );
}

/** Shows the state also while the user looks at another tab. */
function showInTab(title: string, tone: Tone): void {
  document.title = title;
  const circle = `<circle cx="4" cy="4" r="4" fill="${ICON_COLORS[tone]}"/>`;
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8">${circle}</svg>`;
  document
    .querySelector("link[rel=icon]")
    ?.setAttribute("href", `data:image/svg+xml,${encodeURIComponent(icon)}`);
}

const ICON_COLORS = { good: "#3fb950", warning: "#d29922", error: "#f85149" } as const;

render(<Page />, document.querySelector("main") ?? document.body);
