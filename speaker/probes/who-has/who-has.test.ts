import { describe, expect, it } from "vitest";
import { type IpFamily, parseIpAddress } from "../../../lib/net/ip-address.ts";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { answerNeighbor } from "../../layer2/ndp-responder.ts";
import type { LinkState } from "../../layer2/network-interface.ts";
import { answerArp } from "../../layer2/responder.ts";
import { FakePoller } from "../../linux/poll-fake.ts";
import { FakePacketNetwork } from "../../linux/sockets/packet-socket-fake.ts";
import { parseMacAddress } from "../../wire/mac-address.ts";
import { type HostAnswer, whoHas } from "./who-has.ts";

const ETH0 = 2;
const ETH1 = 3;

function link(index: number, ...addresses: string[]): LinkState {
  const own = addresses.map((text) => ({
    address: text.split("/")[0] ?? "",
    prefixLength: Number(text.split("/")[1]),
  }));
  return {
    index,
    name: `eth${index - ETH0}`,
    up: true,
    carrier: true,
    broadcast: true,
    noArp: false,
    mac: parseMacAddress(`02:00:00:00:00:0${index}`),
    addresses: own,
  };
}

/**
 * Probes a network where each of these hosts (by MAC address) has an address. Also returns the
 * interfaces that were used.
 */
function probe(
  targets: string[],
  links: LinkState[],
  hosts: Readonly<Record<string, string>>,
): { readonly answers: HostAnswer[]; readonly on: number[] } {
  const network = new FakePacketNetwork();
  const machines = Object.entries(hosts).map(([text, address]) => {
    const { family } = parseIpAddress(address);
    const mac = parseMacAddress(text);
    const receiver = { mac, macFor: (wanted: string) => (wanted === address ? mac : undefined) };
    return {
      answerTo: (frame: Uint8Array) =>
        (family === "IPv4" ? answerArp : answerNeighbor)(frame, receiver),
      socket: network.open(family),
    };
  });
  const answer = (): void => {
    const buffer = new Uint8Array(2048);
    for (const { answerTo, socket } of machines) {
      for (
        let length = socket.receive(buffer);
        length !== undefined;
        length = socket.receive(buffer)
      ) {
        const reply = answerTo(buffer.slice(0, length));
        if (reply.kind === "frame") socket.send(reply.bytes);
      }
    }
  };
  let time = 0;
  const sockets = new Map<number, ReturnType<typeof network.open>>();
  const on: number[] = [];
  const answers = whoHas(targets.map(parseIpAddress), links, {
    clock: Object.assign(new FakeClock(), { now: () => time }),
    poller: new FakePoller({
      isReadable: (fd) => (sockets.get(fd)?.waiting ?? 0) > 0,
      onWait: (ms) => {
        time += ms;
        answer();
      },
    }),
    openSocket(interfaceIndex: number, family: IpFamily) {
      const socket = network.open(family);
      sockets.set(socket.fd, socket);
      on.push(interfaceIndex);
      return socket;
    },
  });
  return { answers, on };
}

describe("whoHas", () => {
  const links = [link(ETH0, "192.0.2.5/24", "fe80::5/64"), link(ETH1, "198.51.100.5/24")];

  it("finds every host with an address", () => {
    const { answers, on } = probe(["192.0.2.80", "192.0.2.11"], links, {
      "02:00:00:00:00:0a": "192.0.2.80",
      "02:00:00:00:00:0b": "192.0.2.80",
      "02:00:00:00:00:0c": "192.0.2.11",
      "02:00:00:00:00:0d": "192.0.2.12",
    });
    expect(answers).toEqual([
      { address: "192.0.2.80", mac: "02:00:00:00:00:0a" },
      { address: "192.0.2.80", mac: "02:00:00:00:00:0b" },
      { address: "192.0.2.11", mac: "02:00:00:00:00:0c" },
    ]);
    expect(on).toEqual([ETH0]);
  });

  it("probes IPv6 addresses too", () => {
    expect(probe(["2001:db8::80"], links, { "02:00:00:00:00:0a": "2001:db8::80" }).answers).toEqual(
      [{ address: "2001:db8::80", mac: "02:00:00:00:00:0a" }],
    );
  });

  it("probes on all interfaces with an address if none is in the subnet", () => {
    expect(
      probe(["203.0.113.80"], [...links, link(4)], { "02:00:00:00:00:0a": "203.0.113.80" }),
    ).toMatchObject({ answers: [{ address: "203.0.113.80" }], on: [ETH0, ETH1] });
  });
});
