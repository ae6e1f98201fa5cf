/** Compares the IPs of a Service in two outcomes. */

import { isDeepStrictEqual } from "node:util";
import type { SharingConfig } from "../../../lib/allocator/sharing.ts";
import { familyOf, formatIpAddress, parseIpAddress } from "../../../lib/net/ip-address.ts";
import type { Reason } from "../../../lib/reasons/reasons.ts";
import { listOf } from "../../../lib/wording.ts";
import type { AssignedService, ClusterOutcome } from "./cluster-outcome.ts";
import type { Effect } from "./effect.ts";

/** An effect on a Service, without its subject. */
export type ServiceEffect = Omit<Effect, "subject">;

/** A Service that wants an IP after a change. `before` is undefined if it didn't before. */
export interface ComparedService {
  readonly before: AssignedService | undefined;
  readonly after: AssignedService;
}

/** The outcomes without and with a change. */
export type ComparedOutcomes = Readonly<Record<"before" | "after", ClusterOutcome>>;

/** What the change does to the IPs of a Service. Undefined if it does nothing. */
export function addressEffect(
  service: ComparedService,
  outcomes: ComparedOutcomes,
): ServiceEffect | undefined {
  const { before, after } = service;
  const lost = heldBy(before).filter((address) => !after.addresses.includes(address));
  if (lost.length > 0) return lossEffect(lost, service, outcomes);
  if (after.unmet !== undefined) return refusalEffect(after.unmet.message, service);
  const familiesOf = (each: AssignedService | undefined): string =>
    (each?.addresses ?? []).map(familyOf).sort().join();
  const isSame =
    familiesOf(before) === familiesOf(after) &&
    after.addresses.every(
      (each) => after.chosen.includes(each) || before?.addresses.includes(each),
    );
  if (isSame) return undefined;
  const what = `Would have ${describeAddresses(after)}.`;
  const isBack = after.addresses.every((each) => after.former.includes(each));
  return isBack
    ? note("GetsAddressBack", `${what} It had that before.`)
    : note("GetsAddress", what);
}

/** The IPs that the Service has today, and keeps in this outcome. */
export function heldBy(service: AssignedService | undefined): string[] {
  return service?.stored.filter((address) => service.addresses.includes(address)) ?? [];
}

/** The IPs of a Service for a sentence. It doesn't name those that Herald chooses by itself. */
export function describeAddresses({ addresses, chosen, pool }: AssignedService): string {
  if (addresses.length === 0) return "no IP";
  const names = addresses.map((each) =>
    chosen.includes(each) ? `a free ${familyOf(each)} address` : each,
  );
  return `${listOf(names)} from pool "${pool}"`;
}

function lossEffect(
  lost: readonly string[],
  service: ComparedService,
  outcomes: ComparedOutcomes,
): ServiceEffect {
  const { before, after } = service;
  const what = `Would lose ${listOf(lost)}, and have ${describeAddresses(after)}.`;
  const isReturn = (address: string): boolean =>
    after.former.some(
      (each) => familyOf(each) === familyOf(address) && after.addresses.includes(each),
    );
  if (lost.every(isReturn)) return note("GetsAddressBack", `${what} It had that before.`);
  const unasked = lost.filter((each) => !asksToLeave(each, service));
  const hasNewKey = sharingOf(before)?.key !== sharingOf(after)?.key;
  const isShared = (address: string): boolean =>
    outcomes.before.allocator.servicesOn(parseIpAddress(address)).size > 1;
  if (after.unmet === undefined && unasked.every((each) => hasNewKey && isShared(each))) {
    const asked = note("ChangesAddress", `${what} Its own manifest asks for that.`);
    const rival = unasked.length > 0 ? changedSharer(unasked, outcomes) : undefined;
    if (rival === undefined) return asked;
    return {
      ...asked,
      severity: "unknown",
      message: `${what} But ${rival} changes too, and can lose the shared IP instead.`,
      nextStep:
        "First change only the Service that should leave, and wait until it has its new IP.",
    };
  }
  const reasons = lost.flatMap((address) => after.whyLost.get(address) ?? []).slice(0, 1);
  const why = new Set([...reasons, ...(after.unmet === undefined ? [] : [after.unmet.message])]);
  const isReplaced = lost.every((address) =>
    after.addresses.some((each) => familyOf(each) === familyOf(address)),
  );
  return {
    severity: "error",
    reason: isReplaced ? "ChangesAddress" : "LosesAddress",
    message: [what, ...why].join(" "),
    nextStep: "",
  };
}

/** Whether a change of the Service's own request rules the address out, whoever shares it. */
function asksToLeave(text: string, { before, after }: ComparedService): boolean {
  if (after.parsed.kind !== "wanted") return false;
  const { families, addresses, pool } = after.parsed.request;
  const former = before?.parsed.kind === "wanted" ? before.parsed.request : undefined;
  const address = parseIpAddress(text);
  const requested = addresses.find(({ family }) => family === address.family);
  if (!families.includes(address.family)) return true;
  if (requested !== undefined) {
    return !(former?.addresses ?? []).map(formatIpAddress).includes(formatIpAddress(requested));
  }
  return pool !== undefined && pool !== former?.pool && pool !== before?.pool;
}

/** A Service that keeps one of these IPs, although its terms for sharing it change. */
function changedSharer(
  ips: readonly string[],
  { before, after }: ComparedOutcomes,
): string | undefined {
  return after.services
    .entries()
    .find(
      ([key, service]) =>
        heldBy(service).some((each) => ips.includes(each)) &&
        !isDeepStrictEqual(sharingOf(before.services.get(key)), sharingOf(service)),
    )?.[0];
}

function sharingOf(service: AssignedService | undefined): SharingConfig | undefined {
  return service?.parsed.kind === "wanted" ? service.parsed.request.sharing : undefined;
}

function refusalEffect(why: string, { before, after }: ComparedService): ServiceEffect {
  const isPending = after.addresses.length === 0;
  const isKnown = isPending
    ? before?.addresses.length === 0 && before.unmet?.reason === after.unmet?.reason
    : before?.unmet !== undefined;
  const what = isPending
    ? "Would stay pending."
    : `Would have ${describeAddresses(after)}, but not what it requests.`;
  const mayBeRenamed = before === undefined && after.unmet?.reason === "AddressInUse";
  return {
    severity: isKnown ? "warning" : "error",
    reason: isPending ? "StaysPending" : "RequestRefused",
    message: [what, ...(isKnown ? ["That's so without this change too."] : []), why].join(" "),
    nextStep: mayBeRenamed
      ? "If you rename or move that Service, keep the address. With --prune, it counts as " +
        "deleted if an object in the files has the same Kustomization, Helm release, or " +
        "Application."
      : "",
  };
}

function note(reason: Reason, message: string): ServiceEffect {
  return { severity: "note", reason, message, nextStep: "" };
}
