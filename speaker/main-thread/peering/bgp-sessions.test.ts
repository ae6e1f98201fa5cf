import { expect, test } from "vitest";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../../lib/runtime/random-fake.ts";
import { BgpSessions, type SessionPlan } from "./bgp-sessions.ts";
import { FakeRouter } from "./router-fake.ts";

const settings = {
  asn: 64_512,
  peerAsn: 64_513,
  identifier: 7,
  holdTimeSeconds: 90,
  keepaliveTimeSeconds: 30,
  connectTimeSeconds: 5,
  families: ["IPv4"],
  restartSeconds: undefined,
} as const;

function to(address: string): SessionPlan {
  return {
    target: {
      address,
      port: 179,
      sourceAddress: undefined,
      device: undefined,
      password: undefined,
    },
    settings,
    routes: new Map(),
  };
}

function sessionsWith(
  router: FakeRouter,
  onChanged = (): void => {},
): { readonly clock: FakeClock; readonly sessions: BgpSessions } {
  const clock = new FakeClock();
  return {
    clock,
    sessions: new BgpSessions({
      clock,
      random: seededRandom(1),
      log: silentLogger,
      connect: router.connect,
      onChanged,
    }),
  };
}

test("a renamed session has its new name before another ends, so BFD stays up", async () => {
  const seen: unknown[] = [];
  const { clock, sessions } = sessionsWith(new FakeRouter(64_513), () =>
    seen.push(sessions.status("renamed")?.state),
  );
  sessions.replace(
    new Map([
      ["removed", to("172.20.0.1")],
      ["former", to("172.20.0.2")],
    ]),
  );
  await clock.advance(3_000);
  seen.splice(0);
  sessions.replace(new Map([["renamed", to("172.20.0.2")]]));
  expect(new Set(seen)).toEqual(new Set(["Established"]));
  sessions.stop({ keepsRoutes: false });
});

test("deleting a BGPPeer ends its session, and leaves that of another one alone", async () => {
  const router = new FakeRouter(64_513);
  const { clock, sessions } = sessionsWith(router);
  const kept = ["kept", to("172.20.0.1")] as const;
  sessions.replace(new Map([kept, ["deleted", to("172.20.0.2")]]));
  await clock.advance(3_000);
  const [first] = router.connections;
  sessions.replace(new Map([kept]));
  await clock.advance(3_000);
  expect(router.connections.map((each) => each === first)).toEqual([true]);
  sessions.stop({ keepsRoutes: false });
});

test("rarely reads the node's addresses, because IPVS adds thousands", async () => {
  const router = new FakeRouter(64_513);
  const { clock, sessions } = sessionsWith(router);
  sessions.replace(new Map([["router", to("172.20.0.1")]]));
  await clock.advance(3_000);
  let reads = 0;
  const { localEnd } = router;
  router.localEnd = () => {
    reads += 1;
    return localEnd();
  };
  for (let plan = 0; plan < 10; plan++) sessions.replace(new Map([["router", to("172.20.0.1")]]));
  expect(reads).toBe(0);
  await clock.advance(60_000);
  expect(reads).toBeGreaterThan(0);
  sessions.stop({ keepsRoutes: false });
});

test("a field that is added to the target later reaches running sessions too", async () => {
  const router = new FakeRouter(64_513);
  const { clock, sessions } = sessionsWith(router);
  const plan = to("172.20.0.1");
  for (const target of [plan.target, { ...plan.target, tcpMss: 1200 }]) {
    sessions.replace(new Map([["router", { ...plan, target }]]));
    await clock.advance(3_000);
  }
  expect(router.connections).toMatchObject([{ target: { tcpMss: 1200 } }]);
  sessions.stop({ keepsRoutes: false });
});
