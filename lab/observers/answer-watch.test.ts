import { expect, test } from "vitest";
import {
  type AnswerSeen,
  longestOverlapMs,
  longestGapMs,
  leaderSequenceOf,
} from "./answer-watch.ts";

/** Parses changes of the answering MAC: `b0 c100` means b at 0 ms, and then c at 100 ms. */
function macChanges(text: string): AnswerSeen[] {
  return text
    .split(" ")
    .filter((word) => word !== "")
    .map((word) => ({ mac: word.slice(0, 1), atMs: Number(word.slice(1)) }));
}

test("lists the nodes that led the address, in order", () => {
  expect(leaderSequenceOf(macChanges(""))).toStrictEqual([]);
  expect(leaderSequenceOf(macChanges("b0"))).toStrictEqual(["b"]);
  expect(leaderSequenceOf(macChanges("b0 c200 d400"))).toStrictEqual(["b", "c", "d"]);
});

test("a request that both nodes answer during a handover counts as one move, in any order", () => {
  expect(leaderSequenceOf(macChanges("b0 c200 b201 c300"))).toStrictEqual(["b", "c"]);
  expect(leaderSequenceOf(macChanges("b0 c201 b300 c301"))).toStrictEqual(["b", "c"]);
  expect(leaderSequenceOf(macChanges("b0 c10")), "the first one had it before").toStrictEqual([
    "b",
    "c",
  ]);
  expect(longestOverlapMs(macChanges("b0 c201 b300 c301"))).toBe(100);
});

test("of two nodes that claim at the same time, only one counts as a leader", () => {
  expect(leaderSequenceOf(macChanges("b0 d300 c310"))).toStrictEqual(["b", "c"]);
  expect(longestOverlapMs(macChanges("b0 d300 c310"))).toBe(10);
  expect(leaderSequenceOf(macChanges("b0 c300 b2000 c2020")), "a split heals").toStrictEqual([
    "b",
    "c",
  ]);
  expect(longestOverlapMs(macChanges("b0 c300 b2000 c2020"))).toBe(20);
});

test("two nodes that both continue to answer are a long overlap", () => {
  expect(longestOverlapMs(macChanges("b0 c400 b500 c600 b700 c800 b900 c1000"))).toBe(600);
  expect(longestOverlapMs(macChanges("b0"))).toBe(0);
  expect(longestOverlapMs(macChanges("b0 c400 d800"))).toBe(0);
});

test("an address that goes back, or to a third node, has moved", () => {
  expect(leaderSequenceOf(macChanges("b0 c100 b300"))).toStrictEqual(["b", "c", "b"]);
  expect(leaderSequenceOf(macChanges("b0 c200 b400"))).toStrictEqual(["b", "c", "b"]);
  expect(leaderSequenceOf(macChanges("b0 c200 d400"))).toStrictEqual(["b", "c", "d"]);
});

test("the longest gap begins with a request without an answer", () => {
  const frames = (text: string): { atMs: number; isRequest: boolean }[] =>
    text
      .split(" ")
      .map((word) => ({ isRequest: word.startsWith("q"), atMs: Number(word.slice(1)) }));
  expect(longestGapMs(frames("q0 a1 q100 q200 q300 a301 q400 a402"))).toBe(201);
  expect(longestGapMs(frames("q0 a1 q2000 a2001 q2100")), "no requests").toBe(1);
  expect(longestGapMs(frames("q0 a1 q100 q200 q5100")), "no more answers").toBe(5000);
  expect(longestGapMs(frames("a5 q10 a10 a11"))).toBe(0);
});
