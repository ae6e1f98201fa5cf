import { describe, expect, test } from "vitest";
import { parseCidr, parseIpAddress } from "../../lib/net/ip-address.ts";
import type { Route } from "../../lib/placement/route.ts";
import { type Message, MessageType } from "./message-stream.ts";
import { decodeNotification, encodeNotification } from "./notification-message.ts";
import { decodeOpen, encodeOpen, isExtendedOpen } from "./open-message.ts";
import { local, routerOpen, routesOf, SessionWithRouter, settings } from "./session-fake.ts";

function route(cidr: string, attributes: Partial<Route> = {}): Route {
  const { family, first } = parseCidr(cidr);
  return {
    family,
    value: first,
    length: Number(cidr.split("/")[1]),
    localPref: 0,
    asPathPrepend: 0,
    communities: [],
    ...attributes,
  };
}

/** Hexadecimal text without the spaces between its fields. */
function packed(text: string): string {
  return text.replaceAll(" ", "");
}

function hex(messages: readonly Message[]): string[] {
  return messages.map(({ body }) => Buffer.from(body).toString("hex"));
}

describe("a BGP session", () => {
  test("connects, exchanges OPEN and KEEPALIVE, and announces its routes", () => {
    const fixture = new SessionWithRouter({}, [route("192.0.2.1/32")]);
    expect(fixture.timeout().kinds).toEqual(["connect"]);
    const [open] = fixture.handle({ kind: "connected", local }).messages;
    expect(decodeOpen(open?.body ?? new Uint8Array())).toMatchObject({
      asn: 64_512,
      holdTimeSeconds: 90,
      families: ["IPv4"],
      gracefulRestart: undefined,
    });
    expect(
      fixture.receive(MessageType.open, encodeOpen(routerOpen)).messages.map(({ type }) => type),
    ).toEqual([MessageType.keepalive]);
    const [update, endOfRib] = hex(fixture.receive(MessageType.keepalive).messages);
    // ORIGIN IGP, AS_PATH 64512, NEXT_HOP 10.0.0.2, and the prefix.
    expect(update).toBe(packed("0000 0014 40010100 4002060201 0000fc00 4003040a000002 20c0000201"));
    expect(endOfRib).toBe("00000000");
    expect(fixture.session.status).toMatchObject({
      state: "Established",
      problem: undefined,
      prefixesSent: 1,
    });
  });

  test("sends an extended OPEN only after the router has sent one", () => {
    const fixture = new SessionWithRouter();
    const answers = ["extended", "hangs up", "extended", "plain", "extended", "no OPEN", "plain"];
    const formats = answers.map((answer) => {
      fixture.timeout();
      const [open] = fixture.handle({ kind: "connected", local }).messages;
      const body = encodeOpen(routerOpen, { isExtended: answer === "extended" });
      if (["extended", "plain"].includes(answer)) fixture.receive(MessageType.open, body);
      if (answer === "hangs up") fixture.handle({ kind: "disconnected", reason: "reset" });
      else fixture.receive(MessageType.notification, encodeNotification({ code: 2, subcode: 0 }));
      return isExtendedOpen(open?.body ?? new Uint8Array());
    });
    expect(formats).toEqual([false, true, true, true, false, true, false]);
  });

  test("sends only what has changed", () => {
    const fixture = new SessionWithRouter({}, [route("192.0.2.1/32"), route("192.0.2.2/32")]);
    fixture.establish();
    const routes = routesOf([route("192.0.2.2/32"), route("192.0.2.3/32")]);
    const [withdrawal, announcement, ...rest] = hex(
      fixture.handle({ kind: "routes", routes }).messages,
    );
    expect(withdrawal).toBe(packed("0005 20c0000201 0000"));
    expect(announcement?.endsWith("20c0000203")).toBe(true);
    expect(rest).toEqual([]);
    expect(fixture.handle({ kind: "routes", routes }).messages).toEqual([]);
  });

  test("gives internal peers an empty path and a preference, and never to external ones", () => {
    const preferred = [route("192.0.2.1/32", { localPref: 200, asPathPrepend: 2 })];
    const [internal = ""] = hex(
      new SessionWithRouter({ peerAsn: "internal" }, preferred).establish({ asn: 64_512 }),
    );
    expect(internal).toContain("400200");
    expect(internal).toContain("400504000000c8");
    const [external = ""] = hex(new SessionWithRouter({}, preferred).establish());
    expect(external).toContain(packed(`40020e0203 ${"0000fc00".repeat(3)}`));
    expect(external).not.toContain("400504");
  });

  test("sends a route again with the origin INCOMPLETE when its pods terminate", () => {
    const fixture = new SessionWithRouter({}, [route("192.0.2.1/32")]);
    expect(hex(fixture.establish())[0]).toContain("40010100");
    const routes = routesOf([route("192.0.2.1/32", { isTerminating: true })]);
    expect(hex(fixture.handle({ kind: "routes", routes }).messages)[0]).toContain("40010102");
  });

  test("sends communities, and large ones", () => {
    const [update = ""] = hex(
      new SessionWithRouter({}, [
        route("192.0.2.1/32", {
          communities: [
            { kind: "standard", numbers: [64512, 7] },
            { kind: "large", numbers: [1, 2, 3] },
          ],
        }),
      ]).establish(),
    );
    expect(update).toContain(packed("c00804 fc000007"));
    expect(update).toContain(packed("c0200c 000000010000000200000003"));
  });

  test("announces IPv6 routes with the IPv6 address of the interface", () => {
    const fixture = new SessionWithRouter({ families: ["IPv4", "IPv6"] }, [route("fd01::/64")]);
    const [update = ""] = hex(fixture.establish());
    expect(update).toContain(packed(`0002 01 10 fd00 ${"0".repeat(27)} 2 00 40fd01000000000000`));
    const [withdrawal] = hex(fixture.handle({ kind: "routes", routes: new Map() }).messages);
    expect(withdrawal).toBe(packed("0000 000f 800f0c 000201 40fd01000000000000"));
  });

  test("uses an IPv6 next hop for IPv4 routes if the router can read it", () => {
    const fixture = new SessionWithRouter({ families: ["IPv4", "IPv6"] }, [route("192.0.2.1/32")]);
    fixture.timeout();
    fixture.handle({
      kind: "connected",
      local: { family: "IPv6", addresses: { IPv6: parseIpAddress("fe80::2") } },
    });
    fixture.receive(MessageType.open, encodeOpen({ ...routerOpen, extendedNextHop: true }));
    const [update = ""] = hex(fixture.receive(MessageType.keepalive).messages);
    expect(update).toContain(packed(`0001 01 10 fe80 ${"0".repeat(27)} 2 00 20c0000201`));
  });

  test("packs 10,000 routes into few messages", () => {
    const routes = Array.from({ length: 10_000 }, (_, index) =>
      route(`10.1.${index >> 8}.${index & 255}/32`),
    );
    const messages = new SessionWithRouter({}, routes).establish();
    expect(messages.length).toBeLessThan(15);
  });

  test("sends all routes again when the router asks for them", () => {
    const fixture = new SessionWithRouter({}, [route("192.0.2.1/32")]);
    fixture.establish();
    for (let count = 0; count < 3_000; count++) {
      expect(fixture.receive(MessageType.routeRefresh, Uint8Array.of(0, 1, 0, 1)).messages).toEqual(
        [],
      );
    }
    expect(hex(fixture.timeout().messages)).toHaveLength(1);
    expect(fixture.now).toBe(1_000);
  });

  test("writes two-octet ASNs for a router without four-octet support", () => {
    const fixture = new SessionWithRouter({ asn: 4_200_000_000 }, [route("192.0.2.1/32")]);
    fixture.timeout();
    fixture.handle({ kind: "connected", local });
    // An OPEN without any capability.
    fixture.receive(MessageType.open, Uint8Array.from([4, 0xfc, 0x01, 0, 180, 10, 0, 0, 1, 0]));
    const [update = ""] = hex(fixture.receive(MessageType.keepalive).messages);
    expect(update).toContain(packed("4002040201 5ba0"));
    // The AS4_PATH attribute has the real four-octet ASN.
    expect(update).toContain(packed("c011060201 fa56ea00"));
  });

  test("announces new next hops, and withdraws routes that have none", () => {
    const fixture = new SessionWithRouter({ families: ["IPv4", "IPv6"] }, [
      route("192.0.2.1/32"),
      route("fd01::1/128"),
    ]);
    fixture.establish();
    expect(fixture.handle({ kind: "moved", local: { ...local } }).messages).toEqual([]);
    const [withdrawal, announcement, ...rest] = hex(
      fixture.handle({
        kind: "moved",
        local: { family: "IPv4", addresses: { IPv4: parseIpAddress("10.0.0.3") } },
      }).messages,
    );
    expect(withdrawal).toContain(`80fd01${"0".repeat(27)}1`);
    expect(announcement).toContain(packed("4003040a000003 20c0000201"));
    expect(rest).toEqual([]);
  });

  test("tells the router how many pods are behind a route", () => {
    const [update = ""] = hex(
      new SessionWithRouter({}, [route("192.0.2.1/32", { pods: 4 })]).establish(),
    );
    // 4 Gbit/s as a floating-point number, in bytes per second: transitive and non-transitive.
    expect(update).toContain(packed("c01010 0004 fc00 4dee6b28 4004 fc00 4dee6b28"));
  });
});

describe("the timers of a BGP session", () => {
  test("tries again after the connect time", () => {
    const fixture = new SessionWithRouter();
    fixture.timeout();
    fixture.handle({ kind: "disconnected", reason: "connection refused" });
    expect(fixture.session.status).toMatchObject({
      state: "Idle",
      problem: "Can't connect: connection refused.",
    });
    expect(fixture.timeout().kinds).toEqual(["connect"]);
    expect(fixture.now).toBe(5000);
  });

  test.each([
    { holdTimeSeconds: 9, silenceSeconds: 90 },
    { holdTimeSeconds: 180, silenceSeconds: 180 },
  ])(
    "with a hold time of $holdTimeSeconds s, tolerates a silent router for $silenceSeconds s",
    ({ holdTimeSeconds, silenceSeconds }) => {
      const fixture = new SessionWithRouter({ holdTimeSeconds: 240, keepaliveTimeSeconds: 80 });
      fixture.establish({ holdTimeSeconds });
      const start = fixture.now;
      const interval = holdTimeSeconds / 3;
      for (let seconds = interval; seconds < silenceSeconds; seconds += interval) {
        expect(fixture.timeout().messages.map(({ type }) => type)).toEqual([MessageType.keepalive]);
        expect(fixture.now - start).toBe(seconds * 1000);
      }
      const { messages, kinds } = fixture.timeout();
      expect(fixture.now - start).toBe(silenceSeconds * 1000);
      expect(kinds).toEqual(["send", "close"]);
      expect(decodeNotification(messages[0]?.body ?? new Uint8Array())).toMatchObject({ code: 4 });
      expect(fixture.session.status.problem).toBe(
        `The router sent nothing for ${silenceSeconds} s.`,
      );
    },
  );

  test("has neither a hold timer nor keepalives with a hold time of 0", () => {
    const fixture = new SessionWithRouter();
    fixture.establish({ holdTimeSeconds: 0 });
    expect(fixture.session.nextTimeout()).toBeUndefined();
  });

  test.each([
    [
      "Connect",
      0,
      "No answer. Check the address, the password, and the TTL security of the router.",
    ],
    [
      "OpenSent",
      1,
      "The router accepted the connection, but didn't start a session. " +
        "Check that it has this node as a neighbor.",
    ],
    ["OpenConfirm", 2, "The router doesn't receive this node's messages. Check its TTL security."],
  ])("says what a router that stays silent in state %s may mean", (state, steps, problem) => {
    const fixture = new SessionWithRouter({ holdTimeSeconds: 90 });
    fixture.timeout();
    if (steps > 0) fixture.handle({ kind: "connected", local });
    if (steps > 1) fixture.receive(MessageType.open, encodeOpen(routerOpen));
    expect(fixture.session.status.state).toBe(state);
    fixture.timeout();
    // The time without an answer counts towards the connect time.
    expect([fixture.now, fixture.waitMs]).toEqual([10_000, 500]);
    expect(fixture.session.status).toMatchObject({ state: "Idle", problem });
  });
});

describe("the end of a BGP session", () => {
  test.each([
    [
      64_513,
      64_999,
      "This node ended the session: the router's ASN is 64999, but the BGPPeer expects 64513.",
    ],
    [
      "internal",
      64_999,
      "This node ended the session: the router's ASN is 64999, " +
        "but the BGPPeer expects 64512 (iBGP).",
    ],
    [
      "external",
      64_512,
      "This node ended the session: the router's ASN is 64512, " +
        "but the BGPPeer expects another ASN (eBGP).",
    ],
  ] as const)("refuses a router with the wrong ASN (%s)", (peerAsn, asn, problem) => {
    const fixture = new SessionWithRouter({ peerAsn });
    fixture.timeout();
    fixture.handle({ kind: "connected", local });
    const { messages } = fixture.receive(MessageType.open, encodeOpen({ ...routerOpen, asn }));
    expect(decodeNotification(messages[0]?.body ?? new Uint8Array())).toMatchObject({
      code: 2,
      subcode: 2,
    });
    expect(fixture.session.status.problem).toBe(problem);
  });

  test.each([
    [
      "no marker",
      "00".repeat(19),
      1,
      "This node ended the session: the router sent something that isn't BGP.",
    ],
    [
      "an impossible length",
      `${"ff".repeat(16)} 0012 04`,
      2,
      "This node ended the session: the router sent a message of 18 bytes.",
    ],
    [
      "an unknown type",
      `${"ff".repeat(16)} 0013 09`,
      3,
      "This node ended the session: the router sent a message of unknown type 9.",
    ],
  ])(
    "ends after a message with %s, and the next attempt works",
    (_what, text, subcode, problem) => {
      const fixture = new SessionWithRouter();
      fixture.establish();
      const { messages } = fixture.handle({
        kind: "received",
        bytes: Buffer.from(packed(text), "hex"),
      });
      expect(decodeNotification(messages[0]?.body ?? new Uint8Array())).toEqual({
        code: 1,
        subcode,
      });
      expect(fixture.session.status).toMatchObject({ state: "Idle", problem });
      fixture.establish();
      expect(fixture.session.status).toMatchObject({ state: "Established", problem: undefined });
    },
  );

  test("ignores an invalid UPDATE, because it uses no routes of the router", () => {
    const fixture = new SessionWithRouter();
    fixture.establish();
    expect(fixture.receive(MessageType.update, Uint8Array.of(0xff, 0xff, 0xff)).kinds).toEqual([]);
    expect(fixture.session.status).toMatchObject({ state: "Established", received: { 2: 1 } });
  });

  test.each([
    [3, "The router ended the session: neighbor removed from the configuration (6/3)."],
    [7, expect.stringContaining("do two BGPPeers reach this router")],
  ])("says why the router ended it with the subcode %i", (subcode, problem: unknown) => {
    const fixture = new SessionWithRouter();
    fixture.establish();
    expect(
      fixture.receive(MessageType.notification, encodeNotification({ code: 6, subcode })).kinds,
    ).toEqual(["close"]);
    expect(fixture.session.status.problem).toEqual(problem);
  });

  test("reports the router's shutdown communication", () => {
    const fixture = new SessionWithRouter();
    fixture.establish();
    const text = new TextEncoder().encode("Maintenance\nuntil 14:00");
    fixture.receive(MessageType.notification, Uint8Array.of(6, 2, text.length, ...text));
    expect(fixture.session.status.problem).toBe(
      "The router ended the session: session shut down by an administrator (6/2), " +
        'with the message "Maintenance until 14:00".',
    );
  });

  test.each([undefined, 120])("connects again within a second, with connectTime %s", (seconds) => {
    const fixture = new SessionWithRouter({ connectTimeSeconds: seconds });
    const ends = [
      () => fixture.receive(MessageType.notification, encodeNotification({ code: 6, subcode: 4 })),
      () => fixture.handle({ kind: "disconnected", reason: "connection reset" }),
      () => fixture.handle({ kind: "bfdDown" }),
    ];
    for (const end of [...ends, ...ends, ...ends]) {
      fixture.establish();
      fixture.now += 3_000;
      const { messages } = end();
      // After a NOTIFICATION of this node, the router needs a moment to notice the end.
      expect(fixture.waitMs).toBe(messages.length === 0 ? 100 : 500);
    }
  });

  test("connects once a second to a router that ends each session at once", () => {
    const fixture = new SessionWithRouter();
    for (let count = 0; count < 7; count++) {
      fixture.establish();
      fixture.receive(MessageType.notification, encodeNotification({ code: 6, subcode: 1 }));
      expect(fixture.waitMs).toBe(1_000);
    }
  });

  test("uses the connect time if the attempt after a session fails", () => {
    const fixture = new SessionWithRouter();
    fixture.establish();
    fixture.handle({ kind: "disconnected", reason: "connection reset" });
    fixture.timeout();
    fixture.handle({ kind: "disconnected", reason: "connection refused" });
    expect(fixture.waitMs).toBe(5_000);
  });

  test("by default, tries each second without jitter, and later less often", () => {
    const fixture = new SessionWithRouter({ connectTimeSeconds: undefined }, [], { next: () => 0 });
    for (let restart = 0; restart < 2; restart++) {
      const waits = Array.from({ length: 60 }, () => {
        fixture.timeout();
        fixture.handle({ kind: "disconnected", reason: "connection refused" });
        return fixture.waitMs;
      });
      expect([waits[0], waits[40], waits[59]]).toEqual([1_000, 1_000, 5_000]);
      fixture.establish();
      fixture.handle({ kind: "disconnected", reason: "connection reset" });
    }
  });

  test("applies a shorter connect time at once", () => {
    const fixture = new SessionWithRouter({ connectTimeSeconds: 3_600 });
    fixture.timeout();
    fixture.handle({ kind: "disconnected", reason: "connection refused" });
    fixture.handle({ kind: "settings", settings });
    expect(fixture.waitMs).toBe(5_000);
  });

  test("stops with a NOTIFICATION, unless the router is to keep the routes", () => {
    for (const keepsRoutes of [false, true]) {
      const fixture = new SessionWithRouter({ restartSeconds: 120 }, [route("192.0.2.1/32")]);
      fixture.establish();
      expect(fixture.handle({ kind: "stop", keepsRoutes }).kinds).toEqual(
        keepsRoutes ? ["close"] : ["send", "close"],
      );
      expect(fixture.session.nextTimeout()).toBeUndefined();
    }
  });

  test("ends at once when BFD reports that the path is down, and tries again", () => {
    const fixture = new SessionWithRouter();
    fixture.establish();
    const { messages, kinds } = fixture.handle({ kind: "bfdDown" });
    expect(decodeNotification(messages[0]?.body ?? new Uint8Array())).toMatchObject({
      code: 6,
      subcode: 10,
    });
    expect(kinds).toEqual(["send", "close"]);
    expect(fixture.timeout().kinds).toEqual(["connect"]);
  });

  test("sends no route and no End-of-RIB of a family that the router rejects, and says so", () => {
    const fixture = new SessionWithRouter({ families: ["IPv4", "IPv6"] }, [
      route("192.0.2.1/32"),
      route("fd01::1/128"),
    ]);
    const [, ...endsOfRib] = hex(fixture.establish({ families: ["IPv4"] }));
    expect(endsOfRib).toEqual(["00000000"]);
    expect(fixture.session.status).toMatchObject({
      prefixesSent: 1,
      problem:
        "The router doesn't accept IPv6 routes. Activate this address family for the neighbor.",
    });
  });

  test("doesn't announce IPv4 routes to a router that only accepts others", () => {
    const fixture = new SessionWithRouter({}, [route("192.0.2.1/32")]);
    fixture.timeout();
    fixture.handle({ kind: "connected", local });
    // Ethernet VPN (AFI 25, SAFI 70) instead of ordinary IPv4 routes.
    fixture.receive(
      MessageType.open,
      Buffer.from(
        Buffer.from(encodeOpen({ ...routerOpen, families: ["IPv4"] }))
          .toString("hex")
          .replace("010400010001", "010400190046"),
        "hex",
      ),
    );
    fixture.receive(MessageType.keepalive);
    expect(fixture.session.status).toMatchObject({
      state: "Established",
      prefixesSent: 0,
      problem: expect.stringMatching(/^The router doesn't accept IPv4 routes\. /),
    });
  });
});

describe("the router ID", () => {
  const internal = { peerAsn: 64_512, spareIdentifier: 9 };
  const sameOpen = { asn: 64_512, identifier: settings.identifier };

  function identifierOfNextOpen(pair: SessionWithRouter, hasRouter = false): number {
    pair.timeout();
    const [open] = pair.handle({ kind: "connected", local: { ...local, hasRouter } }).messages;
    return decodeOpen(open?.body ?? new Uint8Array()).identifier;
  }

  test("is the spare one only for a router on this node, and only without routerID", () => {
    expect(identifierOfNextOpen(new SessionWithRouter(internal), true)).toBe(9);
    expect(identifierOfNextOpen(new SessionWithRouter(internal))).toBe(settings.identifier);
    expect(identifierOfNextOpen(new SessionWithRouter(), true)).toBe(settings.identifier);
  });

  test("is the spare one after any router in the same AS has had the default", () => {
    const pair = new SessionWithRouter(internal);
    identifierOfNextOpen(pair);
    pair.receive(MessageType.open, encodeOpen({ ...routerOpen, ...sameOpen }));
    expect(pair.session.status.problem).toMatch(/same router ID .* next attempt uses another one/);
    pair.establish(sameOpen);
    expect(pair.session.status.state).toBe("Established");
    expect(pair.session.canAdopt({ ...settings, ...internal })).toBe(true);
    // The user sets routerID to the default.
    expect(pair.session.canAdopt({ ...settings, peerAsn: 64_512 })).toBe(false);
  });
});
