/** A cluster in which no node, pod, or Service has an IPv4 address. */
import assert from "node:assert/strict";
import { onTestFinished, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { expectNdpAnswerFrom } from "../../../lab/observers/neighbors.ts";
import { expectAddress, leaderOf, WITHIN } from "../../../lab/observers/observe.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { app } from "../walkthrough/manifests.ts";

const POOL = pool("main", ["fd00:20::1000-fd00:20::10ff"]);
const CONFIGURATION = `${POOL}${advertisement("all")}---\n`;
const REASONS = "--output=jsonpath={.status.conditions[*].reason}";

describeOnLab(
  "an IPv6-only cluster",
  { name: "ipv6-only", nodes: 3, ipv6Only: true, herald: { controllers: 1 } },
  (lab) => {
    /**
     * Waits until the Service has one leader other than `not`, which answers NDP and forwards the
     * client's requests. Returns that leader.
     */
    async function servingLeader(address: string, not = ""): Promise<string> {
      const leader = await eventually(
        async () => {
          const node = await leaderOf(lab(), "web");
          assert.ok(node !== undefined && node !== not);
          return node;
        },
        { ...WITHIN, what: "one leader" },
      );
      await expectNdpAnswerFrom(lab(), address, leader);
      const url = `http://[${address}]/`;
      await eventually(() => lab().curl(CLIENT, url), { ...WITHIN, what: `${url} answers` });
      return leader;
    }

    test("serves a Service, tests it, and fails over after a power loss", async () => {
      const { stdout } = await lab().exec("node1", ["ip", "-4", "addr", "show", "scope", "global"]);
      assert.equal(stdout, "");
      await lab().apply(CONFIGURATION + app({ name: "web" }));
      const address = await expectAddress(lab(), "web");
      const first = await servingLeader(address);
      await eventually(
        async () =>
          assert.match(await lab().kubectl(["get", "service/web", REASONS]), /\bReachable/),
        { ...WITHIN, what: "a connection test from another node" },
      );
      await lab().powerOff(first);
      onTestFinished(() => lab().restore(first));
      await servingLeader(address, first);
    });
  },
);
