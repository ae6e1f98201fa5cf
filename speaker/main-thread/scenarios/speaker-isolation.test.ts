/**
 * What a last node reports while it hears nothing at all. A real election of the nodes "a" and "b"
 * decides, and the reports of "b" go to the main thread of a speaker.
 */
import { expect, onTestFinished, test } from "vitest";
import { nodes, serviceL2Statuses, speakerStatuses } from "../../../lib/kube/objects.ts";
import { type SpeakerStatus, speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { FakeCluster } from "../../election/cluster-fake.ts";
import { addService, Cluster, namespace } from "./cluster-fake.ts";

const address = "172.20.255.200";
const NO_HISTORY = { metrics: [], events: 0, moves: [], reasons: [] };

class LastNode {
  readonly cluster = new Cluster();
  readonly election = FakeCluster.settled("ab");
  #node = "";

  /** The leader and the gateway have been silent for five seconds. */
  static async isolated(): Promise<LastNode> {
    const last = new LastNode();
    const { cluster, election } = last;
    addService(cluster.api, "web", address);
    await cluster.start("node1", "node2", "node3");
    const stop = async (node: string): Promise<void> => {
      await Promise.all([cluster.speakers.get(node)?.stop(), cluster.clock.advance(2_000)]);
    };
    const [node = ""] = ["node1", "node2"].filter((each) => each !== cluster.theLeader(address));
    for (const other of cluster.speakers.keys()) if (other !== node) await stop(other);
    onTestFinished(() => stop(node));
    last.#node = node;
    cluster.api.put(nodes, { metadata: { name: "a" } });
    election.isolate("b").hasGateway = false;
    await last.pass(5);
    return last;
  }

  get status(): SpeakerStatus {
    const object = this.cluster.api.peek(speakerStatuses, { namespace, name: this.#node });
    return speakerStatusOf(object ?? expect.unreachable());
  }

  /** All that says that a node has died, or that a VIP has failed over. */
  async history(): Promise<object> {
    const { api, metrics } = this.cluster;
    const text = (await metrics.get(this.#node)?.registry.metrics()) ?? "";
    const lines = text.split("\n").filter((line) => /^herald_(node_|.*LeaderDead)/.test(line));
    const events = this.cluster.eventsOf("nodeAssigned");
    return {
      metrics: lines.filter((line) => !line.endsWith(" 0")).map((line) => /\w+/.exec(line)?.[0]),
      events: events.filter(({ message }) => message.includes(this.#node)).length,
      moves: this.status.moves ?? [],
      reasons: api
        .peekAll(serviceL2Statuses)
        .map(({ status }) => status as { node: string; reason?: string })
        .flatMap(({ node, reason }) => (node === this.#node ? (reason ?? []) : [])),
    };
  }

  async pass(seconds: number): Promise<void> {
    const { cluster, election } = this;
    for (let second = 0; second < seconds; second++) {
      const reports = election
        .forgetOutputs()
        .runUntil(election.now + 1_000)
        .outputs("leads", "lost", "takeoverConfirmed", "member", "nodeDown", "nodeMayBeDown");
      for (const report of reports.filter(({ on }) => on === "b")) {
        const message = { ...report, address, sinceUnixMs: cluster.clock.wallMs() };
        cluster.threads.get(this.#node)?.tell(message);
      }
      await cluster.clock.advance(1_000);
    }
  }
}

test("it logs what it does at once, and leaves the status of the other leader alone", async () => {
  const last = await LastNode.isolated();
  expect(last.cluster.logged.slice(-4).map(({ event }) => event)).toEqual([
    "nodeMayBeDown",
    "memberDead",
    "addressOwned",
    "serviceAnnounced",
  ]);
  await last.pass(10);
  expect(last.cluster.statusNodes()).toHaveLength(2);
});

test("after two minutes, only its status shows the other as down, until it returns", async () => {
  const last = await LastNode.isolated();
  await last.pass(115);
  expect(last.status.downNodes).toBeUndefined();
  await last.pass(5);
  expect(last.status.downNodes).toMatchObject([{ node: "a", isUnconfirmed: true }]);
  expect(await last.history()).toEqual(NO_HISTORY);

  last.election.blocked.clear();
  await last.pass(10);
  expect(last.status.downNodes).toEqual([]);
  expect(await last.history()).toEqual(NO_HISTORY);
});

test("a shorter isolation leaves nothing in its status", async () => {
  const last = await LastNode.isolated();
  last.election.blocked.clear();
  await last.pass(130);
  expect(last.status.downNodes).toBeUndefined();
});

test.each([10, 130])("it reports the death if only the gateway returns after %i s", async (s) => {
  const last = await LastNode.isolated();
  const silentSince = last.cluster.clock.wallMs() - 5_000;
  await last.pass(s);
  last.election.hasGateway = true;
  await last.pass(6);
  expect(await last.history()).toEqual({
    metrics: [
      "herald_node_deaths_total",
      "herald_addresses_taken_total",
      "herald_node_failure_age_seconds",
    ],
    events: 1,
    moves: [expect.objectContaining({ from: "a", reason: "LeaderDead" })],
    reasons: ["LeaderDead"],
  });
  expect(last.cluster.statusNodes()).toHaveLength(1);

  await last.pass(130);
  const { downNodes = [] } = last.status;
  expect(downNodes).toEqual([{ node: "a", since: expect.any(String) }]);
  expect(Math.abs(Date.parse(downNodes[0]?.since ?? "") - silentSince)).toBeLessThan(1_000);
});
