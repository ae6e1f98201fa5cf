import { expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  pod,
  reportsDown,
  resource,
  service,
  session,
  snapshotWith,
  unreadyEndpoints,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf } from "../view/cluster-view.ts";
import { reportOf } from "./cluster-report.ts";
import { findingsOf } from "./findings.ts";

const TWO = {
  services: [service("a", "10.0.0.1"), service("b", "10.0.0.2")],
  endpointSlices: [endpoints("a", "node1", "node3"), endpoints("b", "node2")],
  l2Statuses: [l2Status("a", "node1"), l2Status("b", "node1")],
};
const NODES = ["node1", "node2", "node3"];
const partial = l2Status("a", "node1", "", "Partial", { attempts: 32, connected: 16, refused: 0 });

test.each<[string, Partial<Snapshot>, string[]]>([
  [
    "a router that is down",
    {
      l2Advertisements: [],
      l2Statuses: [],
      bgpAdvertisements: [resource("bgp", {})],
      bgpPeers: [resource("router", { myASN: 1, peerASN: 2, peerAddress: "10.0.0.254" })],
      bgpSessions: NODES.map((name) => session(name, "Active")),
    },
    ["error BgpSessionDown 10.0.0.254 a b"],
  ],
  [
    "a node that is down, with the controller and pods",
    {
      speakerStatuses: [reportsDown("node1", "node3"), reportsDown("node2", "node3")],
      endpointSlices: [endpoints("a", "node1", "node3"), unreadyEndpoints("b", "node3")],
      l2Statuses: [partial],
      pods: [pod("controller", "node3", "Unknown"), ...NODES.map((name) => pod("speaker", name))],
    },
    ["error NodeDown node3 metallb-system a b"],
  ],
  [
    "a node that is down, and pods elsewhere that aren't ready",
    {
      speakerStatuses: [reportsDown("node1", "node3"), reportsDown("node2", "node3")],
      endpointSlices: [endpoints("a", "node1"), unreadyEndpoints("b", "node2", "node3")],
      l2Statuses: [l2Status("a", "node1")],
    },
    ["error NoReadyEndpoint b", "warning NodeDown node3"],
  ],
  [
    "a pool without an advertisement",
    { l2Advertisements: [], l2Statuses: [] },
    ["error NoAdvertisement a b pool"],
  ],
  [
    "two addresses that other hosts use",
    { l2Statuses: ["a", "b"].map((name) => l2Status(name, "node1", "", "OtherHost")) },
    ["warning AddressConflict a", "warning AddressConflict b"],
  ],
])("has one finding for each cause with %s", (_, changes, expected) => {
  const view = viewOf(snapshotWith({ ...TWO, ...changes }));
  const findings = findingsOf(reportOf(view).problems, view).map((finding) => {
    const names = [finding, ...finding.related].map(({ subject }) => subject.name);
    return [finding.severity, finding.reason, ...names].join(" ");
  });
  expect(findings).toEqual(expected);
});

test("doesn't trust a test result that has outlasted the Service's last pod", () => {
  const speakerStatuses = [reportsDown("node1", "node3"), reportsDown("node2", "node3")];
  const endpointSlices = [endpoints("a", "node1"), unreadyEndpoints("b", "node3")];
  const view = viewOf(snapshotWith({ ...TWO, speakerStatuses, endpointSlices }));
  const { services, problems } = reportOf(view);
  expect(services.map(({ state }) => state)).toEqual(["reachable", "unreachable"]);
  expect(findingsOf(problems, view)).toMatchObject([{ severity: "error", reason: "NodeDown" }]);
});

test("doesn't blame the pod network for a test that may have used a pod that has failed", () => {
  const ready = endpoints("a", "node1", "node2");
  const summaryWith = (...endpointSlices: Snapshot["endpointSlices"]): string | undefined =>
    reportOf(viewOf(snapshotWith({ ...TWO, l2Statuses: [partial], endpointSlices }))).services[0]
      ?.summary;
  expect(summaryWith(ready)).toContain("only the pods on the leader");
  expect(summaryWith(ready, unreadyEndpoints("a", "node3"))).toMatch(
    /worked\. .*no longer ready\.$/,
  );
});

test("has one finding for an error that several speakers report, and points to the pools", () => {
  const outside =
    "configuration error: no pool holds the addresses of default/web, which are still announced";
  const configurationStates = NODES.map((name) => {
    const errorSummary = name === "node3" ? "configuration error: x" : outside;
    return resource(`speaker-${name}`, {}, { result: "Invalid", errorSummary });
  });
  const view = viewOf(snapshotWith({ configurationStates }));
  expect(findingsOf(reportOf(view).problems, view)).toMatchObject([
    {
      nextStep: expect.stringContaining("add their addresses to a pool again"),
      related: [{ subject: { name: "speaker-node2" } }],
    },
    { related: [] },
  ]);
});
