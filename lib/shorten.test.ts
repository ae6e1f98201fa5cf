import { expect, test } from "vitest";
import { clipMessage } from "./assignment/conditions.ts";
import { shorten } from "./shorten.ts";
import { quoteVisibly } from "./typing-mistakes.ts";

test.each([
  ["one two three", 13, "one two three"],
  ["one two three", 12, "one two..."],
  ["one two three", 10, "one two..."],
  ["one two three", 9, "one..."],
  [`a ${"x".repeat(99)}`, 55, `a ${"x".repeat(50)}...`],
  ["😀😀😀😀", 6, "😀..."],
  ["😀😀😀😀", 7, "😀😀..."],
])("shortens %j to %i", (text, limit, expected) => {
  expect(shorten(text, limit)).toBe(expected);
});

test.each(["", "x"])("messages keep whole emojis after %j", (start) => {
  const text = start + "😀".repeat(5_000);
  expect(clipMessage(text)).toMatch(/😀\.\.\.$/u);
  expect(quoteVisibly(text)).toMatch(/\\ude00\.\.\."$/);
});
