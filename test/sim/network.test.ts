import { beforeEach, describe, expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import type { Instant } from "../../speaker/state-machine/machine.ts";
import { GOOD_LINKS } from "./links.ts";
import { Network, type NetworkInput, type NetworkOutput, RING_PACKETS } from "./network.ts";

const ADDRESSES = ["10.0.0.0", "10.0.0.1", "10.0.0.2"];
const to = (host: number): string => ADDRESSES[host] ?? "";
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

let network: Network;
let now: Instant;
let arrived: (NetworkOutput & { readonly at: Instant })[];

function perform(input: NetworkInput): void {
  arrived.push(...network.handle(input, now).map((output) => ({ ...output, at: now })));
}

function run(ms: number): void {
  const end = now + ms;
  for (
    let next = network.nextTimeout();
    next !== undefined && next <= end;
    next = network.nextTimeout()
  ) {
    now = next;
    perform({ kind: "timeout" });
  }
  now = end;
}

beforeEach(() => {
  network = new Network(ADDRESSES, seededRandom(1));
  now = 0;
  arrived = [];
  for (const host of [0, 1, 2]) perform({ kind: "process", host, isRunning: true });
});

describe("datagrams", () => {
  test("arrive once, after the latency, from the sender's address", () => {
    perform({ kind: "datagram", from: 0, to: to(1), bytes: bytes("a") });
    run(10);
    expect(arrived).toHaveLength(1);
    expect(arrived[0]).toMatchObject({
      host: 1,
      from: 0,
      input: { kind: "datagram", from: "10.0.0.0" },
    });
    expect(arrived[0]?.at).toBeGreaterThanOrEqual(GOOD_LINKS.latencyMs);
  });

  test("a blocked direction carries nothing, the other does; two blocks must both end", () => {
    perform({ kind: "block", from: 0, to: 1 });
    perform({ kind: "block", from: 0, to: 1 });
    perform({ kind: "datagram", from: 0, to: to(1), bytes: bytes("a") });
    perform({ kind: "datagram", from: 1, to: to(0), bytes: bytes("a") });
    perform({ kind: "unblock", from: 0, to: 1 });
    perform({ kind: "datagram", from: 0, to: to(1), bytes: bytes("a") });
    run(10);
    expect(arrived.map(({ host }) => host)).toEqual([0]);
    perform({ kind: "unblock", from: 0, to: 1 });
    perform({ kind: "datagram", from: 0, to: to(1), bytes: bytes("a") });
    run(10);
    expect(arrived.map(({ host }) => host)).toEqual([0, 1]);
    expect(network.links.counters.blocked).toBe(2);
  });

  test("are lost, doubled and overtaken as often as the quality says", () => {
    perform({
      kind: "quality",
      quality: { ...GOOD_LINKS, loss: 0.2, duplication: 0.1, late: 0.1, lateMs: 50 },
    });
    for (let index = 0; index < 2000; index++) {
      perform({
        kind: "datagram",
        from: 0,
        to: to(1),
        bytes: Uint8Array.of(index >> 8, index & 255),
      });
    }
    run(100);
    const { lost, duplicated, late } = network.links.counters;
    for (const [count, expected] of [
      [lost, 400],
      [duplicated, 160],
      [late, 176],
    ] as const) {
      expect(Math.abs(count - expected)).toBeLessThan(60);
    }
    expect(arrived).toHaveLength(2000 - lost + duplicated);
    const order = arrived.map(({ input }) =>
      input.kind === "datagram" ? (input.bytes[0] ?? 0) * 256 + (input.bytes[1] ?? 0) : 0,
    );
    expect(order).not.toEqual(order.toSorted((a, b) => a - b));
  });

  test("the same seed gives the same run", () => {
    const recentEvents = (): string => {
      const twin = new Network(ADDRESSES, seededRandom(7));
      twin.handle({ kind: "process", host: 1, isRunning: true }, 0);
      twin.handle(
        { kind: "quality", quality: { ...GOOD_LINKS, loss: 0.5, late: 0.5, lateMs: 9 } },
        0,
      );
      for (let index = 0; index < 50; index++) {
        twin.handle({ kind: "datagram", from: 0, to: to(1), bytes: Uint8Array.of(index) }, index);
      }
      const outputs: unknown[] = [];
      for (let next = twin.nextTimeout(); next !== undefined; next = twin.nextTimeout()) {
        outputs.push(next, twin.handle({ kind: "timeout" }, Math.max(next, 50)));
      }
      return JSON.stringify(outputs);
    };
    expect(recentEvents()).toBe(recentEvents());
  });
});

describe("kernels", () => {
  const ask = (host: number): NetworkInput => ({ kind: "probeKernel", from: 0, address: to(host) });
  const answers = (): number => arrived.filter(({ input }) => input.kind === "kernelReply").length;

  test("answer by themselves, also without a process", () => {
    for (const isRunning of [true, false]) {
      perform({ kind: "process", host: 1, isRunning });
      arrived = [];
      perform(ask(1));
      run(10);
      expect(answers()).toBe(2);
    }
    arrived = [];
    perform({ kind: "close", protocols: ["tcp"] });
    perform(ask(1));
    run(10);
    expect(answers()).toBe(1);
  });

  test.each(["off", "frozen"] as const)("one that is %s answers nothing", (state) => {
    perform({ kind: "kernel", host: 1, state });
    perform(ask(1));
    run(100);
    expect(answers()).toBe(0);
  });

  test("a frozen one gets the packets that fit into its card's ring, and no others", () => {
    perform({ kind: "kernel", host: 1, state: "frozen" });
    for (let index = 0; index < RING_PACKETS + 10; index++) {
      perform({ kind: "datagram", from: 0, to: to(1), bytes: Uint8Array.of(index & 255) });
    }
    run(100);
    expect(arrived).toEqual([]);
    perform({ kind: "kernel", host: 1, state: "on" });
    expect(arrived).toHaveLength(RING_PACKETS);
    expect(network.unread).toBe(10);
  });

  test("all others receive an ARP request, and the host with the address answers it", () => {
    perform({ kind: "probe", from: 0, address: to(2), bytes: bytes("a") });
    run(10);
    expect(arrived.map(({ host, from }) => [host, from]).toSorted()).toEqual([
      [0, 2],
      [1, 0],
      [2, 0],
    ]);
  });
});
