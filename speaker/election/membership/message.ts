/**
 * The messages between speakers, as JSON. Two versions work side by side: a speaker skips the
 * fields, kinds of messages, and entries of lists that it doesn't know. `reads` says which version
 * of the format the sender understands. So a later version knows when it can use something new.
 *
 * Messages can arrive late, twice, or in another order. So their order within one start of a
 * speaker doesn't matter.
 */
import * as v from "valibot";
import { AddressError, formatIpAddress, parseIpAddress } from "../../../lib/net/ip-address.ts";
import type { ClaimEntry, ClaimsDigest, ClaimsUpdate } from "../claims/claims-protocol.ts";
import type { ReportClass } from "../failure-detector/failure-detector-protocol.ts";

/** The version of the format that this speaker understands. */
const READS = 1;
/** Longest name of a node. Names are DNS subdomains. */
const MAX_NODE_NAME = 253;
/** Most entries in a list of claims. */
const MAX_LIST_ENTRIES = 20_000;
/**
 * Most other nodes that are known. Kubernetes supports 5,000 nodes. A speaker that is starting gets
 * a digest for each.
 */
export const MAX_PEERS = 5000;
/** Most interfaces of a node, and most addresses of an interface. A message with more is dropped. */
const MAX_NETWORKS = 10_000;
/**
 * Latest start time and highest term: the year 6429 in milliseconds. The limit is this high because
 * a clock can be wrong by years.
 */
const MAX_TIME = 2 ** 47;

export type Body =
  /**
   * `isReady`: the sender has loaded its table. Contains the digest of the sender's own list, if
   * published, and digests of other lists that it knows. `asks` is the number of a question:
   * whether the receiver's speaker runs. `answers` repeats it.
   */
  | {
      readonly kind: "heartbeat";
      readonly isReady: boolean;
      readonly digests: readonly ClaimsDigest[];
      readonly asks?: number | undefined;
      readonly answers?: number | undefined;
    }
  | {
      readonly kind: "report";
      readonly about: string;
      readonly boot: number;
      readonly class: ReportClass;
    }
  | { readonly kind: "update"; readonly update: ClaimsUpdate }
  /** Asks for the whole list of `publisher`. */
  | { readonly kind: "pull"; readonly publisher: string }
  /** The speaker stops. */
  | { readonly kind: "bye" };

export interface Message {
  /** The node of the speaker that sends it. */
  readonly sender: string;
  /** When the sender's process started, in Unix ms. */
  readonly boot: number;
  readonly body: Body;
}

const name = v.pipe(v.string(), v.minLength(1), v.maxLength(MAX_NODE_NAME));
const time = v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(MAX_TIME));
const version = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const address = v.pipe(v.string(), v.maxLength(39), v.check(isCanonical));

const mac = v.pipe(v.string(), v.maxLength(17));
const entry = v.object({
  address,
  state: v.picklist(["claim", "releasing", "inUse"]),
  term: time,
  successor: v.optional(name),
  mac: v.optional(mac),
});

/** Skips entries that this version doesn't know. */
const entries = v.pipe(
  v.array(v.unknown()),
  v.maxLength(MAX_LIST_ENTRIES),
  v.transform((all): ClaimEntry[] =>
    all.flatMap((one) => {
      const result = v.safeParse(entry, one);
      return result.success ? [result.output] : [];
    }),
  ),
);

const digest = v.pipe(
  v.tuple([name, time, version]),
  v.transform(([publisher, boot, number]): ClaimsDigest => ({ publisher, boot, version: number })),
);

const station = v.object({
  name,
  mac,
  addresses: v.pipe(v.array(v.pipe(v.string(), v.check(isCidr))), v.maxLength(MAX_NETWORKS)),
  hasIpv6: v.boolean(),
  isSecondary: v.boolean(),
});
const facts = v.object({
  ready: v.boolean(),
  fresh: v.boolean(),
  inMajority: v.boolean(),
  stations: v.pipe(v.array(station), v.maxLength(MAX_NETWORKS)),
});

const body = v.variant("kind", [
  v.object({
    kind: v.literal("heartbeat"),
    isReady: v.boolean(),
    digests: v.pipe(v.array(digest), v.maxLength(MAX_PEERS + 1)),
    asks: v.optional(version),
    answers: v.optional(version),
  }),
  v.object({
    kind: v.literal("report"),
    about: name,
    boot: time,
    class: v.picklist(["silent", "heard", "dead", "away"]),
  }),
  v.object({
    kind: v.literal("update"),
    update: v.object({
      publisher: name,
      boot: time,
      facts,
      isWhole: v.boolean(),
      version,
      entries,
      removed: v.pipe(v.array(address), v.maxLength(MAX_LIST_ENTRIES)),
    }),
  }),
  v.object({ kind: v.literal("pull"), publisher: name }),
  v.object({ kind: v.literal("bye") }),
]);

const message = v.object({ sender: name, boot: time, body });

export function encodeMessage({ sender, boot, body: content }: Message): string {
  const digests =
    content.kind === "heartbeat"
      ? {
          digests: content.digests.map(({ publisher, boot: since, version: number }) => [
            publisher,
            since,
            number,
          ]),
        }
      : {};
  return JSON.stringify({ reads: READS, sender, boot, body: { ...content, ...digests } });
}

/** Undefined for a message that this version can't read. */
export function decodeMessage(text: string): Message | undefined {
  let content: unknown;
  try {
    content = JSON.parse(text);
  } catch {
    return undefined;
  }
  const result = v.safeParse(message, content, { abortEarly: true });
  return result.success ? result.output : undefined;
}

function isCanonical(text: string): boolean {
  try {
    return formatIpAddress(parseIpAddress(text)) === text;
  } catch (error) {
    if (error instanceof AddressError) return false;
    throw error;
  }
}

/** An address with its prefix length, such as "192.0.2.1/24". */
function isCidr(text: string): boolean {
  const [address = "", length = ""] = text.split("/");
  return (
    isCanonical(address) &&
    /^\d{1,3}$/.test(length) &&
    Number(length) <= (address.includes(":") ? 128 : 32)
  );
}
