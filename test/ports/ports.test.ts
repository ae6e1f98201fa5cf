/** Each hostile client attacks each kind of port that Herald opens. */
import { fork } from "node:child_process";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";
import { pause, poll } from "../../lab/poll.ts";
import { PATIENCE_MS } from "../patience.ts";
import { attack, HOSTILE_CLIENTS, type Port } from "./hostile-clients.ts";
import type { ResourceUsage, PortName, ServedPort, SampleRequest } from "./ports-program.ts";

/** An attack lasts this long, and then until another client has got an answer. */
const ATTACK_MS = 2_000;
/** The usual cost is 10 to 50 ms. Without a limit on the input, an iteration takes seconds. */
const MAX_ITERATION_MS = 500;
/**
 * How much the memory may grow on each port. The first three grow by up to 25 MB. The webhooks'
 * port grows by about 85 MB, because it has four times their connections, each with its own TLS
 * state and buffers. Its limit comes from `docs/contributing/decisions/0014-webhook-process.md`:
 * 140 MB under attack, less the 20 MB of an idle process.
 */
const MAX_GROWTH_MB: Record<PortName, number> = { health: 80, metrics: 80, ui: 80, webhooks: 120 };
/** The timeout only ends a test that hangs. */
const TIMEOUT_MS = 900_000;
/** A request for an unknown path. A port under attack may refuse real work, but must answer it. */
const ANY_REQUEST: SampleRequest = { path: "/unknown", expected: "not found" };

/** Repeats a request until it gets the expected response. */
async function expectAnswer(
  { host, port, tls }: Port,
  work: SampleRequest,
  when: string,
): Promise<void> {
  const { path, tokenPrefix, body, expected } = work;
  const token = tokenPrefix && { authorization: `Bearer ${tokenPrefix}${Math.random()}` };
  const headers = { ...work.headers, ...token };
  // The legitimate client has another IP address than the attacker.
  const client = { localAddress: "127.0.0.2", agent: false, rejectUnauthorized: false };
  const method = body === undefined ? "GET" : "POST";
  const options = { ...client, host, port, method, path, headers };
  const ask = async (): Promise<boolean> => {
    const request = (tls ? https : http).request(options).on("error", () => {});
    const [response] = await once(request.end(body), "response");
    return (await text(response)).includes(expected);
  };
  const what = `an answer for ${path} ${when}`;
  await poll(() => ask().catch(() => false), { timeoutMs: PATIENCE_MS, what });
}

test.concurrent.each<PortName>(["health", "metrics", "webhooks", "ui"])(
  "%s: hostile clients take little time and memory, and the port works afterwards",
  async (name) => {
    const program = fork(join(import.meta.dirname, "ports-program.ts"), [name], { execArgv: [] });
    const ended = once(program, "exit").then(() => Promise.reject(new Error("the program ended")));
    const next = async <T>(): Promise<T> => (await once(program, "message"))[0];
    const costs: Record<string, ResourceUsage> = {};
    const play = async (): Promise<void> => {
      const port = await next<ServedPort>();
      await expectAnswer(port, port.work, "at the start");
      for (const client of HOSTILE_CLIENTS) {
        const answered = pause(ATTACK_MS).then(() =>
          expectAnswer(port, ANY_REQUEST, `during ${client.name}`),
        );
        await Promise.all([answered, attack(client, port, answered)]);
        await expectAnswer(port, port.work, `after ${client.name}`);
        program.send("cost");
        costs[client.name] = await next<ResourceUsage>();
      }
    };
    await Promise.race([play(), ended]).finally(() => program.kill());
    console.table(costs);
    const tooCostly = Object.entries(costs).filter(
      ([, { longestIterationMs, growthMb }]) =>
        longestIterationMs > MAX_ITERATION_MS || growthMb > MAX_GROWTH_MB[name],
    );
    expect(tooCostly).toEqual([]);
  },
  TIMEOUT_MS,
);
