/**
 * The messages for a Service whose request for an IP address is refused. Each says what happened,
 * why, and what the user can do.
 */
import { mistakeInLowercaseName } from "../config/annotations.ts";
import type { Pool } from "../config/config.ts";
import { formatIpAddress, type IpAddress, rangeContains } from "../net/ip-address.ts";
import { quoteVisibly } from "../typing-mistakes.ts";
import type { AllocationRequest, Refusal, RefusalReason } from "./allocation.ts";
import type { ServicesOnAddress, SharingConflict, SharingConfig } from "./sharing.ts";

/** A message names at most this many Services. */
const MAX_NAMES = 5;
/** The characters and the length that the name of a pool can have. */
export const OBJECT_NAME = /^[\w.-]{1,253}$/;

/** Builds a refusal from the reason of the Service's condition and a message for the user. */
export function refuse(reason: RefusalReason, message: string): Refusal {
  return { reason, message };
}

/**
 * Quotes a pool name from a Service's annotation, and names its typing mistake. Administrators read
 * these messages, so a tenant must not be able to put instructions into them: a text that isn't a
 * name, apart from such a mistake, isn't shown.
 */
function quoteRequest(name: string): string {
  const withoutMistakes = name.replaceAll(/^[ ,]{1,2}|[ ,]{1,2}$|[^ -~]/g, "");
  if (!OBJECT_NAME.test(withoutMistakes)) return "(invalid name)";
  const mistake = mistakeInLowercaseName(name);
  if (mistake === undefined) return `"${name}"`;
  return `${quoteVisibly(name)} (it ${mistake})`;
}

/** Formats addresses for a message, for example as "10.0.0.1 and fd00::1". */
export function addressList(addresses: readonly IpAddress[]): string {
  return addresses.map(formatIpAddress).join(" and ");
}

/**
 * The refusal of an address that no pool can assign.
 *
 * @param pools All pools. The message names a pool that skips the address because of avoidBuggyIPs,
 *   or an invalid pool, which may be meant to contain the address.
 * @param user A Service ("namespace/name") or a Node that uses the address.
 */
export function refuseOutsidePools(
  address: IpAddress,
  pools: readonly Pool[],
  user: string | undefined,
): Refusal {
  const text = formatIpAddress(address);
  const isNode = user !== undefined && !user.includes("/");
  if (isNode) {
    return refuse(
      "AddressNotInPool",
      `${text} is an address of Node ${user}, and isn't in any IPAddressPool. ` +
        "If you requested it, request a different address. If another load balancer assigned it, " +
        "as ServiceLB does on k3s, turn that one off.",
    );
  }
  const avoiding = pools.find(({ ranges }) =>
    ranges.some((range) => rangeContains(range, address)),
  );
  if (avoiding !== undefined) {
    return refuse(
      "AddressNotInPool",
      `Pool "${avoiding.name}" doesn't assign ${text}, because its avoidBuggyIPs is true. ` +
        "Request a different address, or set avoidBuggyIPs to false.",
    );
  }
  const invalid = pools.find(({ hasError }) => hasError);
  const correction =
    invalid === undefined
      ? "Add it to a pool"
      : `Correct pool "${invalid.name}", which has an error`;
  return refuse(
    "AddressNotInPool",
    `${text} isn't in any IPAddressPool. ${correction}, or request a different address.`,
  );
}

/**
 * The refusal of a request for a pool that doesn't exist, or whose spec has an error.
 *
 * @param invalid The requested pool, if it exists but has an error.
 */
export function refuseUnknownPool(name: string, invalid: Pool | undefined): Refusal {
  if (invalid !== undefined) {
    return refuse(
      "UnknownPool",
      `Pool "${name}" has an error, so Herald can't use it. Correct the pool.`,
    );
  }
  // Kubernetes allows no other characters in the name of a pool.
  const canExist = /^[a-z0-9.-]+$/.test(name);
  const advice = canExist ? "Create it and include it in an advertisement, or correct" : "Correct";
  return refuse(
    "UnknownPool",
    `There is no IPAddressPool ${quoteRequest(name)}. ` +
      `${advice} the annotation metallb.io/address-pool.`,
  );
}

/** The refusal of an IPv4 and an IPv6 address that aren't in the same pool. */
export function refuseDifferentPools(addresses: readonly IpAddress[]): Refusal {
  return refuse(
    "AddressesInDifferentPools",
    `${addressList(addresses)} are in different pools. Request two addresses of the same pool.`,
  );
}

/** The refusal of addresses that are in the pool `actual`, and not in the requested one. */
export function refuseOtherPool(
  addresses: readonly IpAddress[],
  requested: string,
  actual: Pool,
): Refusal {
  return refuse(
    "AddressNotInRequestedPool",
    `The requested pool ${quoteRequest(requested)} doesn't contain ${addressList(addresses)}. ` +
      `Pool "${actual.name}" does. Correct the request.`,
  );
}

/** The refusal of a requested address whose IP family the Service doesn't have. */
export function refuseFamily({ families, addresses }: AllocationRequest): Refusal {
  return refuse(
    "FamilyMismatch",
    `This Service needs one ${families.join(" and one ")} address, ` +
      `but it requests ${addressList(addresses)}. Correct the request.`,
  );
}

/** The refusal of a pool whose serviceAllocation doesn't include the Service. */
export function refusePool({ name }: Pool): Refusal {
  return refuse(
    "PoolNotAllowed",
    `Pool "${name}" can't be used by this Service: ` +
      "its serviceAllocation doesn't include the namespace or the labels of the Service. " +
      "Request another pool, or change the serviceAllocation.",
  );
}

interface Refused {
  readonly address: IpAddress;
  readonly services: ServicesOnAddress;
  readonly service: string;
  readonly sharing: SharingConfig | undefined;
}

/** The refusal of an address that other Services have, and that the Service can't share. */
export function refuseAddress(
  { address, services, service, sharing }: Refused,
  conflict: SharingConflict,
): Refusal {
  // Fetch one more name, because the Service itself may be among them.
  const others = services.names(MAX_NAMES + 1).filter((name) => name !== service);
  const named = conflict.kind === "port" ? [conflict.user] : others.slice(0, MAX_NAMES);
  const more = services.size - named.length - Number(services.has(service));
  const names =
    named.join(", ") + (more > 0 && conflict.kind !== "port" ? ` and ${more} more` : "");
  const text = formatIpAddress(address);
  const reason = sharing === undefined ? "AddressInUse" : "SharingConflict";
  const detail = sharing === undefined ? "" : " without a sharing key";
  switch (conflict.kind) {
    case "exclusive":
      return refuse(
        reason,
        `${text} is used by ${names}${detail}. Request another address for this Service, or ` +
          "for the other one if its clients don't need this address. If the Services use " +
          "different ports, you can set the same metallb.io/allow-shared-ip value on all of them " +
          "instead. To keep addresses for the Services that request them, put them in a pool " +
          "with autoAssign: false, and include that pool in an advertisement first.",
      );
    case "key":
      return refuse(
        reason,
        `${text} is used by ${names} with a different sharing key. ` +
          "Request another address. If this Service uses other ports, you can give it their " +
          "value of metallb.io/allow-shared-ip instead.",
      );
    case "backend":
      return refuse(
        reason,
        `${text} is used by ${names}, whose traffic goes to other nodes. ` +
          "To share the address anyway, request it with the annotation " +
          "metallb.io/loadBalancerIPs.",
      );
    case "port":
      return refuse(
        reason,
        `Port ${conflict.port} of ${text} is used by ${names}. ` +
          "Change the port, or request another address.",
      );
  }
}

/** The refusal if no pool may serve the Service automatically, however many addresses are free. */
export function refuseWithoutPools(pools: readonly Pool[]): Refusal {
  const invalid = pools.find(({ hasError }) => hasError);
  if (invalid !== undefined) {
    return refuse(
      "NoPools",
      "No other pool serves this Service automatically. " +
        `Correct pool "${invalid.name}", which has an error.`,
    );
  }
  if (pools.length === 0) {
    return refuse(
      "NoPools",
      "There is no IPAddressPool yet. Create one in the namespace that Herald runs in, " +
        "and an advertisement that includes it.",
    );
  }
  return refuse(
    "NoPools",
    "No pool assigns addresses to this Service automatically. Request one with the annotation " +
      "metallb.io/address-pool, or change autoAssign or serviceAllocation of a pool.",
  );
}

/** The refusal if the Service's pools have no free address, or none of its IP family at all. */
export function refuseExhausted(
  { pool, families, preferDualStack }: AllocationRequest,
  hasFamilies: boolean,
): Refusal {
  const where =
    pool === undefined ? "No pool that can serve this Service has" : `Pool "${pool}" doesn't have`;
  const wanted = `${families.join(preferDualStack ? " or " : " and ")} addresses`;
  if (!hasFamilies) {
    return refuse(
      "PoolHasNoSuchFamily",
      `${where} ${wanted}. Add a range to a pool, or request another pool.`,
    );
  }
  return refuse(
    "NoFreeAddress",
    `${where} free ${wanted}. Add a range to a pool, or delete a Service that you don't need. ` +
      "To share an address, give both Services the same annotation metallb.io/allow-shared-ip.",
  );
}
