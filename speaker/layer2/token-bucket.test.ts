import { expect, test } from "vitest";
import { TokenBucket } from "./token-bucket.ts";

test("allows a burst, then a steady rate, and no more than the limit in any second", () => {
  const bucket = new TokenBucket({ perSecond: 10, burst: 5 });
  const sent: number[] = [];
  for (let now = 0; now <= 5000; now += 10) while (bucket.trySpend(now)) sent.push(now);
  expect(sent.slice(0, 8)).toEqual([0, 0, 0, 0, 0, 200, 400, 600]);
  for (const start of sent) {
    expect(sent.filter((at) => at >= start && at < start + 1000).length).toBeLessThanOrEqual(10);
  }
});

test("tells when the next frame may leave", () => {
  const bucket = new TokenBucket({ perSecond: 500, burst: 10 });
  let now = 0;
  for (let count = 0; count < 1000; count++) {
    now = Math.max(now, bucket.readyAt());
    expect(bucket.trySpend(now)).toBe(true);
  }
  expect(now).toBeCloseTo(990 / 0.49, 0);
});
