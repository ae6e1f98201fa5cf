import { expect, test } from "vitest";
import { createLogger, type LogLevel } from "./log.ts";

function written(level: LogLevel): Record<string, unknown>[] {
  const lines: string[] = [];
  const log = createLogger(level, { write: (line) => lines.push(line) });
  log.debug("aDebug");
  log.info("anInfo", { key: "ns/name", error: new Error("boom"), event: "clash" });
  log.warn("aWarning");
  log.error("anError");
  return lines.map((line): Record<string, unknown> => JSON.parse(line));
}

test("leaves out the cause of an error, which can quote a secret", () => {
  const lines: string[] = [];
  const log = createLogger("info", { write: (line) => lines.push(line) });
  const error = new Error("invalid file", { cause: new SyntaxError("password: hunter2") });
  log.error("failed", { error, nested: [error] });
  expect(lines.join()).toContain("invalid file");
  expect(lines.join()).not.toContain("hunter2");
});

test("a line has ts, level as text, event and the fields, and nothing else", () => {
  const line = written("info")[0];
  expect(line).toEqual({
    ts: expect.stringMatching(/^\d{4}-\d\d-\d\dT[\d:.]+Z$/),
    level: "info",
    event: "anInfo",
    key: "ns/name",
    error: "boom",
    event_: "clash",
  });
});

test.each([
  ["all", 4],
  ["debug", 4],
  ["info", 3],
  ["warn", 2],
  ["error", 1],
  ["none", 0],
] as const)("level %s writes %d of four", (level, count) => {
  expect(written(level)).toHaveLength(count);
});
