/** The sysctl `arp_ignore`, which kube-proxy sets with `strictARP`. See ip-sysctl(7). */

import { readTextFileIfPresent } from "../../../lib/runtime/files.ts";
import { withLastResult } from "../last-result.ts";

/**
 * Whether the kernel answers ARP requests for all of its addresses, even for those on another
 * interface than the one that received the request. That's its default. If the sysctl can't be
 * read, the result is the last known one, or else the default.
 */
export const kernelAnswersForAllInterfaces = withLastResult(
  () => readTextFileIfPresent("/proc/sys/net/ipv4/conf/all/arp_ignore")?.trim() === "0",
  true,
);
