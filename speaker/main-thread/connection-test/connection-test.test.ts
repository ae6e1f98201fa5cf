import { describe, expect, test } from "vitest";
import { ipAddressToBytes, parseIpAddress } from "../../../lib/net/ip-address.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { answerSolicitation } from "../../layer2/ndp-responder.ts";
import { subnetOf } from "../../layer2/neighbor-frames.ts";
import { encodeLeaderToken } from "../../layer2/probe-token.ts";
import { answerArp } from "../../layer2/responder.ts";
import { macAddressToBytes, parseMacAddress } from "../../wire/mac-address.ts";
import { ConnectionTest, type TestOutcome } from "./connection-test.ts";
import { combinePorts, type PortOutcome } from "./service-outcome.ts";

const LEADER = "02:00:00:00:00:01";
const ROUTER = "02:00:00:00:00:fe";
const OTHER_HOST = "02:00:00:00:00:99";
const TESTER = parseMacAddress("02:00:00:00:00:02");
const RST = 0x04;
const SYN_ACK = 0x12;

interface Host {
  readonly mac: string;
  /**
   * How the host answers a SYN: the TCP flags of its answer, or the address that reports
   * "destination unreachable" after 3 seconds.
   */
  readonly says?: number | string;
  /** The number of SYNs to this host that get lost. */
  readonly loses?: number;
  /** If the host is a Herald leader: the MAC address with which it identifies itself in replies. */
  readonly identity?: string;
  /** The host is the default gateway, and also answers for the target, or for every address. */
  readonly proxies?: "target" | "all";
}

const IPV4 = {
  target: "10.0.0.80",
  own: "10.0.0.2",
  ipHeader: 20,
  source: 26,
  unreachable: [3, 1],
} as const;
const IPV6 = {
  target: "2001:db8::80",
  own: "2001:db8::2",
  ipHeader: 40,
  source: 22,
  unreachable: [1, 3],
} as const;

/**
 * Tests the address on a network with these hosts. Returns the result, the time, and the number of
 * connections that were ended.
 */
function run(
  hosts: readonly Host[],
  { target, own, ipHeader, source, unreachable }: typeof IPV4 | typeof IPV6 = IPV4,
  router?: string,
  attempts = 32,
): { readonly result: TestOutcome; readonly ms: number; readonly resets: number } {
  const isIpv6 = target.includes(":");
  const gateway = isIpv6 ? "2001:db8::1" : "10.0.0.1";
  const via = {
    own: parseIpAddress(own),
    mac: TESTER,
    subnets: [subnetOf(parseIpAddress(own), isIpv6 ? 64 : 24)],
  };
  const test = new ConnectionTest(
    {
      target: parseIpAddress(target),
      port: 80,
      router: router === undefined || router === "none" ? router : parseIpAddress(router),
      leader: LEADER,
      gateways: () => [parseIpAddress(gateway)],
      attempts,
    },
    via,
    seededRandom(1),
  );
  const waiting: { readonly at: number; readonly bytes: Uint8Array }[] = [];
  const lost = new Map<string, number>();
  const tcp = 14 + ipHeader;
  let resets = 0;
  const deliver = (frame: Uint8Array, now: number): void => {
    for (const { mac, says, loses = 0, identity, proxies } of hosts) {
      const own = parseMacAddress(mac);
      const addresses = [mac === ROUTER ? router : target, proxies && gateway];
      const isQuestion = frame[13] === 0x06 || frame[20] === 58;
      if (isQuestion) {
        const reply = (isIpv6 ? answerSolicitation : answerArp)(frame, {
          mac: own,
          macFor: (address) => (proxies === "all" || addresses.includes(address) ? own : undefined),
          tokenFor: (address, probe) =>
            identity === undefined || address !== target
              ? undefined
              : encodeLeaderToken(probe, { isSynced: true, hasQuorum: true, mac: identity }),
        });
        if (reply.kind === "frame") waiting.push({ at: now + 1, bytes: reply.bytes });
        continue;
      }
      if (!macAddressToBytes(own).every((byte, index) => byte === frame[index])) continue;
      if (frame[tcp + 13] === RST) {
        resets += 1;
        continue;
      }
      lost.set(mac, (lost.get(mac) ?? 0) + 1);
      if (says === undefined || (lost.get(mac) ?? 0) <= loses) continue;
      const length = isIpv6 ? 16 : 4;
      if (typeof says === "string") {
        const icmp = new Uint8Array(tcp + 8 + frame.length - 14);
        icmp.set(frame.subarray(0, tcp));
        icmp[isIpv6 ? 20 : 23] = isIpv6 ? 58 : 1;
        icmp.set(ipAddressToBytes(parseIpAddress(says)), source);
        icmp.set(unreachable, tcp);
        icmp.set(frame.subarray(14), tcp + 8);
        waiting.push({ at: now + 3_070, bytes: icmp });
        continue;
      }
      const answer = frame.slice();
      answer.copyWithin(source, source + length, source + 2 * length);
      answer.set(frame.subarray(source, source + length), source + length);
      answer.set([...frame.subarray(tcp + 2, tcp + 4), ...frame.subarray(tcp, tcp + 2)], tcp);
      const view = new DataView(answer.buffer);
      view.setUint32(tcp + 8, view.getUint32(tcp + 4) + 1);
      answer[tcp + 13] = says;
      waiting.push({ at: now + 1, bytes: answer });
    }
  };
  let now = 0;
  for (; test.outcome === undefined; now += 1) {
    const arrived = waiting.filter(({ at }) => at === now);
    for (const frame of [
      ...arrived.flatMap(({ bytes }) => test.handle({ kind: "frame", bytes }, now)),
      ...test.handle({ kind: "timeout" }, now),
    ]) {
      deliver(frame, now);
    }
    expect(now, "the test ends").toBeLessThan(10_000);
  }
  return { result: test.outcome, ms: now, resets };
}

test.each([
  [0, "Connected"],
  [1, "Partial"],
])("a short test that loses %i connections is %s", (loses, result) => {
  const outcome = run([{ mac: LEADER, says: SYN_ACK, loses }], IPV4, undefined, 8).result;
  expect(outcome).toMatchObject({ result, connections: { attempts: 8 } });
});

describe.each([
  ["IPv4", IPV4],
  ["IPv6", IPV6],
])("a connection test over %s", (_family, network) => {
  test.each<[string, Host[], object]>([
    [
      "the leader answers",
      [{ mac: LEADER, says: SYN_ACK }],
      { result: "Connected", connections: { attempts: 32, connected: 32 } },
    ],
    [
      "the first two packets are lost",
      [{ mac: LEADER, says: SYN_ACK, loses: 2 }],
      { result: "Connected", connections: { connected: 30 } },
    ],
    [
      "two of three connections get no answer",
      [{ mac: LEADER, says: SYN_ACK, loses: 21 }],
      { result: "Partial", connections: { attempts: 32, connected: 11, refused: 0 } },
    ],
    [
      "the pods refuse",
      [{ mac: LEADER, says: RST }],
      { result: "Refused", connections: { refused: 32 } },
    ],
    [
      "the leader has no rule for the address",
      [{ mac: LEADER, says: network.own.replace(/2$/, "1") }],
      { result: "NotForwarded" },
    ],
    [
      "a NetworkPolicy rejects the connection",
      [{ mac: LEADER, says: network.target }],
      { result: "Silence" },
    ],
    ["a NetworkPolicy drops the connection", [{ mac: LEADER }], { result: "Silence" }],
    [
      "another machine answers too",
      [
        { mac: LEADER, says: SYN_ACK },
        { mac: OTHER_HOST, says: RST },
      ],
      { result: "OtherHost", mac: OTHER_HOST, connections: { connected: 0 } },
    ],
    [
      "the leader refuses connections, and so does a proxy that forwards to it",
      [
        { mac: LEADER, says: RST },
        { mac: OTHER_HOST, says: RST },
      ],
      { result: "Refused" },
    ],
    [
      "the network rewrites the MAC address of the leader",
      [{ mac: OTHER_HOST, says: SYN_ACK, identity: LEADER }],
      { result: "Connected" },
    ],
    [
      "a leader of another cluster answers too",
      [
        { mac: LEADER, says: SYN_ACK, identity: LEADER },
        { mac: OTHER_HOST, says: SYN_ACK, identity: OTHER_HOST },
      ],
      { result: "OtherHost", mac: OTHER_HOST },
    ],
    [
      "only the gateway of a private VLAN answers",
      [{ mac: OTHER_HOST, says: SYN_ACK, proxies: "target" }],
      { result: "Connected" },
    ],
    [
      "only a gateway that answers for every address does",
      [{ mac: OTHER_HOST, says: SYN_ACK, proxies: "all" }],
      { result: "Connected" },
    ],
    [
      "only the gateway answers, and forwards nothing",
      [{ mac: OTHER_HOST, proxies: "target" }],
      { result: "OtherHost" },
    ],
    [
      "the gateway answers beside the leader",
      [
        { mac: LEADER, says: SYN_ACK },
        { mac: OTHER_HOST, says: SYN_ACK, proxies: "target" },
      ],
      { result: "OtherHost" },
    ],
    ["no machine answers", [], { result: "NoHost" }],
  ])("%s", (_name, hosts, expected) => {
    expect(run(hosts, network).result).toMatchObject(expected);
  });
});

describe("a connection test", () => {
  test("ends each connection at once, and waits for answers of other machines", () => {
    expect(run([{ mac: LEADER, says: SYN_ACK }])).toMatchObject({ resets: 32, ms: 401 });
  });

  test("connects through the router to an address of another network", () => {
    const leader = { mac: LEADER, says: SYN_ACK };
    expect(run([leader, { mac: ROUTER, says: SYN_ACK }], IPV4, "10.0.0.254").result).toMatchObject({
      result: "Connected",
    });
    expect(
      run([leader, { mac: ROUTER, says: "10.0.0.254" }], IPV4, "10.0.0.254").result,
    ).toMatchObject({
      result: "NoRoute",
    });
    expect(run([leader], IPV4, "none").result).toMatchObject({ result: "NoRoute" });
    expect(run([leader, { mac: ROUTER }], IPV4, "10.0.0.254").result).toMatchObject({
      result: "OtherNetwork",
    });
  });

  test("proves nothing on a node that isn't in the network of the leader", () => {
    expect(run([{ mac: ROUTER, says: "10.0.0.254" }], IPV4, "10.0.0.254").result).toMatchObject({
      result: "OtherNetwork",
    });
    expect(run([], IPV4, "none").result).toMatchObject({ result: "OtherNetwork" });
  });
});

test("a refusal through the gateway is a closed port only if another port works", () => {
  const portWith = (port: number, says: number): PortOutcome => ({
    ...run([{ mac: OTHER_HOST, says, proxies: "target" }]).result,
    port,
  });
  const [closed, open] = [portWith(80, RST), portWith(443, SYN_ACK)];
  expect(combinePorts([closed, open], 2)).toMatchObject({ result: "Connected", closedPorts: [80] });
  expect(combinePorts([closed], 1)).toEqual({
    result: "OtherHost",
    mac: OTHER_HOST,
    ports: [80],
    connections: { attempts: 32, connected: 0, refused: 32 },
  });
});
