import { expect, test } from "vitest";
import { MessageBacklog } from "./message-backlog.ts";

test("pauses restart a wait only once, until the speaker has caught up", () => {
  const backlog = new MessageBacklog();
  let now = 0;
  const defersAfterPause = (): boolean => backlog.defersTimeout(true, (now += 5_000));
  for (let round = 0; round < 2; round++) {
    expect(Array.from({ length: 5 }, defersAfterPause)).toEqual([true, true, false, true, false]);
    backlog.defersTimeout(false, now);
  }
});
