/**
 * Talks to the page's server. The access key is in the fragment of the URL, which browsers never
 * send by themselves.
 */
import { useEffect, useState } from "preact/hooks";
import type { Offline, PageReport } from "../model/page-report.ts";
import type { PlaygroundState } from "../model/playground.ts";
import type { ServiceDetails } from "../model/service-details.ts";

/** The longest wait for a response. The report of a large cluster can be slow to arrive. */
const TIMEOUT_MS = 60_000;
/**
 * The page counts as offline while a response is this late. The server delays a long poll by up to
 * 2 seconds. With less, a busy server looks offline. With more, a frozen page looks live for
 * longer.
 */
const SILENCE_MS = 7_000;
/**
 * The pause after a failed request, and the longest pause between two reports. The page can lag
 * behind by this time. With less, a large cluster keeps the server busy making reports.
 */
const RETRY_MS = 1_000;
/** Time between two requests for the playground's state. With more, the chart moves in jumps. */
const PLAYGROUND_POLL_MS = 200;
const STOPPED =
  "The program that serves this page has stopped. Start it again, and open its new address.";
const SILENT =
  "The program that serves this page doesn't answer. If you have suspended it, resume it.";

/**
 * Sends a request with the access key to the page's server.
 *
 * @throws Error with a sentence for the user
 */
async function request(path: string, method = "GET", etag = ""): Promise<Response> {
  const response = await fetch(path, {
    method,
    headers: { authorization: `Bearer ${location.hash.slice(1)}`, "if-none-match": etag },
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch((error: Error) => {
    throw new Error(error.name === "TimeoutError" ? SILENT : STOPPED, { cause: error });
  });
  if (response.status >= 400) throw new Error(await response.text());
  return response;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** The newest report about the cluster, and whether it's current. */
export interface LiveReport {
  /** The newest report. Undefined until the first one arrives. */
  readonly report: PageReport | undefined;
  /** Undefined while the page is live. */
  readonly offline: Offline | undefined;
}

/** A hook that returns the newest report, and keeps polling for as long as the page is open. */
export function useReport(): LiveReport {
  const [report, setReport] = useState<PageReport>();
  const [failure, setFailure] = useState<Offline>();
  useEffect(() => void pollReports(setReport, setFailure), []);
  const lost = report?.offline;
  return { report, offline: lost ? { ...lost, why: failure?.why ?? lost.why } : failure };
}

async function pollReports(
  onReport: (report: PageReport) => void,
  onFailure: (failure: Offline | undefined) => void,
): Promise<never> {
  let etag: string | undefined;
  let answeredAt = new Date();
  const fail = (why: string): void => onFailure({ why, since: answeredAt.toISOString() });
  const fetchNext = async (): Promise<PageReport | undefined> => {
    const watchdog = setTimeout(fail, SILENCE_MS, SILENT);
    try {
      const response = await request("report", "GET", etag);
      if (!response.ok) return undefined;
      etag = response.headers.get("etag") ?? undefined;
      return (await response.json()) as PageReport;
    } finally {
      clearTimeout(watchdog);
    }
  };
  for (;;) {
    try {
      const report = await fetchNext();
      answeredAt = new Date();
      onFailure(undefined);
      if (report === undefined) continue;
      onReport(report);
      // Pause longer in a large cluster, which changes all the time, and whose reports take longer
      // to make.
      await pause(Math.min(50 + report.services.length, RETRY_MS));
    } catch (error) {
      etag = undefined;
      fail((error as Error).message);
      await pause(RETRY_MS);
    }
  }
}

/**
 * A hook that fetches the details of a Service ("namespace/name"), and again with every new report.
 * Returns undefined until they arrive.
 */
export function useServiceDetails(
  name: string | undefined,
  report: PageReport,
): ServiceDetails | undefined {
  const [details, setDetails] = useState<ServiceDetails | null>(null);
  useEffect(() => {
    if (name === undefined) return undefined;
    let isWanted = true;
    request(`service?name=${encodeURIComponent(name)}`)
      .then((response) => response.json() as Promise<ServiceDetails | null>)
      .then((answer) => isWanted && setDetails(answer))
      // Ignore the error, because `useReport` runs into the same one, and shows it.
      .catch(() => undefined);
    return () => void (isWanted = false);
  }, [name, report]);
  return details !== null && details.service === name ? details : undefined;
}

/**
 * Turns the power of a playground's node on or off.
 *
 * @throws Error with a sentence for the user
 */
export async function setPower(node: string, isOn: boolean): Promise<void> {
  const action = isOn ? "plug-in" : "unplug";
  await request(`${action}?node=${encodeURIComponent(node)}`, "POST");
}

/** A hook that polls the requests of the playground's client while the page is live. */
export function useRequests(isLive: boolean): PlaygroundState["requests"] {
  const [requests, setRequests] = useState<PlaygroundState["requests"]>([]);
  useEffect(() => {
    if (!isLive) return undefined;
    const end = new AbortController();
    void pollPlayground((state) => setRequests(state.requests), end.signal);
    return () => end.abort();
  }, [isLive]);
  return requests;
}

async function pollPlayground(
  onState: (state: PlaygroundState) => void,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      const response = await request("playground");
      onState((await response.json()) as PlaygroundState);
      await pause(PLAYGROUND_POLL_MS);
    } catch {
      await pause(RETRY_MS);
    }
  }
}
