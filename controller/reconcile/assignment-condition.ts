/** The condition metallb.io/AddressAssigned: the controller's record of what it gave a Service. */

import { ADDRESS_ASSIGNED } from "../../lib/config/service-conditions.ts";
import type { Service } from "../../lib/kube/objects.ts";
import type { IpAddress } from "../../lib/net/ip-address.ts";
import type { Allocation } from "../allocator/allocation.ts";
import { addressList } from "../allocator/refusals.ts";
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

/**
 * Builds the condition metallb.io/AddressAssigned for a Service with this allocation.
 *
 * @param problem Why the Service has no address, or not the one that it requests.
 */
export function assignmentCondition(
  allocation: Allocation | undefined,
  problem: Pick<NewCondition, "reason" | "message"> | undefined,
): NewCondition {
  const type = ADDRESS_ASSIGNED;
  if (allocation === undefined && problem !== undefined) {
    return { type, status: "False", reason: problem.reason, message: clipMessage(problem.message) };
  }
  const assignment =
    allocation === undefined ? "" : `${messagePrefix(allocation.addresses)} "${allocation.pool}"`;
  if (problem === undefined) {
    return { type, status: "True", reason: "Assigned", message: assignment };
  }
  const message = clipMessage(`${KEEPS} ${assignment}. ${problem.message}`);
  return { type, status: "True", reason: "RequestRefused", message };
}

/**
 * Finds out whether Herald assigned the addresses in a Service's status: it did if the message of
 * the condition names them. The message is the record, because a condition has no field for
 * addresses, and tenants can write annotations. So its prefix must stay the same in all versions.
 */
export function originOf(service: Service): Origin {
  const message = conditionOf(service.status?.conditions, ADDRESS_ASSIGNED)?.message ?? "";
  const expected = messagePrefix(statusAddresses(service));
  if (message.startsWith(expected)) return "assigned";
  return message.startsWith(`${KEEPS} ${expected}`) ? "kept" : "foreign";
}

const KEEPS = "The Service keeps";

function messagePrefix(addresses: readonly IpAddress[]): string {
  return `${addressList(addresses)} from pool`;
}
