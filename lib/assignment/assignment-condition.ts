/**
 * The condition metallb.io/AddressAssigned: the controller's record of what it gave a Service, and
 * of what it will give back. The message is the record, because a condition has no field for
 * addresses, and tenants can write annotations. Two versions read each other's messages, so the
 * wording of what is parsed here must stay the same.
 */

import type { AllocationChange, FormerAddresses } from "../allocator/allocation.ts";
import { addressList, OBJECT_NAME } from "../allocator/refusals.ts";
import { ADDRESS_ASSIGNED, GAINED_SENTENCE, gainedSentence } from "../config/service-conditions.ts";
import type { Service } from "../kube/objects.ts";
import { formatIpAddress, type IpAddress, tryParseIpAddress } from "../net/ip-address.ts";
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
 * The sentence that records a Service's former addresses. It counts only before any text that a
 * tenant can influence: at the start of the message, or after a plain assignment. A pool's name
 * after KEEPS is such a text, because it can come from an annotation.
 */
const FORMER_SENTENCE = new RegExp(
  String.raw`^(?<assignment>[\da-f.:]+(?: and [\da-f.:]+)? from pool "[\w.-]+"\. )?` +
    String.raw`The Service had (?<addresses>[\da-f.:]+(?: and [\da-f.:]+)?) ` +
    String.raw`from pool "(?<pool>[\w.-]+)"(?: \(request (?<request>[\da-f]{8})\))?, ` +
    String.raw`and gets that back if a pool allows it(?: before (?<until>[\dT:-]+Z))?\. ?`,
);

/**
 * Builds the condition metallb.io/AddressAssigned for a Service with this allocation.
 *
 * @param problem Why the Service has no address, or not the one that it requests.
 * @param gained The one of two addresses that has yet to pass the check for conflicts.
 */
export function assignmentCondition(
  { allocation, former }: Pick<AllocationChange, "allocation" | "former">,
  problem: Pick<NewCondition, "reason" | "message"> | undefined,
  gained?: IpAddress,
): NewCondition {
  const type = ADDRESS_ASSIGNED;
  const record = [
    ...(gained === undefined ? [] : [gainedSentence(formatIpAddress(gained))]),
    ...(former === undefined ? [] : [formerSentence(former)]),
  ];
  if (allocation === undefined && problem !== undefined) {
    const message = clipMessage([...record, problem.message].join(" "));
    return { type, status: "False", reason: problem.reason, message };
  }
  const assignment =
    allocation === undefined ? "" : `${messagePrefix(allocation.addresses)} "${allocation.pool}"`;
  if (problem === undefined) {
    const message = record.length === 0 ? assignment : `${assignment}. ${record.join(" ")}`;
    return { type, status: "True", reason: "Assigned", message };
  }
  const message = clipMessage([...record, `${KEEPS} ${assignment}.`, problem.message].join(" "));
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
  return {
    addresses: addresses.split(" and ").flatMap((text) => tryParseIpAddress(text) ?? []),
    pool,
    request,
    until: until === undefined ? undefined : Date.parse(until),
  };
}

function formerSentence({ addresses, pool, request, until }: FormerAddresses): string {
  const name = OBJECT_NAME.test(pool) ? pool : "unknown";
  const digest = request === undefined ? "" : ` (request ${request})`;
  const deadline =
    until === undefined ? "" : ` before ${new Date(until).toISOString().replace(".000", "")}`;
  return (
    `The Service had ${messagePrefix(addresses)} "${name}"${digest}, ` +
    `and gets that back if a pool allows it${deadline}.`
  );
}

/** The condition's message, without the record of a gained address. */
function messageOf({ status }: Service): string {
  const message = conditionOf(status?.conditions, ADDRESS_ASSIGNED)?.message ?? "";
  return message.replace(GAINED_SENTENCE, "$<assignment>");
}

function messagePrefix(addresses: readonly IpAddress[]): string {
  return `${addressList(addresses)} from pool`;
}
