/** The top of the page: the name of the cluster, the search, and its state in one line. */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { TEST_SCOPE } from "../../../lib/diagnosis/summary/headline.ts";
import { countOf, listOf } from "../../../lib/diagnosis/wording.ts";
import type { PageReport } from "../model/page-report.ts";
import { describeProblem, incidentForHeadline, summaryOf, type Tone } from "../model/summary.ts";
import { Icon } from "./icons.tsx";
import { Time, useNow } from "./layout.tsx";

interface TopBarProps {
  readonly cluster: string;
  readonly server: string;
  readonly isLive: boolean;
  readonly query: string;
  readonly onQuery: (query: string) => void;
}

/** The bar with the cluster's name and server, the search field, and whether the page is live. */
export function TopBar({ cluster, server, isLive, query, onQuery }: TopBarProps): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focusOnSlash = (event: KeyboardEvent): void => {
      if (event.key !== "/" || event.target === input.current) return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener("keydown", focusOnSlash);
    return () => removeEventListener("keydown", focusOnSlash);
  }, []);
  return (
    <header class="top-bar">
      <span class="logo">
        <Icon name="herald" />
      </span>
      <h1>
        Herald <span>{cluster}</span> <span title="API server">{server}</span>
      </h1>
      <label class="search">
        <Icon name="search" />
        <input
          ref={input}
          type="search"
          placeholder="Service, VIP, node, or pool"
          aria-label="Search"
          value={query}
          onInput={({ currentTarget }) => onQuery(currentTarget.value)}
        />
        <kbd aria-hidden="true">/</kbd>
      </label>
      <span class={`state ${isLive ? "good" : "error"}`}>{isLive ? "Live" : "Offline"}</span>
    </header>
  );
}

interface HeadlineProps {
  readonly report: PageReport;
  /** Why the report may be out of date. Undefined while the page is live. */
  readonly alert: string | undefined;
}

/** The banner that sums up the cluster's state. It also sets the browser tab's title and icon. */
export function Headline({ report, alert }: HeadlineProps): JSX.Element {
  const { problems, cluster } = report;
  const summary = summaryOf(report);
  const tone = alert === undefined ? summary.tone : "error";
  const tab = `${problems.length === 0 ? "" : `(${problems.length}) `}${cluster} - Herald`;
  useEffect(() => showInTab(tab, tone), [tab, tone]);
  return (
    <div class={`headline ${tone}`} role="status">
      <Icon name={tone} />
      <strong>{alert === undefined ? summary.title : "This page isn't live."}</strong>
      <p>{alert ?? <LatestNews report={report} />}</p>
    </div>
  );
}

/** How long the headline mentions the latest move of a VIP. */
const NEWS_MS = 120_000;

/**
 * Shows the latest move of a VIP if it's recent and relevant, or else the worst problem, or else
 * the size of the cluster.
 */
function LatestNews({ report }: { readonly report: PageReport }): JSX.Element {
  const now = useNow();
  const incident = incidentForHeadline(report);
  if (incident === undefined || now - Date.parse(incident.at) > NEWS_MS) {
    const [worst] = report.problems;
    return <>{worst === undefined ? describeSize(report) : describeProblem(worst)}</>;
  }
  const { at, message } = incident;
  return (
    <>
      <Time at={at} /> {message}
    </>
  );
}

function describeSize({ nodes, routers, pools, services }: PageReport): string {
  const sessions = routers.flatMap((router) => router.sessions).length;
  const parts = [countOf(nodes.length, "node"), countOf(pools.length, "pool")];
  if (sessions > 0) parts.push(countOf(sessions, "BGP session"));
  const limit = services.some(({ health }) => health === "works") ? ` ${TEST_SCOPE}` : "";
  return `No problems found in ${listOf(parts)}.${limit}`;
}

const ICON_COLORS = {
  good: "#3fb950",
  untested: "#8b949e",
  warning: "#d29922",
  error: "#f85149",
} as const;

/** Shows the state in the tab's title and icon, which stay visible while another tab is open. */
function showInTab(title: string, tone: Tone): void {
  document.title = title;
  const circle = `<circle cx="4" cy="4" r="4" fill="${ICON_COLORS[tone]}"/>`;
  const icon = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 8 8">${circle}</svg>`;
  document
    .querySelector("link[rel=icon]")
    ?.setAttribute("href", `data:image/svg+xml,${encodeURIComponent(icon)}`);
}
