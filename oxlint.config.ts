/** Lint rules, among them the import rules of docs/contributing/architecture.md. */
import { globSync } from "node:fs";
import { posix } from "node:path";
import { defineConfig, type OxlintOverride } from "oxlint";

/**
 * The layers of each program and of lib/, from the top to the bottom. A file may import its own
 * entry, and the entries of lower rows. It belongs to the longest entry that its path begins with.
 */
const LAYERS: Record<string, string[][]> = {
  speaker: [
    [""],
    ["main-thread/scenarios/"],
    ["main-thread/", "packet-thread/"],
    ["main-thread/peering/", "main-thread/nftables/", "main-thread/connection-test/"],
    ["main-thread/table/", "main-thread/status/"],
    ["main-thread/status/writers/"],
    ["both-threads/"],
    ["settings/", "linux/"],
    ["election/", "bgp/", "bfd/"],
    ["election/vip/"],
    ["election/claims/", "election/membership/"],
    ["election/election-protocol.ts"],
    ["election/messages/", "election/timing.ts"],
    ["layer2/"],
    ["wire/"],
    ["state-machine/"],
  ],
  controller: [
    ["", "helm-test/", "scenarios/"],
    ["assignment/", "down-nodes/", "installation/", "leader-election/", "webhook/"],
    ["status/"],
    ["flags.ts"],
  ],
  cli: [
    ["", "page/browser/page.tsx"],
    ["commands/", "page/browser/details/"],
    ["page/", "bundle/", "page/browser/map/"],
    ["cluster/", "page/browser/"],
    ["output/", "page/model/"],
    ["input/"],
    ["context.ts"],
    ["diagnosis/summary/"],
    ["diagnosis/switch/", "diagnosis/proposal/"],
    ["diagnosis/change/"],
    ["diagnosis/checks/"],
    ["diagnosis/reports/"],
    ["diagnosis/serving/"],
    ["diagnosis/view/"],
  ],
  lib: [
    ["diagnosis/metallb-speakers.ts"],
    ["diagnosis/reachability/"],
    ["diagnosis/cluster/"],
    ["diagnosis/"],
    ["assignment/"],
    ["allocator/", "status/", "server/"],
    ["placement/", "kube/", "kube/transport/", "kube/fake/"],
    ["config/bgp/", "kube/client.ts", "kube/metallb-pods.ts"],
    ["config/"],
    ["net/", "reasons/", "runtime/", "kube/herald-pod.ts", "kube/objects.ts"],
    [""],
  ],
};

/** Imports that a group of files must not use, and the message that says why. */
interface Ban {
  readonly group: string[];
  readonly message: string;
}

function ban(directories: string[], message: string): Ban {
  return { group: directories.map((directory) => `**/${directory}/**`), message };
}

const DEVELOPMENT = ban(
  ["lab", "test", "bench", "scripts"],
  "The product doesn't import its tools.",
);
const PROGRAMS = ["controller", "speaker", "cli"];
const DIAGNOSIS = ban(["diagnosis"], "Code that changes pods reads lib/status/, not advice.");
const IO: Ban = {
  group: [
    "node:*",
    "!node:assert",
    "!node:crypto",
    "!node:util",
    "!node:zlib",
    "koffi",
    "**/{runtime,server,kube,linux}/**",
    "!**/kube/objects.ts",
    "!**/kube/herald-pod.ts",
    "!**/kube/metallb-pods.ts",
  ],
  message: "This directory is pure. Pass time, randomness, and data in as arguments.",
};
const SYSTEM: Ban = {
  group: ["node:{child_process,dgram,fs,fs/*,net,os,timers,timers/*}", "koffi"],
  message: "Use lib/runtime/ or speaker/linux/, so that tests can replace the system.",
};

const PURE = [
  "cli/diagnosis/",
  "lib/allocator/",
  "lib/assignment/",
  "lib/config/",
  "lib/diagnosis/",
  "lib/net/",
  "lib/placement/",
  "lib/reasons/",
  "lib/status/",
  "speaker/bfd/",
  "speaker/bgp/",
  "speaker/election/",
  "speaker/layer2/",
  "speaker/state-machine/",
  "speaker/wire/",
];

/** An entry of LAYERS. Row 0 is the top. */
interface Layer {
  readonly path: string;
  readonly row: number;
}

function layerOf(file: string, layers: readonly Layer[]): Layer {
  const matching = layers.filter(({ path }) => file.startsWith(path));
  return matching.reduce((a, b) => (b.path.length > a.path.length ? b : a));
}

/** The path by which a file in the directory imports another file. */
function importPath(directory: string, file: string): string {
  const path = posix.relative(directory, file);
  return path.startsWith("../") ? path : `./${path}`;
}

/** The bans that don't follow from the layers. */
function bansOf(top: string, file: string): Ban[] {
  const otherPrograms = PROGRAMS.filter((program) => program !== top);
  const bans = [DEVELOPMENT, ban(otherPrograms, "Move code that programs share to lib/.")];
  if (file.startsWith("controller/down-nodes/")) bans.push(DIAGNOSIS);
  if (PURE.some((path) => file.startsWith(path))) return [...bans, IO];
  return top === "speaker" && !file.startsWith("speaker/linux/") ? [...bans, SYSTEM] : bans;
}

/** The linter compares only the text of an import, so each directory needs its own rule. */
function importRules(top: string, rows: string[][]): OxlintOverride[] {
  const layers = rows.flatMap((paths, row) =>
    paths.map((path) => ({ path: `${top}/${path}`, row })),
  );
  const sources = globSync(`${top}/**/*.{ts,tsx}`, { cwd: import.meta.dirname })
    .filter((file) => !file.endsWith(".test.ts"))
    .map((file) => ({ file, directory: posix.dirname(file), layer: layerOf(file, layers) }));
  const groups = Map.groupBy(sources, ({ directory, layer }) => `${directory} ${layer.path}`);
  return [...groups.values()].flatMap((group): OxlintOverride[] => {
    if (group[0] === undefined) return [];
    const { file, directory, layer } = group[0];
    const paths = sources
      .filter((other) => other.layer !== layer && other.layer.row <= layer.row)
      .map((other) => ({
        name: importPath(directory, other.file),
        message: `${other.layer.path} isn't below ${layer.path}. See LAYERS in oxlint.config.ts.`,
      }));
    const rule = { paths, patterns: bansOf(top, file) };
    const files = group.map((source) => source.file);
    return [{ files, rules: { "no-restricted-imports": ["error", rule] } }];
  });
}

const NO_IT = { name: "vitest", importNames: ["it"], message: "Use test." };
const NO_ASSERT = { group: ["node:assert", "node:assert/*"], message: "Unit tests use expect." };

const unitTests: OxlintOverride = {
  files: ["**/*.test.ts"],
  excludeFiles: ["test/**"],
  rules: { "no-restricted-imports": ["error", { paths: [NO_IT], patterns: [NO_ASSERT] }] },
};

const PASS_IT_IN = "Pass it in from lib/runtime/ or a main.ts, so that tests can replace it.";

const noAmbientState: OxlintOverride = {
  files: ["{controller,speaker,cli,lib}/**"],
  excludeFiles: [
    "**/*.test.ts",
    "**/main.ts",
    "lib/runtime/**",
    "speaker/linux/**",
    "speaker/main-thread/thread-handle.ts",
    "cli/page/browser/**",
    "cli/input/prompt.ts",
  ],
  env: { node: true },
  rules: {
    "no-restricted-globals": [
      "error",
      ...["process", "performance", "setTimeout", "setInterval", "setImmediate"].map((name) => ({
        name,
        message: PASS_IT_IN,
      })),
    ],
    "no-restricted-properties": [
      "error",
      { object: "Date", property: "now", message: PASS_IT_IN },
      { object: "Math", property: "random", message: PASS_IT_IN },
    ],
  },
};

export default defineConfig({
  plugins: ["typescript", "unicorn", "oxc", "import"],
  categories: { correctness: "error", suspicious: "error" },
  rules: {
    curly: ["error", "multi-line", "consistent"],
    eqeqeq: "error",
    "import/no-cycle": ["error", { ignoreTypes: false }],
    "import/no-default-export": "error",
    "import/no-duplicates": "error",
    "max-lines": ["error", { max: 550, skipComments: true }],
    "max-lines-per-function": ["error", { max: 70, skipComments: true, skipBlankLines: true }],
    "no-nested-ternary": "error",
    "no-restricted-imports": ["error", { paths: [NO_IT] }],
    "no-sequences": ["error", { allowInParentheses: false }],
    // It sees only built-in error classes in catch clauses. Our own classes need a cause too.
    "preserve-caught-error": "error",
    "typescript/consistent-type-imports": "error",
    "typescript/explicit-function-return-type": [
      "error",
      { allowExpressions: true, allowTypedFunctionExpressions: true },
    ],
    "typescript/no-explicit-any": "error",
    "typescript/no-non-null-assertion": "error",
    "unicorn/filename-case": ["error", { case: "kebabCase" }],

    "import/no-named-as-default": "off",
    "import/no-named-as-default-member": "off",
    "import/no-unassigned-import": "off",
    "no-await-in-loop": "off",
    "no-shadow": "off",
    "no-underscore-dangle": "off",
    "no-unexpected-multiline": "off",
    "unicorn/consistent-function-scoping": "off",
    "unicorn/no-array-sort": "off",
    "unicorn/require-post-message-target-origin": "off",
  },
  overrides: [
    ...Object.entries(LAYERS).flatMap(([top, rows]) => importRules(top, rows)),
    unitTests,
    noAmbientState,
    {
      files: ["**/*.test.ts", "test/lab/bgp/session-kinds.ts"],
      rules: { "max-lines-per-function": "off" },
    },
    {
      // Tools read the default export of these files.
      files: ["*.config.ts", "test/*-reporter.ts"],
      rules: { "import/no-default-export": "off" },
    },
  ],
});
