import { Registry } from "@prometheus-io/client";
import { expect, test } from "vitest";
import { FakeClock } from "../../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../../lib/runtime/log-fake.ts";
import type { KubeProxyAnswer } from "../../linux/probes/kube-proxy-probe.ts";
import { KubeProxyReport } from "./kube-proxy-report.ts";

const IPV4: KubeProxyAnswer = { kind: "running", failing: ["IPv4"] };
const IPV6: KubeProxyAnswer = { kind: "running", failing: ["IPv6"] };
const HEALTHY: KubeProxyAnswer = { kind: "running", failing: [] };
const GONE: KubeProxyAnswer = { kind: "refused" };

/** How the report changes with these answers, which are 10 s apart, and the metric 10 s later. */
async function after(answers: KubeProxyAnswer[], address = "10.96.0.1"): Promise<object> {
  const [clock, registry] = [new FakeClock(), new Registry()];
  const reports: unknown[] = [];
  const report = new KubeProxyReport({
    node: "a",
    clock,
    log: silentLogger,
    registry,
    forwarding: { apiService: { address, port: 443 } },
    reports: {
      update({ kubeProxyFails }) {
        if (kubeProxyFails !== reports.at(-1)) reports.push(kubeProxyFails);
      },
    },
  });
  for (const answer of answers) {
    report.onAnswer(answer);
    await clock.advance(10_000);
  }
  return { reports, age: /\{node="a"\} (\d+)/.exec(await registry.metrics())?.[1] };
}

test.each<[string, KubeProxyAnswer[]]>([
  ["single failures", [IPV4, HEALTHY, IPV4, GONE, IPV4]],
  ["failures of the second family", [IPV6, IPV6, IPV6]],
  ["a kube-proxy that is gone", [HEALTHY, GONE, GONE]],
])("nothing is reported for %s", async (_, answers) => {
  expect(await after(answers)).toEqual({ reports: [], age: undefined });
});

test.each([
  ["10.96.0.1", IPV4],
  ["fd00:96::1", IPV6],
])("two failures in the family of %s are reported", async (address, answer) => {
  expect(await after([answer, answer], address)).toEqual({ reports: [true], age: "10" });
});

test.each([HEALTHY, GONE])("the answer $kind ends the report, and it ages", async (answer) => {
  const answers = [IPV4, IPV4, IPV4, answer, answer];
  expect(await after(answers)).toEqual({ reports: [true, undefined], age: "30" });
});
