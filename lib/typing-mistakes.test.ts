import { expect, test } from "vitest";
import { mistakeIn, mistakeInFreeText, quoteMistyped } from "./typing-mistakes.ts";

test.each([
  ["a \u2013 b", 'contains U+2013, an en dash instead of "-"'],
  ["a\u2014b", "U+2014, an em dash"],
  ["a\u2011b", "U+2011, another dash"],
  ["a\u2212b", "U+2212, another dash"],
  ["a\u00a0", "U+00A0, a no-break space"],
  ["a\u3000", "U+3000, an unusual space"],
  ["a\u200bb", "U+200B, an invisible character"],
  ["\ufeffa", "U+FEFF, an invisible character"],
  ["a\u00adb", "U+00AD, an invisible character"],
  ["a\r\n", "U+000D, a line break"],
  ["a\t", "U+0009, a tab"],
  ["\u201ca\u201d", "U+201C, a typographic quotation mark"],
  ["a, ", "ends with a comma"],
  [",a", "starts with a comma"],
  ["a ", "ends with a space"],
  [" a", "starts with a space"],
])("%j is mistyped in any text: %s", (text, mistake) => {
  expect(mistakeInFreeText(text)).toContain(mistake);
  expect(mistakeIn(text)).toContain(mistake);
});

test.each([
  ["l\u0430n", "contains U+0430, a character that isn't ASCII"],
  ["a\u{1f600}", "contains U+1F600, a character that isn't ASCII"],
  ["a b", "contains a space"],
  ["a-b", undefined],
])("%j can only be mistyped as a name: %s", (text, mistake) => {
  expect([mistakeInFreeText(text), mistakeIn(text)]).toEqual([undefined, mistake]);
});

test("a quotation shows the character, and has only printable ASCII", () => {
  expect(quoteMistyped("lan")).toBe('"lan"');
  expect(quoteMistyped("a\u200b")).toBe('"a\\u200b" (it contains U+200B, an invisible character)');
  expect(quoteMistyped(`x${"\u{1f600}".repeat(1000)}`)).toMatch(/^[ -~]{1,700}$/);
});
