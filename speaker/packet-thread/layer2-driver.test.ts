import { describe, expect, test } from "vitest";
import { formatIpAddress, type IpAddress, parseIpAddress } from "../../lib/net/ip-address.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { Answer } from "../election/election-protocol.ts";
import { decodeAddressBinding } from "../layer2/address-binding.ts";
import { ANNOUNCEMENT_LIMIT } from "../layer2/announcer.ts";
import { encodeNeighborRequest, subnetOf } from "../layer2/neighbor-frames.ts";
import { createProbeToken } from "../layer2/probe-token.ts";
import { LOOKUP_LIMIT, MAX_CLIENTS, ROUTE_LIFETIME_MS } from "../layer2/reverse-path.ts";
import { macAddressFromBytes, parseMacAddress } from "../wire/mac-address.ts";
import { Layer2Driver, WAIT_FOR_COPY_MS } from "./layer2-driver.ts";
import { PacketCounters } from "./packet-counters.ts";

const ETH0 = { name: "eth0", index: 2, mac: "02:00:00:00:00:0a", usable: true };
const SHIM = { name: "shim", index: 3, mac: "02:00:00:00:00:0b", usable: true };
const CLIENT_MAC = parseMacAddress("02:00:00:00:00:01");

const FAMILIES = [
  { vip: "10.0.0.100", pod: "10.0.8.1", lan: "10.0.0.7", local: ["169.254.0.7", "0.0.0.0"] },
  { vip: "fd00::100", pod: "fd00::8:1", lan: "fd00::7", local: ["fe80::7", "::"] },
] as const;

/**
 * A node that announces the VIP on eth0. Its kernel routes some clients through "shim", a second
 * interface like the macvlan interface through which a host reaches its pods.
 */
class AnnouncingNode {
  readonly behindShim: Set<string>;
  lookups = 0;
  isIsolated = false;
  readonly #vip: IpAddress;
  readonly #answers = new Map<string, Answer>();
  readonly #driver: Layer2Driver;
  /** The interface of each frame, and whether it went to the client or to all hosts. */
  readonly #sent: string[] = [];
  #now = 0;

  constructor(vip: string, pod: string) {
    this.#vip = parseIpAddress(vip);
    this.behindShim = new Set([pod]);
    const isIsolated = (): boolean => this.isIsolated;
    this.#driver = new Layer2Driver({
      counters: new PacketCounters(),
      elector: {
        answers: this.#answers,
        identity: { isSynced: true, hasQuorum: true, mac: ETH0.mac },
        get isIsolated() {
          return isIsolated();
        },
        isRecovering: false,
        proxyMac: () => undefined,
      },
      probeToken: createProbeToken(seededRandom(1)),
      interfaceTo: (address) => {
        this.lookups += 1;
        return this.behindShim.has(formatIpAddress(address)) ? SHIM.index : ETH0.index;
      },
      now: () => this.#now,
      isOwnMac: () => false,
      gatewayRole: () => undefined,
      hasGateway: () => false,
      kernelAnswers: () => false,
      send: (index, bytes) => this.#record(index, bytes),
      warn() {},
    });
    for (const { index, mac } of [ETH0, SHIM]) {
      this.#driver.interfaceUp(
        { family: this.#vip.family, interfaceIndex: index },
        parseMacAddress(mac),
      );
    }
  }

  /** Gives eth0 and the shim these addresses, each as "address/length". */
  configure(...cidrs: [eth0: string, shim: string[]]): this {
    const interfaces = [ETH0, SHIM].map((each, at) => {
      const addresses = [cidrs[at] ?? []].flat().map((cidr) => {
        const [address = "", length] = cidr.split("/");
        return { address, prefixLength: Number(length) };
      });
      return { ...each, addresses };
    });
    this.#driver.setInterfaces(interfaces);
    return this;
  }

  lead(change: Partial<Answer> = {}): this {
    const answer = {
      interfaces: [ETH0],
      allowsAll: true,
      isPending: false,
      isProvisional: false,
      ...change,
    };
    this.#driver.vips.add(formatIpAddress(this.#vip));
    this.#answers.set(formatIpAddress(this.#vip), answer);
    return this;
  }

  /** A request arrives on each of these interfaces. Returns the answers. */
  ask(sender: string, ...interfaces: (typeof ETH0)[]): string[] {
    for (const { index } of interfaces) this.receive(parseIpAddress(sender), index);
    return this.wait(WAIT_FOR_COPY_MS);
  }

  receive(sender: IpAddress, interfaceIndex: number, target = this.#vip, mac = CLIENT_MAC): void {
    const subnets = [subnetOf(sender, 0)];
    const request = { target, mac, subnets, to: undefined };
    this.#driver.frame(interfaceIndex, encodeNeighborRequest(request) ?? new Uint8Array());
  }

  send(kind: "announce" | "refresh"): string[] {
    this.#driver.send({ kind, address: formatIpAddress(this.#vip) });
    return this.wait(0);
  }

  wait(ms: number): string[] {
    this.#now += ms;
    if ((this.#driver.nextTimeout() ?? Infinity) <= this.#now) this.#driver.timeout();
    return this.#sent.splice(0);
  }

  #record(index: number, bytes: Uint8Array): boolean {
    const { name, mac } = index === ETH0.index ? ETH0 : SHIM;
    expect(decodeAddressBinding(bytes, this.#vip.family)?.mac).toBe(mac);
    const isUnicast = macAddressFromBytes(bytes.subarray(0, 6)) === CLIENT_MAC;
    this.#sent.push(`${name} to ${isUnicast ? "client" : "all"}`);
    return true;
  }
}

describe.each(FAMILIES)("an interface that doesn't announce $vip", ({ vip, pod, lan, local }) => {
  test("answers the clients that the kernel routes through it, and no others", () => {
    const fixture = new AnnouncingNode(vip, pod).lead();
    expect(fixture.ask(pod, SHIM)).toEqual(["shim to client"]);
    expect(fixture.ask(lan, SHIM)).toEqual([]);
    fixture.behindShim.add(lan);
    fixture.wait(ROUTE_LIFETIME_MS);
    expect(fixture.ask(lan, SHIM)).toEqual(["shim to client"]);
  });

  test.each(local)("doesn't answer %s", (sender) => {
    expect(new AnnouncingNode(vip, sender).lead().ask(sender, SHIM)).toEqual([]);
  });

  test("is silent on a backup, before the node forwards, and if the user names another", () => {
    expect(new AnnouncingNode(vip, pod).ask(pod, SHIM)).toEqual([]);
    expect(new AnnouncingNode(vip, pod).lead({ isPending: true }).ask(pod, SHIM)).toEqual([]);
    const named = new AnnouncingNode(vip, pod).lead({ allowsAll: false });
    expect(named.ask(pod, SHIM)).toEqual([]);
    expect(named.send("announce")).toEqual(["eth0 to all"]);
  });

  test("gives no second MAC address to a client in the LAN of the announcing one", () => {
    const fixture = new AnnouncingNode(vip, pod).lead();
    expect(fixture.ask(pod, SHIM, ETH0)).toEqual(["eth0 to client"]);
    fixture.wait(1_000);
    expect(fixture.ask(pod, ETH0, SHIM)).toEqual(["eth0 to client"]);
    expect(fixture.send("announce")).toEqual(["eth0 to all"]);
  });

  test("answers a client that has left that LAN", () => {
    const fixture = new AnnouncingNode(vip, pod).lead();
    fixture.ask(pod, SHIM, ETH0);
    fixture.wait(1_000);
    expect(fixture.ask(pod, SHIM)).toEqual(["shim to client"]);
  });

  test("notifies its clients by unicast, even if they asked before the VIP existed", () => {
    const fixture = new AnnouncingNode(vip, pod);
    fixture.ask(pod, SHIM);
    expect(fixture.lead().send("announce")).toEqual(["eth0 to all", "shim to client"]);
    expect(fixture.wait(50)).toEqual(["eth0 to all", "shim to client"]);
    expect(fixture.send("refresh")).toEqual(["eth0 to all"]);
  });

  test("keeps its clients while one of them scans the network", () => {
    const fixture = new AnnouncingNode(vip, pod).lead();
    fixture.ask(pod, SHIM);
    const { family, value } = parseIpAddress(vip);
    for (let count = 1; count <= MAX_CLIENTS; count++) {
      fixture.receive(parseIpAddress(pod), SHIM.index, { family, value: value + BigInt(count) });
    }
    expect(fixture.send("announce")).toContain("shim to client");
  });

  test("serves its clients whatever a host in another network sends", () => {
    const fixture = new AnnouncingNode(vip, pod).lead({ isPending: true });
    const { family, value } = parseIpAddress(lan);
    for (let count = 1; count <= LOOKUP_LIMIT.perSecond; count++) {
      fixture.receive({ family, value: value + (1n << 20n) + BigInt(count) }, ETH0.index);
    }
    expect(fixture.lead().ask(pod, SHIM)).toEqual(["shim to client"]);
    const stranger = parseMacAddress("02:00:00:00:00:66");
    fixture.receive(parseIpAddress(pod), ETH0.index, parseIpAddress(vip), stranger);
    expect(fixture.send("announce")).toContain("shim to client");
  });

  test("keeps its clients during a flood, which causes few route lookups", () => {
    const fixture = new AnnouncingNode(vip, pod).lead();
    fixture.ask(pod, SHIM);
    const { family, value } = parseIpAddress(lan);
    const seconds = 10;
    expect(seconds * (LOOKUP_LIMIT.perSecond - LOOKUP_LIMIT.burst)).toBeGreaterThan(MAX_CLIENTS);
    for (let ms = 1; ms <= seconds * 1000; ms += 2) {
      fixture.wait(2);
      fixture.receive({ family, value: value + (1n << 20n) + BigInt(ms) }, SHIM.index);
    }
    expect(fixture.lookups).toBeLessThanOrEqual(seconds * LOOKUP_LIMIT.perSecond);
    expect(fixture.ask(pod, SHIM)).toEqual(["shim to client"]);
    expect(fixture.send("announce")).toContain("shim to client");
  });
});

describe.each([
  {
    vip: "10.0.0.100",
    own: "10.0.0.1/16",
    lan: "10.0.0.2/16",
    host: "10.0.0.2/32",
    other: "10.7.0.1/24",
    local: "169.254.0.1/16",
  },
  {
    vip: "fd00::100",
    own: "fd00::1/64",
    lan: "fd00::2/64",
    host: "fd00::2/128",
    other: "fd07::1/64",
    local: "fe80::1/64",
  },
])("a copy of the first announcement of $vip", ({ vip, own, lan, host, other, local }) => {
  const nodeWith = (...shim: string[]): AnnouncingNode =>
    new AnnouncingNode(vip, vip).configure(own, shim);

  test.each([host, other])("precedes it once on an interface with %s", (address) => {
    const node = nodeWith(address, local).lead();
    expect(node.send("announce")).toEqual(["shim to all", "eth0 to all"]);
    expect(node.wait(50)).toEqual(["eth0 to all"]);
    expect(node.send("refresh")).toEqual(["eth0 to all"]);
  });

  test.each([[[]], [[local]], [[lan]], [[other, lan]]])("isn't sent with %j", (addresses) => {
    expect(
      nodeWith(...addresses)
        .lead()
        .send("announce"),
    ).toEqual(["eth0 to all"]);
  });

  test("isn't sent if the user names the interfaces, or if the node is isolated", () => {
    expect(nodeWith(other).lead({ allowsAll: false }).send("announce")).toEqual(["eth0 to all"]);
    const isolated = Object.assign(nodeWith(other).lead(), { isIsolated: true });
    expect(isolated.send("announce")).toEqual(["eth0 to all"]);
  });

  test("waits for an announcement that the rate limit delays", () => {
    const node = nodeWith(other).lead();
    for (let count = 0; count < ANNOUNCEMENT_LIMIT.burst; count++) node.send("refresh");
    expect(node.send("announce")).toEqual([]);
    expect(node.wait(25)).toEqual(["shim to all", "eth0 to all"]);
  });
});
