/**
 * Runs the scenario of test/lab/no-harm/ against Herald and against MetalLB: what is worse
 * afterwards? `--with=MetalLB` selects one load balancer.
 */
import { type Harm, NODES, playScenario } from "../test/lab/no-harm/scenario.ts";
import { HERALD, Testbed } from "../test/lab/situations/fixture/testbed.ts";
import { printFigure } from "./figure.ts";
import { METALLB } from "./metallb-speaker.ts";
import { listOption } from "./options.ts";

const METRICS: Readonly<Record<keyof Harm, string>> = {
  changedPods: "pods deleted or created",
  withdrawnNames: "names withdrawn from a headless Service",
  movedSessions: "sticky clients that lost their pod",
  movedFlows: "UDP flows that lost their pod",
  silentVips: "VIPs that don't answer",
};

for (const loadBalancer of [HERALD, METALLB]) {
  if (listOption("with")?.includes(loadBalancer.name) === false) continue;
  const testbed = await Testbed.up({ name: "bench-noharm", nodes: NODES, loadBalancer });
  let failed = true;
  try {
    const harm = await playScenario(testbed);
    for (const key of Object.keys(METRICS) as (keyof Harm)[]) {
      printFigure({
        bench: "no-harm",
        case: loadBalancer.name,
        metric: METRICS[key],
        value: harm[key].length,
        unit: "",
        goal: loadBalancer === HERALD ? "0" : "to compare",
      });
    }
    failed = false;
  } finally {
    await testbed.lab.down({ failed });
  }
}
