import { expect } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { systemNftables } from "../../speaker/main-thread/nftables/nftables.ts";
import { drainingRules, pingRules } from "../../speaker/main-thread/nftables/rule-scripts.ts";

const ADDRESSES = {
  IPv4: { vip: "192.0.2.1", address: "192.0.2.2" },
  IPv6: { vip: "2001:db8::1", address: "2001:db8::2" },
};

/** Writes a speaker's rules in a network namespace with the real nft, and reads them back. */
export async function expectRulesRoundTrip(
  namespace: string,
  family: keyof typeof ADDRESSES,
): Promise<void> {
  // Each call must start its program before it returns, so that it runs in the namespace.
  const inside = <T>(call: () => T): T => inNetworkNamespace(namespace, call);
  const { vip, address } = ADDRESSES[family];
  const maps = { latest: [{ vip, interfaceIndex: 1, address }], predecessor: [] };
  await inside(() => systemNftables.apply(family, drainingRules(family, maps)));
  await inside(() => systemNftables.apply(family, pingRules(family, [vip])));
  const latest = await inside(() => systemNftables.readMap(family, "latest"));
  expect([...latest]).toEqual([[vip, address]]);
  expect(await inside(() => systemNftables.readLedVips(family))).toEqual([vip]);
}
