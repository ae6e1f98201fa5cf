/** Probes and host checks on real sockets, against a leader, a host, and a router. */
import { execFileSync } from "node:child_process";
import { describe, expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { cryptoRandom } from "../../lib/runtime/random.ts";
import type { ElectionInput, ElectionOutput } from "../../speaker/election/election-protocol.ts";
import type { NetworkInterface } from "../../speaker/layer2/network-interface.ts";
import { openEventFd } from "../../speaker/linux/event-fd.ts";
import { watchInterfaces } from "../../speaker/linux/network/interfaces.ts";
import { createPoller } from "../../speaker/linux/poll.ts";
import {
  openArpSocket,
  openHostCheckSocket,
  openNdpSocket,
} from "../../speaker/linux/sockets/packet-socket.ts";
import { closeWakeFd } from "../../speaker/linux/wake.ts";
import { FakeElectionIo, ScriptedElector } from "../../speaker/packet-thread/election-fake.ts";
import { PacketCounters } from "../../speaker/packet-thread/packet-counters.ts";
import { PacketLoop } from "../../speaker/packet-thread/packet-loop.ts";
import { makeVethPair, type VethPair, whyNoNamespaces } from "./veth-pair.ts";

const HOST_MAC = "02:00:00:00:00:0b";
const FAMILIES = [
  { family: "IPv4", iptables: "iptables", vip: "10.0.0.80", echo: "icmp --icmp-type 8" },
  { family: "IPv6", iptables: "ip6tables", vip: "fd00::80", echo: "icmpv6 --icmpv6-type 128" },
] as const;
/** How many iterations of the loop a test waits for an input. Each takes up to ITERATION_MS. */
const MAX_ITERATIONS = 500;
const ITERATION_MS = 5;

/** A packet loop with real sockets in a namespace, and an elector that the test controls. */
class Speaker {
  readonly elector = new ScriptedElector(() => {});
  readonly #namespace: string;
  readonly #loop: PacketLoop;

  constructor(namespace: string) {
    this.#namespace = namespace;
    const interfaces = inNetworkNamespace(namespace, watchInterfaces);
    const wake = openEventFd();
    const create = (): PacketLoop =>
      new PacketLoop(
        { exclude: [], nodeAddress: "192.0.2.1" },
        {
          clock: systemClock,
          random: cryptoRandom(),
          poller: createPoller(),
          interfaces,
          wake,
          openSocket: (index, family) => (family === "IPv4" ? openArpSocket : openNdpSocket)(index),
          openHostCheckSocket,
          receive: () => undefined,
          post: () => {},
          batchRead: () => {},
          beat: () => {},
          trimHeap: () => {},
          counters: new PacketCounters(),
          elector: this.elector,
          electionIo: new FakeElectionIo(),
        },
      );
    this.#loop = inNetworkNamespace(namespace, create);
    onTestFinished(() => {
      this.decide([{ kind: "stopped" }]);
      interfaces.close();
      closeWakeFd(wake.fd);
    });
  }

  get eth0(): NetworkInterface {
    const all = this.inputs("interfaces").at(-1)?.interfaces;
    return all?.find(({ name }) => name === "eth0") ?? expect.unreachable("no eth0");
  }

  decide(outputs: readonly ElectionOutput[]): void {
    this.elector.script.set("timeout", outputs);
    this.runIteration(0);
  }

  runIteration(waitMs = ITERATION_MS): void {
    this.elector.deadline = systemClock.now() + waitMs;
    inNetworkNamespace(this.#namespace, () => this.#loop.runIteration());
  }

  /** Runs the loop until the elector has `count` inputs of the kind, or for MAX_ITERATIONS. */
  waitFor(kind: ElectionInput["kind"], count = 1): ElectionInput[] {
    for (let i = 0; i < MAX_ITERATIONS && this.inputs(kind).length < count; i++) {
      this.runIteration();
    }
    return this.inputs(kind);
  }

  inputs<Kind extends ElectionInput["kind"]>(kind: Kind): Extract<ElectionInput, { kind: Kind }>[] {
    return this.elector.inputs.filter(
      (input): input is Extract<ElectionInput, { kind: Kind }> => input.kind === kind,
    );
  }

  probe(address: string): void {
    this.decide([{ kind: "probe", address, interfaces: [this.eth0] }]);
  }

  check(addresses: readonly string[]): void {
    const via = { mac: HOST_MAC, interfaceIndex: this.eth0.index };
    this.decide(addresses.map((address) => ({ kind: "checkHost", address, ...via })));
  }
}

function run(namespace: string, command: string, input = ""): void {
  execFileSync("ip", ["netns", "exec", namespace, ...command.split(" ")], { input });
}

function addressCommand(address: string): string {
  return `address add ${address}${address.includes(":") ? "/64 dev eth0 nodad" : "/16 dev eth0"}`;
}

/** The speaker's node has the addresses that end in 1, and the other host those that end in 2. */
function makeNetwork(): VethPair {
  const pair = makeVethPair("conflict");
  onTestFinished(() => pair.remove());
  run(pair.client, `ip link set eth0 address ${HOST_MAC}`);
  for (const [index, namespace] of [pair.speaker, pair.client].entries()) {
    const addresses = ["10.0.0.", "fd00::", "fe80::"].map((prefix) => `${prefix}${index + 1}`);
    run(namespace, "ip -batch -", addresses.map(addressCommand).join("\n"));
  }
  return pair;
}

describe.skipIf(whyNoNamespaces() !== undefined).each(FAMILIES)(
  "conflict detection over $family",
  ({ family, iptables, vip, echo }) => {
    const reply = { kind: "reply", address: vip, mac: HOST_MAC };

    test("a leader returns the nonce", () => {
      const pair = makeNetwork();
      const prober = new Speaker(pair.speaker);
      const leader = new Speaker(pair.client);
      const interfaces = [leader.eth0];
      const fields = { address: vip, interfaces, taken: true, waitsForDataPlane: false };
      leader.decide([{ kind: "leads", reason: "FirstInRank", ...fields }]);
      prober.probe(vip);
      for (let i = 0; i < MAX_ITERATIONS && prober.inputs("reply").length === 0; i++) {
        leader.runIteration();
        prober.runIteration();
      }
      expect(prober.inputs("reply")).toMatchObject([{ ...reply, leader: leader.elector.identity }]);
    });

    test.each([
      { what: "drops nothing", rule: undefined },
      { what: "drops ping", rule: echo },
      { what: "drops TCP", rule: "tcp" },
    ])("a host that $what replies without the nonce, and is alive", ({ rule }) => {
      const pair = makeNetwork();
      run(pair.client, `ip ${addressCommand(vip)}`);
      if (rule !== undefined) run(pair.client, `${iptables} -A INPUT -p ${rule} -j DROP`);
      const speaker = new Speaker(pair.speaker);
      speaker.probe(vip);
      expect(speaker.waitFor("reply")).toMatchObject([{ ...reply, leader: undefined }]);
      speaker.check([vip]);
      expect(speaker.waitFor("hostAlive")).toEqual([{ kind: "hostAlive", address: vip }]);
    });

    test("a router that replies as a proxy isn't alive at the VIP", () => {
      const pair = makeNetwork();
      const settings = [
        "ipv4.ip_forward=1",
        "ipv4.conf.eth0.proxy_arp_pvlan=1",
        "ipv4.neigh.eth0.proxy_delay=0",
        "ipv6.conf.all.forwarding=1",
        "ipv6.conf.eth0.proxy_ndp=1",
        "ipv6.neigh.eth0.proxy_delay=0",
      ];
      run(pair.client, `sysctl ${settings.map((setting) => `net.${setting}`).join(" ")}`);
      if (family === "IPv6") run(pair.client, `ip neighbor add proxy ${vip} dev eth0`);
      const speaker = new Speaker(pair.speaker);
      speaker.probe(vip);
      expect(speaker.waitFor("reply")).toMatchObject([{ ...reply, leader: undefined }]);
      // The router's own address shows that checks work in this network.
      const router = vip.replace(/80$/, "2");
      speaker.check([vip, router]);
      expect(speaker.waitFor("hostAlive", 2)).toEqual([{ kind: "hostAlive", address: router }]);
    });

    test("1,000 addresses that are checked at once are all found alive", () => {
      const pair = makeNetwork();
      const addresses = Array.from({ length: 1_000 }, (_, index) =>
        family === "IPv4" ? `10.0.${1 + (index >> 8)}.${index & 0xff}` : `fd00::1:${index + 1}`,
      );
      run(pair.client, "ip -batch -", addresses.map(addressCommand).join("\n"));
      const speaker = new Speaker(pair.speaker);
      speaker.check(addresses);
      expect(speaker.waitFor("hostAlive", addresses.length)).toHaveLength(addresses.length);
    });
  },
);
