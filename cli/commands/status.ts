/** `kubectl herald status`: whether everything works, and if not, what is wrong. */
import { buildCommand } from "@stricli/core";
import { explainCluster, type ClusterReport } from "../../lib/diagnosis/reports/cluster-report.ts";
import { headlineOf } from "../../lib/diagnosis/reports/headline.ts";
import { countOf } from "../../lib/diagnosis/wording.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { describeProblem, print, tableOf, timeSince } from "../layout.ts";
import { readSnapshot } from "../read-snapshot.ts";

/** A table shows at most this many problems. JSON and YAML have all of them. */
const MAX_SHOWN = 20;

/** Longest wait for a cluster that works, and the time between two looks (milliseconds). */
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
    // MetalLB's definition of ServiceL2Status has no field for the MAC address, and none for a
    // test.
    const isDone = ({ healthy, services }: ClusterReport): boolean =>
      healthy &&
      (!wait ||
        services.every(
          ({ state, proof, layer2 }) =>
            state !== "starting" && (proof !== "untested" || layer2?.mac === ""),
        ));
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
      wait: {
        kind: "boolean",
        default: false,
        withNegated: false,
        brief: "Wait until there are no errors, for up to 5 minutes",
      },
    },
    aliases: clusterAliases,
  },
  docs: {
    brief: "Show whether everything works, and what to fix if not",
    fullDescription:
      "Shows whether everything works, and what to fix if not.\nExit codes: 0 if there are no errors, 1 if there are, 2 if the cluster can't be read.\nWith --wait, 0 also means that no Service waits for its pods or its first test.",
  },
});

/** The report as text. */
export function describeReport({
  at,
  problems,
  services,
  pools,
  nodes,
  sessions,
}: ClusterReport): string {
  const reachable = services.filter(({ state }) => state === "reachable").length;
  const others = (
    [
      ["announced", "announced but unverified"],
      ["starting", "starting"],
    ] as const
  ).map(
    ([wanted, text]) => [services.filter(({ state }) => state === wanted).length, text] as const,
  );
  const ready = nodes.filter(({ speaker }) => speaker === "ready").length;
  const blocks = [
    `${headlineOf({ problems })} ${reachable} of ${countOf(services.length, "Service")} ${services.length === 1 ? "is" : "are"} reachable,${others.map(([count, text]) => (count === 0 ? "" : ` ${count} ${count === 1 ? "is" : "are"} ${text},`)).join("")} and ${ready} of ${countOf(nodes.length, "node")} ${nodes.length === 1 ? "has" : "have"} a ready speaker.\n`,
    ...problems.slice(0, MAX_SHOWN).map(describeProblem),
    ...(problems.length > MAX_SHOWN
      ? [`${problems.length - MAX_SHOWN} more. To see all, use --output yaml.\n`]
      : []),
    tableOf(
      ["POOL", "USED", "FREE", "ADDRESSES"],
      pools.map(({ name, ipv4, ipv6, addresses }) => [
        name,
        String(ipv4.used + ipv6.used),
        String(ipv4.free + ipv6.free),
        addresses.join(", "),
      ]),
    ),
    tableOf(
      ["NODE", "SPEAKER", "LAYER2", "BGP", "NOTE"],
      nodes.map(({ name, speaker, leads, bgpServices, obstacle = "" }) => [
        name,
        speaker,
        String(leads.length),
        String(bgpServices),
        obstacle === "" ? "" : `Can't announce: ${obstacle}`,
      ]),
    ),
    ...(sessions.length === 0
      ? []
      : [
          tableOf(
            ["BGP SESSION", "PEER", "STATE", "SINCE", "BFD", "PREFIXES"],
            sessions.map(({ node, peer, state, since, bfd, prefixesSent }) => [
              node,
              peer,
              state,
              timeSince(since, at),
              bfd,
              String(prefixesSent),
            ]),
          ),
        ]),
  ];
  return blocks.join("\n");
}
