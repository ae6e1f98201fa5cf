import { describe, expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  node,
  pod,
  resource,
  service,
  snapshotWith,
  unreadyEndpoints,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf } from "../../diagnosis/view/cluster-view.ts";
import { fakeCluster } from "../cluster-fake.ts";
import { type PageReport, pageReportOf } from "./page-report.ts";
import { search } from "./search.ts";
import { serviceDetailsOf } from "./service-details.ts";
import { describeProblem, incidentForHeadline, summaryOf } from "./summary.ts";
import { podWiresOf, uplinksOf } from "./wiring.ts";

const healthy = fakeCluster({ nodes: 3, services: 5 });
const failed = fakeCluster({ nodes: 3, services: 5, down: { node: "node1", at: healthy.at } });

function reportOf(snapshot: Snapshot): PageReport {
  return pageReportOf(viewOf(snapshot), {
    cluster: "lab",
    server: "",
    isPlayground: false,
  });
}

describe("the summary", () => {
  test.each([
    ["good", "4 of 5 Services are reachable and 1 is not tested.", healthy],
    [
      "warning",
      "node1 is down. 4 of 5 Services are reachable and 1 is not tested. 1 warning found.",
      failed,
    ],
    [
      "error",
      "1 of 6 Services has an error. 1 error found.",
      { ...healthy, services: [...healthy.services, service("new")] },
    ],
    // These Services have pods on the down node that still count as ready.
    [
      "error",
      "5 of 5 Services have an error. node1 is down. 1 error found.",
      { ...failed, endpointSlices: healthy.endpointSlices },
    ],
  ])("is %s: %s", (tone, title, snapshot) => {
    expect(summaryOf(reportOf(snapshot))).toEqual({ tone, title });
  });

  test.each([
    ["there is no error", true, failed],
    ["the failed node causes errors", false, { ...failed, endpointSlices: healthy.endpointSlices }],
    ["a Service has no pods", false, { ...failed, endpointSlices: [unreadyEndpoints("web")] }],
    ["a Service has no IP", false, { ...failed, services: [...failed.services, service("new")] }],
  ])("if %s, shows a failover: %s", (_, isShown, snapshot) => {
    const report = reportOf(snapshot);
    expect(report.incidents[0]).toMatchObject({ from: "node1" });
    expect(incidentForHeadline(report) !== undefined).toBe(isShown);
  });

  test("names a node that is down only once", () => {
    const down = reportOf(failed).problems.filter(({ reason }) => reason === "NodeDown");
    expect(down.map(describeProblem)).toEqual([expect.stringMatching(/^node1 is down: /)]);
  });

  test("says what to do about a pool without an advertisement", () => {
    const { problems } = reportOf({ ...healthy, l2Advertisements: [], l2Statuses: [] });
    expect(describeProblem(problems[0] ?? expect.fail("no problem"))).toMatch(
      /includes pool "office".* Add "office" to spec\.ipAddressPools of an L2Advertisement/,
    );
  });
});

test.each([
  ["remain", failed.bgpSessions],
  ["are deleted", failed.bgpSessions.filter(({ metadata }) => !metadata.name.startsWith("node1"))],
])("takes the BGP routes off a node that is down, whose session states %s", (_, bgpSessions) => {
  const { services, routers } = reportOf({ ...failed, bgpSessions });
  const ingress = services.find(({ name }) => name === "default/ingress");
  expect(ingress?.bgpNodes).toEqual(["node2", "node3"]);
  expect(routers[0]?.sessions.map(({ state }) => state)).toEqual([
    "Unknown",
    "Established",
    "Established",
  ]);
});

test("shows a node as down if only Kubernetes knows it", () => {
  const nodes = [node("node1", {}, { Ready: "Unknown" }), node("node10"), node("node2")];
  const report = reportOf({ ...healthy, nodes, pods: [pod("speaker", "node2")] });
  expect(report.nodes.map(({ name, isDown }) => [name, isDown])).toEqual([
    ["node1", true],
    ["node2", false],
    ["node10", false],
  ]);
});

test("shows nodes without power as down, and agrees with doctor once Kubernetes knows", () => {
  const names = ["node1", "node2", "node3"];
  const unplugged = new Map(names.map((name) => [name, healthy.at]));
  const early = reportOf({ ...healthy, unplugged });
  expect(early.nodes.map(({ isDown }) => isDown)).toEqual([true, true, true]);
  expect(early.problems).toMatchObject([{ severity: "error", reason: "NodeDown" }]);

  const nodes = names.map((name) => node(name, {}, { Ready: "Unknown" }));
  const late = { ...healthy, nodes, pods: names.map((name) => pod("speaker", name, "Unknown")) };
  expect(reportOf({ ...late, unplugged }).problems).toEqual(reportOf(late).problems);
  expect(JSON.stringify(reportOf(late))).not.toContain("keep working");
});

test("shows a router that has no session yet", () => {
  expect(reportOf({ ...healthy, bgpSessions: [] }).routers[0]).toEqual({
    name: "192.168.0.1",
    peers: ["tor-a"],
    asn: "64513",
    sessions: [],
  });
});

test("leads a path over established sessions to ready pods", () => {
  const details = serviceDetailsOf("default/ingress", viewOf(failed));
  if (details === undefined) expect.unreachable();
  const uplinks = uplinksOf(reportOf(failed), details).filter(({ isOnPath }) => isOnPath);
  expect(uplinks.map(({ to }) => to)).toEqual([
    "node node2",
    "node node3",
    "node node2",
    "node node3",
  ]);
  const entries = (isLocal: boolean): string[] =>
    podWiresOf({ ...details, isLocal }, ["node2", "node3"]).map(({ from, to }) => `${from}, ${to}`);
  expect(entries(false)).toEqual(["node node2, pods node2", "node node3, pods node2"]);
  expect(entries(true)).toEqual(["node node2, pods node2"]);
});

test.each([
  ["SHOP", ["default/shop"], ["node2"]],
  ["192.168.8.3", ["default/postgres"], ["node3"]],
  ["node2", ["default/ingress", "default/shop"], ["node2"]],
  ["node1 office", ["default/grafana", "default/web"], ["node1"]],
  ["nothing", [], []],
  ["not tested", ["default/ingress"], ["node1", "node2", "node3"]],
  ["not te", ["default/ingress"], ["node1", "node2", "node3"]],
  ["unreach", [], []],
  ["layer 2 node3", ["default/postgres"], ["node3"]],
  ["192.168.0.12", ["default/ingress", "default/shop"], ["node2"]],
  ["tor-a", ["default/ingress"], ["node1", "node2", "node3"]],
])("searches for %s", (query, services, nodes) => {
  const found = search(reportOf(healthy), query);
  expect(found.services.map(({ name }) => name)).toEqual(services);
  expect(found.nodes.map(({ name }) => name)).toEqual(nodes);
});

test.each([
  "192.168.8.1:80",
  "192.168.8.1/32",
  "http://192.168.8.1/",
  "https://192.168.8.1:8443/login?next=/",
  "web.default",
  "web.default.svc.cluster.local:80",
  "svc/web",
])("finds a Service by %s", (query) => {
  expect(search(reportOf(healthy), query).hits).toEqual([{ kind: "Service", name: "default/web" }]);
});

test("finds a Service by the IP of a pod, and by the MAC address of its leader", () => {
  const slice = { ...endpoints("web"), endpoints: [{ addresses: ["10.244.0.7"] }] };
  const status = l2Status("web", "node1");
  Object(status.status).mac = "02:00:00:00:00:0a";
  const report = reportOf(snapshotWith({ endpointSlices: [slice], l2Statuses: [status] }));
  const hitsOf = (query: string): string[] => search(report, query).hits.map(({ name }) => name);
  expect(["10.244.0.7", "02:00:00:00:00:0A", "244"].map(hitsOf)).toEqual([
    ["default/web"],
    ["default/web"],
    [],
  ]);
});

test("sorts Services by their number, as it does nodes", () => {
  const services = ["app-100", "app-10", "app-2"].map((name) => service(name));
  expect(reportOf(snapshotWith({ services })).services.map(({ name }) => name)).toEqual([
    "default/app-2",
    "default/app-10",
    "default/app-100",
  ]);
});

test("has no router for a session whose status isn't written yet", () => {
  expect(reportOf(snapshotWith({ bgpSessions: [resource("new", {})] })).routers).toEqual([]);
});
