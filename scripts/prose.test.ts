import { describe, expect, it } from "vitest";
import { proseFindings } from "./prose.ts";

const page = (text: string): string[] => proseFindings("docs/page.md", text);

describe("the prose check refuses", () => {
  it.each([
    ["Who answers is asked first.", 'a statement begins with "Who"'],
    ["- **Whoever** edits it is corrected.", '"Whoever"'],
    ["Herald reads it. What has no name is ignored.", 'a statement begins with "What"'],
    ["Of two speakers the older one stays.", 'a statement begins with "Of two"'],
    ["The entry is no address.", '"is no address": write isn\'t a'],
    ["The Service waits for ever.", '"for ever": write indefinitely'],
    ["Herald runs beside MetalLB.", '"beside": write alongside'],
    ["The speaker goes on without it.", '"goes on": write continues'],
    ["The peer is told.", '"told": write notified'],
    ["Nobody answers.", '"Nobody"'],
    ["The list has to be sorted.", '"has to be": write must be'],
    [`${"one more word ".repeat(11)}end.`, "a sentence of 34 words"],
  ])("%s", (text, finding) => {
    expect(page(text)).toEqual([expect.stringContaining(finding)]);
  });

  it("the same in comments, messages, descriptions and notes", () => {
    expect(
      proseFindings(
        "a.ts",
        '/**\n * Waits\n * for ever.\n */\nconst quote = /"/;\n// Tries\n// anew.\n',
      ),
    ).toEqual([expect.stringContaining("a.ts:3: "), expect.stringContaining("a.ts:7: ")]);
    expect(proseFindings("a.ts", 'log("the peer was told");')).toHaveLength(1);
    expect(
      proseFindings(
        "a.yaml",
        "spec:\n  # Waits for ever.\n  description: Names a pool.\n    Is seldom\n    set.\n  type: string\n",
      ),
    ).toEqual([expect.stringContaining("a.yaml:2:"), expect.stringContaining("a.yaml:4:")]);
    expect(
      proseFindings(
        "charts/herald/templates/NOTES.txt",
        "Herald {{ .Chart.AppVersion }} waits for ever.\n",
      ),
    ).toHaveLength(1);
    expect(
      proseFindings("charts/a.tpl", '{{/* Waits for ever. */}}{{ fail "nobody has it" }}'),
    ).toHaveLength(2);
  });

  it("long sentences in comments and messages, but not in lists of commands", () => {
    const long = `${"one more word ".repeat(11)}end.`;
    expect(proseFindings("a.go", `// ${long}\npackage main\n`)).toHaveLength(1);
    expect(proseFindings("a.tsx", `const text = "Done.\\n${long}";`)).toHaveLength(1);
    expect(
      proseFindings(
        "a.sh",
        `# Commands:\n${"#   start   starts the lab with all of its nodes\n".repeat(9)}`,
      ),
    ).toEqual([]);
  });

  it("and names the line", () => {
    expect(page("# Title\n\nA paragraph\nthat waits\nfor ever.\n")).toEqual([
      expect.stringContaining("docs/page.md:5: "),
    ]);
  });
});

describe("the prose check accepts", () => {
  it.each([
    "There is no IPAddressPool yet.",
    "MetalLB is no longer running.",
    "The pod goes on the other node.",
    "What do you see?",
    "## What you need",
    "- [What the speaker does](speaker.md)",
    "| Symptom | What to do |\n|---|---|",
    "What happens when a node fails? Another node takes over.",
    'Run `echo beside` and read "nobody is told".',
    "```\nnobody is told\n```",
    "Run this:\n\n    echo nobody is told\n",
    "You don't have to be root.",
  ])("%s", (text) => {
    expect(page(text)).toEqual([]);
  });

  it("a comment that begins like a title", () => {
    expect(proseFindings("a.ts", "/** What the command prints. */\n")).toEqual([]);
  });
});
