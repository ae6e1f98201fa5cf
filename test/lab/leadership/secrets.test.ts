import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "vitest";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import type { ProgramOverride } from "../../../lab/kubelet/pods.ts";
import type { Lab } from "../../../lab/lab.ts";
import { expectAnswersMatchStatus } from "../../../lab/observers/leaders.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import { WITHIN, expectAnswerFrom } from "../../../lab/observers/observe.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { expectErrors } from "../logged-errors.ts";
import {
  BUDGET,
  type Leaders,
  NAMES,
  expectMembers,
  membersOf,
  nodesOf,
  setUpFixture,
} from "./fixture.ts";

describeOnLab(
  "one node's secret",
  { name: "secrets", nodes: 3, herald: { controllers: 1 } },
  (lab) => {
    test("the key comes from the cluster's Secret, and isn't in any log", async () => {
      await setUpFixture(lab());
      const secret = (await lab().get("secret", "metallb-system", "memberlist")) as {
        data: { secretkey: string };
      };
      const text = Buffer.from(secret.data.secretkey, "base64").toString();
      for (const node of lab().nodes) {
        const log = logOf(lab(), node);
        assert.match(log, /"event":"membershipOn".*"encrypted":true/);
        assert.ok(
          !log.includes(text) &&
            !log.includes(secret.data.secretkey) &&
            !log.includes(Buffer.from(text).toString("hex")),
          `${node} wrote its key to the log`,
        );
      }
    });

    test("key rotation in three rolling updates keeps all members, and moves no VIP", async () => {
      const before = nodesOf(await expectAnswersMatchStatus(lab(), NAMES));
      const {
        data: { secretkey: old },
      } = (await lab().get("secret", "metallb-system", "memberlist")) as {
        data: { secretkey: string };
      };
      const next = Buffer.from("the next key of this cluster").toString("base64");
      for (const data of [
        { secondkey: next },
        { secretkey: next, secondkey: old },
        { secondkey: null },
      ]) {
        await lab().kubectl([
          "patch",
          "secret",
          "memberlist",
          "-n",
          "metallb-system",
          "--type=merge",
          "-p",
          JSON.stringify({ data }),
        ]);
        await lab().kubectl(["rollout", "restart", "daemonset/speaker", "-n", "metallb-system"]);
        await lab().kubectl(
          ["rollout", "status", "daemonset/speaker", "-n", "metallb-system", "--timeout=120s"],
          { timeoutMs: 130_000 },
        );
        await expectMembers(lab());
      }
      assert.deepEqual(nodesOf(await expectAnswersMatchStatus(lab(), NAMES)), before);
      const taken = await Promise.all(
        lab().nodes.map((node) =>
          metricOf(lab(), { node, program: "speaker" }, "herald_addresses_taken_total", {
            reason: "LeaderDead",
          }),
        ),
      );
      assert.deepEqual(
        taken.filter((count) => (count ?? 0) > 0),
        [],
      );
    });

    test("another key excludes node3 until corrected, and each VIP keeps one leader", async () => {
      const secret = { secretkey: "this is not the others' secret" };
      await restartWith(lab(), { node3: { secret } });
      await expectMembers(lab(), ["node1", "node2", BACKEND_HOST]);
      assert.equal(await membersOf(lab(), "node3", "alive"), 0);
      await expectDropped(lab(), "node3", "otherKey");
      await expectDropped(lab(), "node1", "otherKey");
      await eventually(
        async () =>
          assert.match(
            await lab().kubectl(["get", "speakerstatus/node1", "-n=metallb-system", "-o=yaml"]),
            /hasOtherKey: true/,
          ),
        { ...WITHIN, what: "node1 reports the other key" },
      );
      // Speakers with different keys can't exchange messages, so only conflict detection with ARP
      // probes keeps one leader per VIP.
      for (const name of NAMES) {
        const address = await addressOfService(lab(), name);
        await eventually(
          async () => {
            const macs = new Set(await lab().arping("client", address, { count: 3 }));
            assert.equal(macs.size, 1, [...macs].join(" "));
          },
          { ...WITHIN, what: `one node answers for ${name}` },
        );
      }
      await restartWith(lab(), {});
      await expectMembers(lab());
      const after = await expectAnswersMatchStatus(lab(), NAMES);
      await expectAllAnswer(lab(), after);
    });

    test("a speaker without the key file reads the Secret, or exits and says why", async () => {
      expectErrors(lab(), "membershipRefused");
      const env = { METALLB_ML_SECRET_KEY_PATH: "/nowhere" };
      await lab().stopHerald();
      // `startHerald` waits for as many Ready speakers as there are nodes. node3's speaker never
      // becomes Ready, but the one on the host `backend` makes up the number.
      await lab().startHerald({
        controllers: 1,
        speakerOverrides: {
          node2: { env },
          node3: { env: { ...env, METALLB_ML_SECRET_NAME: "" } },
        },
      });
      await eventually(
        () =>
          assert.match(
            logOf(lab(), "node3"),
            /"event":"membershipRefused".*there is no file \/nowhere\/secretkey/,
          ),
        { ...WITHIN, what: "node3 says why it does not start" },
      );
      await expectMembers(lab(), ["node1", "node2", BACKEND_HOST]);
      const leaders = await expectAnswersMatchStatus(lab(), NAMES);
      assert.ok(![...leaders.values()].some(({ node }) => node === "node3"));
    });
  },
);

/** Restarts Herald with different settings on some nodes. */
async function restartWith(
  lab: Lab,
  speakerOverrides: Readonly<Record<string, ProgramOverride>>,
): Promise<void> {
  await lab.stopHerald();
  await lab.startHerald({ controllers: 1, speakerOverrides });
}

async function expectDropped(lab: Lab, node: string, reason: string): Promise<void> {
  await eventually(
    async () =>
      assert.ok(
        ((await metricOf(lab, { node, program: "speaker" }, "herald_packets_dropped_total", {
          reason,
        })) ?? 0) > 0,
      ),
    { ...BUDGET, what: `${node} counts ${reason}` },
  );
}

async function expectAllAnswer(lab: Lab, leaders: Leaders): Promise<void> {
  for (const { address, node } of leaders.values()) {
    await eventually(() => expectAnswerFrom(lab, address, node), {
      ...WITHIN,
      what: `${node} answers for ${address}`,
    });
  }
}

async function addressOfService(lab: Lab, name: string): Promise<string> {
  const found = (await lab.get("service", "default", name)) as {
    status: { loadBalancer: { ingress: { ip: string }[] } };
  };
  return found.status.loadBalancer.ingress[0]?.ip ?? "";
}

function logOf(lab: Lab, node: string): string {
  return readFileSync(join(lab.logFolder, `speaker-${node}.log`), "utf8");
}
