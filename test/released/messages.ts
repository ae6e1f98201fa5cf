/** One message of each kind, with all fields and states of version 0.1.0. */

import { Gossip, type GossipOptions } from "../../speaker/election/gossip.ts";
import type {
  Body,
  Claim,
  MemberRecord,
  Message,
} from "../../speaker/election/messages/message.ts";
import type { LeaderIdentity } from "../../speaker/layer2/probe-token.ts";
import { parseMacAddress } from "../../speaker/wire/mac-address.ts";

const MAC = parseMacAddress("02:00:00:00:00:01");

const records: MemberRecord[] = [
  { node: "a", incarnation: 1_767_225_600_000, state: "alive", isDown: false, version: 5 },
  { node: "b", incarnation: 2, state: "suspect", isDown: false, version: 6 },
  { node: "c", incarnation: 3, state: "dead", isDown: true, version: 7 },
  { node: "d", incarnation: 4, state: "left", isDown: false, version: 0 },
];

const manyClaims = Array.from({ length: 400 }, (_, index): Claim => ({
  address: `2001:db8::${index + 1}`,
  state: "leader",
  term: 1 + index,
}));

function from(body: Body): Message {
  return { sender: "a", records: [], body };
}

/**
 * The messages that 0.1.0/datagrams.yaml has recorded, by their name in that file. The type
 * requires an entry for each new kind of message.
 */
export const MESSAGES: Record<Body["kind"] | "directPing" | "longUpdate", Message> = {
  directPing: from({ kind: "ping", sequence: 1 }),
  ping: from({ kind: "ping", sequence: 1, origin: "c" }),
  pingReq: from({ kind: "pingReq", sequence: 2, target: "b" }),
  ack: from({ kind: "ack", sequence: 3, target: "b", origin: "c", digest: 4_000_000_000 }),
  gossip: { ...from({ kind: "gossip", wantsReply: true }), records },
  pull: from({ kind: "pull", publishers: ["b", "c"] }),
  update: from({
    kind: "update",
    update: {
      publisher: "a",
      base: 4,
      version: 5,
      info: {
        isSynced: true,
        hasQuorum: true,
        isStopping: false,
        ignoresCordon: true,
        hasLostKubeProxy: true,
        interfaces: [
          {
            name: "eth0",
            mac: MAC,
            addresses: [
              { address: "192.0.2.1", prefixLength: 24 },
              { address: "2001:db8::1", prefixLength: 64 },
            ],
            hasIpv6: true,
            isSecondary: false,
            isNew: true,
            former: { addresses: [{ address: "192.0.2.2", prefixLength: 24 }], hasIpv6: false },
          },
          {
            name: "br0",
            mac: MAC,
            addresses: [],
            hasIpv6: false,
            isSecondary: true,
            isHostOnly: true,
            isLost: true,
          },
        ],
        macs: [MAC],
      },
      claims: [
        { address: "192.0.2.10", state: "pending", term: 1_767_225_600_000 },
        { address: "192.0.2.11", state: "leader", term: 2 },
        { address: "192.0.2.12", state: "releasing", term: 3, successor: "b" },
        { address: "2001:db8::13", state: "conflict", term: 4, mac: MAC },
        { address: "192.0.2.15", state: "former", term: 5 },
      ],
      removed: ["192.0.2.14"],
    },
  }),
  longUpdate: from({
    kind: "update",
    update: { publisher: "a", base: 0, version: 1, claims: manyClaims, removed: [] },
  }),
};

/** What leaders say in their replies to a probe, with each flag once. */
export const LEADERS: readonly LeaderIdentity[] = [
  { hasQuorum: true, isSynced: false, mac: MAC },
  { hasQuorum: false, isSynced: true, mac: MAC },
  { hasQuorum: false, isSynced: false, isUnsure: true, mac: MAC },
];

/** The digest of a speaker that knows exactly these records, of which the first is its own. */
export function digestOf([own, ...others]: readonly MemberRecord[]): number {
  const recordOf = (name: string): MemberRecord | undefined =>
    [own, ...others].find((each) => each?.node === name);
  const gossip = new Gossip({
    membership: { node: own?.node, all: () => others, rumorAbout: recordOf },
    own,
    peers: { versionOf: (node: string) => recordOf(node)?.version },
  } as unknown as GossipOptions);
  gossip.updateDigest();
  return gossip.digest;
}
