/**
 * BGP sessions with GoBGP, OpenBGPD, and misbehaving routers at the same time. None of them may
 * affect the others. The lab has FRR and BIRD.
 */

import { execFile, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, onTestFinished, test, vi } from "vitest";
import { inNetworkNamespace } from "../../lab/network-namespace.ts";
import { parseIpAddress } from "../../lib/net/ip-address.ts";
import { formatPrefix, type Route } from "../../lib/placement/route.ts";
import { systemClock } from "../../lib/runtime/clock.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { systemRandom } from "../../lib/runtime/random.ts";
import { encodeMessage, MessageType } from "../../speaker/bgp/message-stream.ts";
import { encodeNotification } from "../../speaker/bgp/notification-message.ts";
import { connectToRouter } from "../../speaker/linux/sockets/router-connection.ts";
import { BgpSessions, type SessionPlan } from "../../speaker/main-thread/peering/bgp-sessions.ts";
import { PATIENCE_MS } from "../patience.ts";
import { withSkipReason } from "../skip-reason.ts";
import { OPEN_AND_KEEPALIVE, MisbehavingRouter } from "./misbehaving-router.ts";
import { makeVethPair, type VethPair, whyNoNamespaces } from "./veth-pair.ts";

const NODE = "198.51.100.1";
const GOBGP = "198.51.100.2";
const OPENBGPD = "198.51.100.3";
const WITHIN = { timeout: PATIENCE_MS, interval: 100 };
const ROUTE: Route = {
  family: "IPv4",
  value: parseIpAddress("192.0.2.80").value,
  length: 32,
  localPref: 0,
  asPathPrepend: 1,
  communities: [{ kind: "large", numbers: [64_512, 1, 2] }],
  pods: 2,
};

const missing = ["/usr/bin/gobgpd", "/usr/sbin/bgpctl"].filter((path) => !existsSync(path));
const reason =
  whyNoNamespaces() ??
  (missing.length === 0 ? undefined : `needs ${missing.join(" and ")}: run 'scripts/setup all'`);

/** Starts both routers in the client's namespace. Returns a function that runs a command there. */
function startRouters({ client }: VethPair): (...command: readonly string[]) => Promise<string> {
  const folder = mkdtempSync(join(tmpdir(), "routers-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const inside = (command: readonly string[]): string[] => ["netns", "exec", client, ...command];
  const start = (file: string, configuration: string, ...command: readonly string[]): void => {
    writeFileSync(join(folder, file), configuration, { mode: 0o600 });
    const child = spawn("ip", inside([...command, "-f", join(folder, file)]), { stdio: "ignore" });
    onTestFinished(() => void child.kill());
  };
  start(
    "gobgp.toml",
    `[global.config]
as = 64513
router-id = "${GOBGP}"
local-address-list = ["${GOBGP}"]
[[neighbors]]
[neighbors.config]
neighbor-address = "${NODE}"
peer-as = 64512
[neighbors.transport.config]
passive-mode = true
`,
    "/usr/bin/gobgpd",
    "--api-hosts",
    "127.0.0.1:50051",
  );
  const socket = join(folder, "control");
  // OpenBGPD uses this directory as its chroot. systemd usually creates it.
  mkdirSync("/run/openbgpd", { recursive: true });
  start(
    "openbgpd.conf",
    `AS 64513
router-id ${OPENBGPD}
fib-update no
socket "${socket}"
listen on ${OPENBGPD}
neighbor ${NODE} {
  remote-as 64512
  passive
}
allow from any
`,
    "/usr/sbin/bgpd",
    "-d",
  );
  return async (program, ...args) =>
    (
      await promisify(execFile)(
        "ip",
        inside([program ?? "", ...(program === "bgpctl" ? ["-s", socket] : []), ...args]),
      )
    ).stdout;
}

function planFor(
  address: string,
  port: number,
  settings: Partial<SessionPlan["settings"]> = {},
): SessionPlan {
  return {
    target: {
      address,
      port,
      sourceAddress: undefined,
      device: undefined,
      password: undefined,
    },
    settings: {
      asn: 64_512,
      peerAsn: 64_513,
      identifier: 2,
      holdTimeSeconds: 90,
      keepaliveTimeSeconds: 30,
      connectTimeSeconds: 1,
      families: ["IPv4"],
      restartSeconds: undefined,
      ...settings,
    },
    routes: new Map([[formatPrefix(ROUTE), ROUTE]]),
  };
}

/** What each misbehaving router does, and the problem that its session must report, if any. */
const MISBEHAVIORS: Readonly<
  Record<string, readonly [behave: (socket: Socket) => void, problem: RegExp | undefined]>
> = {
  "isn't a router": [
    (socket) => socket.write("HTTP/1.1 400 Bad Request\r\n\r\n"),
    /something that isn't BGP/,
  ],
  "sends one byte at a time": [
    (socket) => {
      void (async () => {
        for (const byte of OPEN_AND_KEEPALIVE) {
          socket.write(Uint8Array.of(byte));
          await sleep(1);
        }
      })();
    },
    undefined,
  ],
  "closes after each OPEN": [
    (socket) => socket.once("data", () => socket.destroy()),
    /: The connection ended before the router started a session\. .* neighbor.* BFD/,
  ],
  "sends routes that make no sense": [
    (socket) => {
      socket.write(OPEN_AND_KEEPALIVE);
      for (let length = 0; length < 2_000; length++) {
        socket.write(encodeMessage(MessageType.update, new Uint8Array(length).fill(length)));
      }
    },
    undefined,
  ],
  "asks for all routes again and again": [
    (socket) => {
      socket.write(OPEN_AND_KEEPALIVE);
      for (let count = 0; count < 3_000; count++) {
        socket.write(encodeMessage(MessageType.routeRefresh, Uint8Array.of(0, 1, 0, 1)));
      }
    },
    undefined,
  ],
  "has a limit": [
    (socket) =>
      socket.write(
        Buffer.concat([
          OPEN_AND_KEEPALIVE,
          encodeMessage(MessageType.notification, encodeNotification({ code: 6, subcode: 1 })),
        ]),
      ),
    /too many prefixes/,
  ],
};

test.skipIf(reason !== undefined)(
  withSkipReason("GoBGP and OpenBGPD get the routes, even if other routers misbehave", reason),
  async () => {
    const pair = makeVethPair("bgp");
    onTestFinished(() => pair.remove());
    pair.ip(pair.speaker, "address", "add", `${NODE}/24`, "dev", "eth0");
    for (const address of [GOBGP, OPENBGPD]) {
      pair.ip(pair.client, "address", "add", `${address}/24`, "dev", "eth0");
    }
    pair.ip(pair.client, "link", "set", "lo", "up");
    const show = startRouters(pair);
    // A router that is still starting can close the first connections, which is no failure.
    const established = new Set<string>();
    const interrupted = new Set<string>();
    const sessions: BgpSessions = new BgpSessions({
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
      onChanged(name) {
        if (sessions.status(name)?.state === "Established") established.add(name);
        else if (established.has(name)) interrupted.add(name);
      },
      // The misbehaving routers run in this process, so they are reached outside the namespace.
      connect: (target, events) =>
        target.port === 179
          ? inNetworkNamespace(pair.speaker, () => connectToRouter(target, events))
          : connectToRouter(target, events),
    });
    onTestFinished(() => sessions.stop({ keepsRoutes: false }));
    const plans = new Map([
      ["GoBGP", planFor(GOBGP, 179)],
      ["OpenBGPD", planFor(OPENBGPD, 179)],
    ]);
    for (const [name, [behave]] of Object.entries(MISBEHAVIORS)) {
      const router = new MisbehavingRouter(behave);
      onTestFinished(() => router.stop());
      plans.set(name, planFor("127.0.0.1", await router.start()));
    }
    sessions.replace(plans);

    await vi.waitFor(async () => {
      expect(await show("gobgp", "global", "rib")).toMatch(
        /192\.0\.2\.80\/32\s+198\.51\.100\.1\s+64512 64512 /,
      );
      expect(await show("bgpctl", "show", "rib", "detail")).toMatch(
        /192\.0\.2\.80\/32\s+64512 64512[^]*Large Communities: 64512:1:2/,
      );
      for (const [name, [, problem]] of Object.entries(MISBEHAVIORS)) {
        const status = sessions.status(name);
        if (problem === undefined) {
          expect([name, status?.state, status?.problem]).toEqual([name, "Established", undefined]);
        } else {
          expect(`${name}: ${status?.problem}`).toMatch(problem);
        }
      }
    }, WITHIN);
    for (const name of ["GoBGP", "OpenBGPD"]) {
      expect(established).toContain(name);
      expect(interrupted).not.toContain(name);
    }
  },
  90_000,
);
