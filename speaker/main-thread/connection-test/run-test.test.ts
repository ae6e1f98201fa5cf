import { expect, test } from "vitest";
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { addressesOf } from "../../election/context-fake.ts";
import type { NetworkInterface } from "../../layer2/network-interface.ts";
import { runTest, type TestSystem } from "./run-test.ts";

test.each([
  ["10.2.0.80", 1],
  ["fd00::80", 2],
])("uses a secondary interface only for a subnet of its own: %s", async (vip, expected) => {
  const link = (index: number, ...cidrs: string[]): NetworkInterface => {
    const mac = `02:00:00:00:00:0${index}`;
    return { name: `eth${index}`, index, mac, usable: true, addresses: addressesOf(...cidrs) };
  };
  const secondary = { ...link(1, "10.2.0.1/24", "fd00::1/64"), isSecondary: true } as const;
  const interfaces = [secondary, link(2, "10.1.0.1/24", "fd00::2/64")];
  const system: TestSystem = {
    clock: new FakeClock(),
    random: seededRandom(1),
    defaultGateways: () => [],
    openConnectionTestSockets(index) {
      throw new Error(`opens eth${index}`);
    },
  };
  const address = { target: parseIpAddress(vip), port: 80, leader: undefined, attempts: 1 };
  await expect(runTest(address, interfaces, system)).rejects.toThrow(`opens eth${expected}`);
});
