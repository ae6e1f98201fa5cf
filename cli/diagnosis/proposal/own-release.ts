/** What a change of Herald's own Helm release, or of its CRDs, means for the cluster. */

import { LAST_APPLIED_SPEC, LAYER2_ADDRESSES_NAME } from "../../../lib/config/annotations.ts";
import { SNAPSHOT_SOURCES, type Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import type { CustomResource } from "../../../lib/kube/objects.ts";
import { heraldPodsOf } from "../../../lib/status/herald-pods.ts";
import { fieldsOf } from "../../../lib/status/parse-statuses.ts";
import { listOf } from "../../../lib/wording.ts";
import type { Effect } from "../change/effect.ts";
import type { Manifest } from "../change/manifest.ts";
import type { OtherObject, Release } from "./files.ts";
import { isPlaceholder, placeholdersIn, unknownValueEffect } from "./placeholders.ts";
import type { UnknownObject } from "./unknown-objects.ts";

/** The label with the name of the Helm release that an object belongs to. */
export const INSTANCE_LABEL = "app.kubernetes.io/instance";

/** The names of Herald's chart. The second upgrades a release of MetalLB. */
const CHARTS = ["herald", "metallb"];
const VALUES = ["layer2Addresses", "loadBalancerClass"];

/** What the values of Herald's release change. */
export interface ReleaseChange {
  /** The objects that the controller writes for the value `layer2Addresses`. */
  readonly applied: readonly Manifest[];
  /** The value `loadBalancerClass`, which is empty for none. Undefined if the files don't say. */
  readonly loadBalancerClass: string | undefined;
  readonly unknown: readonly UnknownObject[];
}

/** An object that declares Herald's release, and the values that count. */
interface OwnRelease {
  readonly object: OtherObject;
  readonly values: Readonly<Record<string, unknown>>;
}

/** Reads the values `layer2Addresses` and `loadBalancerClass` of Herald's release in the files. */
export function releaseChangeOf(others: readonly OtherObject[], snapshot: Snapshot): ReleaseChange {
  const own = ownReleasesIn(others, snapshot);
  const unknownOf = (effect: Effect): UnknownObject => {
    const stored = storedIn(snapshot.pools) === undefined ? [] : [LAYER2_ADDRESSES_NAME];
    return { list: "pools", stored, effect };
  };
  const rivalry = rivalryEffect(own);
  if (rivalry !== undefined) {
    return { applied: [], loadBalancerClass: undefined, unknown: [unknownOf(rivalry)] };
  }
  const unknown = own.flatMap(({ object, values }) => {
    const found = placeholdersIn(values);
    return found.length === 0 ? [] : unknownOf(unknownValueEffect(subjectOf(object), found));
  });
  const [addresses, loadBalancerClass] = VALUES.map((name) =>
    own
      .map(({ values }) => values[name])
      .find((value) => value !== undefined && placeholdersIn(value).length === 0),
  );
  return {
    // Without the value, the controller leaves the objects as they are.
    applied: [addresses ?? []].flat().length === 0 ? [] : objectsFor(addresses, snapshot),
    loadBalancerClass: typeof loadBalancerClass === "string" ? loadBalancerClass : undefined,
    unknown,
  };
}

/** Whether the object declares Herald's release, or is one of its workloads. */
export function installsHerald({ releases }: OtherObject, snapshot: Snapshot): boolean {
  return releases.some((each) => isOwn(each, snapshot));
}

/** The error if the object is deleted. Undefined unless it's Herald's release or CRD. */
export function removalEffect(object: OtherObject, snapshot: Snapshot): Effect | undefined {
  const isCrd =
    object.kind === "CustomResourceDefinition" &&
    Object.values(SNAPSHOT_SOURCES).some(
      ({ type }) => `${type.plural}.metallb.io` === object.metadata.name,
    );
  if (!isCrd && !installsHerald(object, snapshot)) return undefined;
  return {
    severity: "error",
    subject: subjectOf(object),
    reason: "RemovesHerald",
    message: isCrd
      ? "Would delete all of Herald's resources of this kind, and Herald couldn't use it anymore."
      : "Would stop Herald, which assigns and announces the IPs of your Services.",
    nextStep: "Unless you are uninstalling Herald, keep this object.",
  };
}

/** The files can also install Herald in other clusters, so a release with the pods' name wins. */
function ownReleasesIn(others: readonly OtherObject[], snapshot: Snapshot): OwnRelease[] {
  const all = others.flatMap((object) =>
    object.releases.filter((each) => isOwn(each, snapshot)).map((release) => ({ object, release })),
  );
  const instances = instancesOf(snapshot);
  const isOfPods = ({ name }: Release): boolean => instances.some((each) => each === name);
  const hasNamed = all.some(({ release }) => isOfPods(release));
  return all
    .filter(({ release }) => !hasNamed || release.name === undefined || isOfPods(release))
    .map(({ object, release }) => ({ object, values: valuesOf(release) }));
}

/** The effect if the releases disagree about a value. */
function rivalryEffect(own: readonly OwnRelease[]): Effect | undefined {
  const disputed = VALUES.filter(
    (name) => new Set(own.flatMap(({ values }) => JSON.stringify(values[name]) ?? [])).size > 1,
  );
  const last = own.at(-1);
  if (last === undefined || disputed.length === 0) return undefined;
  return {
    severity: "unknown",
    subject: subjectOf(last.object),
    reason: "UnknownValue",
    message: `The files have several releases of Herald, which differ in ${listOf(disputed)}.`,
    nextStep: "Pass only the files of this cluster.",
  };
}

function instancesOf({ pods }: Snapshot): string[] {
  return heraldPodsOf(pods).flatMap(({ metadata }) => metadata.labels?.[INSTANCE_LABEL] ?? []);
}

/**
 * Whether this is the installation that the snapshot shows, and not another chart with similar
 * values, or Herald in another namespace. If the pods name no release, only the chart can tell.
 */
function isOwn({ name, namespace, chart }: Release, snapshot: Snapshot): boolean {
  const instances = instancesOf(snapshot);
  const isElsewhere =
    namespace !== undefined && namespace !== snapshot.namespace && !isPlaceholder(namespace);
  if (isElsewhere && (instances.length > 0 || name === undefined)) return false;
  return chart === "herald" || instances.some((each) => each === name);
}

/** The two values. A chart that has Herald's as a dependency has them under that one's name. */
function valuesOf({ chart, values, hasAllValues }: Release): Readonly<Record<string, unknown>> {
  if (typeof values === "string") return { values };
  const nested = CHARTS.map((name) => values[name]).find((each) => each !== undefined);
  const { layer2Addresses, loadBalancerClass } = fieldsOf(nested ?? values);
  const hasDefaults = hasAllValues && nested === undefined && CHARTS.includes(chart);
  // In Helm's values, null removes a key.
  const hasNone = loadBalancerClass === null || (loadBalancerClass === undefined && hasDefaults);
  return { layer2Addresses, loadBalancerClass: hasNone ? "" : loadBalancerClass };
}

/**
 * What the controller writes for the value: an object that is missing, and the pool if the value
 * has changed. So a user's edit stays, and so does a pool of that name that someone else created.
 */
function objectsFor(addresses: unknown, snapshot: Snapshot): Manifest[] {
  const name = { name: LAYER2_ADDRESSES_NAME, namespace: snapshot.namespace };
  const pool = storedIn(snapshot.pools);
  const last = pool?.metadata.annotations?.[LAST_APPLIED_SPEC];
  if (pool !== undefined && last === undefined) return [];
  const objects: Manifest[] = [];
  if (last !== JSON.stringify({ addresses })) {
    const spec = { ...fieldsOf(pool?.spec), addresses };
    objects.push({ list: "pools", object: { metadata: pool?.metadata ?? name, spec } });
  }
  if (storedIn(snapshot.l2Advertisements) === undefined) {
    const spec = { ipAddressPools: [name.name] };
    objects.push({ list: "l2Advertisements", object: { metadata: name, spec } });
  }
  return objects;
}

function storedIn(objects: readonly CustomResource[]): CustomResource | undefined {
  return objects.find(({ metadata }) => metadata.name === LAYER2_ADDRESSES_NAME);
}

function subjectOf({ kind, metadata: { name, namespace } }: OtherObject): Effect["subject"] {
  return { kind, ...(namespace !== undefined && { namespace }), name };
}
