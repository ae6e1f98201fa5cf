/**
 * Rewrites the pages and the links in messages for the day on which Herald is published at
 * github.com/OWNER/herald, and then deletes itself. See docs/contributing/releasing.md.
 *
 * Usage: `node scripts/prepare-publication.ts OWNER`
 */

import { execFileSync } from "node:child_process";
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import packageJson from "../package.json" with { type: "json" };

const ROOT = join(import.meta.dirname, "..");

/**
 * Matches a passage that changes on publication: the text that readers see today, and then an HTML
 * comment with the text that replaces it.
 */
const PASSAGE = /<!-- until published -->(?:(?!<!--).)*<!-- once published\s((?:(?!<!--).)*?)-->/gs;
const MARKER = /<!--\s*(until|once)\b/;
/**
 * Matches the placeholders for the registry of Herald's chart and image. It doesn't match `make
 * deploy REGISTRY=...`, which names the reader's own registry.
 */
const REGISTRY = /(?<=oci:\/\/|repoURL: )(REGISTRY|ghcr\.io\/your-name)|ghcr\.io\/OWNER/g;
/** The name of a user or an organization on GitHub. */
const ACCOUNT = /^[a-z\d][a-z\d-]{0,38}$/i;

/** The old and the new text of a replacement. */
type Change = readonly [today: string | RegExp, published: string];

/**
 * The replacements for the README. Unlike other pages, it has no HTML comments for them, because
 * many people read its source.
 */
const README_CHANGES: readonly Change[] = [
  ["or later, in a clone:", "or later:"],
  [/^npm start /m, "git clone https://github.com/OWNER/herald.git && cd herald\n$&"],
  [
    /kubectl, Helm, Docker, and \[a registry\]\(.*?\)/,
    "Helm. If your cluster enforces the Pod Security Standards, " +
      "[label the namespace](docs/guides/install.md#configure-pod-security)",
  ],
  [
    /docker login .*\nmake deploy .*/,
    `helm install herald oci://ghcr.io/OWNER/herald --version ${packageJson.version} \\\n` +
      "  --namespace metallb-system --create-namespace --wait \\\n" +
      "  --set 'layer2Addresses={192.168.1.240-192.168.1.250}'",
  ],
];

const HOME = "https://github.com/OWNER/herald";
/** Tells the programs, the chart, and the image where the repository is. */
const SOURCE_CHANGES: Readonly<Record<string, Change>> = {
  "lib/documentation.ts": ['REPOSITORY: string = ""', `REPOSITORY: string = "${HOME}"`],
  "charts/herald/Chart.yaml": [/^keywords:/m, `home: ${HOME}\n$&`],
  // Users import this file into Grafana as it is.
  "charts/herald/dashboards/herald.json": [/(?<=\]\()docs\//g, `${HOME}/blob/main/docs/`],
  Dockerfile: [/^LABEL /m, `$&org.opencontainers.image.source=${HOME} \\\n      `],
};

const [owner = ""] = process.argv.slice(2);
if (!ACCOUNT.test(owner) || owner === "OWNER") {
  fail("Name the user or organization that owns the repository on GitHub, as the only argument.");
}
// The name of an image can't have capitals.
const registry = `ghcr.io/${owner.toLowerCase()}`;

const pages = changes(["*.md", "{charts,docs}/**/*.md"], publishedPage);
// Tests run the commands of the pages, and look for the registry in them.
const tests = changes(["test/**/*.ts"], (text) => text.replaceAll(REGISTRY, registry));
const sources = Object.entries(SOURCE_CHANGES).flatMap(([path, change]) => [
  ...changes([path], (text) => withChange(text, change, path).replaceAll("OWNER", owner)),
]);

for (const [file, text] of [...pages, ...tests, ...sources]) writeFileSync(join(ROOT, file), text);
execFileSync(join(ROOT, "node_modules/.bin/oxfmt"), [...tests.keys()], { cwd: ROOT });
rmSync(import.meta.filename);
rmSync(import.meta.filename.replace(/\.ts$/, ".test.ts"));

console.log(
  `Changed ${pages.size + tests.size + sources.length} files for github.com/${owner}/herald. ` +
    "Review them with 'git diff', and continue with 'Publish for the first time' " +
    "in docs/contributing/releasing.md.",
);

/** The new text of each file that changes, by its path in the repository. */
function changes(
  patterns: string[],
  rewrite: (text: string, file: string) => string,
): Map<string, string> {
  const changed = new Map<string, string>();
  for (const file of globSync(patterns, { cwd: ROOT })) {
    const before = readFileSync(join(ROOT, file), "utf8");
    const after = rewrite(before, file);
    if (after !== before) changed.set(file, after);
  }
  return changed;
}

function publishedPage(text: string, file: string): string {
  const ownChanges = file === "README.md" ? README_CHANGES : [];
  const source = ownChanges.reduce((page, change) => withChange(page, change, file), text);
  const replaced = source.replaceAll(PASSAGE, (_passage, published: string) => published.trim());
  if (MARKER.test(replaced)) {
    fail(`${file} has an incomplete pair of "until published" and "once published". Correct it.`);
  }

  // A deleted passage leaves the space around it.
  const tidy = replaced.replaceAll(/ +$/gm, "").replaceAll(/\n{3,}/g, "\n\n");
  const page = replaced === text ? text : tidy;
  return page.replaceAll(REGISTRY, registry).replaceAll(/\bOWNER\b/g, owner);
}

function withChange(text: string, [today, published]: Change, file: string): string {
  const changed = text.replace(today, published);
  if (changed === text) fail(`${file} no longer has "${today}". Correct this script.`);
  return changed;
}

function fail(message: string): never {
  console.error(`${message} Nothing was changed.`);
  process.exit(2);
}
