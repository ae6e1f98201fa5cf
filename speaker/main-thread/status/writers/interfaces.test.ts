import { expect, test } from "vitest";
import type { SpeakerStatus } from "../../../../lib/status/speaker-status.ts";
import { reportInterfaces } from "./interfaces.ts";

test("reports the usable interfaces with their subnets", () => {
  const mac = "02:00:00:00:00:01";
  const addresses = [{ address: "192.0.2.1", prefixLength: 24 }];
  const interfaces = [
    { name: "br0", index: 1, mac, usable: true, addresses, isHostOnly: true },
    { name: "eth0", index: 2, mac, usable: true, addresses, hasIpv6: true },
    { name: "eth1", index: 3, mac, usable: false },
  ] as const;
  const updates: SpeakerStatus[] = [];
  reportInterfaces({ kind: "interfaces", interfaces }, { update: (each) => updates.push(each) });
  expect(updates.map((each) => each.interfaces)).toEqual([
    [
      { name: "eth0", addresses: ["192.0.2.1/24"], hasIpv6: true },
      { name: "br0", addresses: [], isHostOnly: true },
    ],
  ]);
});
