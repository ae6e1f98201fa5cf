/** A router sends the traffic of a pool over next hops, and the nodes answer for these. */
import assert from "node:assert/strict";
import { test } from "vitest";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import type { NextHop } from "../../../lib/diagnosis/reachability/next-hops.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { deployment, service } from "../walkthrough/manifests.ts";
import {
  addOutside,
  addressOf,
  brokenOf,
  connectFromOutside,
  HASH_POLICY,
  outsideOf,
  restoreNode,
} from "./outside.ts";
import { BUDGET, expectMembers } from "./scene.ts";

const CONNECTIONS = 1000;
const HOPS = 16;
const UNUSED = "10.97.99.77";

interface PluginOutput {
  readonly nextHops: readonly NextHop[];
  readonly commands: readonly string[];
}

describeOnLab(
  "a router with next hops",
  { name: "nexthops", nodes: 4, herald: { controllers: 1 } },
  (lab) => {
    test("keeps other connections when a node fails and returns, with no routing loop", async ({
      onTestFailed,
    }) => {
      await lab().apply(deployment({ name: "web", nodeName: BACKEND_HOST }));
      await lab().waitForNode(BACKEND_HOST, "True");
      await expectMembers(lab());
      await lab().apply(
        pool("routed", ["10.97.99.0/24"]) +
          advertisement("routed", {
            ipAddressPools: ["routed"],
            nextHops: ["172.20.9.1-172.20.9.16"],
          }),
      );
      await lab().apply(
        service({
          name: "web",
          backend: "web",
          annotations: { "metallb.io/loadBalancerIPs": "10.97.99.1" },
        }),
      );
      const { nextHops, commands } = await eventually(
        async () => {
          const told = await tell(lab());
          assert.ok(
            told.nextHops.length === HOPS && told.nextHops.every(({ node }) => node !== undefined),
            JSON.stringify(told.nextHops),
          );
          return told;
        },
        { ...BUDGET, what: "a node answers for every next hop" },
      );
      const shares = Object.values(Object.groupBy(nextHops, ({ node = "" }) => node))
        .map((all = []) => all.length)
        .sort();
      console.log(`next hops by node: ${shares.join(", ")}`);
      assert.ok(shares.length > 2, "several nodes have some");

      await addOutside(lab());
      const rules = commands.filter((command) => /^(LAN|nft)/.test(command));
      const routes = commands.filter((command) => !/^(LAN|nft)/.test(command));
      await onRouter(lab(), routes);
      const circling = await packetsToUnused(lab());

      await onRouter(lab(), [HASH_POLICY]);
      const connections = await connectFromOutside(lab(), "10.97.99.1", CONNECTIONS);
      const victim = nextHops[0]?.node ?? "";
      const own = await addressOf(lab(), victim);
      const before = connections.lines.at(-1)?.open[own] ?? 0;
      await lab().powerOff(victim);
      onTestFailed(() => restoreNode(lab(), victim));
      const died = await brokenOf(connections);
      await restoreNode(lab(), victim);
      const returned = await brokenOf(connections);
      await connections.stop();
      console.log(
        `${victim} lost its power with ${before} of ${CONNECTIONS} connections. ` +
          `Broken: ${JSON.stringify(died)}; after its return: ${JSON.stringify(returned)}`,
      );
      assert.deepEqual(returned, { [own]: before });
      const hopsOf = async (node: string): Promise<number> =>
        (await tell(lab())).nextHops.filter((hop) => hop.node === node).length;
      assert.equal(await hopsOf(victim), 0, "a node that returns takes nothing back");
      await eventually(
        async () => {
          const { stdout } = await lab().herald(["doctor"]);
          assert.match(stdout, /bounce between your router and the nodes/);
          // Another node can be idle too.
          assert.match(stdout, new RegExp(`${victim}\\b.* no next hop`));
        },
        { ...WITHIN, what: "doctor misses the rule on the router, and traffic for the node" },
      );
      await onRouter(lab(), rules);
      const stopped = await packetsToUnused(lab());
      console.log(
        `the router receives one packet without a Service ${circling} times, ` +
          `and with the rule ${stopped} times`,
      );
      assert.ok(circling > 10 && stopped === 2, `${circling} and ${stopped}`);
      await lab().herald(["rebalance", "--yes"]);
      assert.equal(await hopsOf(victim), HOPS / lab().nodes.length, "until the user wants it");
      await eventually(
        async () => assert.match((await lab().herald(["status"])).stdout, /^No problems found\./),
        { ...WITHIN, what: "the status is good" },
      );
    });
  },
);

async function tell(lab: Lab): Promise<PluginOutput> {
  return JSON.parse((await lab.herald(["next-hops", "--output", "json"])).stdout) as PluginOutput;
}

async function onRouter(lab: Lab, commands: readonly string[]): Promise<void> {
  const { code, stderr } = await lab.exec(CLIENT, ["sh", "-e", "-c", commands.join("\n")]);
  assert.equal(code, 0, stderr);
}

/** How often the router sees one packet from the outside host to an IP without a Service. */
async function packetsToUnused(lab: Lab): Promise<number> {
  await onRouter(lab, [
    "nft add table ip seen",
    `nft 'add chain ip seen packets { type filter hook prerouting priority -300; }'`,
    `nft add rule ip seen packets ip daddr ${UNUSED} counter`,
  ]);
  await lab.exec(CLIENT, [
    "nsenter",
    `--net=/run/netns/${outsideOf(lab)}`,
    "bash",
    "-c",
    `echo > /dev/udp/${UNUSED}/9; sleep 1`,
  ]);
  const { stdout } = await lab.exec(CLIENT, ["nft", "list", "table", "ip", "seen"]);
  await onRouter(lab, ["nft delete table ip seen"]);
  return Number(/packets (\d+)/.exec(stdout)?.[1]);
}
