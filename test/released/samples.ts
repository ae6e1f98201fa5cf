/**
 * Reads the samples: messages and statuses that a released version has written. During an upgrade,
 * two versions read each other's. So if a test with a sample fails, change the code, not the
 * sample.
 */

import { readFileSync } from "node:fs";
import { load } from "js-yaml";

/** Parses a YAML file of samples, such as "0.1.0/statuses.yaml". */
export function readSamples<T>(file: string): T {
  return load(readFileSync(new URL(file, import.meta.url), "utf8")) as T;
}
