import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { AddressRow } from "../../lib/placement/address-table.ts";
import { MAX_ROWS_PER_BATCH, MAX_BATCHES_IN_FLIGHT, TableQueue } from "./table-queue.ts";

function row(address: string, score = 0): AddressRow {
  return { address, group: address, candidates: [{ node: "node1", score }] };
}

describe("table queue", () => {
  test("a change is one batch", () => {
    const queue = new TableQueue();
    queue.push({ kind: "table", upsert: [row("a")], remove: [] });
    expect(queue.nextBatch()).toEqual({
      kind: "batch",
      upsert: [row("a")],
      remove: [],
      isLast: true,
    });
    expect(queue.nextBatch()).toBeUndefined();
  });

  test("an empty table is a batch too", () => {
    const queue = new TableQueue();
    queue.push({ kind: "table", upsert: [], remove: [] });
    expect(queue.nextBatch()).toMatchObject({ upsert: [], remove: [], isLast: true });
  });

  test("changes merge while the thread is behind, and one row per address waits", () => {
    const queue = new TableQueue();
    for (let score = 1; score <= 1000; score++) {
      queue.push({ kind: "table", upsert: [row(`${score % 10}`, score)], remove: [] });
      queue.nextBatch();
    }
    for (let count = 0; count < MAX_BATCHES_IN_FLIGHT; count++) queue.acknowledge();
    const batch = queue.nextBatch();
    expect(batch?.upsert.map(({ candidates }) => candidates[0]?.score)).toEqual([
      991, 992, 993, 994, 995, 996, 997, 998, 999, 1000,
    ]);
    expect(batch?.isLast).toBe(true);
  });

  test("the thread ends up with the whole table, in small batches, at any pace", () => {
    const address = fc.integer({ min: 0, max: 400 }).map(String);
    const change = fc.record({
      upsert: fc.uniqueArray(address, { maxLength: 300 }),
      remove: fc.uniqueArray(address, { maxLength: 50 }),
      pace: fc.nat({ max: 4 }),
    });
    fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 12 }), (changes) => {
        const queue = new TableQueue();
        const main = new Map<string, number>();
        const thread = new Map<string, number>();
        let isComplete = false;
        const receive = (count: number): void => {
          for (let index = 0; index < count; index++) {
            const batch = queue.nextBatch();
            if (batch === undefined) return;
            expect(batch.upsert.length + batch.remove.length).toBeLessThanOrEqual(
              MAX_ROWS_PER_BATCH,
            );
            for (const gone of batch.remove) thread.delete(gone);
            for (const { address: key, candidates } of batch.upsert) {
              thread.set(key, candidates[0]?.score ?? 0);
            }
            isComplete = batch.isLast;
            queue.acknowledge();
          }
        };
        for (const [score, { upsert, remove, pace }] of changes.entries()) {
          const removed = remove.filter((key) => !upsert.includes(key));
          queue.push({
            kind: "table",
            upsert: upsert.map((key) => row(key, score)),
            remove: removed,
          });
          for (const key of removed) main.delete(key);
          for (const key of upsert) main.set(key, score);
          receive(pace);
        }
        receive(1000);
        expect(new Map([...thread].sort())).toEqual(new Map([...main].sort()));
        expect(isComplete).toBe(true);
      }),
    );
  });
});
