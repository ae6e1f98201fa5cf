import { expect, it } from "vitest";
import { causeOfMove } from "./service-events.ts";

it("explains why an address moved, and how long the interruption was", () => {
  expect(causeOfMove("LeaderDead", 1312)).toBe(
    "Failed over from another node. Interruption: at most 1.3 seconds.",
  );
  expect(causeOfMove("HandedOver", 1312)).toBe("Handed over from another node.");
});

it("gives no cause for an initial election, because scripts expect MetalLB's event", () => {
  expect([
    causeOfMove("FirstInRank", 1312),
    causeOfMove("Resumed", 1312),
    causeOfMove(undefined, 0),
  ]).toEqual(["", "", ""]);
});
