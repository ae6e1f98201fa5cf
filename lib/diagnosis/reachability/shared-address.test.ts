import { expect, test } from "vitest";
import type { Service } from "../../kube/objects.ts";
import {
  bgpStatus,
  endpoints,
  l2Status,
  reportsDown,
  resource,
  service,
  session,
  snapshotWith,
} from "../cluster/snapshot-fake.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { judge } from "./reachability-fake.ts";

const annotations = { "metallb.io/allow-shared-ip": "key" };

function local(name: string): Service {
  return service(name, "10.0.0.1", { annotations, externalTrafficPolicy: "Local" });
}

/**
 * Diagnoses the Services "mail" and "web", which share an IP, and returns the result for each.
 * "mail" counts as older, and has its pod on node1.
 */
function reasonsWith(podsOfWeb: string[], changes: Partial<Snapshot>): string[] {
  const { services } = judge(
    snapshotWith({
      services: [local("mail"), local("web")],
      endpointSlices: [endpoints("mail", "node1"), endpoints("web", ...podsOfWeb)],
      ...changes,
    }),
  );
  return services.map(({ problem }) => problem?.reason ?? "served");
}

function ledBy(node: string): Partial<Snapshot> {
  return { l2Statuses: [l2Status("mail", node), l2Status("web", node)] };
}

function overBgp(podsOfWeb: string[]): Partial<Snapshot> {
  return {
    l2Statuses: [],
    l2Advertisements: [],
    bgpAdvertisements: [resource("bgp", {})],
    bgpStatuses: [
      bgpStatus("mail", "node1", "router"),
      ...podsOfWeb.map((node) => bgpStatus("web", node, "router")),
    ],
  };
}

test.each([
  [["node1", "node2"], "served"],
  [["node2"], "NoPodOnLeader"],
])("a Local Service with pods on %j beside an older one on node1 is: %s", (pods, reason) => {
  expect(reasonsWith(pods, ledBy("node1"))).toEqual(["served", reason]);
  expect(reasonsWith(pods, overBgp(pods))).toEqual(["served", reason]);
});

test("a Service whose only node is down isn't told to put its pods together", () => {
  const speakerStatuses = [reportsDown("node2", "node1"), reportsDown("node3", "node1")];
  const reasons = reasonsWith(["node2"], { ...ledBy("node2"), speakerStatuses });
  expect(reasons).toEqual(["NoReadyEndpoint", "served"]);
});

test("with BGP, a dual-stack Service also fails if it shares only its second IP", () => {
  const ingress = [{ ip: "fd00::1" }, { ip: "10.0.0.1" }];
  const addressFamilies = [
    { family: "IPv4", nextHop: "10.0.0.11" },
    { family: "IPv6", nextHop: "fd00::11" },
  ];
  const reasons = reasonsWith(["node2"], {
    ...overBgp(["node2"]),
    pools: [resource("pool", { addresses: ["10.0.0.0/24", "fd00::/120"] })],
    services: [local("mail"), { ...local("web"), status: { loadBalancer: { ingress } } }],
    bgpSessions: ["node1", "node2"].map((node) =>
      session(node, "Established", "", { addressFamilies }),
    ),
  });
  expect(reasons).toEqual(["served", "NoPodOnLeader"]);
});
