/** The states and problems that the plugin makes of a connection test. */
import { expect, test } from "vitest";
import {
  endpoints,
  speakerStatus,
  l2Status,
  pod,
  resource,
  service,
  snapshotWith,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { explainCluster } from "./report-fake.ts";

const NONE = { attempts: 32, connected: 0, refused: 0 };
const ports = [{ port: 80 }, { port: 443 }, { port: 443, protocol: "UDP" as const }];
const everywhere = [endpoints("web", "node1", "node2", "node3")];
const local = [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })];

test.each([
  ["Refused", /^fails unreachable ConnectionRefused: .* port 80 are refused\. .*targetPort/],
  ["OtherHost", /^fails degraded AddressConflict: Another machine .* 02:00:00:00:00:99\./],
  ["NotForwarded", /^fails unreachable NotForwarded: .* ICMP error\. For the possible causes/],
  ["NoHost", /^fails unreachable NoAnswer: .*, but node2 got no ARP .* For the possible causes/],
  ["NoRoute", /^fails unreachable NoRoute: 10.0.0.1 is outside the subnets of node2/],
  ["OtherNetwork", /^notTested untested : .* because node2 isn't on the subnet of the address/],
  ["Silence", /^fails uncertain ConnectionTimeout: .* from TCP port 80\. Herald can't tell why/],
])("explains %s", (result, expected) => {
  const l2Statuses = [l2Status("web", "node1", "FirstInRank", result, NONE)];
  const [web] = explainCluster(snapshotWith({ l2Statuses })).services;
  const { reason = "", nextStep = "" } = web?.problem ?? {};
  expect(`${web?.health} ${web?.state} ${reason}: ${web?.summary} ${nextStep}`).toMatch(expected);
});

test("only warns about a second host through which connections work, such as a proxy", () => {
  const l2Statuses = [l2Status("web", "node1", "FirstInRank", "OtherHost")];
  expect(explainCluster(snapshotWith({ l2Statuses }))).toMatchObject({
    services: [{ state: "uncertain" }],
    problems: [{ severity: "warning", nextStep: expect.stringContaining("proxy ARP") }],
  });
});

test("doesn't call it reachable while a speaker sees another host with its address", () => {
  const addressConflicts = [{ address: "10.0.0.1", mac: "02:00:00:00:00:99" }];
  const speakerStatuses = [speakerStatus("node1", { addressConflicts })];
  expect(explainCluster(snapshotWith({ speakerStatuses })).services[0]?.health).toBe("fails");
});

test.each<[string, Partial<Snapshot>]>([
  [
    "the Service has no TCP port",
    { services: [service("web", "10.0.0.1", { ports: [{ port: 53, protocol: "UDP" }] })] },
  ],
  [
    "loadBalancerSourceRanges may exclude the nodes",
    { services: [service("web", "10.0.0.1", { loadBalancerSourceRanges: ["192.0.2.0/24"] })] },
  ],
  [
    "no speaker is ready on another node",
    { pods: [pod("controller", "node1"), pod("speaker", "node1")] },
  ],
  [
    "the CRD of ServiceL2Status isn't Herald's, and has no field for the result",
    {
      l2Statuses: [
        resource("l2-web", {}, { node: "node1", serviceName: "web", serviceNamespace: "default" }),
      ],
    },
  ],
])("isn't tested if %s", (why, changes) => {
  const [web] = explainCluster(snapshotWith(changes)).services;
  expect(web).toMatchObject({ health: "notTested", whyNotTested: why });
  expect(web?.summary).toContain(why);
  expect(web).not.toHaveProperty("awaitsTest");
});

test.each([
  ["Connected", { closedPorts: [443] }, /^reachable .*listens on TCP port 443. warning Closed/],
  ["Connected", { skippedPorts: 1 }, /^reachable .* The test left out 1 TCP port.$/],
  ["NotForwarded", { closedPorts: [443] }, /^unreachable .*port 80 .* error NotForwarded$/],
  ["NotForwarded", { skippedPorts: 1 }, /^unreachable .* left out 1 TCP port. error \w+$/],
])("with %s for port 80, and %j", (result, rest, expected) => {
  const object = l2Status("web", "node1", "FirstInRank", result);
  Object.assign(Object(object.status).test, rest);
  const web = service("web", "10.0.0.1", { ports: ports.slice(0, 2) });
  const { services, problems } = explainCluster(
    snapshotWith({ services: [web], l2Statuses: [object] }),
  );
  const findings = problems.map(({ severity, reason }) => `${severity} ${reason}`);
  expect([services[0]?.state, services[0]?.summary, ...findings].join(" ")).toMatch(expected);
});

test.each<[string, number, number, Partial<Snapshot>, RegExp]>([
  ["the share of the leader's pods", 9, 0, {}, /only the pods on the leader, node1, answer\.$/],
  ["refusals", 21, 11, {}, /worked\. 11 were refused\.$/],
  ["nothing else", 22, 0, {}, /worked\.$/],
  ["no share with the policy Local", 9, 0, { services: local }, /worked\.$/],
])("mentions %s", (_evidence, connected, refused, changes, expected) => {
  const counts = { attempts: 32, connected, refused };
  const l2Statuses = [l2Status("web", "node1", "FirstInRank", "Partial", counts)];
  const { services, healthy } = explainCluster(
    snapshotWith({ l2Statuses, endpointSlices: everywhere, ...changes }),
  );
  const { state, problem } = services[0] ?? {};
  expect([healthy, state, problem?.reason]).toEqual([false, "degraded", "SomeConnectionsFail"]);
  expect(problem?.message).toContain(`Only ${connected} of 32 connections from node2`);
  expect(problem?.message).toMatch(expected);
});

test("is only a warning without kube-proxy, and the message doesn't guess a cause", () => {
  const counts = { attempts: 32, connected: 9, refused: 0 };
  const tested = l2Status("web", "node1", "FirstInRank", "Partial", counts);
  Object(tested.status).test.lacksKubeProxy = true;
  const snapshot = snapshotWith({ l2Statuses: [tested], endpointSlices: everywhere });
  expect(explainCluster(snapshot).problems).toMatchObject([
    {
      severity: "warning",
      message: expect.stringMatching(/worked\. node2 has no kube-proxy rules, [^.]+\.$/),
      nextStep: expect.stringMatching(/^Try it from a client/),
    },
  ]);
});
