import assert from "node:assert/strict";
import { afterAll, onTestFailed, test } from "vitest";
import { eventually } from "../lab/eventually.ts";
import { COMPONENT_LABEL, HERALD_NAMESPACE } from "../lab/kubelet/pods.ts";
import { CLIENT } from "../lab/lab.ts";
import { AddressHistory } from "../lab/observers/address-history.ts";
import { CONNECTIONS, Connections } from "../lab/observers/connections.ts";
import { answererOtherThan, expectAnswersMatchStatus } from "../lab/observers/leaders.ts";
import { expectLeader } from "../lab/observers/observe.ts";
import { PageCommands } from "../lab/page-commands.ts";
import { installMetalLb, METALLB_NAMESPACE } from "../peers/metallb/installation.ts";
import {
  BUDGET,
  Clients,
  type Leaders,
  NAMES,
  type ServiceUse,
  expectMembers,
  expectNothingLost,
  leadershipOf,
  nodesOf,
  setScene,
} from "./clients.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import type { KindLab } from "./kind-lab.ts";

describeOnKind("clients that use Services", { name: "interruptions", herald: false }, (lab) => {
  const guide = new PageCommands(lab, "docs/guides/migrate-from-metallb.md");
  let history: AddressHistory | undefined;
  let before: Leaders;
  let upgrades = 0;

  afterAll(() => {
    history?.stop();
    guide.close();
  });

  test("notice nothing when Herald replaces MetalLB, as the guide says", async () => {
    // A second try begins with MetalLB too.
    await lab.clear();
    await installMetalLb(lab);
    // The API server asks MetalLB about pools, and MetalLB can be ready before its webhook.
    before = await eventually(() => setScene(lab), {
      ...BUDGET,
      what: "Services that MetalLB announces",
    });
    history?.stop();
    history = new AddressHistory(lab);
    await eventually(() => assert.ok(NAMES.every((name) => history?.latest(name) !== undefined)), {
      ...BUDGET,
      what: "the watch shows every Service",
    });
    const clients = await Clients.start(lab, before);
    const connections = await Promise.all(
      [...before.values()].map(({ address }) => Connections.open({ lab, address, tcpPort: 80 })),
    );
    await guide.run("Switch to Herald");
    await expectMembers(lab);
    const after = await expectAnswersMatchStatus(lab, NAMES);
    const closed = await Promise.all(connections.map((each) => each.stop()));
    const opened = connections.length * CONNECTIONS;
    console.log(`the migration from MetalLB: ${closed.flat().length} of ${opened} dropped`);
    expectUndisturbed(await clients.stop("the migration from MetalLB"));
    assert.deepEqual(closed.flat(), [], "closed connections");
    assert.deepEqual(nodesOf(after), nodesOf(before));
    await clients.heartbeats.stop();
  });

  test("notice nothing of `helm upgrade` to another image, which replaces every pod", async () => {
    before = await expectAnswersMatchStatus(lab, NAMES);
    const pods = await podsOf(lab);
    // A second try needs another image than the first.
    const tag = `next-${++upgrades}`;
    await tagImage(lab, tag);
    const clients = await Clients.start(lab, before);
    await lab.startHerald({ values: { image: { tag } } });
    await eventually(
      async () => {
        const now = await podsOf(lab);
        assert.deepEqual(
          now.filter((pod) => pods.includes(pod)),
          [],
          "pods that were there before",
        );
        assert.equal(now.length, pods.length);
      },
      { ...BUDGET, what: "the former pods to be gone" },
    );
    await expectMembers(lab);
    const after = await expectAnswersMatchStatus(lab, NAMES);
    await clients.heartbeats.stop();
    expectUndisturbed(await clients.stop("helm upgrade"));
    assert.deepEqual(nodesOf(after), nodesOf(before));
  });

  test("reach another node when theirs loses power, and stay after it returns", async () => {
    await expectMembers(lab);
    const leaders = await expectAnswersMatchStatus(lab, NAMES);
    const { name, address, node } = leadershipOf(leaders, NAMES[0]);
    const clients = await Clients.start(lab, leaders);
    await lab.powerOff(node);
    onTestFailed(() => lab.restore(node));
    const next = await answererOtherThan(lab, name, address, [node]);
    await clients.untilSteady();
    const returns = Date.now();
    await lab.restore(node);
    await lab.waitForNode(node, "True", BUDGET.timeoutMs);
    await lab.waitForHerald();
    await expectMembers(lab);
    await clients.heartbeats.hold(() => expectLeader(lab, name, address, next), [node]);
    for (const use of await clients.stop(`${node} lost its power and is back`)) {
      assert.equal(
        use.attempts.failedSince("udp", returns),
        0,
        `UDP requests of ${use.name} since ${node} is back`,
      );
    }
    await clients.heartbeats.stop();
  });

  test("get their addresses from MetalLB again after the way back in the guide", async () => {
    // The first try can have removed Herald.
    if (!(await lab.releases()).includes("herald")) await guide.run("Switch to Herald");
    const pools = (): Promise<string> =>
      lab.kubectl([
        "get",
        "ipaddresspools",
        "-n",
        METALLB_NAMESPACE,
        "-o",
        "jsonpath={.items[*].metadata.uid}",
      ]);
    const former = await pools();
    await lab.changeRelease(() => guide.run("Return to MetalLB"));
    // MetalLB can lose a ServiceL2Status here, so only the answers count.
    for (const { address } of before.values()) {
      await eventually(
        async () => assert.equal(new Set(await lab.arping(CLIENT, address, { count: 3 })).size, 1),
        { ...BUDGET, what: `one node answers for ${address}` },
      );
    }
    assert.deepEqual([await pools(), history?.moves()], [former, []]);
  });

  /** No request was lost, no other node answered, and no Service lost its address. */
  function expectUndisturbed(seen: readonly ServiceUse[]): void {
    expectNothingLost(seen);
    for (const { name, turns } of seen) {
      assert.deepEqual(turns, [before.get(name)?.node], `nodes that answered for ${name}`);
    }
    assert.deepEqual(history?.moves(), []);
  }
});

/** Gives the current image another tag on every node. */
async function tagImage(lab: KindLab, tag: string): Promise<void> {
  const image = await lab.kubectl([
    "get",
    "daemonsets",
    "-n",
    HERALD_NAMESPACE,
    "-l",
    `${COMPONENT_LABEL}=speaker`,
    "-o",
    "jsonpath={.items[0].spec.template.spec.containers[0].image}",
  ]);
  const from = `docker.io/library/${image}`;
  const to = `docker.io/library/${image.replace(/:.*/, `:${tag}`)}`;
  for (const node of lab.nodes) {
    await lab.onNode(node, ["ctr", "--namespace", "k8s.io", "images", "tag", "--force", from, to]);
  }
}

/** Names of the pods of controllers and speakers. */
async function podsOf(lab: KindLab): Promise<string[]> {
  return (await lab.kubectl(["get", "pods", "-n", HERALD_NAMESPACE, "-o", "name"]))
    .split("\n")
    .filter((line) => line !== "");
}
