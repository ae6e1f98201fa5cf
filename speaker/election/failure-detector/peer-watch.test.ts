import { describe, expect, test } from "vitest";
import { PeerWatch } from "./peer-watch.ts";
import { deadAfterMs, PROFILES } from "./profiles.ts";

const PROFILE = PROFILES.default;
const DEAD_AT = deadAfterMs(PROFILE);

/**
 * Runs the watch at the requested times until `end`. Returns the times at which the node is dead,
 * isn't dead any more, and is asked.
 */
function run(
  watch: PeerWatch,
  end: number,
  answers: (at: number) => boolean,
): { changes: number[]; asked: number[] } {
  const changes: number[] = [];
  const asked: number[] = [];
  let before = false;
  for (
    let now = watch.nextLook(-Infinity), looks = 0;
    now <= end;
    now = watch.nextLook(now), looks++
  ) {
    if (looks > 10_000) throw new Error("the watch has no end");
    watch.suspect(now);
    if (watch.takeAsk(now)) {
      asked.push(now);
      if (answers(now)) watch.answered(now);
    }
    const isDead = watch.isDead(now);
    if (isDead !== before) changes.push(now);
    before = isDead;
  }
  return { changes, asked };
}

describe("PeerWatch", () => {
  test.each(Object.values(PROFILES))(
    "$name: with a silent kernel the node is dead right at the profile's time",
    (profile) => {
      expect(run(new PeerWatch(profile, 0), 20_000, () => false).changes).toEqual([
        deadAfterMs(profile),
      ]);
    },
  );

  test("a node whose kernel answers is not dead, however long its speaker is silent", () => {
    expect(run(new PeerWatch(PROFILE, 0), 300_000, () => true).changes).toEqual([]);
  });

  test("it is dead when its kernel has left all questions unanswered for long enough, and not any more when it answers again", () => {
    const { changes } = run(new PeerWatch(PROFILE, 0), 90_000, (at) => at <= 60_000 || at > 63_000);
    const lastAnswer = 60_000 - ((60_000 - PROFILE.askAfterMs) % PROFILE.askIntervalMs);
    expect(changes[0]).toBe(lastAnswer + PROFILE.askIntervalMs + PROFILE.kernelSilentForMs);
    expect(changes[1]).toBeGreaterThan(63_000);
    expect(changes[1]).toBeLessThanOrEqual(63_000 + PROFILE.askIntervalMs);
    expect(changes).toHaveLength(2);
  });

  test("asks at the first missed heartbeat, and then every interval", () => {
    const { asked } = run(new PeerWatch(PROFILE, 0), 3_000, () => false);
    const [first, interval] = [PROFILE.askAfterMs, PROFILE.askIntervalMs];
    expect(asked.slice(0, 3)).toEqual([first, first + interval, first + 2 * interval]);
  });

  test("a heartbeat ends the suspicion, and answers to old questions count for nothing", () => {
    const watch = new PeerWatch(PROFILE, 0);
    watch.suspect(PROFILE.askAfterMs);
    watch.restart(400);
    watch.answered(410);
    expect([watch.isSuspected, watch.lastSignAt]).toEqual([false, 400]);
    expect(watch.suspect(400 + PROFILE.askAfterMs)).toBe(true);
    expect(watch.isDead(400 + DEAD_AT - 1)).toBe(false);
    expect(watch.isDead(400 + DEAD_AT)).toBe(true);
  });
});
