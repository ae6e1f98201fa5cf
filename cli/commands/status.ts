/** `kubectl herald status`: whether everything works, and if not, what is wrong. */
import { buildCommand } from "@stricli/core";
import { isOfClass } from "../../lib/reasons/reasons.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { listOf } from "../../lib/wording.ts";
import { checkNamespace } from "../cluster/check-namespace.ts";
import { type Cluster, openCluster, readAgain } from "../cluster/open-cluster.ts";
import { selectedReport, show } from "../cluster/show.ts";
import { type CliContext, CliError, PROBLEMS_FOUND } from "../context.ts";
import type { NodeReport } from "../diagnosis/reports/node-report.ts";
import type { ClusterReport } from "../diagnosis/summary/cluster-report.ts";
import { findingsOf } from "../diagnosis/summary/findings.ts";
import { summaryOf } from "../diagnosis/summary/headline.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { overviewAliases, type OverviewFlags, overviewFlags } from "../input/cluster-flags.ts";
import { toggle } from "../input/flags.ts";
import { type Block, paragraph, sections, table, type Text, toned } from "../output/blocks.ts";
import {
  describeFinding,
  describeHeadline,
  describeScope,
  describeUntested,
  timeSince,
} from "../output/describe.ts";
import { withProgress } from "../output/print.ts";

/** The text output shows at most this many findings. JSON and YAML have all problems. */
const MAX_SHOWN = 20;

/**
 * The longest time that --wait waits. With less, it gives up on pods that are only slow to start.
 * With more, a script learns later of a real problem. The flag's help text names this time too.
 */
const TIMEOUT_MS = 300_000;
/**
 * Time between two reads of the cluster with --wait. Each read takes many requests, but the command
 * notices only at the next one that it can end.
 */
const POLL_MS = 2_000;

interface StatusFlags extends OverviewFlags {
  readonly wait: boolean;
}

/** The command `status`, which prints the findings, pools, nodes, and BGP sessions. */
export const statusCommand = buildCommand<StatusFlags, [], CliContext>({
  async func(flags) {
    if (flags.wait && flags.watch) throw new CliError("Use either --wait or --watch.");
    const opened = await openCluster(this, flags);
    await checkNamespace(opened);
    const cluster = flags.wait
      ? { ...opened, view: await waitUntilSettled(opened, flags) }
      : opened;
    await show(cluster, flags, async (view) => {
      const report = await selectedReport(cluster, flags, view);
      const isDone = flags.wait ? awaitedIn(report).length === 0 : report.healthy;
      return {
        data: report,
        blocks: describeReport(report, view),
        exitCode: isDone ? 0 : PROBLEMS_FOUND,
      };
    });
  },
  parameters: {
    flags: {
      ...overviewFlags,
      wait: toggle("Wait until there are no errors, for up to 5 minutes"),
    },
    aliases: overviewAliases,
  },
  docs: {
    brief: "Show whether everything works, and what to fix if not",
    fullDescription:
      "Shows whether everything works, and what to fix if not.\n" +
      "Exit codes: 0 if there are no errors, 1 if there are, 2 if the cluster can't be read.\n" +
      "With --wait, 0 also means that Herald's pods and BGP sessions are up, " +
      "and that no Service waits for its pods or its first test.",
  },
});

/**
 * Reads the cluster repeatedly until nothing is left to wait for, or until the timeout. Returns the
 * last state.
 */
function waitUntilSettled(cluster: Cluster, flags: OverviewFlags): Promise<ClusterView> {
  const { clock } = cluster.context;
  const began = clock.now();
  return withProgress(cluster.context, "Waiting", async (showProgress) => {
    for (let { view } = cluster; ; view = await readAgain(cluster)) {
      const awaited = awaitedIn(await selectedReport(cluster, flags, view));
      const elapsedMs = clock.now() - began;
      if (awaited.length === 0 || elapsedMs >= TIMEOUT_MS) return view;
      showProgress(`Waiting for ${listOf(awaited, 1)}, ${Math.round(elapsedMs / 1000)} s so far`);
      await sleep(clock, POLL_MS);
    }
  });
}

/** Names everything that --wait still has to wait for, such as "web (NoReadyEndpoint)". */
function awaitedIn({ problems, services, nodes }: ClusterReport): string[] {
  const awaited = problems.filter(
    ({ severity, reason }) => severity === "error" || isOfClass(reason, "unfinished"),
  );
  const starting = nodes.filter(
    ({ ready, down, speaker }) => ready && down === undefined && speaker === "notReady",
  );
  return [
    ...awaited.map(({ subject, reason }) => `${subject.name} (${reason})`),
    ...starting.map(({ name }) => `the speaker on ${name}`),
    ...services
      .filter(({ awaitsTest }) => awaitsTest === true)
      .map(
        ({ service, state }) => `the ${state === "starting" ? "pods" : "first test"} of ${service}`,
      ),
  ];
}

/** Builds the text output of `status`: a headline, the findings, and the tables. */
export function describeReport(report: ClusterReport, view: ClusterView): Block[] {
  const findings = findingsOf(report.problems, view);
  const hidden = findings.length - MAX_SHOWN;
  return sections(
    [
      paragraph([describeHeadline(findings), " ", summaryOf(report)]),
      ...describeScope(report.services),
    ],
    ...findings.slice(0, MAX_SHOWN).map(describeFinding),
    hidden > 0 ? paragraph(`${hidden} more. To see all, run 'kubectl herald doctor'.`) : [],
    describeUntested(report.services),
    report.pools.length > 0 ? poolTable(report) : [],
    nodeTable(report),
    report.sessions.length > 0 ? sessionTable(report) : [],
  );
}

function poolTable({ pools }: ClusterReport): Block {
  const rows = pools.map(({ name, ipv4, ipv6, addresses }) => [
    name,
    String(ipv4.used + ipv6.used),
    String(ipv4.free + ipv6.free),
    addresses.join(", "),
  ]);
  return table(["POOL", "USED", "FREE", "ADDRESSES"], rows);
}

function nodeTable({ nodes }: ClusterReport): Block {
  const rows = nodes.map(({ name, speaker, down, leads, bgpServices, obstacle }) => [
    name,
    down === undefined ? describeSpeaker(speaker) : toned("error", "down"),
    String(leads.length),
    String(bgpServices),
    obstacle === undefined ? "" : `Can't announce: ${obstacle}`,
  ]);
  return table(["NODE", "SPEAKER", "LAYER2", "BGP", "NOTE"], rows);
}

function describeSpeaker(speaker: NodeReport["speaker"]): Text {
  return toned(speaker === "ready" ? "good" : "warning", speaker);
}

function sessionTable({ sessions, at }: ClusterReport): Block {
  const rows = sessions.map(({ node, peer, state, since, bfd, prefixesSent }) => [
    node,
    peer,
    toned(state === "Established" ? "good" : "error", state),
    timeSince(since, at),
    bfd,
    state === "Unknown" ? "" : String(prefixesSent),
  ]);
  return table(["BGP SESSION", "PEER", "STATE", "SINCE", "BFD", "PREFIXES"], rows);
}
