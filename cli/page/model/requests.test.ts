import { expect, test } from "vitest";
import { barsOf, outagesToLabel, outagesOf } from "./requests.ts";

const buckets = [
  { at: 0, ok: 2, failed: 0 },
  { at: 100, ok: 0, failed: 2 },
  { at: 500, ok: 2, failed: 0 },
  { at: 600, ok: 1, failed: 1 },
  { at: 5_000, ok: 0, failed: 2 },
];

test("counts failures with short pauses as one outage", () => {
  expect(outagesOf(buckets)).toEqual([
    { start: 100, end: 700 },
    { start: 5_000, end: 5_100 },
  ]);
});

test("keeps the longest of outages that are close together", () => {
  const short = { start: 0, end: 100 };
  const long = { start: 2_000, end: 4_000 };
  const later = { start: 20_000, end: 20_100 };
  expect(outagesToLabel([short, long, later], 10_000)).toEqual([long, later]);
});

test("sums up half a second in a bar", () => {
  expect(barsOf(buckets)).toEqual([
    { at: 0, ok: 2, failed: 2 },
    { at: 500, ok: 3, failed: 1 },
    { at: 5_000, ok: 0, failed: 2 },
  ]);
});
