/**
 * Speakers that were started without --ml-bindaddr and --ml-labels exchange no messages, and elect
 * leaders by ARP probes alone. All other tests use membership.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, test } from "vitest";
import { signalProgram } from "../../../lab/cluster/herald-processes.ts";
import {
  answererOtherThan,
  expectAnswersMatchStatus,
  expectStays,
} from "../../../lab/observers/leaders.ts";
import { answeringLeader, expectAddress } from "../../../lab/observers/observe.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { expectErrors } from "../logged-errors.ts";
import { app } from "../walkthrough/manifests.ts";

const POOL = pool("main", ["172.20.250.10-172.20.250.60"]);
const CONFIGURATION = `${POOL}${advertisement("all")}---\n`;
const EXCLUDE_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

/** The port of the health probes is taken when the speaker opens the one for metrics. */
const speakerOverrides = { node1: { args: ["--port=17472"] } };

describeOnLab(
  "without the membership protocol",
  { name: "alone", nodes: 3, herald: { controllers: 1, membership: false, speakerOverrides } },
  (lab) => {
    afterEach(async () => {
      await clear(lab());
      await lab().kubectl(["label", "nodes", ...lab().nodes, `${EXCLUDE_LABEL}-`]);
    });

    test("a speaker whose port for metrics is taken says so, and serves", async () => {
      expectErrors(lab(), "metricsOff");
      await lab().kubectl(["label", "node", "node2", "node3", `${EXCLUDE_LABEL}=true`]);
      await lab().apply(CONFIGURATION + app({ name: "web" }));
      const address = await expectAddress(lab(), "web");
      assert.equal(await answeringLeader(lab(), "web", address), "node1");
      const log = readFileSync(join(lab().logFolder, "speaker-node1.log"), "utf8");
      assert.match(log, /runs without metrics.*prometheus\.metricsPort/);
    });

    test("an excluded node releases its VIP, and doesn't take it back", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web" }));
      const address = await expectAddress(lab(), "web");
      const first = await answeringLeader(lab(), "web", address);
      await lab().kubectl(["label", "node", first, `${EXCLUDE_LABEL}=true`]);
      const second = await answererOtherThan(lab(), "web", address, [first]);
      await lab().kubectl(["label", "node", first, `${EXCLUDE_LABEL}-`]);
      await expectStays(lab(), { name: "web", address, node: second });
    });

    test("a hung speaker's VIP fails over, and has one leader when it continues", async () => {
      await lab().apply(CONFIGURATION + app({ name: "web" }));
      const address = await expectAddress(lab(), "web");
      const first = await answeringLeader(lab(), "web", address);
      signalProgram(lab(), "speaker", first, "SIGSTOP");
      try {
        await answererOtherThan(lab(), "web", address, [first]);
      } finally {
        signalProgram(lab(), "speaker", first, "SIGCONT");
      }
      await expectAnswersMatchStatus(lab(), ["web"]);
    });
  },
);
