/** Each hostile client attacks each kind of port that Herald opens. */
import { fork } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { join } from "node:path";
import { expect, test } from "vitest";
import { pause, poll } from "../../lab/poll.ts";
import { PATIENCE_MS } from "../patience.ts";
import { attack, HOSTILE_CLIENTS, type Port } from "./hostile-clients.ts";
import type { Cost, PortName } from "./ports-program.ts";

/** An attack lasts this long, and then until another client has got an answer. */
const ATTACK_MS = 2_000;
/** Far above the usual costs. Without the limits, an attack takes several times as much. */
const MAX_TURN_MS = 500;
const MAX_GROWTH_MB = 80;
/** Only ends a test that hangs. */
const TIMEOUT_MS = 900_000;

async function expectAnswer({ host, port, tls }: Port): Promise<void> {
  // Not the attacker's address.
  const client = { localAddress: "127.0.0.2", agent: false, rejectUnauthorized: false };
  const options = { ...client, host, port, path: "/unknown" };
  const ask = async (): Promise<boolean> => {
    const [response] = await once((tls ? https : http).get(options), "response");
    return response.resume().statusCode === 404;
  };
  await poll(() => ask().catch(() => false), { timeoutMs: PATIENCE_MS, what: "an answer" });
}

test.concurrent.each<PortName>(["health", "metrics", "webhooks", "ui"])(
  "%s: hostile clients take little time and memory, and others get answers",
  async (name) => {
    const program = fork(join(import.meta.dirname, "ports-program.ts"), [name], { execArgv: [] });
    const ended = once(program, "exit").then(() => Promise.reject(new Error("the program ended")));
    const next = async <T>(): Promise<T> => (await once(program, "message"))[0];
    const costs: Record<string, Cost> = {};
    const play = async (): Promise<void> => {
      const port = await next<Port>();
      await expectAnswer(port);
      for (const client of HOSTILE_CLIENTS) {
        const answered = pause(ATTACK_MS).then(() => expectAnswer(port));
        await Promise.all([answered, attack(client, port, answered)]);
        program.send("cost");
        costs[client.name] = await next<Cost>();
      }
    };
    await Promise.race([play(), ended]).finally(() => program.kill());
    console.table(costs);
    const tooCostly = Object.entries(costs).filter(
      ([, cost]) => cost.longestTurnMs > MAX_TURN_MS || cost.growthMb > MAX_GROWTH_MB,
    );
    expect(tooCostly).toEqual([]);
  },
  TIMEOUT_MS,
);
