/** The field `status.rememberedAddresses` of an IPAddressPool, which tenants can't write. Pure. */

import { formatDeadline } from "../allocator/former-addresses.ts";
import type { LeftAllocation } from "../allocator/remembered-addresses.ts";
import type { CustomResource } from "../kube/objects.ts";
import { formatIpAddress, tryParseIpAddress } from "../net/ip-address.ts";
import { nonEmpty } from "../non-empty.ts";
import { fieldsOf, textOf } from "../status/parse-statuses.ts";

/** The records in these pools' statuses that haven't expired at `wallMs`, the oldest first. */
export function rememberedIn(pools: readonly CustomResource[], wallMs: number): LeftAllocation[] {
  return pools
    .flatMap(({ status }) => entriesOf(fieldsOf(status)["rememberedAddresses"]))
    .map(fieldsOf)
    .map(({ service, addresses, request, until }) => ({
      service: textOf(service),
      addresses: entriesOf(addresses).flatMap((each) => tryParseIpAddress(textOf(each)) ?? []),
      request: nonEmpty(textOf(request)),
      until: Date.parse(textOf(until)),
    }))
    .filter(({ addresses, until }) => until > wallMs && isOnePerFamily(addresses))
    .sort((a, b) => a.until - b.until);
}

/** A record as the status stores it. */
export function rememberedEntry({ service, addresses, request, until }: LeftAllocation): object {
  return {
    service,
    addresses: addresses.map(formatIpAddress),
    ...(request !== undefined && { request }),
    until: formatDeadline(until),
  };
}

function entriesOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function isOnePerFamily(addresses: LeftAllocation["addresses"]): boolean {
  const families = new Set(addresses.map(({ family }) => family));
  return families.size > 0 && families.size === addresses.length;
}
