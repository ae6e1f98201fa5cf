import { join } from "node:path";
import { UPSTREAM_HOST, hostsOf } from "../../lab/cluster/hosts.ts";
import type { Lab } from "../../lab/lab.ts";
import { ClientProgram } from "../../lab/observers/client-program.ts";

/** The output of `arp-program.ts`: the start in Unix ms, and the time and MAC of each answer. */
export type ArpLine = readonly [begun: number] | readonly [answered: number, mac: string];

/** Sends ARP requests from the client at this interval. Resolves when the sender has started. */
export function startArpWatch(
  lab: Lab,
  address: string,
  intervalMs: number,
): Promise<ClientProgram<ArpLine>> {
  // The client has the same address in both labs.
  const own = hostsOf(lab.nodes.length).find(({ name }) => name === UPSTREAM_HOST)?.ipv4 ?? "";
  return ClientProgram.start(lab, join(import.meta.dirname, "arp-program.ts"), [
    address,
    own,
    String(intervalMs),
  ]);
}
