/** The value of the flag --metallb-version. */

import { CliError } from "../context.ts";
import { parseVersion } from "../diagnosis/switch/metallb-release.ts";

/**
 * Returns the three numbers of a version such as "v0.15.2".
 *
 * @throws CliError if it's no version
 */
export function parseMetalLbVersion(text: string): string {
  const version = parseVersion(text);
  if (version !== undefined) return version;
  throw new CliError(`--metallb-version needs three numbers, such as 0.15.2, not "${text}".`);
}
