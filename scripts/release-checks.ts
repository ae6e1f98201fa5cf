/** Checks whether a release can be made. */

export interface ReleaseState {
  readonly version: string;
  /** Text of CHANGELOG.md. */
  readonly changelog: string;
  /** Lines of `git status --porcelain`. */
  readonly changedFiles: readonly string[];
}

/** One sentence per reason against the release. Empty if it can be made. */
export function releaseRefusals({ version, changelog, changedFiles }: ReleaseState): string[] {
  const refusals: string[] = [];
  if (changedFiles.length > 0) {
    refusals.push(
      `${changedFiles.length} files have uncommitted changes. Commit or remove them. ` +
        `The first is "${changedFiles[0]}"`,
    );
  }
  const headings = changelog.split("\n").filter((line) => line.startsWith("## "));
  const hasEntry = headings.some(
    (line) => line === `## ${version}` || line.startsWith(`## ${version} `),
  );
  if (!hasEntry) {
    refusals.push(`CHANGELOG.md has no heading "## ${version}". Rename "## Unreleased" to it`);
  }
  return refusals;
}
