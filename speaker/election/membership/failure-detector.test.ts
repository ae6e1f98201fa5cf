/** Times are literal, to guard timing.ts too. The first probe is sent at 0. */
import { describe, expect, test } from "vitest";
import { type Condition, membershipOf } from "../context-fake.ts";
import { detectionTimeMs, type Profile, PROFILES } from "../timing.ts";
import { FailureDetector } from "./failure-detector.ts";
import type { Member, Membership } from "./membership.ts";

interface Sent {
  readonly at: number;
  readonly kind: "ping" | "pingReq" | "kernel";
  readonly to: string;
  readonly sequence?: number;
}

/** A failure detector, and members that answer at once unless they are in one of the sets. */
class Network {
  readonly silentSpeakers = new Set<string>();
  readonly silentKernels = new Set<string>();
  readonly sent: Sent[] = [];
  readonly deaths: { at: number; node: string; isDown: boolean }[] = [];
  silentForMs: number | undefined;
  readonly membership: Membership;
  readonly detector: FailureDetector;
  /** Frames of other hosts arrive all the time. */
  isBusy = true;
  /** A broadcast storm lasts until this time. */
  stormUntil = 0;
  random: number;
  now = 0;

  constructor(
    members: Record<string, Condition>,
    profile: Profile["name"] = "default",
    random = 0,
  ) {
    this.random = random;
    this.membership = membershipOf("self", members, {
      changed: ({ node, state, isDown }) => {
        if (state === "dead") this.deaths.push({ at: this.now, node, isDown });
      },
      forgotten: () => {},
    });
    this.deaths.length = 0;
    const record = (kind: Sent["kind"], { node }: Member, sequence = 0): void => {
      this.sent.push({ at: this.now, kind, to: node, sequence });
    };
    this.detector = new FailureDetector({
      membership: this.membership,
      profile: PROFILES[profile],
      random: { next: () => this.random },
      ping(targets, sequence) {
        for (const target of targets) record("ping", target, sequence);
      },
      pingReq: (relay, _, sequence) => record("pingReq", relay, sequence),
      probeKernel: (target) => record("kernel", target),
      down: (_, silentForMs) => {
        this.silentForMs = silentForMs;
      },
    });
  }

  member(node: string): Member {
    const member = this.membership.get(node);
    if (member === undefined) throw new Error(`${node} isn't a member.`);
    return member;
  }

  powerOff(node: string): this {
    this.silentSpeakers.add(node);
    this.silentKernels.add(node);
    return this;
  }

  crash(node: string): this {
    this.silentSpeakers.add(node);
    return this;
  }

  runUntil(end: number): this {
    for (let steps = 0; this.detector.nextTimeout() <= end; steps++) {
      if (steps > 1_000) throw new Error("The detector's timeouts don't advance.");
      this.now = Math.max(this.now, this.detector.nextTimeout());
      if (this.isBusy) this.detector.received(this.now);
      if (this.now < this.stormUntil) this.detector.storm(this.now);
      const before = this.sent.length;
      this.detector.timeout(this.now);
      for (const sent of this.sent.slice(before)) this.#answer(sent);
    }
    this.now = end;
    return this;
  }

  timesOf(kind: Sent["kind"], to: string): number[] {
    return this.sent.filter((sent) => sent.kind === kind && sent.to === to).map(({ at }) => at);
  }

  receiversOf(kind: Sent["kind"], at: number): string[] {
    return this.sent.filter((sent) => sent.kind === kind && sent.at === at).map(({ to }) => to);
  }

  #answer({ kind, to, sequence = 0 }: Sent): void {
    if (kind === "ping" && !this.silentSpeakers.has(to)) {
      this.detector.acknowledged(this.member(to), sequence);
    } else if (kind === "kernel" && !this.silentKernels.has(to)) {
      this.detector.kernelAnswered(this.member(to).address);
    }
  }
}

function many(count: number, state: Condition): Record<string, Condition> {
  return Object.fromEntries(Array.from({ length: count }, (_, index) => [`n${index}`, state]));
}

describe.each([
  { name: "fast", intervalMs: 100, retries: [20, 50, 80], downAt: 190, deadAt: 3_900 },
  { name: "default", intervalMs: 300, retries: [20, 120, 220], downAt: 940, deadAt: 3_700 },
  { name: "calm", intervalMs: 1_000, retries: [100, 600, 1_100], downAt: 6_200, deadAt: 9_100 },
] as const)("with the profile $name", ({ name, intervalMs, retries, downAt, deadAt }) => {
  test(`a member that answers gets one probe every ${intervalMs} ms`, () => {
    const network = new Network({ a: "alive" }, name).runUntil(2 * intervalMs);
    expect(network.sent.map(({ at }) => at)).toEqual([0, intervalMs, 2 * intervalMs]);
  });

  test(`a silent member gets retries at ${retries.join(", ")} ms, also at its kernel`, () => {
    const network = new Network({ a: "alive" }, name).powerOff("a").runUntil(retries[2]);
    expect(network.timesOf("ping", "a")).toEqual([0, ...retries]);
    expect(network.timesOf("kernel", "a")).toEqual(retries);
  });

  test(`a node without power is down ${downAt} ms after the first failed probe`, () => {
    const network = new Network({ a: "alive" }, name).powerOff("a").runUntil(10_000);
    expect(network.deaths).toEqual([{ at: downAt, node: "a", isDown: true }]);
    expect(network.silentForMs).toBe(downAt);
    expect(network.member("a")).toMatchObject({ state: "dead", isDown: true });
    expect(detectionTimeMs(PROFILES[name])).toBe(intervalMs + downAt);
  });

  test(`a silent speaker whose kernel answers is dead after ${deadAt} ms`, () => {
    const network = new Network({ a: "alive" }, name).crash("a").runUntil(10_000);
    expect(network.deaths).toMatchObject([{ at: deadAt, isDown: false }]);
    expect(network.member("a")).toMatchObject({ state: "dead", isDown: false });
  });
});

describe("a silent member", () => {
  test("is suspect after one retry, and alive after its next acknowledgement", () => {
    const network = new Network({ a: "alive" }).powerOff("a");
    expect(network.runUntil(119).member("a").state).toBe("alive");
    expect(network.runUntil(120).member("a").state).toBe("suspect");
    network.runUntil(919).silentSpeakers.clear();
    expect(network.runUntil(5_000).member("a").state).toBe("alive");
    expect(network.deaths).toEqual([]);
  });

  test("is probed through another live member in each retry, chosen at random", () => {
    const alive = many(6, "alive");
    const network = new Network({ a: "alive", b: "dead", ...alive }).crash("a");
    const first = network.runUntil(20).receiversOf("pingReq", 20);
    network.random = 0.99;
    const second = network.runUntil(120).receiversOf("pingReq", 120);
    expect([first.length, second.length]).toEqual([1, 1]);
    expect(first).not.toEqual(second);
    expect(Object.keys(alive)).toEqual(expect.arrayContaining([...first, ...second]));
  });

  test("gets no more probes than a live one while its kernel answers", () => {
    const network = new Network({ a: "alive" }).crash("a").runUntil(1_100);
    expect(network.timesOf("ping", "a")).toEqual([0, 20, 120, 420, 720, 1_020]);
  });

  test("is down within the detection time if its node fails after its speaker", () => {
    const network = new Network({ a: "alive" }).crash("a").runUntil(420).powerOff("a");
    const [death] = network.runUntil(3_000).deaths;
    expect(death?.isDown).toBe(true);
    expect(death?.at).toBeLessThanOrEqual(420 + detectionTimeMs(PROFILES.default));
  });

  test("is down although another member's kernel answers", () => {
    const network = new Network({ a: "alive", b: "alive" }).runUntil(299).powerOff("a").crash("b");
    expect(network.runUntil(2_000).deaths).toEqual([{ at: 1_240, node: "a", isDown: true }]);
  });

  test.each([
    ["of an earlier process", 0],
    ["that was replayed", 1],
    ["that was never sent", 999],
  ])("gains nothing from a sequence number %s", (_, sequence) => {
    const network = new Network({ a: "alive" }).runUntil(299).powerOff("a").runUntil(500);
    network.detector.acknowledged(network.member("a"), sequence);
    expect(network.runUntil(2_000).deaths).toMatchObject([{ at: 1_240 }]);
  });

  test("gains nothing from a sequence number of another speaker", () => {
    const network = new Network({ a: "alive" }, "default", 0.5).powerOff("a").runUntil(500);
    const other = new Network({ a: "alive" }, "default", 0.499_999).runUntil(600);
    network.detector.acknowledged(network.member("a"), other.sent.at(-1)?.sequence ?? 0);
    expect(network.member("a").state).toBe("suspect");
  });

  test("gets a new sequence number in each retry, which a message can carry", () => {
    const network = new Network({ a: "alive" }, "default", 0.999).powerOff("a").runUntil(220);
    const pings = network.sent.filter(({ kind }) => kind === "ping");
    const sequences = pings.map(({ sequence = 0 }) => sequence);
    expect(new Set(sequences).size).toBe(4);
    expect(Math.max(...sequences)).toBeLessThan(2 ** 47);
  });

  test("is never its own relay, and neither is a dead member", () => {
    const network = new Network({ a: "alive", b: "dead" }).runUntil(10).crash("a").runUntil(320);
    expect(network.receiversOf("ping", 320)).toEqual(["a"]);
    expect(network.receiversOf("pingReq", 320)).toEqual([]);
  });

  test("keeps its VIPs for the whole suspicion timeout, and not a moment longer", () => {
    const network = new Network({ a: "alive" }).crash("a").runUntil(3_600);
    network.now = 3_700;
    expect(network.runUntil(4_000).deaths).toMatchObject([{ at: 3_700 }]);
  });

  test("gets the full outage again after each answer of its kernel", () => {
    const network = new Network({ a: "alive" }).powerOff("a").runUntil(20);
    network.detector.kernelAnswered(network.member("a").address);
    expect(network.runUntil(2_000).deaths).toMatchObject([{ at: 1_040, isDown: true }]);
  });

  test("is alive after a late acknowledgement", () => {
    const network = new Network({ a: "alive" }).powerOff("a").runUntil(500);
    network.detector.acknowledged(network.member("a"), 1);
    expect(network.member("a").state).toBe("alive");
  });

  test.each(["clear", "forget"] as const)("gets its full time again after %s", (method) => {
    const network = new Network({ a: "alive" }).powerOff("a").runUntil(500);
    network.detector[method]("a");
    expect(network.runUntil(2_000).deaths).toMatchObject([{ at: 1_540 }]);
  });
});

describe("a member that has left", () => {
  test.each([
    ["its kernel answers", (network: Network) => network.crash("a")],
    ["only its starting speaker answers", (network: Network) => network.silentKernels.add("a")],
  ])("is dead after 20 s if %s", (_, arrange) => {
    const network = new Network({ a: "left" });
    arrange(network);
    expect(network.runUntil(19_000).member("a").state).toBe("left");
    expect(network.runUntil(21_000).deaths).toMatchObject([{ at: 19_700, isDown: false }]);
  });

  test("is down as soon as any other if its node loses power", () => {
    const network = new Network({ a: "left" }).powerOff("a").runUntil(2_000);
    expect(network.deaths).toMatchObject([{ at: 940, isDown: true }]);
  });
});

describe("a node that is isolated", () => {
  function isolated(): Network {
    const network = new Network({ a: "alive" }).powerOff("a").runUntil(0);
    network.isBusy = false;
    return network;
  }

  test("knows that after 450 ms without a frame, unless it's alone", () => {
    const { detector } = isolated();
    expect([detector.isIsolated(450), detector.isIsolated(451)]).toEqual([false, true]);
    expect(new Network({}).detector.isIsolated(451)).toBe(false);
  });

  test("is so until its members have been back for a second", () => {
    const network = new Network({ a: "alive" }).runUntil(0);
    network.isBusy = true;
    network.now = 900;
    network.detector.received(900);
    const isolations = [1_899, 1_901].map((at) => network.runUntil(at).detector.isIsolated(at));
    expect(isolations).toEqual([true, false]);
  });

  test("doesn't count its own stall as silence", () => {
    const { detector } = isolated();
    detector.stalled(1_000);
    expect([detector.isIsolated(1_450), detector.isIsolated(1_451)]).toEqual([false, true]);
  });

  test("waits 4 s before it declares a member dead", () => {
    expect(isolated().runUntil(9_000).deaths).toEqual([{ at: 4_020, node: "a", isDown: true }]);
  });

  test("counts that time only while it has a link", () => {
    const network = isolated();
    network.detector.setLink(false, 0);
    network.runUntil(20_000).detector.setLink(true, 20_000);
    expect(network.runUntil(30_000).deaths).toMatchObject([{ at: 24_020 }]);
  });

  test("gives the ports of the others 3.3 s to return when it receives again", () => {
    const network = isolated().runUntil(3_000);
    network.isBusy = true;
    network.detector.received(3_000);
    expect(network.runUntil(9_000).deaths).toMatchObject([{ at: 6_320, isDown: true }]);
  });

  test("waits no longer than the suspicion timeout if frames are rare", () => {
    const network = isolated();
    for (let at = 1_000; at <= 6_000; at += 1_000) network.runUntil(at).detector.received(at);
    expect(network.runUntil(9_000).deaths).toMatchObject([{ at: 4_520, isDown: true }]);
  });
});

describe("in a broadcast storm", () => {
  test.each([
    [3_000, 3_220],
    [Infinity, 4_020],
  ])("that lasts for %d ms, a node without power is down at %i ms", (stormUntil, at) => {
    const network = new Network({ a: "alive" }).powerOff("a");
    network.stormUntil = stormUntil;
    expect(network.runUntil(9_000).deaths).toEqual([{ at, node: "a", isDown: true }]);
  });

  test("a member that is silent only while it lasts stays alive", () => {
    const network = new Network({ a: "alive" }).powerOff("a");
    network.stormUntil = 3_000;
    network.runUntil(3_100).silentSpeakers.clear();
    expect(network.runUntil(9_000).deaths).toEqual([]);
  });
});

describe("after a delay of this process", () => {
  test.each([
    [149, 600],
    [150, 750],
  ])("by %i ms, the next probe is at %i ms", (delayMs, next) => {
    const network = new Network({ a: "alive" }).runUntil(0);
    network.now = 300 + delayMs;
    expect(network.runUntil(800).timesOf("ping", "a")).toEqual([0, 300 + delayMs, next]);
  });

  test("a member has missed only four more retries", () => {
    const network = new Network({ a: "alive" }).powerOff("a").runUntil(20);
    network.detector.stalled(2_000);
    network.now = 2_120;
    expect(network.runUntil(9_000).deaths).toMatchObject([{ at: 2_640, isDown: true }]);
  });
});

test("a new interval begins when it's due, or when the members change", () => {
  const { detector } = new Network({});
  expect([0, 299, 300].map((now) => detector.timeout(now))).toEqual([true, false, true]);
  detector.probeNow();
  expect(detector.timeout(301)).toBe(true);
});

test.each([
  [15, 149, false],
  [15, 150, true],
  [16, 150, false],
])("with %i members, a probe at %i ms begins a new interval: %s", (members, now, begins) => {
  const { detector } = new Network(many(members, "alive")).runUntil(0);
  detector.probed(now);
  expect(detector.timeout(now)).toBe(begins);
});

describe("dead members", () => {
  test.each(["dead", "unseen"] as const)("are down while their kernel is silent: %s", (state) => {
    const network = new Network({ a: state }).crash("a").runUntil(5_000).powerOff("a");
    expect(network.runUntil(9_000).deaths).toEqual([{ at: 6_020, node: "a", isDown: true }]);
    network.silentKernels.clear();
    expect(network.runUntil(9_300).member("a")).toMatchObject({ state: "dead", isDown: false });
  });

  test("get one retry per interval", () => {
    const network = new Network({ a: "dead", b: "dead", c: "alive" }).runUntil(300);
    expect(network.timesOf("ping", "a")).toEqual([0, 300]);
    const kernels = network.sent.filter(({ kind }) => kind === "kernel");
    expect(kernels.map(({ to }) => to).toSorted()).toEqual(["a", "a", "b", "b"]);
    expect(network.member("a").state).toBe("dead");
  });

  test("are probed 32 at a time", () => {
    const network = new Network(many(64, "dead")).runUntil(300);
    expect(network.receiversOf("ping", 0)).toHaveLength(32);
    const all = [...network.receiversOf("ping", 0), ...network.receiversOf("ping", 300)];
    expect(new Set(all).size).toBe(64);
  });
});

describe("a rumor of a death in a large cluster", () => {
  /** At 10 ms, the detector verifies rumors about members that it doesn't observe. */
  function verifying(isDown: boolean, count = 1): { network: Network; node: string } {
    const network = new Network(many(80, "alive")).runUntil(10);
    const { observed } = network.detector;
    const others = [...network.membership.all()].filter(({ node }) => !observed.has(node));
    for (const member of others.slice(0, count)) {
      network.detector.verify(member, { ...member, state: "dead", isDown }, 10);
    }
    return { network, node: others[0]?.node ?? "" };
  }

  test.each([0, Infinity])("takes one retry for a node that is down, in a storm of %d ms", (ms) => {
    const { network, node } = verifying(true);
    network.stormUntil = ms;
    network.powerOff(node).runUntil(1_000);
    expect(network.deaths).toEqual([{ at: 30, node, isDown: true }]);
  });

  test("takes one retry for a silent speaker, also if the rumor is repeated", () => {
    const { network, node } = verifying(false);
    const member = network.crash(node).runUntil(100).member(node);
    network.detector.verify(member, { ...member, state: "dead" }, 100);
    expect(network.runUntil(1_000).deaths).toMatchObject([{ at: 30, isDown: false }]);
  });

  test("that others contradict gets the dead member one probe", () => {
    const { network, node } = verifying(true);
    const member = network.powerOff(node).runUntil(100).member(node);
    network.detector.verify(member, { ...member, state: "alive" }, 100);
    expect(network.runUntil(1_000).timesOf("ping", node)).toEqual([10, 100]);
  });

  test("does nothing to a member that answers", () => {
    expect(verifying(true).network.runUntil(1_000).deaths).toEqual([]);
  });

  test("is verified for 64 members at a time", () => {
    const { network } = verifying(true, 70);
    expect(network.runUntil(10).receiversOf("ping", 10)).toHaveLength(64);
  });

  test("doesn't shorten the time of a member that this node observes", () => {
    const network = new Network({ a: "alive" }).runUntil(10).powerOff("a");
    const member = network.member("a");
    network.detector.verify(member, { ...member, state: "dead", isDown: true }, 10);
    expect(network.runUntil(2_000).deaths).toMatchObject([{ at: 1_240 }]);
  });
});
