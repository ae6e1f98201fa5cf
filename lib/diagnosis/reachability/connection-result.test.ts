import { describe, expect, test } from "vitest";
import { services as serviceType } from "../../kube/objects.ts";
import { stripFor } from "../../kube/strip.ts";
import { l2Status, service, snapshotWith } from "../cluster/snapshot-fake.ts";
import { explainCluster } from "../summary/report-fake.ts";

describe("a Service with session affinity", () => {
  const ports = [{ port: 80 }, { port: 443 }, { port: 443, protocol: "UDP" as const }];
  const limit = " With session affinity, the test reaches only one pod for each port.";

  test.each([
    ["Connected", { ports: [80, 443] }, limit],
    ["Connected", { closedPorts: [443] }, limit],
    ["Connected", { skippedPorts: 1 }, limit],
    ["Refused", {}, ""],
    ["NotForwarded", {}, ""],
    ["Silence", {}, ""],
    ["OtherNetwork", {}, ""],
  ])("with %s and %j differs only by %j, also if it's stripped", (result, rest, added) => {
    const object = l2Status("web", "node1", "FirstInRank", result);
    Object.assign(Object(object.status).test, rest);
    const [plain, sticky] = (["None", "ClientIP"] as const).map((sessionAffinity) => {
      const web = stripFor(serviceType)(service("web", "10.0.0.1", { ports, sessionAffinity }));
      return explainCluster(snapshotWith({ services: [web], l2Statuses: [object] })).services[0];
    });
    expect(sticky).toEqual({ ...plain, summary: `${plain?.summary}${added}` });
  });
});
