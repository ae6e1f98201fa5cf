/** The condition metallb.io/Announced while nodes fail and VIPs move. */
import { expect, onTestFinished, test } from "vitest";
import {
  endpoints,
  l2Status,
  NOW,
  node,
  resource,
  speakerStatus,
  unreadyEndpoints,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import {
  configurationStates,
  endpointSlices,
  nodes,
  serviceL2Statuses,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { CONTROLLER_STATE } from "../../lib/status/contested-services.ts";
import { ReporterFixture } from "./reporter-fake.ts";

const REPORTERS = ["node2", "node3"];

/** A Service that is reachable, with its pods on these nodes. Its condition has had one write. */
async function reachable(leader: string, ...homes: string[]): Promise<ReporterFixture> {
  const fixture = new ReporterFixture();
  onTestFinished(() => fixture.stop());
  fixture.client.put(serviceL2Statuses, l2Status("web", leader));
  fixture.client.put(endpointSlices, endpoints("web", ...homes));
  await fixture.start();
  await fixture.pass(5_000);
  return fixture;
}

function loseNode1({ client }: ReporterFixture): void {
  const downNodes = [{ node: "node1", since: NOW }];
  for (const name of REPORTERS) client.put(speakerStatuses, speakerStatus(name, { downNodes }));
}

test("is False if all pods are on a node that is down, with one write", async () => {
  const fixture = await reachable("node2", "node1");
  loseNode1(fixture);
  await fixture.pass(12_000);
  expect(fixture.condition).toMatch(/^False NoReadyEndpoint: .* nodes that are down: node1\./);
  fixture.client.put(endpointSlices, unreadyEndpoints("web", "node1"));
  fixture.client.put(nodes, node("node1", {}, { Ready: "Unknown" }));
  await fixture.pass(60_000);
  expect([fixture.patches, fixture.events.length]).toEqual([2, 1]);
});

test("isn't Reachable for a while if no speaker has heard the node of all pods", async () => {
  const fixture = await reachable("node2", "node1");
  const since = new Date(fixture.clock.wallMs()).toISOString();
  const downNodes = [{ node: "node1", since, neverHeard: true }];
  for (const name of REPORTERS) {
    fixture.client.put(speakerStatuses, speakerStatus(name, { downNodes }));
  }
  await fixture.pass(12_000);
  expect(fixture.condition).toMatch(/^True Announced: .* no answer from the nodes of its pods/);
  await fixture.pass(90_000);
  expect(fixture.condition).toMatch(/^True Reachable/);
});

test("isn't written if the node is back within seconds", async () => {
  const fixture = await reachable("node2", "node1");
  loseNode1(fixture);
  await fixture.pass(8_000);
  for (const name of REPORTERS) fixture.client.put(speakerStatuses, speakerStatus(name, {}));
  await fixture.pass(60_000);
  expect(fixture.patches).toBe(1);
});

test("isn't written for the loss of some pods", async () => {
  const fixture = await reachable("node2", "node1", "node2");
  loseNode1(fixture);
  await fixture.pass(60_000);
  expect(fixture.patches).toBe(1);
});

test("is True again once the controller has refuted the reports", async () => {
  const fixture = await reachable("node2", "node1");
  loseNode1(fixture);
  await fixture.pass(15_000);
  const refutedReports = REPORTERS.map((reporter) => ({ reporter, node: "node1", since: NOW }));
  fixture.client.put(configurationStates, resource(CONTROLLER_STATE, {}, { refutedReports }));
  await fixture.pass(3_000);
  expect(fixture.condition).toMatch(/^True Reachable/);
});

test("gets no warning while the speakers are still reporting a failover", async () => {
  const fixture = await reachable("node1", "node2");
  loseNode1(fixture);
  for (const name of ["a", "b", "c", "d"]) {
    fixture.client.put(serviceL2Statuses, l2Status(name, "node2"));
    await fixture.pass(5_000);
  }
  expect(fixture.patches).toBe(1);
  await fixture.pass(5_000);
  expect(fixture.condition).toMatch(/^Unknown NotAnnouncedYet/);
});

test("is written 10 seconds after connections began to fail, whatever the details", async () => {
  const fixture = await reachable("node1", "node2");
  const tests = [
    ["Partial", 8],
    ["Silence", 0],
    ["Partial", 24],
  ] as const;
  for (const [result, connected] of tests) {
    const counts = { attempts: 32, connected, refused: 0 };
    fixture.client.put(serviceL2Statuses, l2Status("web", "node2", "LeaderDead", result, counts));
    await fixture.pass(3_000);
  }
  expect(fixture.patches).toBe(1);
  await fixture.pass(1_500);
  expect(fixture.condition).toMatch(/^False SomeConnectionsFail: Only 24 of 32/);
});

test("a move makes the reporter look only at the Services that have moved", async () => {
  const fixture = await reachable("node1", "node2");
  fixture.client.put(speakerStatuses, speakerStatus("node2", {}));
  await fixture.pass(5_000);
  const move = async (service: string): Promise<number> => {
    const before = fixture.handled;
    const moves = [{ at: NOW, reason: "HandedOver", isCurrent: true, services: [service] }];
    fixture.client.put(speakerStatuses, speakerStatus("node2", { moves }));
    await fixture.pass(15_000);
    return fixture.handled - before;
  };
  expect(await move("default/other")).toBe(0);
  expect(await move("default/web")).toBeGreaterThan(0);
  expect(fixture.condition).toMatch(/^True Announced: node2 announces/);
});
