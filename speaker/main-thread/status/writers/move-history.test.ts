import { expect, test } from "vitest";
import { MAX_REPORTS } from "../../../../lib/status/speaker-status.ts";
import { MAX_MOVES_PER_SERVICE, MoveHistory } from "./move-history.ts";

const FAILOVER = { at: "2026-01-01T00:00:00Z", from: "node2", reason: "LeaderDead" };

test("keeps the latest Services of a large failover, in one entry", () => {
  const history = new MoveHistory();
  const services = Array.from({ length: 2 * MAX_REPORTS }, (_, index) => `default/s${index}`);
  for (const service of services) history.add(service, FAILOVER);
  expect(history.list(() => false)).toEqual([
    { ...FAILOVER, services: services.slice(MAX_REPORTS) },
  ]);
});

test("a tenant that keeps moving its Service doesn't erase the history of others", () => {
  const history = new MoveHistory();
  history.add("shop/web", FAILOVER);
  for (let move = 0; move < 2 * MAX_REPORTS; move++) {
    history.add("tenant/restless", { at: new Date(move).toISOString(), reason: "HandedOver" });
  }
  expect(history.list(() => false)).toHaveLength(1 + MAX_MOVES_PER_SERVICE);
  expect(history.list(() => false)[0]?.services).toEqual(["shop/web"]);
});

test("only the latest move of a Service that the node still leads is current", () => {
  const history = new MoveHistory();
  const later = { ...FAILOVER, at: "2026-01-01T00:05:00Z" };
  history.restore([{ ...FAILOVER, isCurrent: true, services: ["a/again", "a/kept", "a/lost"] }]);
  history.add("a/again", later);
  expect(history.list((service) => service !== "a/lost")).toEqual([
    { ...FAILOVER, services: ["a/again", "a/lost"] },
    { ...FAILOVER, isCurrent: true, services: ["a/kept"] },
    { ...later, isCurrent: true, services: ["a/again"] },
  ]);
});
