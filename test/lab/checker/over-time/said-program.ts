/**
 * Prints what Herald says, as the JSON of a `Said`, once for each line of its input. It follows the
 * conditions with a watch, and the map as a browser does. It answers from memory, so a map that
 * hangs keeps its last statements, and doesn't delay the checker.
 *
 * Usage: `node said-program.ts KUBECONFIG PLUGIN`
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { createInterface } from "node:readline";
import type { PageReport } from "../../../../cli/page/model/page-report.ts";
import { pause } from "../../../../lab/poll.ts";
import { conditionOf } from "../../../../lib/assignment/conditions.ts";
import { ANNOUNCED } from "../../../../lib/config/service-conditions.ts";
import { Informer } from "../../../../lib/kube/informer.ts";
import { configMaps, keyOf, services } from "../../../../lib/kube/objects.ts";
import { createKubeClient, loadKubeConfig } from "../../../../lib/kube/transport/http-client.ts";
import { systemClock as clock } from "../../../../lib/runtime/clock.ts";
import { silentLogger as log } from "../../../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../../../lib/runtime/random-fake.ts";
import type { MapReport, Said } from "./round.ts";

/** The pause between two requests for the map's report, and between two timed writes. */
const PAUSE_MS = 600;
const LOAD_SAMPLE_MS = 100;

const [file = "", program = ""] = process.argv.slice(2);
const client = createKubeClient({
  kubeConfig: loadKubeConfig({ file }),
  userAgent: "lab-checker",
  clock,
});
const informer = new Informer({ client, clock, log, random: seededRandom(1), type: services });
informer.start();

const plugin = spawn(process.execPath, [program, "ui", `--kubeconfig=${file}`], {
  stdio: ["ignore", "pipe", "inherit"],
});
process.once("exit", () => plugin.kill("SIGKILL"));
const page = new URL(/http:\S+/.exec(String(await once(plugin.stdout, "data")))?.[0] ?? "");

let map: MapReport = { services: {}, downNodes: [], errors: [], routers: [], incidents: [] };
let write = { tookMs: 0, runsSince: Infinity };
const runnable: number[] = [];
void followMap();
void timeWrites();
setInterval(() => runnable.push(countRunnableThreads()), LOAD_SAMPLE_MS);

console.log("{}");
for await (const _ of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(said()));
}
process.exit(0);

function said(): Said {
  const conditions = informer.list().flatMap((service) => {
    const { status, reason, message } = conditionOf(service.status?.conditions, ANNOUNCED) ?? {};
    return status === undefined ? [] : [[keyOf(service), { status, reason, message }]];
  });
  const samples = [...runnable.splice(0), countRunnableThreads()];
  return {
    map,
    conditions: Object.fromEntries(conditions),
    writeMs: Math.max(write.tookMs, clock.now() - write.runsSince),
    load: samples.reduce((sum, each) => sum + each) / samples.length / availableParallelism(),
  };
}

/** The threads of the machine that run or wait for a core, apart from this one. */
function countRunnableThreads(): number {
  return Number(/(\d+)\//.exec(readFileSync("/proc/loadavg", "utf8"))?.[1]) - 1;
}

async function timeWrites(): Promise<never> {
  for (; ; await pause(PAUSE_MS)) {
    const since = clock.now();
    write = { ...write, runsSince: since };
    await client.patch(
      configMaps,
      { namespace: "default", name: "timed-writes" },
      { data: { at: String(since) } },
      { type: "apply", fieldManager: "lab-checker" },
    );
    write = { tookMs: clock.now() - since, runsSince: Infinity };
  }
}

async function followMap(): Promise<never> {
  for (let etag = ""; ; await pause(PAUSE_MS)) {
    const response = await fetch(new URL("report", page), {
      headers: { authorization: `Bearer ${page.hash.slice(1)}`, "if-none-match": etag },
    });
    const body = await response.text();
    etag = response.headers.get("etag") ?? etag;
    if (response.ok && body !== "") map = summaryOf(JSON.parse(body) as PageReport);
  }
}

function summaryOf(report: PageReport): MapReport {
  const problems = report.problems.flatMap((each) => [each, ...each.related]);
  const reasons = new Map(
    problems
      .filter(({ subject }) => subject.kind === "Service")
      .toReversed()
      .map(({ subject, reason }) => [`${subject.namespace}/${subject.name}`, reason]),
  );
  const shown = report.services.map(({ name, state, leader, bgpNodes }) => [
    name,
    { state, leader, bgpNodes, problem: reasons.get(name) },
  ]);
  return {
    services: Object.fromEntries(shown),
    downNodes: report.nodes.filter(({ isDown }) => isDown).map(({ name }) => name),
    errors: report.problems
      .filter(({ severity, subject }) => severity === "error" && subject.kind !== "Service")
      .map(({ reason, subject }) => `${reason} of ${subject.name}`),
    routers: report.routers.map(({ name }) => name),
    incidents: report.incidents.map(({ at, from, isFailover, message }) => ({
      at,
      from,
      isFailover,
      message,
    })),
  };
}
