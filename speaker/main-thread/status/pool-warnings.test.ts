import { expect, test } from "vitest";
import { parseConfig } from "../../../lib/config/parse-config.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import type { SpeakerStatus } from "../../../lib/status/speaker-status.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { SysError } from "../../linux/sys-error.ts";
import { CHECK_INTERVAL_MS, PoolWarnings, type PoolWarningsOptions } from "./pool-warnings.ts";

interface Setup extends Partial<PoolWarningsOptions> {
  /** The spec of the only pool. */
  readonly pool?: object;
  /** The spec of the only L2Advertisement. */
  readonly advertisement?: object;
}

interface Subject {
  readonly clock: FakeClock;
  /** The reasons of the events. */
  readonly events: string[];
  /** The warnings in the SpeakerStatus, as "reason address". */
  reported(): string[];
  /** The addresses that the SpeakerStatus adds to those of the Node. */
  otherAddresses(): readonly string[] | undefined;
  setInterfaces(...interfaces: NetworkInterface[]): void;
}

function subject({ pool: spec, advertisement = {}, ...options }: Setup = {}): Subject {
  const clock = new FakeClock();
  const pools = [{ metadata: { name: "a" }, spec: { addresses: ["10.0.0.240/28"], ...spec } }];
  const events: string[] = [];
  const status: SpeakerStatus = {};
  const warnings = new PoolWarnings({
    clock,
    log: silentLogger,
    recorder: { event: (_about, { reason }) => void events.push(reason) },
    reports: { update: (fields) => void Object.assign(status, fields) },
    pools: () => pools,
    ownNode: () => undefined,
    defaultGateways: () => [],
    ...options,
  });
  const l2Advertisements = [{ metadata: { name: "layer2" }, spec: advertisement }];
  warnings.checkPools(parseConfig({ pools, l2Advertisements }).config);
  return {
    clock,
    events,
    reported: () =>
      (status.poolWarnings ?? []).map(({ reason, address }) => `${reason} ${address}`),
    otherAddresses: () => status.otherNodeAddresses,
    setInterfaces: (...interfaces) => warnings.onThreadMessage({ kind: "interfaces", interfaces }),
  };
}

function link(name: string, ...cidrs: string[]): NetworkInterface {
  const addresses = cidrs.map((cidr) => {
    const [address = "", prefixLength] = cidr.split("/");
    return { address, prefixLength: Number(prefixLength) };
  });
  return { name, index: 2, mac: "02:00:00:00:00:01", usable: true, addresses };
}

test("warns about the addresses of the Node, even if the routes can't be read", () => {
  const addresses = [
    { type: "InternalIP", address: "10.0.0.247" },
    { type: "Hostname", address: "10.0.0.248" },
    { type: "ExternalIP", address: "anything" },
  ];
  const warnings = subject({
    ownNode: () => ({ metadata: { name: "node1" }, status: { addresses } }),
    defaultGateways() {
      throw new SysError({ code: "EMFILE", syscall: "open" });
    },
  });
  expect(warnings.reported()).toEqual(["NodeAddressInPool 10.0.0.247"]);
});

test("repeats the event about a gateway, and ends the warning soon after its cause", async () => {
  let address = "10.0.0.254";
  const warnings = subject({ defaultGateways: () => [{ address, interfaceName: "", metric: 0 }] });
  await warnings.clock.advance(CHECK_INTERVAL_MS);
  expect(warnings.reported()).toEqual(["GatewayInPool 10.0.0.254"]);
  expect(warnings.events).toEqual(["GatewayInPool", "GatewayInPool"]);
  address = "10.0.0.1";
  await warnings.clock.advance(45_000);
  expect(warnings.reported()).toEqual([]);
});

test("follows a floating IP, and ignores the VIPs on the interface of IPVS", () => {
  const warnings = subject();
  const ipvs = { ...link("kube-ipvs0", "10.0.0.241/32"), usable: false };
  warnings.setInterfaces(link("eth0", "10.0.0.5/16", "10.0.0.240/32"), ipvs);
  expect(warnings.reported()).toEqual(["NodeAddressInPool 10.0.0.240"]);
  warnings.setInterfaces(link("eth0", "10.0.0.5/16"), ipvs);
  expect(warnings.reported()).toEqual([]);
});

test("reports the addresses that the Node doesn't list, although no pool has them", () => {
  const addresses = [{ type: "InternalIP", address: "192.0.2.1" }];
  const warnings = subject({
    ownNode: () => ({ metadata: { name: "node1" }, status: { addresses } }),
  });
  warnings.setInterfaces(
    link("eth0", "192.0.2.1/24", "192.0.2.2/32", "2001:db8::2/64", "fe80::1/64"),
    { ...link("lo", "127.0.0.1/8", "192.0.2.3/32"), usable: false },
    { ...link("kube-ipvs0", "192.0.2.4/32"), usable: false },
  );
  expect(warnings.otherAddresses()).toEqual(["192.0.2.2", "2001:db8::2", "192.0.2.3"]);
  warnings.setInterfaces(link("eth0", "192.0.2.1/24"));
  expect(warnings.otherAddresses()).toBeUndefined();
});

test.each([
  [{}, ["NodeAddressInPool 10.0.0.241"]],
  [{ ipAddressPools: ["b"] }, []],
])("with a VIP on lo and the L2Advertisement %j, reports %j", (advertisement, expected) => {
  const warnings = subject({ advertisement });
  warnings.setInterfaces({ ...link("lo", "127.0.0.1/8", "10.0.0.241/32"), usable: false });
  expect(warnings.reported()).toEqual(expected);
  expect(warnings.otherAddresses() ?? []).toHaveLength(expected.length);
});

test.each<[string, Setup, string[]]>([
  ["10.0.0.5/24", {}, ["BroadcastAddressInPool 10.0.0.255"]],
  ["10.0.0.5/24", { pool: { avoidBuggyIPs: true } }, []],
  ["10.0.0.5/16", {}, []],
  ["10.0.0.254/31", { pool: { addresses: ["10.0.0.255/32"] } }, []],
  ["192.0.2.5/32", {}, []],
  ["192.0.2.5/24", {}, ["PoolOutsideNetwork 10.0.0.240"]],
  ["192.0.2.5/24", { advertisement: { interfaces: ["eth0"] } }, ["PoolOutsideNetwork 10.0.0.240"]],
  ["192.0.2.5/24", { advertisement: { interfaces: ["vlan7"] } }, []],
  ["2001:db8::5/64", { pool: { addresses: ["fd00::/64"] } }, ["PoolOutsideNetwork fd00::"]],
  ["10.0.0.5/16", { pool: { addresses: ["fd00::/64"] } }, []],
  ["10.0.0.5/16", { advertisement: { ipAddressPools: ["b"] } }, ["PoolInsideNetwork 10.0.0.240"]],
])("on a node with %s, and with %j, reports %j", (cidr, setup, expected) => {
  const warnings = subject(setup);
  warnings.setInterfaces(link("eth0", cidr, "fe80::1/64"), link("vlan7", "fe80::2/64"));
  expect(warnings.reported()).toEqual(expected);
  // There is no event, because one node alone can't tell whether the pool is in the right network.
  expect(warnings.events.filter((reason) => reason.endsWith("Network"))).toEqual([]);
});
