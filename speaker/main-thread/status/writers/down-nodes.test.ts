import { expect, test } from "vitest";
import { FakeClock } from "../../../../lib/runtime/clock-fake.ts";
import type { SpeakerStatus } from "../../../../lib/status/speaker-status.ts";
import { DownNodeReporter } from "./down-nodes.ts";

test.each([
  ["alive", 5_000],
  ["away", 60_000],
] as const)("a node that was down and is %s counts as starting for %i ms", async (state, ms) => {
  const clock = new FakeClock();
  let status: SpeakerStatus = {};
  const writer = { update: (fields: SpeakerStatus) => void (status = fields), reconnect() {} };
  const reporter = new DownNodeReporter(clock, writer, undefined);
  const node = "node2";
  reporter.onThreadMessage({ kind: "nodeDown", node, silentForMs: 0, isObserved: true });
  expect(status.startingNodes).toBeUndefined();
  reporter.onThreadMessage({ kind: "member", node, state: "away", before: "down" });
  if (state === "alive") reporter.onThreadMessage({ kind: "member", node, state, before: "away" });
  await clock.advance(ms - 1);
  expect(status).toEqual({ downNodes: [], startingNodes: [node] });
  await clock.advance(1);
  expect(status).toEqual({ downNodes: [] });
});
