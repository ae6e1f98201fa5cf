import { expect, test } from "vitest";
import { FakeClock } from "../runtime/clock-fake.ts";
import type { Service } from "./objects.ts";
import { RESYNC_MS, startResync } from "./resync.ts";

function servicesOf(type: "LoadBalancer" | "ClusterIP", length: number): Pick<Service, "spec">[] {
  return Array.from({ length }, () => ({ spec: { type } }));
}

test.each([
  { loadBalancers: 0, periods: 1 },
  { loadBalancers: 100, periods: 1 },
  { loadBalancers: 101, periods: 2 },
  { loadBalancers: 5_000, periods: 50 },
])("with $loadBalancers load balancers, resyncs are $periods periods apart", async (row) => {
  const clock = new FakeClock();
  const start = clock.now();
  const all = [...servicesOf("LoadBalancer", row.loadBalancers), ...servicesOf("ClusterIP", 500)];
  const times: number[] = [];
  startResync(clock, { list: () => all }, () => times.push((clock.now() - start) / RESYNC_MS));

  await clock.advance(2 * row.periods * RESYNC_MS);
  expect(times).toEqual([row.periods, 2 * row.periods]);
});
