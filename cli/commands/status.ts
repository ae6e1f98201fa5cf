/** `kubectl herald status`: whether everything works, and if not, what is wrong. */
import { buildCommand } from "@stricli/core";
import { explainCluster, type ClusterReport } from "../../lib/diagnosis/reports/cluster-report.ts";
import { headlineOf } from "../../lib/diagnosis/reports/headline.ts";
import type { ServiceReport } from "../../lib/diagnosis/reports/service-report.ts";
import { countOf } from "../../lib/diagnosis/wording.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { toggle } from "../flags.ts";
import { describeProblem, print, tableOf, timeSince } from "../layout.ts";
import { readSnapshot } from "../read-snapshot.ts";

/** A table shows at most this many problems. JSON and YAML have all of them. */
const MAX_SHOWN = 20;

/** With --wait: the timeout, and the time between two checks (milliseconds). */
const TIMEOUT_MS = 300_000;
const POLL_MS = 2_000;

interface StatusFlags extends ClusterFlags {
  readonly wait: boolean;
}

export const statusCommand = buildCommand<StatusFlags, [], CliContext>({
  async func({ output, heraldNamespace, wait, ...connection }) {
    const { client } = this.connect(connection);
    const read = async (): Promise<ClusterReport> =>
      explainCluster(await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace }));
    const end = this.clock.now() + (wait ? TIMEOUT_MS : 0);
    const isDone = ({ healthy, services }: ClusterReport): boolean =>
      healthy && (!wait || services.every(isSettled));
    let report = await read();
    while (!isDone(report) && this.clock.now() < end) {
      await sleep(this.clock, POLL_MS);
      report = await read();
    }
    print(this, output, { data: report, text: () => describeReport(report) });
    if (!isDone(report)) this.process.exitCode = PROBLEMS_FOUND;
  },
  parameters: {
    flags: {
      ...clusterFlags,
      wait: toggle("Wait until there are no errors, for up to 5 minutes"),
    },
    aliases: clusterAliases,
  },
  docs: {
    brief: "Show whether everything works, and what to fix if not",
    fullDescription:
      "Shows whether everything works, and what to fix if not.\n" +
      "Exit codes: 0 if there are no errors, 1 if there are, 2 if the cluster can't be read.\n" +
      "With --wait, 0 also means that no Service waits for its pods or its first test.",
  },
});

/** Whether the Service waits neither for its pods nor for its first connection test. */
function isSettled({ state, proof, layer2 }: ServiceReport): boolean {
  // MetalLB's CRD for ServiceL2Status has no field for the MAC address, and none for a test.
  const expectsTest = proof === "untested" && layer2?.mac !== "";
  return state !== "starting" && !expectsTest;
}

/** The report as text. */
export function describeReport(report: ClusterReport): string {
  const { problems, sessions } = report;
  const blocks = [summaryOf(report), ...problems.slice(0, MAX_SHOWN).map(describeProblem)];
  if (problems.length > MAX_SHOWN) {
    blocks.push(`${problems.length - MAX_SHOWN} more. To see all, use --output yaml.\n`);
  }
  blocks.push(poolTable(report), nodeTable(report));
  if (sessions.length > 0) blocks.push(sessionTable(report));
  return blocks.join("\n");
}

/** For example "No problems found. 2 of 2 Services are reachable, and 3 of 3 nodes have ...". */
function summaryOf({ problems, services, nodes }: ClusterReport): string {
  const inState = (wanted: ServiceReport["state"]): number =>
    services.filter(({ state }) => state === wanted).length;
  const be = (count: number): string => (count === 1 ? "is" : "are");
  const all = countOf(services.length, "Service");
  const parts = [`${inState("reachable")} of ${all} ${be(services.length)} reachable`];

  const announced = inState("announced");
  if (announced > 0) parts.push(`${announced} ${be(announced)} announced but unverified`);
  const degraded = inState("degraded");
  if (degraded > 0) parts.push(`${degraded} ${be(degraded)} degraded`);
  const starting = inState("starting");
  if (starting > 0) parts.push(`${starting} ${be(starting)} starting`);

  const ready = nodes.filter(({ speaker }) => speaker === "ready").length;
  const have = nodes.length === 1 ? "has" : "have";
  parts.push(`and ${ready} of ${countOf(nodes.length, "node")} ${have} a ready speaker`);
  return `${headlineOf({ problems })} ${parts.join(", ")}.\n`;
}

function poolTable({ pools }: ClusterReport): string {
  const rows = pools.map(({ name, ipv4, ipv6, addresses }) => [
    name,
    String(ipv4.used + ipv6.used),
    String(ipv4.free + ipv6.free),
    addresses.join(", "),
  ]);
  return tableOf(["POOL", "USED", "FREE", "ADDRESSES"], rows);
}

function nodeTable({ nodes }: ClusterReport): string {
  const rows = nodes.map(({ name, speaker, leads, bgpServices, obstacle = "" }) => [
    name,
    speaker,
    String(leads.length),
    String(bgpServices),
    obstacle === "" ? "" : `Can't announce: ${obstacle}`,
  ]);
  return tableOf(["NODE", "SPEAKER", "LAYER2", "BGP", "NOTE"], rows);
}

function sessionTable({ sessions, at }: ClusterReport): string {
  const rows = sessions.map(({ node, peer, state, since, bfd, prefixesSent }) => [
    node,
    peer,
    state,
    timeSince(since, at),
    bfd,
    String(prefixesSent),
  ]);
  return tableOf(["BGP SESSION", "PEER", "STATE", "SINCE", "BFD", "PREFIXES"], rows);
}
