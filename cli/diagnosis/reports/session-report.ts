import type { SessionStatus } from "../../../lib/status/parse-statuses.ts";

type OptionalText = "vrf" | "since" | "reason" | "lastError";

/** A BGP session in the plugin's JSON output, where a text that is absent is empty. */
export type SessionReport = SessionStatus & Readonly<Record<OptionalText, string>>;

/** Converts a session's status for the JSON output, by replacing absent texts with "". */
export function sessionReport(session: SessionStatus): SessionReport {
  const { vrf = "", since = "", reason = "", lastError = "" } = session;
  return { ...session, vrf, since, reason, lastError };
}
