import { expect, test } from "vitest";
import { isSameExcept } from "./same-fields.ts";

type Fields = Readonly<Record<string, unknown>> | undefined;

test.each<[Fields, Fields, boolean]>([
  [{ ignored: 1, list: [{ a: 1 }] }, { list: [{ a: 1, b: undefined }] }, true],
  [{ ports: new Set([1, 2]) }, { ports: new Set([2, 1]) }, true],
  [undefined, undefined, true],
  [{}, undefined, false],
  [{}, { added: false }, false],
  [{ list: [{ ignored: 1 }] }, { list: [{ ignored: 2 }] }, false],
  [{ list: [1] }, { list: [1, 2] }, false],
  [{ ports: new Set([1]) }, { ports: new Set([2]) }, false],
])("%o is the same as %o: %s", (a, b, expected) => {
  const results = [isSameExcept(a, b, "ignored"), isSameExcept(b, a, "ignored")];
  expect(results).toEqual([expected, expected]);
});
