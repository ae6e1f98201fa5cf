import { expect, test } from "vitest";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log.ts";
import { probeKubelet } from "../linux/probes/tls-probe.ts";
import { FrozenNodes } from "./frozen-nodes.ts";

test("probes a kubelet with backoff, and tolerates an invalid port", async () => {
  const clock = new FakeClock();
  let probes = 0;
  const nodes = new FrozenNodes({
    clock,
    log: silentLogger,
    nodeOf: (name) => ({
      metadata: { name },
      status: {
        addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
        daemonEndpoints: { kubeletEndpoint: { Port: 99_999 } },
      },
    }),
    probeKubelet: (host, port) => {
      probes += 1;
      return probeKubelet(host, port);
    },
    onChange: () => expect.unreachable(),
  });
  nodes.take({ kind: "member", node: "node2", state: "away", before: "alive" });
  await clock.advance(3_600_000);
  expect(probes).toBeGreaterThan(50);
  expect(probes).toBeLessThan(70);
  nodes.stop();
});

test("a frozen node that dies doesn't run again, until its speaker does", async () => {
  const clock = new FakeClock();
  const frozen: string[][] = [];
  const nodes = new FrozenNodes({
    clock,
    log: silentLogger,
    nodeOf: (name) => ({
      metadata: { name },
      status: {
        addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
        daemonEndpoints: { kubeletEndpoint: { Port: 10_250 } },
      },
    }),
    probeKubelet: async () => true,
    onChange: (names) => frozen.push([...names]),
  });
  for (const state of ["away", "dead", "alive"] as const) {
    nodes.take({ kind: "member", node: "node2", state, before: undefined });
    await clock.advance(1_000);
    expect(frozen).toEqual(state === "alive" ? [["node2"], []] : [["node2"]]);
  }
});
