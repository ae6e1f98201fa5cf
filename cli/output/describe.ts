/** How findings, states, and times read in the output of several commands. */

import type { Problem } from "../../lib/diagnosis/problem.ts";
import { countOf, listOf } from "../../lib/wording.ts";
import type { Effect } from "../diagnosis/change/effect.ts";
import type { ServiceReport } from "../diagnosis/reports/service-report.ts";
import type { Finding } from "../diagnosis/summary/findings.ts";
import { headlineOf, STATE_NAMES, TEST_SCOPE } from "../diagnosis/summary/headline.ts";
import { type Block, command, paragraph, type Text, type Tone, toned } from "./blocks.ts";

/** The color in which each state of a Service is shown. */
export const STATE_TONES: Readonly<Record<ServiceReport["state"], Tone>> = {
  reachable: "good",
  untested: "faint",
  starting: "faint",
  uncertain: "warning",
  degraded: "error",
  unreachable: "error",
  pending: "error",
};

/**
 * The maximum number of objects that the text names in one list, such as the Services that a
 * finding affects. JSON and YAML have all of them.
 */
const MAX_AFFECTED = 10;
const INDENT = "  ";

/** Returns the name of a Service's state, in its color. */
export function describeState({ state }: Pick<ServiceReport, "state">): Text {
  return toned(STATE_TONES[state], STATE_NAMES[state]);
}

/** Counts the findings, for example "2 errors found.", in the color of the worst one. */
export function describeHeadline(findings: readonly Finding[]): Text {
  return toned(findings[0]?.severity ?? "good", headlineOf(findings));
}

/** Names the Services that aren't tested, with a paragraph for each reason. */
export function describeUntested(services: readonly ServiceReport[]): Block[] {
  const untested = services.filter(({ health }) => health === "notTested");
  return [...Map.groupBy(untested, ({ whyNotTested }) => whyNotTested)].map(([why, same]) => {
    const names = listOf(
      same.map(({ service }) => service),
      MAX_AFFECTED,
    );
    return paragraph([toned("faint", "NOT TESTED"), `  ${names}, because ${why}.`]);
  });
}

/**
 * Returns a note on the limits of the connection test, or nothing if no Service is reachable.
 * Unless the test has just run (`isFresh`), the note adds that its result can be old.
 */
export function describeScope(services: readonly ServiceReport[], isFresh = false): Block[] {
  if (!services.some(({ health }) => health === "works")) return [];
  const age = " A result can be minutes old. To test now, run 'kubectl herald test'.";
  return [paragraph(isFresh ? TEST_SCOPE : TEST_SCOPE + age)];
}

/**
 * Shows a finding: its severity and subject, its message, its effects, the next step, and a
 * command.
 */
export function describeFinding(finding: Finding): Block[] {
  return describeWith(finding, describeAffected(finding));
}

/** Shows an effect of a change in the same form as a finding. */
export function describeEffect(effect: Effect): Block[] {
  return describeWith(effect, []);
}

const TONES = { error: "error", unknown: "warning", warning: "warning", note: "faint" } as const;

function describeWith(finding: Effect, details: readonly string[]): Block[] {
  const { severity, subject, reason, message, nextStep } = finding;
  const tone = TONES[severity];
  const title = toned("strong", `${subject.kind} ${nameOf(subject)}: ${reason}`);
  return [
    paragraph([toned(tone, severity.toUpperCase()), "  ", title]),
    paragraph(message, INDENT),
    ...details.map((text) => paragraph(text, INDENT)),
    ...(nextStep === "" ? [] : [paragraph(nextStep, INDENT)]),
    ...(finding.command === undefined ? [] : [command(finding.command, INDENT + INDENT)]),
  ];
}

function describeAffected({ reason: cause, related }: Finding): string[] {
  return [...Map.groupBy(related, ({ reason }) => reason)].map(([reason, problems]) => {
    const names = listOf(
      problems.map(({ subject }) => nameOf(subject)),
      MAX_AFFECTED,
    );
    return reason === cause ? `Also affects ${names}.` : `Also explains ${reason} of ${names}.`;
  });
}

function nameOf({ namespace, name }: Problem["subject"]): string {
  return namespace === undefined ? name : `${namespace}/${name}`;
}

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
] as const;

/**
 * Returns the time between two RFC 3339 timestamps in its largest unit, for example "3 minutes".
 * Returns "" if one of them is missing or invalid.
 */
export function timeSince(then: string, now: string): string {
  const ms = Date.parse(now) - Date.parse(then);
  if (Number.isNaN(ms)) return "";
  const [unit, length] = UNITS.find(([, size]) => ms >= size) ?? ["second", 1000];
  return countOf(Math.max(0, Math.floor(ms / length)), unit);
}
