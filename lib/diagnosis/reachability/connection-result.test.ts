import { describe, expect, test } from "vitest";
import { type EndpointSlice, services as serviceType } from "../../kube/objects.ts";
import { stripFor } from "../../kube/strip.ts";
import { endpoints, l2Status, service, snapshotWith } from "../cluster/snapshot-fake.ts";
import { judge } from "./reachability-fake.ts";

describe("a Service with session affinity", () => {
  const ports = [{ port: 80 }, { port: 443 }, { port: 443, protocol: "UDP" as const }];
  const limit = " With session affinity, the test reaches only one pod for each port.";

  test.each([
    ["Connected", { ports: [80, 443] }, limit],
    ["Connected", { closedPorts: [443] }, limit],
    ["Connected", { skippedPorts: 1 }, limit],
    ["NoHost", {}, ""],
    ["OtherNetwork", {}, ""],
  ])("with %s and %j differs only by %j, also if it's stripped", (result, rest, added) => {
    const object = l2Status("web", "node1", "FirstInRank", result);
    Object.assign(Object(object.status).test, rest);
    const [plain, sticky] = (["None", "ClientIP"] as const).map((sessionAffinity) => {
      const web = stripFor(serviceType)(service("web", "10.0.0.1", { ports, sessionAffinity }));
      return judge(snapshotWith({ services: [web], l2Statuses: [object] })).services[0];
    });
    expect(sticky).toEqual({ ...plain, summary: `${plain?.summary}${added}` });
  });

  test.each([
    ["Refused", "unreachable"],
    ["NotForwarded", "unreachable"],
    ["Partial", "degraded"],
  ])("with %s is uncertain, and %s only if clients have one pod", (result, certain) => {
    const stateWith = (spec: object): unknown => {
      const services = [service("web", "10.0.0.1", { sessionAffinity: "ClientIP", ...spec })];
      const l2Statuses = [l2Status("web", "node1", "FirstInRank", result)];
      return judge(snapshotWith({ services, l2Statuses })).services[0]?.state;
    };
    expect(stateWith({})).toBe("uncertain");
    expect(stateWith({ externalTrafficPolicy: "Local" })).toBe(certain);
  });
});

describe("a test with one SYN", () => {
  const note = "The test reached only one of the Service's endpoints";
  const one = { attempts: 1, connected: 0, refused: 1 };

  function reportOf(result: string, slices: EndpointSlice[], spec = {}, connections = one): object {
    const l2Statuses = [l2Status("web", "node1", "FirstInRank", result, connections)];
    const services = [service("web", "10.0.0.1", spec)];
    const { services: reports } = judge(
      snapshotWith({ services, l2Statuses, endpointSlices: slices }),
    );
    return { state: reports[0]?.state, hasNote: reports[0]?.summary.includes(note) };
  }

  const two = endpoints("web", "node1", "node2");
  const outside = { ...two, endpoints: [{ addresses: [] }, { addresses: [] }] };

  test.each([
    ["Connected", "reachable"],
    ["Refused", "degraded"],
    ["NotForwarded", "degraded"],
    ["Silence", "uncertain"],
  ])("with %s doesn't speak for several machines", (result, state) => {
    expect(reportOf(result, [two])).toEqual({ state, hasNote: true });
    expect(reportOf(result, [outside])).toEqual({ state, hasNote: true });
  });

  test("is enough for the only endpoint that clients reach", () => {
    const down = { state: "unreachable", hasNote: false };
    const single = endpoints("web", "node1");
    const metadata = { ...single.metadata, name: "ipv6" };
    expect(reportOf("Refused", [single, { ...single, metadata, addressType: "IPv6" }])).toEqual(
      down,
    );
    expect(reportOf("Refused", [two], { externalTrafficPolicy: "Local" })).toEqual(down);
    expect(reportOf("Refused", [two], {}, { ...one, attempts: 2, refused: 2 })).toEqual(down);
  });
});

test("a failed test of a former address is ignored", () => {
  const object = l2Status("web", "node1", "FirstInRank", "Silence");
  Object(object.status).test.address = "10.0.0.9";
  const [web] = judge(snapshotWith({ l2Statuses: [object] })).services;
  expect(web?.state).toBe("untested");
  expect(web?.summary).not.toContain("10.0.0.9");
});
