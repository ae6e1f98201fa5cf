/** The checker's use of sockets. test/netns/conflict-detection.test.ts has real hosts. */

import { expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { NetworkInterface } from "../layer2/network-interface.ts";
import { SysError } from "../linux/sys-error.ts";
import { decodeIpFrame } from "../wire/tcp-frame.ts";
import { ANSWER_WITHIN_MS, CHECKS_PER_BATCH, HostChecker } from "./host-checker.ts";
import { NetworkFailures } from "./network-failures.ts";

const mac = "02:00:00:00:00:0b";
const eth0: NetworkInterface = {
  name: "eth0",
  index: 2,
  mac: "02:00:00:00:00:0a",
  usable: true,
  addresses: [
    { address: "192.0.2.9", prefixLength: 24 },
    { address: "10.0.255.9", prefixLength: 16 },
  ],
};
const vlan: NetworkInterface = { name: "vlan", index: 3, mac: eth0.mac, usable: true };

class HostCheckerFixture {
  /** The indexes of the interfaces with an open socket, which are also the descriptors. */
  readonly open = new Set<number>();
  readonly sent: { readonly index: number; readonly source: string }[] = [];
  readonly dropped: string[] = [];
  openError: SysError | undefined;
  opened = 0;
  readonly checker = new HostChecker({
    poller: { add: () => {}, remove: () => {} },
    random: seededRandom(1),
    failures: new NetworkFailures({
      dropped: (reason) => this.dropped.push(reason),
      warn: () => {},
    }),
    interfaces: () => [eth0, vlan],
    openHostCheckSocket: (index) => {
      if (this.openError !== undefined) throw this.openError;
      this.opened += 1;
      this.open.add(index);
      return {
        fd: index,
        receive: () => undefined,
        send: (frame) => this.sent.push({ index, source: decodeIpFrame(frame).source }),
        close: () => this.open.delete(index),
      };
    },
  });

  check(address: string, interfaceIndex = eth0.index): void {
    this.checker.check({ address, mac, interfaceIndex });
  }
}

test("many checks leave in batches through one socket, which closes when it's idle", () => {
  const fixture = new HostCheckerFixture();
  for (let index = 0; index < 1_000; index++) fixture.check(`10.0.${index >> 8}.${index & 0xff}`);
  fixture.checker.timeout(0);
  expect(fixture.sent).toHaveLength(2 * CHECKS_PER_BATCH);
  let now = 0;
  while (fixture.open.size > 0) {
    now = fixture.checker.nextTimeout() ?? expect.unreachable("an open socket needs a timeout");
    fixture.checker.timeout(now);
  }
  expect(fixture.sent).toHaveLength(2_000);
  expect(fixture.opened).toBe(1);
  expect(now).toBe(Math.floor(1_000 / CHECKS_PER_BATCH) + ANSWER_WITHIN_MS);
  expect(fixture.checker.nextTimeout()).toBeUndefined();
});

test("the source is the interface's address in the subnet of the target", () => {
  const fixture = new HostCheckerFixture();
  fixture.check("10.0.0.80");
  fixture.checker.timeout(0);
  expect(fixture.sent[0]).toEqual({ index: eth0.index, source: "10.0.255.9" });
});

test("an interface without an address borrows one, and the answer can arrive on either", () => {
  const fixture = new HostCheckerFixture();
  fixture.check("198.51.100.80", vlan.index);
  fixture.checker.timeout(0);
  expect(fixture.sent[0]).toEqual({ index: vlan.index, source: "192.0.2.9" });
  expect(fixture.open).toEqual(new Set([eth0.index, vlan.index]));
});

test("an interface that has just been removed is counted, not fatal", () => {
  const fixture = new HostCheckerFixture();
  fixture.openError = new SysError({ code: "ENODEV", syscall: "bind" });
  fixture.check("10.0.0.80");
  fixture.checker.timeout(0);
  expect(fixture.dropped).toEqual(["hostCheckSendInterfaceDown"]);
});
