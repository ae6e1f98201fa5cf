/**
 * Rewrites the pages for the day on which Herald is published at github.com/OWNER/herald, and then
 * deletes itself. See docs/contributing/releasing.md.
 *
 * Usage: `node scripts/prepare-publication.ts OWNER`
 */

import { execFileSync } from "node:child_process";
import { globSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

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

/**
 * The replacements for the README, as pairs of the old and the new text. Unlike other pages, the
 * README has no HTML comments for them, because many people read its source.
 */
const README_CHANGES = [
  [
    "Clone this repository, and run this command in it:\n\n```sh\n",
    "```sh\ngit clone https://github.com/OWNER/herald.git\ncd herald\n",
  ],
  [/Helm, Docker, and \[a registry\]\(.*?\)/, "and Helm"],
  [
    /docker login .*\nmake deploy .*/,
    "helm install herald oci://ghcr.io/OWNER/herald --version 0.1.0 \\\n" +
      "  --namespace metallb-system --create-namespace --wait \\\n" +
      "  --set 'layer2Addresses={192.168.1.240-192.168.1.250}'",
  ],
  [
    "To install the plugin, run `make install-plugin` in your clone.",
    "To install the plugin on Linux, run:\n\n```sh\ncurl -fsSL https://github.com/OWNER/herald/" +
      "releases/latest/download/kubectl-herald_linux_amd64.tar.gz |\n" +
      "  sudo tar -xz --no-same-owner -C /usr/local/bin kubectl-herald\n```",
  ],
] as const;

const [owner = ""] = process.argv.slice(2);
if (!ACCOUNT.test(owner) || owner === "OWNER") {
  fail("Name the user or organization that owns the repository on GitHub, as the only argument.");
}
// The name of an image can't have capitals.
const registry = `ghcr.io/${owner.toLowerCase()}`;

const pages = changes(["*.md", "{charts,docs}/**/*.md"], publishedPage);
// Tests run the commands of the pages, and look for the registry in them.
const tests = changes(["test/**/*.ts"], (text) => text.replaceAll(REGISTRY, registry));

for (const [file, text] of [...pages, ...tests]) writeFileSync(join(ROOT, file), text);
execFileSync(join(ROOT, "node_modules/.bin/oxfmt"), [...tests.keys()], { cwd: ROOT });
rmSync(import.meta.filename);
rmSync(import.meta.filename.replace(/\.ts$/, ".test.ts"));

console.log(
  `Changed ${pages.size} pages and ${tests.size} tests for github.com/${owner}/herald. ` +
    "Review them with 'git diff', commit them, and continue with docs/contributing/releasing.md.",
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
  const source = file === "README.md" ? publishedReadme(text) : text;
  const replaced = source.replaceAll(PASSAGE, (_passage, published: string) => published.trim());
  if (MARKER.test(replaced)) {
    fail(`${file} has an incomplete pair of "until published" and "once published". Correct it.`);
  }

  // A deleted passage leaves the space around it.
  const tidy = replaced.replaceAll(/ +$/gm, "").replaceAll(/\n{3,}/g, "\n\n");
  const page = replaced === text ? text : tidy;
  return page.replaceAll(REGISTRY, registry).replaceAll(/\bOWNER\b/g, owner);
}

function publishedReadme(readme: string): string {
  return README_CHANGES.reduce((text, [today, published]) => {
    const changed = text.replace(today, published);
    if (changed === text) fail(`README.md no longer has "${today}". Correct README_CHANGES.`);
    return changed;
  }, readme);
}

function fail(message: string): never {
  console.error(`${message} Nothing was changed.`);
  process.exit(2);
}
