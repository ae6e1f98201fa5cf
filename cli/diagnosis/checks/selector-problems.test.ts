import { expect, test } from "vitest";
import {
  endpoints,
  node,
  resource,
  service,
  snapshotWith,
  statusWithSettings,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "../../../lib/placement/exclusion-label.ts";
import { reportOf } from "../summary/cluster-report.ts";
import { type Finding, findingsOf } from "../summary/findings.ts";
import { viewOf } from "../view/cluster-view.ts";

const CONTROL_PLANE = { [CONTROL_PLANE_LABEL]: "", [EXCLUDE_LABEL]: "" };
const ON_CONTROL_PLANE = { nodeSelectors: [{ matchLabels: { [CONTROL_PLANE_LABEL]: "" } }] };
const ON_NODE3 = { nodeSelectors: [{ matchLabels: { rack: "b" } }] };
const ONLY_BGP = { l2Advertisements: [], l2Statuses: [] };
const LOCAL = { services: [service("web", "10.0.0.1", { externalTrafficPolicy: "Local" })] };

/** Two control plane nodes, and node3, which has these labels. */
function withNode3(labels: Record<string, string>): Partial<Snapshot> {
  const third = node("node3", { rack: "b", ...labels });
  return { nodes: [node("node1", CONTROL_PLANE), node("node2", CONTROL_PLANE), third] };
}

/** The findings for three control plane nodes with a BGPAdvertisement, after these changes. */
function findingsWith(changes: Partial<Snapshot>): Finding[] {
  const bgpAdvertisements = [resource("bgp", {})];
  const view = viewOf(snapshotWith({ ...withNode3(CONTROL_PLANE), bgpAdvertisements, ...changes }));
  return findingsOf(reportOf(view).problems, view);
}

test.each<[string, Partial<Snapshot>, string[]]>([
  ["there is no Service", { ...ONLY_BGP, services: [] }, ["warning OnlyExcludedNodes bgp"]],
  ["layer 2 mode serves the Service", {}, ["warning OnlyExcludedNodes bgp"]],
  ["only BGP serves the Service", ONLY_BGP, ["error OnlyExcludedNodes bgp web"]],
  [
    "another BGPAdvertisement is for another pool",
    {
      ...ONLY_BGP,
      bgpAdvertisements: [resource("a", { ipAddressPools: ["other"] }), resource("b", {})],
    },
    ["error OnlyExcludedNodes b web", "warning OnlyExcludedNodes a"],
  ],
  [
    "the advertisement leaves out the worker",
    { ...ONLY_BGP, ...withNode3({}), bgpAdvertisements: [resource("bgp", ON_CONTROL_PLANE)] },
    ["error OnlyExcludedNodes bgp web"],
  ],
  [
    "the Service would have no node even without the label",
    {
      ...ONLY_BGP,
      ...LOCAL,
      ...withNode3({}),
      endpointSlices: [endpoints("web", "node3")],
      bgpAdvertisements: [resource("bgp", ON_CONTROL_PLANE)],
    },
    ["error NoEligibleNode web", "warning OnlyExcludedNodes bgp"],
  ],
  [
    "the advertisement selects no node",
    { bgpAdvertisements: [resource("bgp", { nodeSelectors: [{ matchLabels: { rack: "c" } }] })] },
    ["warning NoNodeSelected bgp"],
  ],
  ["one node is a worker", withNode3({}), []],
  ["one node has the value false", withNode3({ ...CONTROL_PLANE, [EXCLUDE_LABEL]: "false" }), []],
  [
    "the speakers ignore the label",
    { speakerStatuses: [statusWithSettings("node1", { ignoreExcludeLb: true })] },
    [],
  ],
])("the findings about control plane nodes and BGP if %s", (_, changes, expected) => {
  const findings = findingsWith(changes).map((finding) => {
    const names = [finding, ...finding.related].map(({ subject }) => subject.name);
    return [finding.severity, finding.reason, ...names].join(" ");
  });
  expect(findings).toEqual(expected);
});

test("the warning names the label, and gives the advice of NoEligibleNode", () => {
  const [finding] = findingsWith(ONLY_BGP);
  expect(finding?.message).toContain(EXCLUDE_LABEL);
  expect(finding?.related).toMatchObject([
    { reason: "NoEligibleNode", nextStep: finding?.nextStep, command: finding?.command },
  ]);
});

test("a Service names the label of a node that only a BGPAdvertisement selects", () => {
  const l2Advertisements = [resource("layer2", ON_NODE3)];
  const [finding] = findingsWith({ ...LOCAL, l2Advertisements, l2Statuses: [] });
  expect(finding?.related[0]?.message).toContain("node1 and node2 have the label");
});
