/**
 * Writes the generated parts of docs/reference/ from the sources: `node scripts/reference/main.ts`.
 * A page marks each part with `<!-- generated: NAME -->` and `<!-- end -->`. A unit test fails
 * when a page is out of date. It also writes the chart's value names and defaults.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { controllerFlags } from "../../controller/flags.ts";
import { REASONS } from "../../lib/reasons/reasons.ts";
import { speakerFlags } from "../../speaker/settings/flags.ts";
import { limitTable } from "./limits.ts";
import {
  controllerMetrics,
  flagTable,
  metricTable,
  sharedMetrics,
  speakerMetrics,
} from "./programs.ts";
import { conditionTable, effectTable, findingTable } from "./reasons.ts";
import { resourceTables } from "./resources.ts";
import { defaults, DEFAULTS_FILE, VALUE_NAMES_FILE, valueNames, valueTables } from "./values.ts";

const REFERENCE = join(import.meta.dirname, "../../docs/reference");

const PARTS: Readonly<Record<string, () => string>> = {
  resources: resourceTables,
  "helm values": valueTables,
  "controller flags": () => flagTable(controllerFlags),
  "speaker flags": () => flagTable(speakerFlags),
  limits: limitTable,
  "assigned reasons": () => conditionTable(REASONS.assigned),
  "announced reasons": () => conditionTable(REASONS.announced),
  findings: () => findingTable(REASONS.findings),
  "effects of a change": () => effectTable(REASONS.change),
  "effects of a switch": () => effectTable(REASONS.switch),
  "shared metrics": () => metricTable(sharedMetrics()),
  "controller metrics": () => metricTable(controllerMetrics()),
  "speaker metrics": () => metricTable(speakerMetrics()),
};

/**
 * The page with its generated parts up to date.
 *
 * @throws Error when it names a part that doesn't exist.
 */
export function upToDate(page: string): string {
  return page.replace(
    /(<!-- generated: (.*) -->\n)[\s\S]*?(<!-- end -->)/g,
    (_, begin: string, name: string, end: string) => {
      const part = PARTS[name];
      if (part === undefined) {
        throw new Error(
          `there is no generated part "${name}": use ${Object.keys(PARTS).join(", ")}`,
        );
      }
      return `${begin}\n${part()}\n\n${end}`;
    },
  );
}

/** The reference pages by file name. */
export function referencePages(): ReadonlyMap<string, string> {
  return new Map(
    readdirSync(REFERENCE).map((file) => [file, readFileSync(join(REFERENCE, file), "utf8")]),
  );
}

if (import.meta.main) {
  for (const [file, page] of referencePages()) writeFileSync(join(REFERENCE, file), upToDate(page));
  writeFileSync(VALUE_NAMES_FILE, valueNames());
  writeFileSync(DEFAULTS_FILE, defaults());
}
