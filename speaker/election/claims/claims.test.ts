import { expect, test } from "vitest";
import { Claims } from "./claims.ts";

test("publishes what a node leads, however often other nodes change meanwhile", () => {
  const nodes = Array.from({ length: 200 }, (_, index) => `node${index}`);
  const candidates = nodes.map((node) => ({ node, score: 0 }));
  const claims = new Claims({
    node: "node0",
    boot: 1,
    random: { next: () => 0 },
    wallMs: (now) => now,
    failback: "sticky",
    patienceMs: 900,
    heartbeatMs: 300,
  });
  const addresses = Array.from({ length: 200 }, (_, index) => `192.0.2.${index}`);
  for (const address of addresses) {
    claims.handle(
      { kind: "row", row: { address, group: address, interfaces: "all", candidates } },
      0,
    );
  }
  claims.handle(
    { kind: "members", members: nodes.slice(1).map((node) => ({ node, state: "alive" })) },
    0,
  );
  claims.handle({ kind: "ready" }, 0);
  let isPublished = false;
  for (let now = 1; now < 1200; now++) {
    claims.handle({ kind: "suspected", node: "node1", isSuspected: now % 2 === 0 }, now);
    const outputs = claims.handle({ kind: "timeout" }, now);
    isPublished ||= outputs.some((output) => output.kind === "send" && output.to === "all");
  }
  expect(isPublished).toBe(true);
});
