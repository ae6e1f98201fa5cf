/** When nodes started to answer for Services on the local network, and why. */
import type { ServiceReport } from "./service-report.ts";

export interface TimelineEntry {
  /** RFC 3339. */
  readonly at: string;
  /** "namespace/name". */
  readonly service: string;
  /** What happened, and why. */
  readonly message: string;
}

/** The event of a speaker. The cause follows if another node answered before. */
const ANNOUNCING = /^announcing from node "([^"]*)" with protocol "layer2"(?:\. (.*))?$/s;

/** From the speakers' events, the newest first. Kubernetes deletes events after an hour. */
export function timelineOf(services: readonly ServiceReport[]): TimelineEntry[] {
  const entries = services.flatMap(({ service, history }) => {
    const told = history.flatMap(({ at, message }) => {
      const [, node, cause = ""] = ANNOUNCING.exec(message) ?? [];
      return node === undefined ? [] : [{ at, node, cause }];
    });
    return told.map(({ at, node, cause }, index) => {
      const before = told[index - 1]?.node;
      const move =
        before === undefined || before === node
          ? `${node} answers.`
          : `Moved from ${before} to ${node}.`;
      return { at, service, message: `${move} ${cause}`.trim() };
    });
  });
  return entries.sort((a, b) => Date.parse(b.at) - Date.parse(a.at));
}
