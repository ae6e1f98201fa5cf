import { expect, test } from "vitest";
import { type Attempt, TrafficResults } from "./traffic.ts";

function attempt(sentAt: number, rest: Partial<Attempt> = {}): Attempt {
  return { address: "192.0.2.1", sentAt, endedAt: sentAt + 1, ...rest };
}

test("UDP requests are counted apart from connections, and don't end a gap", () => {
  const results = new TrafficResults([
    attempt(0),
    attempt(20, { error: "timeout" }),
    attempt(30, { isUdp: true }),
    attempt(40, { error: "timeout" }),
    attempt(60),
    attempt(70, { isUdp: true, error: "timeout" }),
  ]);
  expect(String(results)).toBe(
    "2 of 4 new connections failed, all of them for 40 ms; " +
      "0 open connections were cut (timeout); 1 of 2 UDP requests were lost",
  );
});

test("a gap without a later success ends at the last attempt", () => {
  const failures = [20, 500].map((sentAt) => attempt(sentAt, { error: "timeout" }));
  expect(new TrafficResults([attempt(0), ...failures]).longestGapMs).toBe(480);
});
