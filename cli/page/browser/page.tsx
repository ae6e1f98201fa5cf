/** The live page: a map of the cluster, with its problems, failovers, pools, and Services. */
import { type JSX, render } from "preact";
import { useCallback, useMemo, useState } from "preact/hooks";
import type { PageReport } from "../model/page-report.ts";
import { search } from "../model/placement.ts";
import { AdviceCard } from "./advice.tsx";
import { Details } from "./details/details.tsx";
import { Headline, TopBar } from "./header.tsx";
import { ClusterMap } from "./map/cluster-map.tsx";
import { PlaygroundProvider, RequestChart } from "./playground.tsx";
import { Pools } from "./pools.tsx";
import { Problems } from "./problems.tsx";
import { SelectContext, type Selection } from "./selection.ts";
import { useReport, useServiceDetails } from "./server.ts";
import { Services } from "./services.tsx";
import { Timeline } from "./timeline.tsx";

const DISCONNECTED =
  "The API server isn't responding, kubectl herald is waiting for you to log in, " +
  "or you lack the RBAC permission to watch all objects. This page may be out of date.";

function Page(): JSX.Element {
  const { report, fetchError } = useReport();
  if (report === undefined) {
    return (
      <p role="status" class="loading">
        {fetchError ?? "Loading..."}
      </p>
    );
  }
  const alert = fetchError === undefined && !report.isConnected ? DISCONNECTED : fetchError;
  const dashboard = <Dashboard report={report} alert={alert} />;
  return report.isPlayground ? <PlaygroundProvider>{dashboard}</PlaygroundProvider> : dashboard;
}

interface DashboardProps {
  readonly report: PageReport;
  /** Why the report may be out of date. Undefined while the page is live. */
  readonly alert: string | undefined;
}

function Dashboard({ report, alert }: DashboardProps): JSX.Element {
  const [query, setQuery] = useState("");
  const [selection, setSelection] = useState<Selection>();
  const found = useMemo(() => search(report, query), [report, query]);
  const path = useServiceDetails(
    selection?.kind === "Service" ? selection.name : undefined,
    report,
  );
  const toggle = useCallback((next: Selection | undefined) => {
    setSelection((now) =>
      now?.kind === next?.kind && now?.name === next?.name ? undefined : next,
    );
  }, []);
  return (
    <SelectContext value={toggle}>
      <TopBar
        cluster={report.cluster}
        server={report.server}
        isLive={alert === undefined}
        query={query}
        onQuery={setQuery}
      />
      <main class={alert === undefined ? "" : "stale"}>
        <Headline report={report} alert={alert} />
        <div class="side" inert={selection !== undefined}>
          {report.isPlayground && <RequestChart />}
          {report.problems.length > 0 && <Problems problems={report.problems} />}
          <Timeline incidents={report.incidents} />
          <Pools pools={report.pools} />
          {report.singleNodeServices.length > 0 && (
            <AdviceCard services={report.singleNodeServices} />
          )}
        </div>
        <div class="center">
          <ClusterMap report={found} selection={selection} path={path} />
          <Services services={found.services} total={report.services.length} />
        </div>
        {selection !== undefined && <Details selection={selection} report={report} path={path} />}
      </main>
    </SelectContext>
  );
}

render(<Page />, document.querySelector("#page") ?? document.body);
