/** The live page: a map of the cluster, with its problems, failovers, pools, and Services. */
import { type JSX, render } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { PageReport } from "../model/page-report.ts";
import { search } from "../model/search.ts";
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
  const [{ query, isPartial }, setSearch] = useState({ query: "", isPartial: false });
  const [selection, select] = useSelection();
  const partial = useMemo(() => search(report, query, true), [report, query]);
  const exact = useMemo(() => search(report, query), [report, query]);
  const found = isPartial ? partial : exact;
  const path = useServiceDetails(
    selection?.kind === "Service" ? selection.name : undefined,
    report,
  );
  return (
    <SelectContext value={select}>
      <TopBar
        cluster={report.cluster}
        server={report.server}
        query={query}
        onQuery={(text) => setSearch({ query: text, isPartial: false })}
        onEnter={() => found.onlyHit && select(found.onlyHit)}
      />
      <Headline report={report} />
      <main>
        <div class="center">
          <ClusterMap report={report} found={found} selection={selection} path={path} />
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

keepFocus();
render(<Page />, document.querySelector("#page") ?? document.body);
