/**
 * Herald under the CPU limit and the memory limit of a container.
 *
 * First, five speakers have a CPU limit of 100m, and each move of a VIP counts. Then a speaker and
 * a controller start with a memory limit that is 25% above their size at rest, and an endpoint of
 * every Service changes twice. Both sizes leave out Node.js's code, which the kernel can reclaim.
 *
 * Options: `--only=cpu` or `--only=memory`, `--new-services=1000` for the first, and
 * `--services=3000` for the second.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Cgroup, whyNoCgroups } from "../lab/cluster/cgroups.ts";
import type { HeraldOptions } from "../lab/cluster/herald-workloads.ts";
import { HERALD_SELECTOR } from "../lab/cluster/herald-workloads.ts";
import { HERALD_NAMESPACE } from "../lab/kubelet/pods.ts";
import { Lab, poll } from "../lab/lab.ts";
import { Fleet } from "../test/lab/fleet/fleet.ts";
import { type Figure, printFigure } from "./figure.ts";
import { listOption, numberOption } from "./options.ts";
import { IMAGE_ENVIRONMENT, memoryOf } from "./process-memory.ts";

const CPU_LIMIT = "100m";
const FIRST_SERVICES = 100;
/** The share by which the memory limit exceeds what a program uses while it's idle. */
const HEADROOM = 0.25;
/**
 * The lowest memory limit that the chart accepts. A program needs that much at its start, for the
 * process that creates a certificate.
 */
const LEAST_MEBIBYTES = 64;
/** The wait before memory is measured, in which V8 and glibc return what the start needed. */
const REST_MS = 30_000;
/**
 * Flags that suppress most logs. The lab's logs can be on a tmpfs, and would count towards the
 * limit.
 */
const QUIET = ["--log-level=error"];
const PROGRAMS = { speaker: "speaker-node1", controller: "controller-backend" } as const;

const reason = whyNoCgroups();
if (reason !== undefined) throw new Error(reason);
const parts = listOption("only") ?? ["cpu", "memory"];
if (parts.includes("cpu")) {
  await onFleet(5, { speakerResources: { limits: { cpu: CPU_LIMIT } } }, underCpuLimit);
}
if (parts.includes("memory")) {
  const generous = { limits: { memory: "512Mi" } };
  const resources = { speakerResources: generous, controllerResources: generous };
  await onFleet(1, { ...resources, speakerArgs: QUIET, controllerArgs: QUIET }, underMemoryLimit);
}

async function underCpuLimit(fleet: Fleet): Promise<void> {
  const { lab } = fleet;
  const cgroup = new Cgroup(lab.name, PROGRAMS.speaker);
  const step = async (name: string, run: () => Promise<void>): Promise<void> => {
    const beginMs = Date.now();
    await run();
    await fleet.untilOneLeaderEach();
    const value = fleet.falseFailovers(beginMs).length;
    print({ case: `${CPU_LIMIT}: ${name}`, metric: "false failovers", value, unit: "", goal: "0" });
  };
  await fleet.addServices(FIRST_SERVICES);
  await fleet.untilServicesReady();
  await step(`start with ${FIRST_SERVICES} Services`, async () => {
    await fleet.startSpeakers();
    await fleet.untilSpeakersReady();
  });
  const count = numberOption("new-services", 1000);
  await step(`${count} Services appear`, () => fleet.addServices(count));
  await fleet.untilServicesReady();
  await step("endpoints change", () => changeEndpoints(fleet));
  await step("a speaker is replaced", async () => {
    const pod = [
      "--namespace",
      HERALD_NAMESPACE,
      "--field-selector=spec.nodeName=node1",
      `--selector=${HERALD_SELECTOR}`,
    ];
    const before = fleet.pidOf(PROGRAMS.speaker);
    await lab.kubectl(["delete", "pods", ...pod]);
    await poll(() => (fleet.pidOf(PROGRAMS.speaker) ?? before) !== before, {
      timeoutMs: 60_000,
      what: "a new speaker",
    });
    await fleet.untilSpeakersReady();
  });
  const pauses = cgroup.throttledPeriods();
  print({ case: CPU_LIMIT, metric: "times that a speaker was throttled", value: pauses, unit: "" });
}

/**
 * Measures the memory of the idle programs, restarts them with a limit a little above that, and
 * counts OOM kills.
 */
async function underMemoryLimit(fleet: Fleet): Promise<void> {
  const count = numberOption("services", 3000);
  await fleet.addServices(count);
  await fleet.untilServicesReady();
  await fleet.startSpeakers();
  await fleet.untilOneLeaderEach();
  await sleep(REST_MS);
  const cgroups = Object.entries(PROGRAMS).map(([program, name]) => {
    const pid = fleet.pidOf(name);
    if (pid === undefined) throw new Error(`${name} doesn't run`);
    const { anonymous, rss } = memoryOf(pid);
    const label = `${program}, ${count} Services`;
    print({ case: label, metric: "memory at rest", value: rss, unit: "MB" });
    // Only anonymous memory counts. The pages of Node.js's binary are charged to another cgroup,
    // because other processes have read them first.
    const mebibytes = Math.ceil((anonymous * (1 + HEADROOM) * 1e6) / 2 ** 20);
    const limit = `${Math.max(mebibytes, LEAST_MEBIBYTES)}Mi`;
    return { label: `${label}, ${limit}`, limit, cgroup: new Cgroup(fleet.lab.name, name) };
  });
  const [speakerResources, controllerResources] = cgroups.map(({ limit }) => ({
    limits: { memory: limit },
  }));
  await fleet.restart({ speakerResources, controllerResources });
  await fleet.untilSpeakersReady();
  await changeEndpoints(fleet);
  await fleet.untilOneLeaderEach();
  for (const { label, cgroup } of cgroups) {
    print({ case: label, metric: "OOM kills", value: cgroup.oomKills(), unit: "", goal: "0" });
  }
}

/** Makes an endpoint of every Service fail, and then recover. */
async function changeEndpoints(fleet: Fleet): Promise<void> {
  await fleet.setPodReady(false);
  await fleet.setPodReady(true);
}

async function onFleet(
  nodes: number,
  options: HeraldOptions,
  measure: (fleet: Fleet) => Promise<void>,
): Promise<void> {
  const lab = await Lab.up({ name: "bench-limits", nodes, kubeProxy: false });
  let failed = true;
  try {
    using fleet = await Fleet.prepare(lab, { ...options, env: IMAGE_ENVIRONMENT });
    await measure(fleet);
    failed = fleet.falseFailovers().length > 0;
  } finally {
    await lab.down({ failed });
  }
}

function print(figure: Omit<Figure, "bench">): void {
  printFigure({ bench: "limits", ...figure });
}
