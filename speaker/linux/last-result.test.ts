/** The readers of the kernel's state, while the kernel refuses new sockets and files. */
import { writeFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { makeVethPair, whyNoNamespaces } from "../../test/netns/veth-pair.ts";
import { withoutNewFiles } from "../../test/refusals.ts";
import { kernelAnswersForAllInterfaces } from "./network/arp-ignore.ts";
import { hasOwnAddress } from "./network/own-address.ts";
import { unstableAddresses } from "./network/unstable-addresses.ts";
import { isOnOwnNetwork } from "./sockets/bfd-socket.ts";

describe.runIf(process.platform === "linux")("without a new socket", () => {
  test("the node keeps its addresses", () => {
    expect(hasOwnAddress("127.0.0.1")).toBe(true);
    expect(withoutNewFiles(() => ["127.0.0.1", "::2"].map(hasOwnAddress))).toEqual([true, false]);
  });

  test("it's unknown whether a router is a neighbor", () => {
    expect(isOnOwnNetwork("127.0.0.2")).toBe(true);
    expect(withoutNewFiles(() => isOnOwnNetwork("127.0.0.2"))).toBeUndefined();
  });
});

describe.skipIf(whyNoNamespaces() !== undefined)("without a new file", () => {
  test("arp_ignore keeps its last value", () => {
    const pair = makeVethPair("sysctl");
    onTestFinished(() => pair.remove());
    for (const value of [1, 0]) {
      inNetworkNamespace(pair.speaker, () => {
        writeFileSync("/proc/sys/net/ipv4/conf/all/arp_ignore", String(value));
        expect(kernelAnswersForAllInterfaces()).toBe(value === 0);
        expect(withoutNewFiles(kernelAnswersForAllInterfaces)).toBe(value === 0);
      });
    }
  });

  test("a deprecated address stays unstable", () => {
    const pair = makeVethPair("unstable");
    onTestFinished(() => pair.remove());
    pair.ip(pair.speaker, ..."address add fd00::1/64 dev eth0 preferred_lft 0".split(" "));
    inNetworkNamespace(pair.speaker, () => {
      expect([...unstableAddresses()]).toEqual(["fd00::1"]);
      expect([...withoutNewFiles(unstableAddresses)]).toEqual(["fd00::1"]);
    });
  });
});
