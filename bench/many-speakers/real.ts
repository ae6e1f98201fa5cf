/** The steps with real speakers. */
import { setTimeout as sleep } from "node:timers/promises";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { poll } from "../../lab/poll.ts";
import type { Fleet } from "../../test/lab/fleet/fleet.ts";
import { METRICS, type Plan, type Report, type Step, deathsOf } from "./plan.ts";
import { rate, usageOf } from "./usage.ts";

/** The controller writes its last conditions. */
const SETTLE_MS = 15_000;
const IDLE_MS = 15_000;
const UPDATE_TIMEOUT_MS = 600_000;
/** Time between two requests for a VIP whose speaker restarts. */
const ASK_EVERY_MS = 200;

export async function measure(fleet: Fleet, plan: Plan, report: Report): Promise<void> {
  /** Runs a step, and reports what every step has. */
  const step = async (name: Step, run: () => Promise<void>): Promise<void> => {
    const beginMs = Date.now();
    console.log(`${new Date(beginMs).toISOString()} ${plan.nodes} nodes: ${name}`);
    const before = usageOf(fleet);
    await run();
    const idle = rate(before, usageOf(fleet), "idleSeconds");
    const falseFailovers = fleet.falseFailovers(beginMs);
    for (const { atMs, vip, from, to } of falseFailovers.slice(0, 5)) {
      console.log(`${new Date(atMs).toISOString()} ${vip} moved from ${from} to ${to}`);
    }
    report(name, METRICS.falseFailovers, falseFailovers.length);
    report(name, ["load of the machine", "%"], 100 * (1 - idle));
  };
  await fleet.addServices(plan.vips);
  await fleet.untilServicesReady();
  await step("Cold start", () => coldStart(fleet, report));
  await step("Idle", () => stayIdle(fleet, report));
  await step("Rolling update", () => rollingUpdate(fleet, plan, report));
  for (const [name, count] of deathsOf(plan)) {
    await step(name, () => powerOff(fleet, { name, count }, report));
  }
}

async function coldStart(fleet: Fleet, report: Report): Promise<void> {
  await fleet.startSpeakers();
  const beginMs = Date.now();
  await fleet.untilSpeakersReady();
  report("Cold start", ["until every speaker is ready", "s"], (Date.now() - beginMs) / 1000);
  await fleet.untilOneLeaderEach();
  await fleet.untilServicesTested();
  report("Cold start", ["CPU time of a speaker", "s"], usageOf(fleet).cpuSeconds);
  const settledMs = await fleet.untilOneLeaderEach();
  report("Cold start", METRICS.settled, (settledMs - beginMs) / 1000);
  const mostVips = Math.max(...fleet.liveNodes().map((node) => fleet.vipsOf(node).length));
  report("Cold start", ["most VIPs on one node", ""], mostVips);
}

async function stayIdle(fleet: Fleet, report: Report): Promise<void> {
  await sleep(SETTLE_MS);
  const before = usageOf(fleet);
  await sleep(IDLE_MS);
  const after = usageOf(fleet);
  report("Idle", METRICS.datagrams, rate(before, after, "datagrams"));
  report("Idle", METRICS.traffic, rate(before, after, "bytes") / 1000);
  report("Idle", ["CPU time of a speaker", "% of a core"], 100 * rate(before, after, "cpuSeconds"));
  report("Idle", ["memory of a speaker", "MB"], after.megabytes);
}

/** Kubernetes replaces one speaker at a time. Meanwhile, the client asks for a VIP of that node. */
async function rollingUpdate(fleet: Fleet, { updates }: Plan, report: Report): Promise<void> {
  const kubectl = (...args: string[]): Promise<string> =>
    fleet.lab.kubectl([...args, "--namespace", HERALD_NAMESPACE, "daemonset/speaker"]);
  const pidsBefore = new Map(fleet.liveNodes().map((node) => [node, pidOn(fleet, node)]));
  const replaced = new Set<string>();
  const requests: Promise<Map<string, Set<string>>>[] = [];
  const askForLastReplaced = (): boolean => {
    for (const [node, pid] of pidsBefore) if (pidOn(fleet, node) !== pid) replaced.add(node);
    const [vip] = fleet.vipsOf([...replaced].at(-1) ?? "");
    if (vip !== undefined) requests.push(fleet.client.resolve([vip]));
    return replaced.size >= updates;
  };
  const beginMs = Date.now();
  await kubectl("rollout", "restart");
  await poll(askForLastReplaced, {
    timeoutMs: UPDATE_TIMEOUT_MS,
    intervalMs: ASK_EVERY_MS,
    what: "the rolling update",
  });
  await kubectl("patch", "--patch", '{"spec": {"updateStrategy": {"type": "OnDelete"}}}');
  await fleet.untilSpeakersReady();
  report("Rolling update", ["time per speaker", "s"], (Date.now() - beginMs) / 1000 / updates);
  const answers = (await Promise.all(requests)).flatMap((nodes) => [...nodes.values()]);
  const unanswered = answers.filter((nodes) => nodes.size === 0);
  report("Rolling update", ["ARP requests without an answer in 1 s", ""], unanswered.length);
  await fleet.untilOneLeaderEach();
}

async function powerOff(
  fleet: Fleet,
  { name, count }: { readonly name: Step; readonly count: number },
  report: Report,
): Promise<void> {
  const leaders = fleet.liveNodes().filter((node) => fleet.vipsOf(node).length > 0);
  const diedAtMs = await fleet.powerOff(leaders.slice(-count));
  const settledMs = await fleet.untilOneLeaderEach();
  report(name, METRICS.settled, (settledMs - diedAtMs) / 1000);
}

function pidOn(fleet: Fleet, node: string): number | undefined {
  return fleet.pidOf(`speaker-${node}`);
}
