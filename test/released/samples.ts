/**
 * Reads the samples: messages and objects that a released version has written. During an upgrade,
 * two versions read each other's. So if a test with a sample fails, change the code, not the
 * sample.
 *
 * Each release has a directory with what it adds. 0.1.0 has two, because its later builds also
 * store claims on former IPs. The fields that are new since the last release are in `next/`.
 */

import { globSync, readFileSync } from "node:fs";
import { load } from "js-yaml";

/** Parses a YAML file of samples, such as "0.1.0/statuses.yaml". */
export function readSamples<T>(file: string): T {
  return load(readFileSync(new URL(file, import.meta.url), "utf8")) as T;
}

/** Parses the files with this name, such as "statuses.yaml", of all versions. */
export function readSamplesOfAllVersions<T>(name: string): T[] {
  return globSync(`*/${name}`, { cwd: import.meta.dirname }).map((file) => readSamples<T>(file));
}

/**
 * The sample with this key and field, from the file with this name of whichever version added it.
 * A test that uses it stays as it is when a release renames `next/`.
 */
export function findSample<T>(name: string, key: string, field: string): T {
  const samples = readSamplesOfAllVersions<Record<string, object | undefined>>(name);
  const found = samples.map((each) => each[key]).find((it) => it && field in it);
  if (found === undefined) throw new Error(`No ${name} has the sample ${key} with ${field}`);
  return found as T;
}
