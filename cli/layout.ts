/** How results look in a terminal: tables like those of kubectl, and JSON or YAML for programs. */
import { dump } from "js-yaml";
import type { Problem } from "../lib/diagnosis/problem.ts";
import type { Output } from "./cluster-flags.ts";
import type { CliContext } from "./context.ts";

const GAP = 3;

/** Columns as wide as their longest value. The last one isn't padded. */
export function tableOf(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [header, ...rows];
  const widths = header.map((_, column) =>
    Math.max(...lines.map((line) => line[column]?.length ?? 0)),
  );
  const format = (line: readonly string[]): string => {
    const cells = line.map((value, column) => value.padEnd((widths[column] ?? 0) + GAP));
    return `${cells.join("").trimEnd()}\n`;
  };
  return lines.map(format).join("");
}

/** Writes `data` for programs, or `text` for people. */
export function print(
  context: CliContext,
  output: Output,
  { data, text }: { readonly data: object; readonly text: () => string },
): void {
  const { stdout } = context.process;
  if (output === "table") {
    stdout.write(text());
  } else if (output === "json") {
    stdout.write(`${JSON.stringify(data, undefined, 2)}\n`);
  } else {
    stdout.write(dump(data, { lineWidth: -1, noRefs: true }));
  }
}

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
] as const;

/** For example "3 minutes". "" if a time is unknown. */
export function timeSince(then: string, now: string): string {
  const ms = Date.parse(now) - Date.parse(then);
  if (Number.isNaN(ms)) return "";
  const [unit, length] = UNITS.find(([, size]) => ms >= size) ?? ["second", 1000];
  const count = Math.max(0, Math.floor(ms / length));
  return `${count} ${unit}${count === 1 ? "" : "s"}`;
}

export function describeProblem({
  severity,
  subject: { kind, namespace, name },
  reason,
  message,
  nextStep,
  command,
}: Problem): string {
  const key = namespace === undefined ? name : `${namespace}/${name}`;
  const lines = [
    `${severity.toUpperCase()}  ${kind} ${key}: ${reason}`,
    `  ${message}`,
    ...(nextStep === "" ? [] : [`  ${nextStep}`]),
    ...(command === undefined ? [] : [`    ${command}`]),
  ];
  return `${lines.join("\n")}\n`;
}
