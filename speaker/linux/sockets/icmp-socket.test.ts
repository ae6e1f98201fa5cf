import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { inNetworkNamespace } from "../../../lab/network-namespace.ts";
import { BRIEFLY_MS, receive } from "../../../test/netns/receive.ts";
import { makeVethPair, whyNoNamespaces } from "../../../test/netns/veth-pair.ts";
import { PATIENCE_MS } from "../../../test/patience.ts";
import { FakeIcmpNetwork } from "./icmp-socket-fake.ts";
import { type IcmpSocket, openIcmpSocket } from "./icmp-socket.ts";

/** Two hosts on one network. One of them receives the requests. */
interface Subject {
  /** The sockets of two programs on the same host, with different identifiers. */
  readonly first: IcmpSocket;
  readonly second: IcmpSocket;
  /** Makes the other host stop answering ping. */
  silence(): void;
  close(): void;
}

function next(socket: IcmpSocket, waitMs?: number): string | undefined {
  return receive(socket, () => socket.receive(), waitMs);
}

/**
 * Sends requests until a reply arrives, because a new link loses the first packets. Reads all
 * replies before it returns.
 */
function warmUp(socket: IcmpSocket, address: string): void {
  const end = performance.now() + PATIENCE_MS;
  do {
    if (performance.now() > end) throw new Error("the cable stays dead");
    socket.send(address);
  } while (next(socket, BRIEFLY_MS) === undefined);
  while (next(socket, 2 * BRIEFLY_MS) !== undefined);
}

function suite(open: () => Subject, address: string, other: string): void {
  let subject: Subject;
  beforeEach(() => {
    subject = open();
  });
  afterEach(() => subject.close());

  test("a host replies to each request", () => {
    subject.first.send(address);
    subject.first.send(address);
    expect([next(subject.first), next(subject.first), next(subject.first, BRIEFLY_MS)]).toEqual([
      address,
      address,
      undefined,
    ]);
  });

  test("replies to others on this host do not arrive", () => {
    subject.second.send(address);
    expect(next(subject.second)).toBe(address);
    expect(subject.first.receive()).toBeUndefined();
  });

  test("a host that is silent does not reply", () => {
    subject.silence();
    subject.first.send(address);
    expect(next(subject.first, BRIEFLY_MS)).toBeUndefined();
  });

  test("an address of the other family is refused", () => {
    expect(() => subject.first.send(other)).toThrow("EAFNOSUPPORT");
  });

  test("a closed socket rejects calls, and close is idempotent", () => {
    subject.first.close();
    subject.first.close();
    expect(() => subject.first.send(address)).toThrow("EBADF");
    expect(() => subject.first.receive()).toThrow("EBADF");
  });
}

const families = [
  { family: "IPv4", from: "10.9.0.1", to: "10.9.0.2", length: "24", other: "fd00::2" },
  { family: "IPv6", from: "fd09::1", to: "fd09::2", length: "64", other: "10.9.0.2" },
];

describe.each(families)("ICMP socket, fake, $family", ({ from, to, other }) => {
  suite(
    () => {
      const network = new FakeIcmpNetwork();
      network.setAnswering(to, true);
      const open = (identifier: number): IcmpSocket => network.open({ address: from, identifier });
      return {
        first: open(1),
        second: open(2),
        silence: () => network.setAnswering(to, false),
        close: () => {},
      };
    },
    to,
    other,
  );
});

const why = whyNoNamespaces();
describe.skipIf(why !== undefined).each(families)(
  `ICMP socket, real, $family${why === undefined ? "" : ` (${why})`}`,
  ({ from, to, length, other }) => {
    suite(
      () => {
        const pair = makeVethPair("icmp");
        for (const [namespace, address] of [
          [pair.client, from],
          [pair.speaker, to],
        ] as const) {
          pair.ip(
            namespace,
            "address",
            "add",
            `${address}/${length}`,
            "dev",
            "eth0",
            ...(length === "64" ? ["nodad"] : []),
          );
        }
        const open = (identifier: number): IcmpSocket =>
          inNetworkNamespace(pair.client, () => openIcmpSocket({ address: from, identifier }));
        const first = open(0xbeef);
        const second = open(2);
        warmUp(first, to);
        return {
          first,
          second,
          silence: () =>
            pair.ip(pair.speaker, "address", "delete", `${to}/${length}`, "dev", "eth0"),
          close() {
            first.close();
            second.close();
            pair.remove();
          },
        };
      },
      to,
      other,
    );
  },
);
