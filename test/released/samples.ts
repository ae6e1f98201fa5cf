/**
 * During an upgrade, two versions read each other's messages and statuses. If a sample fails a
 * test, change the code.
 */

import { readFileSync } from "node:fs";
import { load } from "js-yaml";

/** @param file such as "0.1.0/statuses.yaml" */
export function readSamples<T>(file: string): T {
  return load(readFileSync(new URL(file, import.meta.url), "utf8")) as T;
}
