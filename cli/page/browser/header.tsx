/** The top of the page: the name of the cluster, the search, and its state in one line. */
import type { JSX } from "preact";
import { useContext, useLayoutEffect, useRef } from "preact/hooks";
import { countOf, listOf } from "../../../lib/wording.ts";
import { TEST_SCOPE } from "../../diagnosis/summary/headline.ts";
import type { PageReport } from "../model/page-report.ts";
import {
  describeProblem,
  incidentForHeadline,
  type Summary,
  summaryOf,
  type Tone,
} from "../model/summary.ts";
import { Icon } from "./icons.tsx";
import { OfflineContext, Time, timeText, Unbroken, useNow } from "./layout.tsx";

interface TopBarProps {
  readonly cluster: string;
  readonly server: string;
  readonly query: string;
  /** How many objects the search has found. Undefined without a search. */
  readonly hits: number | undefined;
  readonly onQuery: (query: string) => void;
  readonly onEnter: () => void;
}

/** The bar with the cluster's name and server, the search field, and whether the page is live. */
export function TopBar(props: TopBarProps): JSX.Element {
  const { cluster, server, query, hits, onQuery, onEnter } = props;
  const isLive = useContext(OfflineContext) === undefined;
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    const focusOnSlash = (event: KeyboardEvent): void => {
      if (event.key !== "/" || event.target === input.current) return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener("keydown", focusOnSlash);
    return () => removeEventListener("keydown", focusOnSlash);
  }, []);
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === "Enter") {
      event.preventDefault();
      onEnter();
    } else if (event.key === "Escape" && query !== "") {
      // The next Escape closes the panel.
      event.stopPropagation();
      onQuery("");
    }
  };
  return (
    <header class="top-bar">
      <span class="logo">
        <Icon name="herald" />
      </span>
      <h1>
        Herald <span>{cluster}</span>{" "}
        <span title="API server">
          <Unbroken text={server} />
        </span>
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
          onKeyDown={onKeyDown}
        />
        <output>{hits === undefined ? "" : countOf(hits, "result")}</output>
        <kbd aria-hidden="true">/</kbd>
      </label>
      <span class={`state ${isLive ? "good" : "error"}`}>{isLive ? "Live" : "Offline"}</span>
    </header>
  );
}

/**
 * The banner that sums up the cluster's state, or says that the page isn't live. It also sets the
 * browser tab's title and icon.
 */
export function Headline({ report }: { readonly report: PageReport }): JSX.Element {
  const { problems, cluster, notChecked = [] } = report;
  const offline = useContext(OfflineContext);
  const count = problems.length === 0 ? "" : `(${problems.length}) `;
  const since = offline && timeText(offline.since);
  const { tone, title }: Summary =
    since === undefined
      ? summaryOf(report)
      : { tone: "error", title: `This page isn't live. It shows the state of ${since}.` };
  const tab = `${since === undefined ? count : `Offline since ${since} - `}${cluster} - Herald`;
  useLayoutEffect(() => showInTab(tab, tone), [tab, tone]);
  return (
    <div class="banner">
      <div class={`headline ${tone}`} role="status">
        <Icon name={tone} />
        <strong>{title}</strong>
        <p>{offline?.why ?? <LatestNews report={report} />}</p>
        {offline === undefined && notChecked.length > 0 && (
          <p class="muted">
            Not checked, because you lack the RBAC permission: {listOf(notChecked)}.
          </p>
        )}
      </div>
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
    return <Unbroken text={worst === undefined ? describeSize(report) : describeProblem(worst)} />;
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
