import { expect, test } from "vitest";
import { service, snapshotWith } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Service } from "../../../lib/kube/objects.ts";
import { explainCluster, problemsOf } from "../summary/report-fake.ts";

function withGateway(ip: string, spec: Partial<Service["spec"]> = {}): { services: Service[] } {
  const gateway = service("gateway", undefined, { type: "ClusterIP", externalIPs: [ip], ...spec });
  return { services: [service("web", "10.0.0.1"), gateway] };
}

test("a Service isn't reachable if another one has its IP and port in externalIPs", () => {
  const [web] = explainCluster(snapshotWith(withGateway("10.0.0.1"))).services;
  expect(web).toMatchObject({ state: "unreachable", problem: { reason: "ExternalIpConflict" } });
  expect(web?.summary).toContain("Service default/gateway has 10.0.0.1 in spec.externalIPs");
});

test("it's only degraded if it has another port too", () => {
  const web = service("web", "10.0.0.1", { ports: [{ port: 80 }, { port: 80, protocol: "UDP" }] });
  const services = withGateway("10.0.0.1").services.with(0, web);
  expect(explainCluster(snapshotWith({ services })).services[0]?.state).toBe("degraded");
});

test("names the annotation for an external IP of a pool that nothing announces", () => {
  expect(explainCluster(snapshotWith(withGateway("10.0.0.2"))).problems).toMatchObject([
    {
      reason: "ExternalIpNotAnnounced",
      subject: { name: "gateway" },
      nextStep: expect.stringContaining("metallb.io/loadBalancerIPs: 10.0.0.2"),
    },
  ]);
});

test.each([
  [
    "10.0.0.1",
    ["error ExternalIpConflict Service/web", "warning OtherLoadBalancerClass Service/gateway"],
  ],
  ["10.0.0.2", ["warning OtherLoadBalancerClass Service/gateway"]],
  ["192.0.2.1", []],
])("if a Service of another class shows %s, the problems are %j", (ip, expected) => {
  const gateway = service("gateway", ip, { loadBalancerClass: "example.com/gateway" });
  delete gateway.metadata.annotations;
  expect(problemsOf({ services: [service("web", "10.0.0.1"), gateway] })).toEqual(expected);
});

test.each([
  ["another port of a VIP", withGateway("10.0.0.1", { ports: [{ port: 80, protocol: "UDP" }] })],
  ["an IP outside the pools", withGateway("192.0.2.1")],
  ["a headless Service", withGateway("10.0.0.1", { clusterIP: "None" })],
  [
    "the Service's own VIP",
    { services: [service("web", "10.0.0.1", { externalIPs: ["10.0.0.1"] })] },
  ],
])("has nothing to say about %s", (_, changes) => {
  expect(problemsOf(changes)).toEqual([]);
});
