import packageJson from "../package.json" with { type: "json" };

/** The URL of Herald's repository. Empty as long as it isn't published. */
const REPOSITORY: string = "";

/**
 * Where a user finds a page of this version's documentation, for messages.
 *
 * @param page the path below docs/, such as "guides/install.md#requirements"
 */
export function pageUrl(page: string): string {
  const root = REPOSITORY === "" ? "" : `${REPOSITORY}/blob/v${packageJson.version}/`;
  return `${root}docs/${page}`;
}
