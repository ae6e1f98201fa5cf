/**
 * The condition metallb.io/AddressAssigned: the controller's record of what it gave a Service, and
 * of what it will give back. The message is the record, because a condition has no field for
 * addresses, and tenants can write annotations. Two versions read each other's messages, so the
 * wording of what is parsed here must stay the same.
 */

import {
  type Decision,
  type FormerAddresses,
  type LostAllocation,
  lostAllocationsOf,
  type Restriction,
} from "../allocator/allocation.ts";
import { formatDeadline } from "../allocator/former-addresses.ts";
import { addressList, OBJECT_NAME } from "../allocator/refusals.ts";
import { ADDRESS_ASSIGNED, GAINED_SENTENCE, gainedSentence } from "../config/service-conditions.ts";
import type { Service } from "../kube/objects.ts";
import {
  formatIpAddress,
  type IpAddress,
  sameAddresses,
  tryParseIpAddress,
} from "../net/ip-address.ts";
import { clipMessage, conditionOf, type NewCondition } from "./conditions.ts";
import { statusAddresses } from "./service-status.ts";

/**
 * Where the addresses in a Service's status come from, the most trusted origin first.
 *
 * - `assigned`: Herald gave the addresses to the Service.
 * - `kept`: Herald gave them to the Service, but has refused a later change of the Service.
 * - `foreign`: another program wrote them, such as MetalLB or a backup tool.
 */
export const ORIGINS = ["assigned", "kept", "foreign"] as const;
/** Who wrote a Service's addresses: Herald (`assigned`, `kept`), or another program. */
export type Origin = (typeof ORIGINS)[number];

const KEEPS = "The Service keeps";

/**
 * When the Service gets its former addresses back. Version 0.1.0 knows only the first wording, and
 * ignores restrictions. So the second also keeps a rollback from returning a Service despite them.
 */
const IF_ALLOWED = "if a pool allows it";
const IF_OPENED = "if its pool is opened to it";

/** How the message names each restriction. */
const RESTRICTIONS: ReadonlyMap<Restriction, string> = new Map([
  ["autoAssign", "autoAssign: false"],
  ["namespaceSelectors", "the namespaceSelectors"],
]);

const ADDRESSES = String.raw`[\da-f.:]+(?: and [\da-f.:]+)?`;
const ASSIGNMENT = String.raw`${ADDRESSES} from pool "[\w.-]+"\. `;

/**
 * The sentence that records a Service's former addresses. It counts only before any text that a
 * tenant can influence: at the start of the message, or after a plain assignment.
 */
const FORMER_SENTENCE = new RegExp(
  String.raw`^(?<assignment>${ASSIGNMENT})?The Service had (?<addresses>${ADDRESSES}) ` +
    String.raw`from pool "(?<pool>[\w.-]+)"(?: \(request (?<request>[\da-f]{8})\))?, and gets ` +
    String.raw`that back (?:${IF_ALLOWED}|${IF_OPENED})(?: before (?<until>[\dT:-]+Z))?\. ?`,
);

/** The start of a message without FORMER_SENTENCE. The details follow it directly. */
const BEFORE_DETAILS = new RegExp(`^(?:${KEEPS} )?${ASSIGNMENT}`);

/** Each detail is a lost replacement, or a restriction despite which the Service had addresses. */
const DETAILS = new RegExp(
  String.raw`It (?:later had (?<replacement>${ADDRESSES}) from pool "(?<pool>[\w.-]+)"|` +
    String.raw`had (?<addresses>${ADDRESSES}) despite (?<restriction>[\w: ]+))\. ?`,
  "gy",
);

/**
 * Builds the condition metallb.io/AddressAssigned for a Service with this allocation.
 *
 * @param problem Why the Service has no address, or not the one that it requests.
 * @param gained The one of two addresses that has yet to pass the check for conflicts.
 */
export function assignmentCondition(
  { allocation, former, grace }: Pick<Decision, "allocation" | "former" | "grace">,
  problem: Pick<NewCondition, "reason" | "message"> | undefined,
  gained?: IpAddress,
): NewCondition {
  const type = ADDRESS_ASSIGNED;
  const record = [
    ...(gained === undefined ? [] : [gainedSentence(formatIpAddress(gained))]),
    ...(former === undefined ? [] : [formerSentence(former)]),
  ];
  // A controller that starts in the grace period can't see what the pool was like before.
  const endangered = allocation !== undefined && grace !== undefined ? [allocation] : [];
  const details = new Set([
    ...(former?.replacements ?? []).map((each) => `It later had ${describe(each)}.`),
    ...[...lostAllocationsOf(former), ...endangered].flatMap(restrictionSentences),
  ]);
  if (allocation === undefined && problem !== undefined) {
    const message = clipMessage([...record, ...details, problem.message].join(" "));
    return { type, status: "False", reason: problem.reason, message };
  }
  const assignment = allocation === undefined ? "" : describe(allocation);
  if (problem === undefined) {
    const rest = [...record, ...details].join(" ");
    const message = rest === "" ? assignment : `${assignment}. ${rest}`;
    return { type, status: "True", reason: "Assigned", message };
  }
  const sentences = [...record, `${KEEPS} ${assignment}.`, ...details, problem.message];
  const message = clipMessage(sentences.join(" "));
  return { type, status: "True", reason: "RequestRefused", message };
}

/**
 * Finds out whether Herald assigned the addresses in a Service's status: it did if the message of
 * the condition names them.
 */
export function originOf(service: Service): Origin {
  const message = messageOf(service).replace(FORMER_SENTENCE, "$<assignment>");
  const expected = messagePrefix(statusAddresses(service));
  if (message.startsWith(expected)) return "assigned";
  return message.startsWith(`${KEEPS} ${expected}`) ? "kept" : "foreign";
}

/** The former addresses that the Service's condition records. Undefined if it records none. */
export function recordedFormerOf(service: Service): FormerAddresses | undefined {
  const { addresses, pool, request, until } =
    FORMER_SENTENCE.exec(messageOf(service))?.groups ?? {};
  if (addresses === undefined || pool === undefined) return undefined;
  // MetalLB leaves the condition as it is, so the record is outdated if it has assigned an address.
  if (statusAddresses(service).length > 0 && originOf(service) === "foreign") return undefined;
  const lost = (list: string, name: string): LostAllocation => ({
    addresses: parseList(list),
    pool: name,
    despite: recordedRestrictionsOf(service, parseList(list)),
  });
  const replacements = detailsOf(service).flatMap(({ replacement, pool: name = "" }) =>
    replacement === undefined ? [] : lost(replacement, name),
  );
  return {
    ...lost(addresses, pool),
    replacements: replacements.length === 0 ? undefined : replacements,
    request,
    until: until === undefined ? undefined : Date.parse(until),
  };
}

/** The restrictions despite which the Service had these addresses, if its condition records any. */
export function recordedRestrictionsOf(
  service: Service,
  addresses: readonly IpAddress[],
): Restriction[] | undefined {
  const texts = detailsOf(service)
    .filter((each) => sameAddresses(parseList(each["addresses"] ?? ""), addresses))
    .map(({ restriction }) => restriction);
  const found = [...RESTRICTIONS].filter(([, text]) => texts.includes(text));
  return found.length === 0 ? undefined : found.map(([restriction]) => restriction);
}

function detailsOf(service: Service): Record<string, string | undefined>[] {
  const rest = messageOf(service)
    .replace(FORMER_SENTENCE, "$<assignment>")
    .replace(BEFORE_DETAILS, "");
  return [...rest.matchAll(DETAILS)].map(({ groups = {} }) => groups);
}

function parseList(text: string): IpAddress[] {
  return text.split(" and ").flatMap((each) => tryParseIpAddress(each) ?? []);
}

function formerSentence(former: FormerAddresses): string {
  const { request, until, isKeptOut } = former;
  const digest = request === undefined ? "" : ` (request ${request})`;
  const when = isKeptOut === true ? IF_OPENED : IF_ALLOWED;
  const deadline = until === undefined ? "" : ` before ${formatDeadline(until)}`;
  return `The Service had ${describe(former)}${digest}, and gets that back ${when}${deadline}.`;
}

function restrictionSentences({ addresses, despite = [] }: LostAllocation): string[] {
  return despite.map(
    (each) => `It had ${addressList(addresses)} despite ${RESTRICTIONS.get(each)}.`,
  );
}

/** The addresses and their pool. A pool's name can come from an annotation, which tenants write. */
function describe({ addresses, pool }: LostAllocation): string {
  return `${messagePrefix(addresses)} "${OBJECT_NAME.test(pool) ? pool : "unknown"}"`;
}

/** The condition's message, without the record of a gained address. */
function messageOf({ status }: Service): string {
  const message = conditionOf(status?.conditions, ADDRESS_ASSIGNED)?.message ?? "";
  return message.replace(GAINED_SENTENCE, "$<assignment>");
}

function messagePrefix(addresses: readonly IpAddress[]): string {
  return `${addressList(addresses)} from pool`;
}
