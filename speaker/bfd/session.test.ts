import { describe, expect, test } from "vitest";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { type BfdPacket, type BfdState, decodeBfdPacket, Diagnostic } from "./bfd-packet.ts";
import { type BfdInput, BfdSession, type BfdSettings } from "./session.ts";

const FAST: BfdSettings = {
  transmitIntervalMs: 50,
  receiveIntervalMs: 50,
  detectMultiplier: 3,
  passiveMode: false,
  minimumTtl: 255,
  discriminator: 1,
};

interface End {
  readonly session: BfdSession;
  readonly sent: { readonly at: number; readonly packet: BfdPacket }[];
  readonly changes: {
    readonly at: number;
    readonly state: BfdState;
    readonly isFailure: boolean;
  }[];
}

/** Two sessions that send to each other on a virtual clock, with a delay of 1 ms. */
class SessionPair {
  now = 0;
  readonly a: End;
  readonly b: End;
  /** The ends whose outgoing packets are lost. */
  lost: End[] = [];
  #underWay: { readonly at: number; readonly to: End; readonly packet: BfdPacket }[] = [];

  constructor(a: Partial<BfdSettings> = {}, b: Partial<BfdSettings> = {}) {
    const end = (settings: BfdSettings): End => ({
      session: new BfdSession(settings, seededRandom(settings.discriminator)),
      sent: [],
      changes: [],
    });
    this.a = end({ ...FAST, ...a });
    this.b = end({ ...FAST, discriminator: 2, ...b });
  }

  handle(end: End, input: BfdInput): void {
    for (const output of end.session.handle(input, this.now)) {
      if (output.kind === "changed") {
        end.changes.push({ at: this.now, state: output.state, isFailure: output.isFailure });
      }
      if (output.kind !== "send") continue;
      const packet = decodeBfdPacket(output.bytes);
      end.sent.push({ at: this.now, packet });
      if (!this.lost.includes(end)) {
        this.#underWay.push({ at: this.now + 1, to: end === this.a ? this.b : this.a, packet });
      }
    }
  }

  run(ms: number): void {
    for (const until = this.now + ms; ;) {
      const next = Math.min(
        ...this.#underWay.map(({ at }) => at),
        this.a.session.nextTimeout() ?? Infinity,
        this.b.session.nextTimeout() ?? Infinity,
      );
      if (next > until) {
        this.now = until;
        return;
      }
      this.now = Math.max(this.now, next);
      const arrived = this.#underWay.filter(({ at }) => at <= this.now);
      this.#underWay = this.#underWay.filter(({ at }) => at > this.now);
      for (const { to, packet } of arrived) this.handle(to, { kind: "packet", packet, ttl: 255 });
      for (const end of [this.a, this.b]) {
        if ((end.session.nextTimeout() ?? Infinity) <= this.now) {
          this.handle(end, { kind: "timeout" });
        }
      }
    }
  }

  get states(): BfdState[] {
    return [this.a.session.state, this.b.session.state];
  }
}

function gaps({ sent }: End, since: number): number[] {
  const times = sent.map(({ at }) => at).filter((at) => at >= since);
  return times.slice(1).map((at, index) => at - (times[index] ?? 0));
}

/** A packet of a peer in this state. */
function packet(state: BfdState, change: Partial<BfdPacket> = {}): BfdPacket {
  return {
    diagnostic: 0,
    state,
    poll: false,
    final: false,
    detectMultiplier: 3,
    myDiscriminator: 9,
    yourDiscriminator: 1,
    desiredMinTxInterval: 50_000,
    requiredMinRxInterval: 50_000,
    ...change,
  };
}

describe("two BFD sessions", () => {
  test("come up, and stay up", () => {
    const fixture = new SessionPair();
    fixture.run(2_000);
    expect(fixture.states).toEqual(["Up", "Up"]);
    fixture.run(600_000);
    expect(fixture.a.changes.map(({ state }) => state).at(-1)).toBe("Up");
    expect(
      [...fixture.a.changes, ...fixture.b.changes].filter(({ state }) => state === "Down"),
    ).toEqual([]);
  });

  test("send slowly until they are up, then at the negotiated interval with jitter", () => {
    const fixture = new SessionPair({}, { receiveIntervalMs: 200 });
    fixture.lost = [fixture.b];
    fixture.run(10_000);
    expect(Math.min(...gaps(fixture.a, 0))).toBeGreaterThanOrEqual(750);
    fixture.lost = [];
    fixture.run(5_000);
    const toB = gaps(fixture.a, 13_000);
    const toA = gaps(fixture.b, 13_000);
    expect(Math.min(...toB)).toBeGreaterThanOrEqual(150);
    expect(Math.max(...toB)).toBeLessThanOrEqual(200);
    expect(Math.min(...toA)).toBeGreaterThanOrEqual(37.5);
    expect(Math.max(...toA)).toBeLessThanOrEqual(50);
    expect(new Set(toA).size).toBeGreaterThan(10);
  });

  test("send no periodic packets while the peer's receive interval is 0", () => {
    const fixture = new SessionPair();
    const { a, b } = fixture;
    fixture.run(2_000);
    fixture.handle(b, {
      kind: "settings",
      settings: { ...FAST, discriminator: 2, receiveIntervalMs: 0 },
    });
    fixture.run(100);
    const sent = a.sent.filter(({ at }) => at > 2_001);
    expect(sent).toEqual([]);
    fixture.handle(b, { kind: "settings", settings: { ...FAST, discriminator: 2 } });
    fixture.run(1_000);
    expect(Math.max(...gaps(a, 2_100))).toBeLessThanOrEqual(50);
    expect(a.sent.at(-1)?.at).toBeGreaterThan(3_000);
  });

  test("notice a silent peer after the detection time, and forget its discriminator", () => {
    const fixture = new SessionPair();
    fixture.run(5_000);
    fixture.lost = [fixture.b];
    fixture.run(151);
    expect(fixture.a.changes.at(-1)).toMatchObject({ state: "Down", isFailure: true });
    expect(fixture.a.sent.at(-1)?.packet).toMatchObject({
      state: "Down",
      diagnostic: Diagnostic.detectionTimeExpired,
      yourDiscriminator: 0,
    });
    // The other end learns of the failure from that packet.
    fixture.run(1);
    expect(fixture.b.changes.at(-1)).toMatchObject({ state: "Down", isFailure: true });
    expect(fixture.b.sent.at(-1)?.packet.diagnostic).toBe(Diagnostic.neighborSignaledDown);
    fixture.lost = [];
    fixture.run(3_000);
    expect(fixture.states).toEqual(["Up", "Up"]);
  });

  test("don't take a session that was ended on purpose for a failure", () => {
    const fixture = new SessionPair();
    fixture.run(5_000);
    const before = fixture.a.sent.length;
    fixture.handle(fixture.a, { kind: "stop" });
    expect(
      fixture.a.sent.slice(before).map(({ packet: { state, diagnostic } }) => [state, diagnostic]),
    ).toEqual(Array.from({ length: 3 }, () => ["AdminDown", Diagnostic.administrativelyDown]));
    fixture.run(10_000);
    expect(fixture.states).toEqual(["AdminDown", "Down"]);
    expect(fixture.b.changes.at(-1)).toMatchObject({ state: "Down", isFailure: false });
    expect(fixture.a.sent).toHaveLength(before + 3);
  });

  test("tell a peer with a former discriminator the new one, also in passive mode", () => {
    const fixture = new SessionPair({ passiveMode: true });
    const { a, b } = fixture;
    fixture.lost = [b];
    fixture.run(100);
    const first = b.sent[0]?.packet ?? expect.unreachable();
    const packet = { ...first, yourDiscriminator: 99 };
    fixture.handle(a, { kind: "packet", packet, ttl: 254 });
    fixture.handle(a, { kind: "packet", packet: { ...packet, state: "Up" }, ttl: 255 });
    expect(a.sent).toEqual([]);

    fixture.handle(a, { kind: "packet", packet, ttl: 255 });
    fixture.handle(a, { kind: "packet", packet, ttl: 255 });
    fixture.run(2_000);
    expect(a.sent).toMatchObject([{ packet: { myDiscriminator: 1, yourDiscriminator: 0 } }]);
    expect(fixture.states).toEqual(["Down", "Init"]);
  });

  test("stay up while the intervals change in both directions", () => {
    const fixture = new SessionPair();
    fixture.run(5_000);
    for (const ms of [1_000, 50, 20, 300]) {
      const settings = { ...FAST, transmitIntervalMs: ms, receiveIntervalMs: ms };
      fixture.handle(fixture.a, { kind: "settings", settings });
      fixture.run(10_000);
      const expected = Math.max(ms, 50);
      expect(Math.max(...gaps(fixture.a, fixture.now - 5_000))).toBeLessThanOrEqual(expected);
      expect(Math.min(...gaps(fixture.b, fixture.now - 5_000))).toBeGreaterThanOrEqual(
        expected * 0.75,
      );
    }
    expect(
      [...fixture.a.changes, ...fixture.b.changes].filter(({ state }) => state === "Down"),
    ).toEqual([]);
    fixture.lost = [fixture.b];
    fixture.run(901);
    expect(fixture.a.session.state).toBe("Down");
  });

  test("come up if one of them is passive, and stay silent if both are", () => {
    const one = new SessionPair({ passiveMode: true });
    one.run(5_000);
    expect(one.states).toEqual(["Up", "Up"]);
    expect(one.b.sent[0]?.at).toBeLessThan(one.a.sent[0]?.at ?? 0);
    const both = new SessionPair({ passiveMode: true }, { passiveMode: true });
    both.run(5_000);
    expect(both.a.sent).toEqual([]);
  });
});

describe("a BFD session", () => {
  const started = (settings: Partial<BfdSettings> = {}): BfdSession =>
    new BfdSession({ ...FAST, ...settings }, seededRandom(1));
  const sent = (session: BfdSession, input: BfdInput, now: number): BfdPacket[] =>
    session
      .handle(input, now)
      .flatMap((output) => (output.kind === "send" ? [decodeBfdPacket(output.bytes)] : []));

  test("switches from the slow interval to the new one as soon as it's up", () => {
    const session = started();
    session.handle({ kind: "timeout" }, 0);
    expect(session.nextTimeout()).toBeGreaterThanOrEqual(750);
    session.handle({ kind: "packet", packet: packet("Init"), ttl: 255 }, 10);
    expect(session.state).toBe("Up");
    expect(session.nextTimeout()).toBeLessThanOrEqual(60);
  });

  test("polls until the new interval is confirmed, and answers a poll at once", () => {
    const session = started();
    expect(sent(session, { kind: "packet", packet: packet("Init"), ttl: 255 }, 0)).toMatchObject([
      { poll: true, final: false },
    ]);
    expect(sent(session, { kind: "timeout" }, 50)).toMatchObject([{ poll: true }]);
    expect(
      sent(session, { kind: "packet", packet: packet("Up", { poll: true }), ttl: 255 }, 51),
    ).toMatchObject([{ poll: false, final: true }]);
    expect(sent(session, { kind: "timeout" }, 101)).toMatchObject([{ poll: true }]);
    expect(
      sent(session, { kind: "packet", packet: packet("Up", { final: true }), ttl: 255 }, 102),
    ).toEqual([]);
    expect(sent(session, { kind: "timeout" }, 151)).toMatchObject([{ poll: false, final: false }]);
  });

  test("ignores packets that came over too many routers", () => {
    const session = started();
    expect(session.handle({ kind: "packet", packet: packet("Init"), ttl: 254 }, 0)).toEqual([
      { kind: "dropped", reason: "bfdTtl" },
    ]);
    expect(session.state).toBe("Down");
    const multihop = started({ minimumTtl: 250 });
    multihop.handle({ kind: "packet", packet: packet("Init"), ttl: 250 }, 0);
    expect(multihop.state).toBe("Up");
  });

  test("waits for the slower of both intervals before it reports a failure", () => {
    const session = started();
    session.handle(
      {
        kind: "packet",
        packet: packet("Init", {
          desiredMinTxInterval: 400_000,
          detectMultiplier: 5,
          requiredMinRxInterval: 5_000_000,
        }),
        ttl: 255,
      },
      0,
    );
    expect(session.nextTimeout()).toBe(2_000);
  });

  test("stays down while the peer still says Up, so that the peer notices", () => {
    const session = started();
    expect(session.handle({ kind: "packet", packet: packet("Up"), ttl: 255 }, 0)).toEqual([]);
    expect(session.state).toBe("Down");
  });
});
