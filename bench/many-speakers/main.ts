/**
 * Many real speakers on one machine, beside the simulation's prediction. Each speaker needs about
 * 100 MB. If a VIP moves although its node is alive, the lab's logs are kept.
 *
 * Options: `--nodes=3,10,23`, `--vips=1000`, `--updates=20` for the number of speakers that the
 * rolling update replaces, and `--only=real` or `--only=simulated`.
 */
import { readFileSync } from "node:fs";
import { Lab } from "../../lab/lab.ts";
import { Fleet } from "../../test/lab/fleet/fleet.ts";
import { type Figure, printFigure } from "../figure.ts";
import { listOption, numberOption } from "../options.ts";
import { IMAGE_ENVIRONMENT } from "../process-memory.ts";
import { METRICS, type Plan, type Report } from "./plan.ts";
import { measure } from "./real.ts";
import { simulate } from "./simulated.ts";
import { SIMULATED, sizeTable } from "./table.ts";

/** 23 speakers fit on two cores, and a majority of them survives the last step. */
const DEFAULT_SIZES = [3, 10, 23];
/** Kubernetes' default. */
const NODE_GRACE_SECONDS = 50;
/** The chart's defaults. */
const RESOURCES = {
  speakerResources: { requests: { cpu: "50m" } },
  controllerResources: { requests: { cpu: "25m" } },
} as const;

const sizes = listOption("nodes")?.map(Number) ?? DEFAULT_SIZES;
const parts = listOption("only") ?? ["real", "simulated"];
const figures: Figure[] = [];
for (const nodes of sizes) {
  const updates = Math.min(nodes, numberOption("updates", 20));
  const plan = { nodes, vips: numberOption("vips", 1000), updates };
  if (parts.includes("real")) await measureInLab(plan, reportAs(`${nodes} nodes`));
  if (parts.includes("simulated")) simulate(plan, reportAs(`${nodes} nodes${SIMULATED}`));
}
console.log(sizeTable(figures));

async function measureInLab(plan: Plan, report: Report): Promise<void> {
  checkNeighborTable(plan);
  const lab = await Lab.up({
    name: "bench-speakers",
    nodes: plan.nodes,
    nodeGraceSeconds: NODE_GRACE_SECONDS,
    kubeProxy: false,
  });
  let failed = true;
  try {
    using fleet = await Fleet.prepare(lab, { ...RESOURCES, env: IMAGE_ENVIRONMENT });
    await measure(fleet, plan, report);
    failed = fleet.falseFailovers().length > 0;
  } finally {
    await lab.down({ failed });
  }
}

/**
 * All network namespaces share this limit, and a full table drops packets.
 *
 * @throws Error when the table can't hold every node's neighbors, and the VIPs
 */
function checkNeighborTable({ nodes, vips }: Plan): void {
  const needed = (nodes + 3) ** 2 + vips;
  const limit = Number(readFileSync("/proc/sys/net/ipv4/neigh/default/gc_thresh3", "utf8"));
  if (limit >= needed) return;
  throw new Error(
    `The kernel's neighbor table holds ${limit} entries, but ${nodes} nodes need ${needed}. ` +
      "Run: sysctl net.ipv4.neigh.default.gc_thresh2=65536 net.ipv4.neigh.default.gc_thresh3=65536",
  );
}

function reportAs(size: string): Report {
  return (step, metric, value) => {
    const [name, unit] = metric;
    const goal = metric === METRICS.falseFailovers ? { goal: "0" } : {};
    const figure = { bench: "many-speakers", case: size, metric: `${step}: ${name}`, value, unit };
    figures.push(figure);
    printFigure({ ...figure, ...goal });
  };
}
