/**
 * Without membership, Herald assumes that every node runs a speaker, and the first one in rank
 * announces an address. So an address moves back to a returning node, and isn't announced while its
 * node has failed. All other tests use membership.
 */
import assert from "node:assert/strict";
import { afterEach, onTestFailed, test } from "vitest";
import { signalProgram } from "../cluster/herald-processes.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { eventually } from "../eventually.ts";
import { CLIENT, type Lab } from "../lab.ts";
import { leaderOtherThan } from "../observers/leaders.ts";
import {
  WITHIN,
  answeringLeader,
  expectAddress,
  expectLeader,
  l2StatusesOf,
  setNetworkUnavailable,
  settledLeader,
  untilAnswerFrom,
  untilCaptured,
} from "../observers/observe.ts";
import { advertisement, pool } from "../resources.ts";
import { app } from "../walkthrough/manifests.ts";

const POOL = pool("main", ["172.20.250.10-172.20.250.60"]);
const CONFIGURATION = `${POOL}${advertisement("all")}---\n`;
const EXCLUDE_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

describeOnLab(
  "without the membership protocol",
  { name: "alone", nodes: 3, herald: { controllers: 1, membership: false } },
  (lab) => {
    afterEach(async () => {
      await clear(lab());
      await lab().kubectl(["label", "nodes", ...lab().nodes, `${EXCLUDE_LABEL}-`]);
    });

    test("an excluded or NetworkUnavailable node releases its VIP, and takes it back", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web" }));
      const address = await expectAddress(lab(), "web");
      const first = await settledLeader(lab(), "web");
      await lab().kubectl(["label", "node", first, `${EXCLUDE_LABEL}=false`]);
      const second = await leaderOtherThan(lab(), "web", [first]);
      await setNetworkUnavailable(lab(), second, "True");
      onTestFailed(() => setNetworkUnavailable(lab(), second, "False"));
      await expectLeader(
        lab(),
        "web",
        address,
        await leaderOtherThan(lab(), "web", [first, second]),
      );
      await lab().kubectl(["label", "node", first, `${EXCLUDE_LABEL}-`]);
      await expectLeader(lab(), "web", address, first);
      await setNetworkUnavailable(lab(), second, "False");
      await expectLeader(lab(), "web", address, first);
    });

    test("a killed speaker's VIP is silent until it restarts, and keeps its status", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web" }));
      const address = await expectAddress(lab(), "web");
      const leader = await answeringLeader(lab(), "web", address);
      const before = await objectsByService(lab());
      const capture = await lab().capture(CLIENT, `arp and host ${address}`);
      signalProgram(lab(), "speaker", leader, "SIGKILL");
      const killedAt = Date.now();
      const mac = await lab().nodeMac(leader);
      const gratuitous = (line: string): boolean =>
        Number(line.split(" ")[0]) * 1000 > killedAt &&
        line.includes(`${mac} > ff:ff:ff:ff:ff:ff`) &&
        line.includes(`tell ${address}`);
      await untilAnswerFrom(lab(), address, leader);
      await untilCaptured(capture, gratuitous, 1, "it says so to everybody");
      await capture.stop();
      await expectLeader(lab(), "web", address, leader);
      await eventually(async () => assert.deepEqual(await objectsByService(lab()), before), {
        ...WITHIN,
        what: "the status that it had",
      });
    });
  },
);

/** "object node" of every ServiceL2Status, by its Service. */
async function objectsByService(lab: Lab): Promise<Map<string, string[]>> {
  const found = new Map<string, string[]>();
  for (const { metadata, status } of await l2StatusesOf(lab)) {
    const name = status?.serviceName ?? "";
    found.set(name, [...(found.get(name) ?? []), `${metadata.name} ${status?.node}`]);
  }
  return found;
}
