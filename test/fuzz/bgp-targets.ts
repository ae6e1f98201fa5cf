/** The fuzz target for what a BGP peer sends. */

import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { BgpSession } from "../../speaker/bgp/session.ts";
import { loadVectors } from "../vectors/load.ts";
import type { FuzzTarget } from "./fuzz-target.ts";

/**
 * Maximum number of outputs for one input: a KEEPALIVE, the routes of two families, their ends, and
 * a NOTIFICATION for each message.
 */
const MAX_OUTPUTS = 200;

/** The fuzz target that passes its input to a BGP session that has just connected. */
export const bgpTargets: readonly FuzzTarget[] = [
  {
    name: "bgp-session",
    seeds: () => loadVectors("bgp").map(({ bytes }) => bytes),
    run(bytes) {
      const route = {
        family: "IPv4",
        value: 0xc0000201n,
        length: 32,
        localPref: 0,
        asPathPrepend: 0,
        communities: [],
      } as const;
      const settings = {
        asn: 64_512,
        peerAsn: "external",
        identifier: 2,
        holdTimeSeconds: 90,
        keepaliveTimeSeconds: 30,
        connectTimeSeconds: 5,
        families: ["IPv4", "IPv6"],
        restartSeconds: 120,
      } as const;
      const session = new BgpSession(
        settings,
        { next: () => 0 },
        new Map([["192.0.2.1/32", route]]),
      );
      session.handle({ kind: "timeout" }, 0);
      session.handle(
        {
          kind: "connected",
          local: { family: "IPv4", addresses: { IPv4: parseIpAddress("192.0.2.1") } },
        },
        0,
      );
      const outputs = session.handle({ kind: "received", bytes }, 0);
      if (outputs.length > MAX_OUTPUTS) throw new Error(`${outputs.length} outputs`);
    },
  },
];
