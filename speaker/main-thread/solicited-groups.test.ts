import fc from "fast-check";
import { beforeEach, expect, test } from "vitest";
import { formatIpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import { FakeMulticastGroups } from "../linux/sockets/multicast-groups-fake.ts";
import { solicitedNodeGroup } from "../wire/ipv6-multicast.ts";
import {
  GROUPS_PER_BATCH,
  MAX_MEMBERSHIPS,
  RETRY_AFTER_MS,
  SolicitedGroups,
} from "./solicited-groups.ts";

const eth0: NetworkInterface = {
  index: 2,
  name: "eth0",
  mac: "02:00:00:00:00:0a",
  usable: true,
  hasIpv6: true,
};
const eth1: NetworkInterface = {
  index: 3,
  name: "eth1",
  mac: "02:00:00:00:00:0b",
  usable: true,
  hasIpv6: true,
};

let clock: FakeClock;
let kernel: FakeMulticastGroups;
let warnings: unknown[];
let groups: SolicitedGroups;
beforeEach(() => {
  clock = new FakeClock();
  kernel = new FakeMulticastGroups([2, 3]);
  warnings = [];
  groups = new SolicitedGroups({
    clock,
    log: { warn: (event, fields) => warnings.push([event, fields?.["reason"]]) },
    groups: kernel,
  });
  groups.onThreadMessage({ kind: "started", interfaces: [eth0] });
});

function want(address: string): void {
  groups.onThreadMessage({
    kind: "table",
    upsert: [{ address, group: address, candidates: [] }],
    remove: [],
  });
}

function drop(address: string): void {
  groups.onThreadMessage({ kind: "table", upsert: [], remove: [address] });
}

async function members(): Promise<string[]> {
  await clock.advance(10);
  return kernel.members();
}

test("joins an address's group on all interfaces, and leaves it with the address", async () => {
  groups.onThreadMessage({ kind: "interfaces", interfaces: [eth0, eth1] });
  want("fd00::1:2345");
  want("192.0.2.80");
  expect(await members()).toEqual(["2 ff02::1:ff01:2345", "3 ff02::1:ff01:2345"]);
  drop("192.0.2.80");
  drop("fd00::1:2345");
  expect(await members()).toEqual([]);
});

test("addresses with the same last 24 bits share a group until the last one goes", async () => {
  want("fd00::1:2345");
  want("fd00:1::1:2345");
  want("fd00:1::1:2345");
  drop("fd00::1:2345");
  expect(await members()).toEqual(["2 ff02::1:ff01:2345"]);
  expect(kernel.joins).toBe(1);
  drop("fd00:1::1:2345");
  expect(await members()).toEqual([]);
});

test("an interface without a link-local address joins nothing until it has one", async () => {
  groups.onThreadMessage({
    kind: "interfaces",
    interfaces: [{ index: 2, name: "eth0", mac: eth0.mac, usable: true }, eth1],
  });
  want("fd00::1");
  expect(await members()).toEqual(["3 ff02::1:ff00:1"]);
  groups.onThreadMessage({ kind: "interfaces", interfaces: [eth0, eth1] });
  expect(await members()).toEqual(["2 ff02::1:ff00:1", "3 ff02::1:ff00:1"]);
  expect(warnings).toEqual([]);
});

test("joins again on an interface that was removed and added in one update", async () => {
  want("fd00::1");
  await members();
  kernel.setInterface(2, false);
  kernel.setInterface(2, true);
  groups.onThreadMessage({
    kind: "interfaces",
    interfaces: [{ ...eth0, usable: false, reason: "down" }],
  });
  groups.onThreadMessage({ kind: "interfaces", interfaces: [eth0] });
  expect(await members()).toEqual(["2 ff02::1:ff00:1"]);
});

test("joins one batch at a time, so that other work can run in between", async () => {
  const batches: number[] = [];
  const counting = {
    after: (ms: number, callback: () => void) =>
      clock.after(ms, () => {
        const before = kernel.joins;
        callback();
        batches.push(kernel.joins - before);
      }),
  };
  groups = new SolicitedGroups({ clock: counting, log: { warn: () => {} }, groups: kernel });
  groups.onThreadMessage({ kind: "started", interfaces: [eth0] });
  for (let number = 1; number <= 2 * GROUPS_PER_BATCH + 1; number++) {
    want(`fd00::${number.toString(16)}`);
  }
  expect(kernel.members()).toEqual([]);
  await members();
  expect(batches).toEqual([GROUPS_PER_BATCH, GROUPS_PER_BATCH, 1]);
});

test("reports each reason of the kernel for a refusal once, and tries again", async () => {
  kernel.setInterface(2, false);
  want("fd00::1");
  want("fd00::2");
  expect(await members()).toEqual([]);
  expect(warnings).toEqual([["groupNotJoined", "ENODEV"]]);
  kernel.setInterface(2, true);
  await clock.advance(RETRY_AFTER_MS);
  expect(await members()).toEqual(["2 ff02::1:ff00:1", "2 ff02::1:ff00:2"]);
  expect(clock.timers).toBe(0);
});

test("beyond the maximum nothing is joined until something is left", async () => {
  const address = (number: number): string =>
    `fd00::${(number >> 16).toString(16)}:${(number & 0xffff).toString(16)}`;
  for (let number = 0; number <= MAX_MEMBERSHIPS; number++) want(address(number));
  expect(await members()).toHaveLength(MAX_MEMBERSHIPS);
  expect(warnings).toEqual([["groupNotJoined", "tooMany"]]);
  drop(address(0));
  await clock.advance(RETRY_AFTER_MS);
  expect(await members()).toHaveLength(MAX_MEMBERSHIPS);
  expect(kernel.members()).toContain(
    `2 ${formatIpAddress(solicitedNodeGroup(parseIpAddress(address(MAX_MEMBERSHIPS))))}`,
  );
});

test("converges on the table's groups on all IPv6 interfaces", async () => {
  const address = fc.constantFrom("fd00::1", "fd00::2", "fd00:1::2", "fd00::3");
  const step = fc.oneof(
    fc.record({ kind: fc.constant("want" as const), address }),
    fc.record({ kind: fc.constant("drop" as const), address }),
    fc.record({ kind: fc.constant("interfaces" as const), on: fc.subarray([eth0, eth1]) }),
    fc.constant({ kind: "wait" as const }),
  );
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
      clock = new FakeClock();
      kernel = new FakeMulticastGroups([2, 3]);
      groups = new SolicitedGroups({ clock, log: { warn: () => {} }, groups: kernel });
      const led = new Set<string>();
      let carrying: readonly NetworkInterface[] = [eth0, eth1];
      groups.onThreadMessage({ kind: "started", interfaces: carrying });
      for (const taken of steps) {
        if (taken.kind === "want") {
          led.add(taken.address);
          want(taken.address);
        } else if (taken.kind === "drop") {
          led.delete(taken.address);
          drop(taken.address);
        } else if (taken.kind === "interfaces") {
          carrying = taken.on;
          groups.onThreadMessage({ kind: "interfaces", interfaces: carrying });
        } else {
          await clock.advance(5);
        }
      }
      const wanted = [...led].flatMap((text) =>
        carrying.map(
          ({ index }) => `${index} ${formatIpAddress(solicitedNodeGroup(parseIpAddress(text)))}`,
        ),
      );
      expect(await members()).toEqual([...new Set(wanted)].toSorted());
    }),
    { numRuns: 100 },
  );
});
