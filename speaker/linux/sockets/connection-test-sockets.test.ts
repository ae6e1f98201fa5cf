import { readFileSync } from "node:fs";
import { describe, expect, onTestFinished, test } from "vitest";
import { inNetworkNamespace } from "../../../lab/network-namespace.ts";
import { parseIpAddress } from "../../../lib/net/ip-address.ts";
import { makeVethPair, openClient, whyNoNamespaces } from "../../../test/netns/veth-pair.ts";
import { parseMacAddress } from "../../wire/mac-address.ts";
import { encodeIpFrame } from "../../wire/tcp-frame.ts";
import { openConnectionTestSockets } from "./connection-test-sockets.ts";
import { openSendSocket } from "./packet-socket.ts";

const TCP = 6;
const FAMILIES = [
  { prefix: "192.0.2.", icmp: 1, unreachable: 3, echo: 8 },
  { prefix: "2001:db8::", icmp: 58, unreachable: 1, echo: 128 },
] as const;

describe.skipIf(whyNoNamespaces() !== undefined).each(FAMILIES)("with $prefix", (family) => {
  const { prefix, icmp } = family;
  const own = parseIpAddress(`${prefix}1`);
  const target = parseIpAddress(`${prefix}2`);
  const router = parseIpAddress(`${prefix}3`);

  test("a test receives only its target and ICMP errors, and leaves no socket open", async () => {
    const pair = makeVethPair("test");
    onTestFinished(() => pair.remove());
    const near = openClient(pair.speaker);
    const far = openClient(pair.client);
    for (const { socket } of [near, far]) socket.close();
    const sender = inNetworkNamespace(pair.client, () => openSendSocket(far.index, target.family));
    onTestFinished(() => sender.close());
    const sockets = inNetworkNamespace(pair.speaker, () =>
      openConnectionTestSockets(near.index, target),
    );

    const link = { from: parseMacAddress(far.mac), to: parseMacAddress(near.mac) };
    const frame = (source: typeof target, protocol: number, type: number): Uint8Array =>
      encodeIpFrame({ source, target: own, protocol, payload: Uint8Array.of(type, 0) }, link);
    const unwanted = [frame(router, TCP, family.unreachable), frame(router, icmp, family.echo)];
    const wanted = [frame(target, TCP, 0), frame(router, icmp, family.unreachable)];
    for (const each of [...unwanted, ...wanted]) sender.send(each);
    const received: Uint8Array[] = [];
    const receiveNext = (): Uint8Array[] => {
      const buffer = new Uint8Array(100);
      const length = sockets[2].receive(buffer);
      if (length !== undefined) received.push(buffer.slice(0, length));
      return received;
    };
    await expect.poll(receiveNext).toEqual(wanted);

    const countSockets = (): number =>
      inNetworkNamespace(pair.speaker, () => {
        const table = readFileSync("/proc/thread-self/net/packet", "utf8");
        return table.trim().split("\n").length - 1;
      });
    expect(countSockets()).toBe(sockets.length);
    for (const socket of sockets) socket.close();
    await expect.poll(countSockets).toBe(0);
  });
});
