import { execFileSync } from "node:child_process";
import fc from "fast-check";
import { expect, test } from "vitest";
import { shell } from "./shell-command.ts";

test.each([
  ["web-1.example", "web-1.example"],
  ["app=web,tier=a/b", "app=web,tier=a/b"],
  ['{"a":["$(b)"]}', `'{"a":["$(b)"]}'`],
  ["", "''"],
  ["=ls", "'=ls'"],
  ["--server=example.com", "'?-server=example.com'"],
  ["a'b\u2019c\u0003\n", "'a?b?c??'"],
  // The quote must not end the JSON string.
  [JSON.stringify('a",b'), `'"a?,b"'`],
])("prints %j as %s", (value, expected) => {
  expect(shell`kubectl get ${value}`).toBe(`kubectl get ${expected}`);
});

test("prints one line, with a word for each entry of a list", () => {
  const command = shell`nc ${["a b", 80]}
    | cat`;
  expect(command).toBe("nc 'a b' 80 | cat");
});

test.each(["sh", "bash"])("%s reads each value as one word that is no option", (program) => {
  const unit = fc.constantFrom(..."a-='\"\\$`(){}[]*?~!#&|;<>, \t\n\0".split(""));
  const values = fc.sample(fc.string({ unit }), 1_000);
  const output = execFileSync(program, { input: shell`printf '%s\\n' ${values}` });
  const words = String(output).split("\n").slice(0, -1);
  expect(words.filter((word) => word.startsWith("-"))).toEqual([]);
  const visible = (text: string): string => text.replaceAll(/\\.?|[?'\t\n\0-]/g, "");
  expect(words.map(visible)).toEqual(values.map(visible));
});
