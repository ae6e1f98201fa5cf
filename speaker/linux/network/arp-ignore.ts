/** The sysctl `arp_ignore`, which kube-proxy sets with `strictARP`. See ip-sysctl(7). */

import { readTextFileIfPresent } from "../../../lib/runtime/files.ts";

/**
 * Whether the kernel answers ARP requests for all of its addresses, even for those on another
 * interface than the one that received the request. That's its default.
 */
export function kernelAnswersForAllInterfaces(): boolean {
  return readTextFileIfPresent("/proc/sys/net/ipv4/conf/all/arp_ignore")?.trim() === "0";
}
