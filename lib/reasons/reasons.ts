/**
 * The table of all reasons that conditions, findings, and predictions have. A reason stays the same
 * between releases. Code can use only those that are listed here, and
 * `node scripts/reference/main.ts` writes them into the reference.
 */
import { ANNOUNCED_REASONS, ASSIGNED_REASONS } from "./of-conditions.ts";
import { CHANGE_REASONS, SWITCH_REASONS } from "./of-effects.ts";
import { EVENT_REASONS, FINDING_REASONS } from "./of-findings.ts";
import type { ReasonClass, Row } from "./row.ts";

/** The reasons by their use. One with several uses has a row for each. */
export const REASONS = {
  assigned: ASSIGNED_REASONS,
  announced: ANNOUNCED_REASONS,
  findings: FINDING_REASONS,
  events: EVENT_REASONS,
  change: CHANGE_REASONS,
  switch: SWITCH_REASONS,
} as const;

type Use = keyof typeof REASONS;

/** An identifier for programs, such as "NoReadyEndpoint". */
export type Reason = { [U in Use]: keyof (typeof REASONS)[U] }[Use];

/** Why clients can't reach a Service that has an IP. Only a prediction has NoBgpPeer. */
export type UnreachableReason =
  | Exclude<keyof typeof ANNOUNCED_REASONS, "Reachable" | "Announced">
  | "NoBgpPeer";

/** A row whose causes are in the table too. */
type CheckedRow = Row & { readonly causes?: readonly Reason[]; readonly meaning?: string };

const ROWS = Map.groupBy(
  Object.values(REASONS).flatMap((rows) => Object.entries<CheckedRow>(rows)),
  ([reason]) => reason,
);

/** Whether the reason has the class. One that this version doesn't know has none. */
export function isOfClass(reason: string | undefined, wanted: ReasonClass): boolean {
  return ROWS.get(reason ?? "")?.some(([, { classes }]) => classes?.includes(wanted)) === true;
}

/** The reasons of other objects' problems that can cause a Service's problem with this reason. */
export function causesOf(reason: Reason): readonly Reason[] {
  return ROWS.get(reason)?.flatMap(([, { causes = [] }]) => causes) ?? [];
}

/** A reason that a controller has stored. That of a newer version is passed on as it is. */
export function storedReason(text: string): Reason {
  return text as Reason;
}
