/** The live page: a map of the cluster, with its problems, failovers, pools, and Services. */
import { type JSX, render } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { PageReport } from "../model/page-report.ts";
import { search, type Subject } from "../model/search.ts";
import { AdviceCard } from "./advice.tsx";
import { Details } from "./details/details.tsx";
import { keepFocus } from "./focus.ts";
import { Headline, TopBar } from "./header.tsx";
import { OfflineContext } from "./layout.tsx";
import { ClusterMap } from "./map/cluster-map.tsx";
import { RequestChart } from "./playground.tsx";
import { Pools } from "./pools.tsx";
import { Problems } from "./problems.tsx";
import { SelectContext, useSelection } from "./selection.ts";
import { useReport, useServiceDetails } from "./server.ts";
import { Services } from "./services.tsx";
import { Timeline } from "./timeline.tsx";

/** Where the search outlasts a reload, as the open panel does. */
const QUERY_KEY = "query";

function Page(): JSX.Element {
  const { report, offline } = useReport();
  if (report === undefined) {
    return (
      <p role="status" class="loading">
        {offline?.why ?? "Loading..."}
      </p>
    );
  }
  return (
    <OfflineContext value={offline}>
      <div class={offline === undefined ? "" : "stale"}>
        <Dashboard report={report} />
      </div>
    </OfflineContext>
  );
}

function Dashboard({ report }: { readonly report: PageReport }): JSX.Element {
  const [{ query, isPartial }, setSearch] = useState(() => ({
    query: sessionStorage.getItem(QUERY_KEY) ?? "",
    isPartial: false,
  }));
  useEffect(() => sessionStorage.setItem(QUERY_KEY, query), [query]);
  const isSearching = query.trim() !== "";
  const [selection, select] = useSelection();
  const partial = useMemo(() => search(report, query, true), [report, query]);
  const exact = useMemo(() => search(report, query), [report, query]);
  const found = isPartial ? partial : exact;
  const path = useServiceDetails(
    selection?.kind === "Service" ? selection.name : undefined,
    report,
  );
  const isPathFound = found.services.some(({ name }) => name === path?.service);
  const openHit = (): void => {
    if (found.hits.length === 1) select(found.hits[0]);
    else focusFirstHit(found.hits);
  };
  return (
    <SelectContext value={select}>
      <TopBar
        cluster={report.cluster}
        server={report.server}
        query={query}
        onQuery={(text) => setSearch({ query: text, isPartial: false })}
        hits={isSearching ? found.hits.length || found.services.length : undefined}
        onEnter={openHit}
      />
      <Headline report={report} />
      <main class={isSearching ? "is-searching" : ""}>
        <div class="center">
          <ClusterMap
            report={report}
            found={found}
            selection={selection}
            path={isPathFound ? path : undefined}
          />
          <Services
            services={found.services}
            total={report.services.length}
            partialMatches={partial.services.length - found.services.length}
            onShowPartial={() => setSearch({ query, isPartial: true })}
          />
        </div>
        <div class="side">
          {report.isPlayground && <RequestChart />}
          {report.problems.length > 0 && <Problems findings={report.problems} />}
          {selection !== undefined && <Details selection={selection} report={report} path={path} />}
          <Timeline incidents={report.incidents} />
          <Pools pools={report.pools} />
          {report.singleNodeServices.length > 0 && (
            <AdviceCard services={report.singleNodeServices} />
          )}
        </div>
      </main>
    </SelectContext>
  );
}

/** Moves the focus to where the user can choose among several hits. */
function focusFirstHit([first]: readonly Subject[]): void {
  if (first === undefined) return;
  const selectors = {
    Service: ".services tbody .link",
    Node: ".node-name",
    Router: "[data-router]",
  };
  document.querySelector<HTMLElement>(selectors[first.kind])?.focus();
}

keepFocus();
render(<Page />, document.querySelector("#page") ?? document.body);
