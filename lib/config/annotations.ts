/**
 * The requests in a Service's annotations. Every annotation has two spellings: `metallb.io/` is the
 * current one, and `metallb.universe.tf/` is MetalLB's former one, which many manifests still use.
 */
import type { ObjectMeta } from "../kube/objects.ts";
import { mistakeIn, mistakeInFreeText } from "../typing-mistakes.ts";

/** The current prefix: Herald reads it first, and writes no other. */
export const ANNOTATION_PREFIX = "metallb.io/";
/** The deprecated prefix: Herald reads it if the current one is absent, and warns. */
export const LEGACY_ANNOTATION_PREFIX = "metallb.universe.tf/";

/** Name of the annotation, without prefix, that restricts a Service to the IPs of one pool. */
export const ADDRESS_POOL = "address-pool";
/**
 * Name of the annotation, without prefix, that requests specific IPs. Its value is one address, or
 * one per family, separated by commas.
 */
export const LOAD_BALANCER_IPS = "loadBalancerIPs";
/**
 * Name of the annotation, without prefix, with the sharing key. Services with equal keys may share
 * an IP.
 */
export const ALLOW_SHARED_IP = "allow-shared-ip";
/**
 * The annotation that names the node that should lead a Service's VIP in layer 2 mode. It overrides
 * an L2Advertisement's preferences.
 */
export const PREFERRED_NODE = `${ANNOTATION_PREFIX}preferred-node`;
/** The annotation that turns off a Service's connection test, with the value "false". */
export const CONNECTION_TEST = `${ANNOTATION_PREFIX}connection-test`;
/**
 * The annotation on the pool and the L2Advertisement of the Helm value `layer2Addresses`. Its value
 * is the spec that the controller last wrote, as JSON.
 */
export const LAST_APPLIED_SPEC = `${ANNOTATION_PREFIX}last-applied-spec`;
/** The annotation in which the controller records the pool that a Service's IP came from. */
export const IP_ALLOCATED_FROM_POOL = `${ANNOTATION_PREFIX}ip-allocated-from-pool`;
/**
 * Former versions of MetalLB wrote the pool's name here. Herald never changes it, because people
 * have copied it into their manifests, and a GitOps tool would restore it.
 */
const LEGACY_IP_ALLOCATED_FROM_POOL = `${LEGACY_ANNOTATION_PREFIX}ip-allocated-from-pool`;

const REQUESTS = [ADDRESS_POOL, LOAD_BALANCER_IPS, ALLOW_SHARED_IP];

/**
 * All annotations that Herald reads. Its caches keep no others, because a Service can have tens of
 * thousands of them.
 */
export const ANNOTATIONS_READ: readonly string[] = [
  ...[ANNOTATION_PREFIX, LEGACY_ANNOTATION_PREFIX].flatMap((prefix) =>
    REQUESTS.map((suffix) => prefix + suffix),
  ),
  PREFERRED_NODE,
  CONNECTION_TEST,
  IP_ALLOCATED_FROM_POOL,
  LEGACY_IP_ALLOCATED_FROM_POOL,
];

/** The requests in a Service's annotations, as written; undefined without the annotation. */
export interface ServiceAnnotations {
  readonly addressPool: string | undefined;
  /** The requested IPs, separated by commas. The text isn't validated here. */
  readonly loadBalancerIps: string | undefined;
  readonly allowSharedIp: string | undefined;
  /**
   * Full keys of the annotations above that use the deprecated prefix. Each one leads to a
   * deprecatedAnnotation event.
   */
  readonly legacyKeys: readonly string[];
}

/**
 * Reads the pool, the IPs, and the sharing key that a Service requests. An annotation with the
 * current prefix wins, even if its value is empty, over the same one with the deprecated prefix.
 */
export function readServiceAnnotations(
  metadata: Pick<ObjectMeta, "annotations">,
): ServiceAnnotations {
  const annotations = metadata.annotations ?? {};
  const read = (suffix: string): string | undefined =>
    annotations[ANNOTATION_PREFIX + suffix] ?? annotations[LEGACY_ANNOTATION_PREFIX + suffix];
  return {
    addressPool: read(ADDRESS_POOL),
    loadBalancerIps: read(LOAD_BALANCER_IPS),
    allowSharedIp: read(ALLOW_SHARED_IP),
    legacyKeys: REQUESTS.map((suffix) => LEGACY_ANNOTATION_PREFIX + suffix).filter((key) =>
      Object.hasOwn(annotations, key),
    ),
  };
}

/**
 * The name of the pool that the Service's IP was allocated from, according to the annotation that
 * Herald or MetalLB wrote. Undefined without that annotation.
 */
export function allocatedFromPoolOf({
  annotations = {},
}: Pick<ObjectMeta, "annotations">): string | undefined {
  return annotations[IP_ALLOCATED_FROM_POOL] ?? annotations[LEGACY_IP_ALLOCATED_FROM_POOL];
}

/** Whether the Service's annotation turns off its connection test. */
export function disablesConnectionTest({ annotations }: Pick<ObjectMeta, "annotations">): boolean {
  return annotations?.[CONNECTION_TEST] === "false";
}

/** The key of the first annotation that seems to be meant for Herald, which doesn't know it. */
export function unknownAnnotationKey(
  annotations: Readonly<Record<string, string>>,
): string | undefined {
  return Object.keys(annotations).find(
    (key) => !ANNOTATIONS_READ.includes(key) && isMeantForHerald(key.toLowerCase()),
  );
}

/** Whether a lowercase key has one of Herald's prefixes, or a similar one and a known name. */
function isMeantForHerald(key: string): boolean {
  if (key.startsWith(ANNOTATION_PREFIX) || key.startsWith(LEGACY_ANNOTATION_PREFIX)) return true;
  const name = /^metal{1,2}-?l?b[a-z.]{0,16}(\/.*)/.exec(key)?.[1];
  return name !== undefined && ANNOTATIONS_READ.some((known) => known.toLowerCase().endsWith(name));
}

/**
 * A warning about a misspelled name or value of an annotation. Undefined if there is none. A tenant
 * can write any text into a value, so the warning quotes none.
 */
export function unknownAnnotationWarning({
  annotations = {},
}: Pick<ObjectMeta, "annotations">): string | undefined {
  const key = unknownAnnotationKey(annotations);
  return (
    connectionTestWarning(annotations[CONNECTION_TEST]) ??
    (key === undefined ? undefined : unknownKeyWarning(key)) ??
    sharingKeyWarning(readServiceAnnotations({ annotations }).allowSharedIp)
  );
}

function connectionTestWarning(value: string | undefined): string | undefined {
  if (value === undefined || value === "true" || value === "false") return undefined;
  const mistake = mistakeInLowercaseName(value);
  return (
    `The annotation ${CONNECTION_TEST} has no effect, because it isn't "true" or "false"` +
    (mistake === undefined ? "." : `: it ${mistake}.`)
  );
}

function sharingKeyWarning(key = ""): string | undefined {
  const mistake = mistakeInFreeText(key);
  if (mistake === undefined) return undefined;
  return (
    `The sharing key in the annotation ${ALLOW_SHARED_IP} ${mistake}, ` +
    "so it matches only keys that have this too."
  );
}

/**
 * The typing mistake in a value that must be in lowercase, such as the name of a pool or a node, as
 * a predicate like "ends with a space". It contains no part of the value.
 */
export function mistakeInLowercaseName(value: string): string | undefined {
  return mistakeIn(value) ?? (/[A-Z]/.test(value) ? "isn't in lowercase" : undefined);
}

function unknownKeyWarning(key: string): string {
  const written = bigrams(key);
  const similarity = (known: string): number =>
    bigrams(known).filter((pair) => written.includes(pair)).length;
  const candidates = ANNOTATIONS_READ.filter(
    (each) => each.startsWith(ANNOTATION_PREFIX) && each !== IP_ALLOCATED_FROM_POOL,
  );
  const [closest] = candidates.toSorted((a, b) => similarity(b) - similarity(a));
  const cause = /[A-Z].*\//.test(key) ? ", because its prefix isn't in lowercase" : "";
  return `The annotation ${key} has no effect${cause}. Did you mean ${closest}?`;
}

/** The pairs of adjacent letters in a key, without its prefix. */
function bigrams(key: string): string[] {
  const letters = [...key.slice(key.indexOf("/") + 1).toLowerCase()];
  return letters.map((letter, index) => letter + (letters[index + 1] ?? ""));
}

/** The name of the IPAddressPool and the L2Advertisement of the Helm value `layer2Addresses`. */
export const LAYER2_ADDRESSES_NAME = "herald";
