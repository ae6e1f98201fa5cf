/**
 * Talks to the page's server. The access key is in the fragment of the URL, which browsers never
 * send by themselves.
 */
import { useEffect, useState } from "preact/hooks";
import type { PageReport } from "../model/page-report.ts";
import type { PlaygroundState } from "../model/playground.ts";
import type { ServiceDetails } from "../model/service-details.ts";

/**
 * The longest wait for a response. It must be well above the 10 seconds for which the server delays
 * its response to a long poll.
 */
const TIMEOUT_MS = 60_000;
/**
 * The pause after a failed request, and the longest pause between two reports. The page can lag
 * behind by this time. With less, a large cluster keeps the server busy making reports.
 */
const RETRY_MS = 1_000;
/** Time between two requests for the playground's state. With more, the chart moves in jumps. */
const PLAYGROUND_POLL_MS = 200;
const NO_SERVER =
  "The program that serves this page has stopped. Start it again, and open its new address.";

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
  }).catch((error: unknown) => Promise.reject(new Error(NO_SERVER, { cause: error })));
  if (response.status >= 400) throw new Error(await response.text());
  return response;
}

function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** The newest report about the cluster, and whether fetching the next one fails. */
export interface LiveReport {
  /** The newest report. Undefined until the first one arrives. */
  readonly report: PageReport | undefined;
  /** Why the page can't get a new report. Undefined if it can. */
  readonly fetchError: string | undefined;
}

/** A hook that returns the newest report, and keeps polling for as long as the page is open. */
export function useReport(): LiveReport {
  const [report, setReport] = useState<PageReport>();
  const [fetchError, setFetchError] = useState<string>();
  useEffect(() => void pollReports(setReport, setFetchError), []);
  return { report, fetchError };
}

async function pollReports(
  onReport: (report: PageReport) => void,
  onError: (message: string | undefined) => void,
): Promise<never> {
  let etag: string | undefined;
  for (;;) {
    try {
      const response = await request("report", "GET", etag);
      onError(undefined);
      if (!response.ok) continue;
      const report = (await response.json()) as PageReport;
      etag = response.headers.get("etag") ?? undefined;
      onReport(report);
      // Pause longer in a large cluster, which changes all the time, and whose reports take longer
      // to make.
      await pause(Math.min(50 + report.services.length, RETRY_MS));
    } catch (error) {
      etag = undefined;
      onError((error as Error).message);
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

/** The state of the playground, which is a demo cluster, and the means to change it. */
export interface RemotePlayground extends PlaygroundState {
  /**
   * Turns the power of a node on or off.
   *
   * @throws Error with a sentence for the user
   */
  readonly setPower: (node: string, isOn: boolean) => Promise<void>;
}

/** A hook that polls the state of the playground. Call it only if the server has a playground. */
export function usePlayground(): RemotePlayground {
  const [state, setState] = useState<PlaygroundState>({ unplugged: [], requests: [] });
  useEffect(() => void pollPlayground(setState), []);
  const setPower = async (node: string, isOn: boolean): Promise<void> => {
    const action = isOn ? "plug-in" : "unplug";
    const response = await request(`${action}?node=${encodeURIComponent(node)}`, "POST");
    setState((await response.json()) as PlaygroundState);
  };
  return { ...state, setPower };
}

async function pollPlayground(onState: (state: PlaygroundState) => void): Promise<never> {
  for (;;) {
    try {
      const response = await request("playground");
      onState((await response.json()) as PlaygroundState);
      await pause(PLAYGROUND_POLL_MS);
    } catch {
      await pause(RETRY_MS);
    }
  }
}
