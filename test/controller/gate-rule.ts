/** The rule that a pipeline relies on: what the exit code 0 of `simulate` promises. */

import { isDeepStrictEqual } from "node:util";
import { expect } from "vitest";
import { keyOf } from "../../lib/kube/objects.ts";
import type { Judgment, PredictedCluster } from "./predicted-cluster.ts";
import type { TestChange, TestManifest } from "./random-changes.ts";

/** The errors of `doctor` that follow from what routers and pods do, and not from the objects. */
const NOT_FROM_OBJECTS = /(BgpSessionDown|NoBgpSession|NoPods)$/;

/**
 * Makes the change. If the command has passed it, expects that clients still reach each Service at
 * its IPs, unless its own manifest asks for something else, and that `doctor` has no new error.
 */
export async function makeAndCheckRule(
  cluster: PredictedCluster,
  change: TestChange,
  { code, effects }: Judgment,
): Promise<void> {
  if (code !== 0) return cluster.make(change);
  const before = cluster.actual();
  const errors = await cluster.errorsOfDoctor();
  const stored = new Map(servicesIn(cluster.manifests()).map((each) => [keyOf(each), each]));
  await cluster.make(change);
  const after = cluster.actual();
  const own = new Map(servicesIn(change.manifests).map((each) => [keyOf(each), each]));
  // The repair of a mistake returns a Service to the IP that it has lost.
  const returning = effects
    .filter(({ reason }) => reason === "GetsAddressBack")
    .map(({ subject }) => keyOf({ metadata: subject }));
  for (const [key, { reached }] of before.services) {
    const manifest = own.get(key);
    const leaves =
      manifest !== undefined &&
      (change.verb === "delete" || manifest.spec?.["type"] !== "LoadBalancer");
    if (leaves || reached.length === 0) continue;
    const mayMove =
      returning.includes(key) ||
      (manifest !== undefined &&
        !isDeepStrictEqual(requestOf(manifest), requestOf(stored.get(key))));
    const now = after.services.get(key)?.reached;
    if (!mayMove) {
      expect(now, key).toEqual(expect.arrayContaining([...reached]));
    } else if (manifest?.spec?.["ipFamilyPolicy"] === stored.get(key)?.spec?.["ipFamilyPolicy"]) {
      expect(now, key).not.toEqual([]);
    }
  }
  const known = new Set(errors.map(identityOf));
  const isNew = (error: string): boolean =>
    !known.has(identityOf(error)) && !NOT_FROM_OBJECTS.test(error);
  expect((await cluster.errorsOfDoctor()).filter(isNew)).toEqual([]);
}

/** A Service's first BGP session can uncover that one of its IP families has none. */
function identityOf(error: string): string {
  return error.replace(/NoBgpAddressFamily$/, "NoBgpSession");
}

function servicesIn(manifests: readonly TestManifest[]): TestManifest[] {
  return manifests.filter(({ kind }) => kind === "Service");
}

function requestOf(manifest: TestManifest | undefined): unknown {
  return [manifest?.metadata.annotations, manifest?.spec?.["ipFamilyPolicy"]];
}
