import { describe, it } from "vitest";
import { withSkipReason } from "../../../skip-reason.ts";
import { whyNoRouters } from "../../bgp/routers.ts";
import { describeOnTestbed } from "../scene/describe-on-testbed.ts";
import { expectRecovered, runSituation } from "../situation.ts";
import { NODES } from "../situations.ts";
import { BGP_SITUATIONS } from "./bgp-situations.ts";

/** Three times the time that an attempt to connect may take. */
const BUDGET_MS = 30_000;
/** The benchmark runs all. test/lab/bgp/ has tests of restarts and upgrades. */
const TESTED = ["bgp-resets", "bgp-router-link-bfd"];

const reason = whyNoRouters();
describe.skipIf(reason !== undefined)(withSkipReason("with routers", reason), () => {
  const options = { name: "bgp-situations", nodes: NODES };
  describeOnTestbed("the client behind the router is served", options, (testbed) => {
    for (const situation of BGP_SITUATIONS.filter(({ name }) => TESTED.includes(name))) {
      it(`${situation.name}: ${situation.title}`, async () => {
        expectRecovered(await runSituation(testbed(), situation, { budgetMs: BUDGET_MS }));
      });
    }
  });
});
