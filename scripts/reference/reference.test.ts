import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { load } from "js-yaml";
import { describe, expect, test } from "vitest";
import { ANNOTATIONS_READ } from "../../lib/config/annotations.ts";
import { REASONS } from "../../lib/reasons/reasons.ts";
import { referencePages, upToDate } from "./main.ts";
import { VALUE_NAMES_FILE, valueNames, valueRows, VALUES_FILE } from "./values.ts";

const pages = referencePages();

describe("docs/reference", () => {
  test.each([...pages])("%s is up to date", (_, text) => {
    expect(text, "run 'node scripts/reference/main.ts'").toBe(upToDate(text));
  });

  test("marks exactly the fields that MetalLB doesn't have", () => {
    const additions = [
      ...(pages.get("resources.md") ?? "").matchAll(/^\| `([^`]+)`(?: \\\*)? \*\*\+\*\*/gm),
    ].map((match) => match[1]);
    expect(additions).toEqual(["status.rememberedAddresses", "status.conditions"]);
  });

  test("refuses a part that doesn't exist", () => {
    expect(() => upToDate("<!-- generated: nonsense -->\n<!-- end -->")).toThrow(
      'no generated part "nonsense"',
    );
  });
});

describe("the pages that are written by hand", () => {
  const root = join(import.meta.dirname, "../..");
  const sources = globSync("{cli/diagnosis,controller,speaker,lib}/**/*.ts", {
    cwd: root,
    exclude: (name) => name.endsWith(".test.ts"),
  })
    .map((file) => readFileSync(join(root, file), "utf8"))
    .join("\n");
  const codes = (page: string): string[] =>
    [
      ...(pages.get(page) ?? "").matchAll(/^\|(?: \w+ \|| `[\w/.]+` \| \w+ \|)? `([^`]+)` \|/gm),
    ].map(([, code = ""]) => code);

  test("list every event that Herald records", () => {
    const reasons = [...sources.matchAll(/\btype: "(?:Normal|Warning)",\s+reason: "([^"]+)"/g)].map(
      ([, reason = ""]) => reason,
    );
    expect(reasons.length).toBeGreaterThan(5);
    expect(codes("conditions-and-events.md")).toEqual(expect.arrayContaining(reasons));
  });

  test("list every finding that is an event too", () => {
    const reasons = Object.keys(REASONS.events);
    expect(codes("conditions-and-events.md")).toEqual(expect.arrayContaining(reasons));
  });

  test.each(["conditions-and-events.md", "log-events.md"])(
    "%s names nothing that the sources don't have",
    (page) => {
      const named = codes(page).filter((code) => !["ts", "level", "event", "msg"].includes(code));
      expect(named.length).toBeGreaterThan(5);
      expect(named.filter((code) => !sources.includes(`"${code}"`))).toEqual([]);
    },
  );

  test("list every annotation that Herald reads", () => {
    const current = ANNOTATIONS_READ.filter((name) => name.startsWith("metallb.io/"));
    expect(codes("annotations.md")).toEqual(expect.arrayContaining(current));
  });
});

test("Herald has the metrics that MetalLB's dashboards and alerts use", () => {
  const names = [
    ...["addresses_total", "addresses_in_use_total", "services_allocated_total"].map(
      (name) => `allocator_${name}`,
    ),
    ...["updates_total", "update_errors_total", "config_loaded_bool", "config_stale_bool"].map(
      (name) => `k8s_client_${name}`,
    ),
    ...["requests_received", "responses_sent", "gratuitous_sent"].map((name) => `layer2_${name}`),
    ...[
      "session_up",
      "updates_total",
      "announced_prefixes_total",
      "opens_sent",
      "opens_received",
      "notifications_sent",
      "updates_total_received",
    ].map((name) => `bgp_${name}`),
    ...[
      "keepalives_sent",
      "keepalives_received",
      "route_refresh_sent",
      "total_sent",
      "total_received",
    ].map((name) => `bgp_${name}`),
    ...[
      "session_up",
      "control_packet_input",
      "control_packet_output",
      "session_up_events",
      "session_down_events",
    ].map((name) => `bfd_${name}`),
    "speaker_announced",
  ].map((name) => `metallb_${name}`);
  expect(
    names.filter((name) => !(pages.get("metrics.md") ?? "").includes(`| \`${name}\` |`)),
  ).toEqual([]);
});

describe("the Helm values", () => {
  /** Paths of all values without further values inside. */
  function leaves(value: unknown, path: readonly string[] = []): string[] {
    const isSection =
      typeof value === "object" &&
      value !== null &&
      !Array.isArray(value) &&
      Object.keys(value).length > 0;
    return isSection
      ? Object.entries(value).flatMap(([key, inner]) => leaves(inner, [...path, key]))
      : [path.join(".")];
  }

  test("are listed once each, with a description", () => {
    const yaml = readFileSync(VALUES_FILE, "utf8");
    const rows = valueRows(yaml);
    expect(rows.map(({ path }) => path)).toEqual(leaves(load(yaml)));
    expect(rows.filter(({ text }) => text === "")).toEqual([]);
  });

  test("are in values.schema.json, or the chart would warn that they have no effect", () => {
    const known = JSON.parse(valueNames()) as Record<string, readonly string[]>;
    const isMissing = (name: string, depth: number, path: readonly string[]): boolean => {
      const section = [...path.slice(0, depth), ""].join(".");
      // A section without names, such as labels, takes any name.
      return known[section]?.includes(name) === false;
    };
    const paths = leaves(load(readFileSync(VALUES_FILE, "utf8")));
    expect(paths.filter((path) => path.split(".").some(isMissing))).toEqual([]);
  });

  test("are known to the chart's warnings", () => {
    const names = readFileSync(VALUE_NAMES_FILE, "utf8");
    expect(names, "run 'node scripts/reference/main.ts'").toBe(valueNames());
  });

  test("have the comment above them as their description", () => {
    const text =
      "# Of the file.\n\n# About a.\na: 1\n# About b.\nb:\n" +
      "  # And c.\n  c: {}\n  d:\n    - e: 1\n      f: 2\n";
    expect(valueRows(text)).toEqual([
      { path: "a", default: "1", text: "About a." },
      { path: "b.c", default: "{}", text: "About b. And c." },
      { path: "b.d", default: "...", text: "" },
    ]);
  });
});
