/** Polls `kubectl herald ui` for the report. */
import type { ClusterReport } from "../../../lib/diagnosis/reports/cluster-report.ts";

/** `cluster`: the name of the kubeconfig's context. */
export type LiveReport = ClusterReport & {
  readonly isConnected: boolean;
  readonly cluster: string;
};

/** Time between two requests (milliseconds). */
const INTERVAL_MS = 100;
/** Longest wait for an answer (milliseconds). */
const TIMEOUT_MS = 30_000;

/**
 * Polls for the report until the page is closed. The key is in the fragment of the URL, which
 * browsers never send.
 */
export async function follow(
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
