import { readFileSync } from "node:fs";
import { formatIpAddress } from "../../../lib/net/ip-address.ts";
import { withLastResult } from "../last-result.ts";

/** IFA_F_TEMPORARY, IFA_F_DADFAILED, and IFA_F_DEPRECATED of <linux/if_addr.h>. */
const UNSTABLE_FLAGS = 0x01 | 0x08 | 0x20;
/**
 * Matches a row of /proc/net/if_inet6: the address, the interface's index, the prefix length, the
 * scope, and the flags, all in hex. Captures the address and the flags.
 */
const ROW = /^([\da-f]{32})(?: +[\da-f]+){3} +([\da-f]+) /gm;

/**
 * This host's IPv6 addresses that are temporary, deprecated, or duplicates, in canonical text. If
 * they can't be read, the last known ones. Empty if the kernel has no IPv6.
 */
export const unstableAddresses = withLastResult(
  () => parseUnstableAddresses(readFileSync("/proc/net/if_inet6", "utf8")),
  new Set(),
);

/** Finds the temporary, deprecated, and duplicate addresses in the text of /proc/net/if_inet6. */
export function parseUnstableAddresses(table: string): ReadonlySet<string> {
  return new Set(
    [...table.matchAll(ROW)]
      .filter(([, , flags = ""]) => (Number.parseInt(flags, 16) & UNSTABLE_FLAGS) !== 0)
      .map(([, address]) => formatIpAddress({ family: "IPv6", value: BigInt(`0x${address}`) })),
  );
}
