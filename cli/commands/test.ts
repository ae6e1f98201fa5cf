/**
 * `kubectl herald test [SERVICE]`: asks the speakers to connect to Services as a client would, and
 * reports whether that works.
 */
import { buildCommand } from "@stricli/core";
import { isAbout, type Problem } from "../../lib/diagnosis/problem.ts";
import { reachabilityOf } from "../../lib/diagnosis/reachability/reachability.ts";
import { isScaledToZero } from "../../lib/diagnosis/reachability/result.ts";
import { isNotFound } from "../../lib/kube/client.ts";
import { serviceL2Statuses } from "../../lib/kube/objects.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { leaderStatus, type LeaderStatus } from "../../lib/status/parse-statuses.ts";
import { countOf, listOf } from "../../lib/wording.ts";
import { checkNamespace } from "../cluster/check-namespace.ts";
import {
  type Cluster,
  namespaceFilterOf,
  openCluster,
  readAgain,
} from "../cluster/open-cluster.ts";
import { findServices, selectServices, serviceArgument } from "../cluster/service-argument.ts";
import { limitReport } from "../cluster/show.ts";
import { type CliContext, COULD_NOT_FIND_OUT, PROBLEMS_FOUND } from "../context.ts";
import type { ServiceReport } from "../diagnosis/reports/service-report.ts";
import { reportOf } from "../diagnosis/summary/cluster-report.ts";
import { type Finding, findingsOf } from "../diagnosis/summary/findings.ts";
import { countStates } from "../diagnosis/summary/headline.ts";
import type { ClusterView, ServiceEntry } from "../diagnosis/view/cluster-view.ts";
import { selectorAliases, type SelectorFlags, selectorFlags } from "../input/cluster-flags.ts";
import { type Block, paragraph, sections, table, type Tone, toned } from "../output/blocks.ts";
import { describeFinding, describeScope, describeState } from "../output/describe.ts";
import { print, type Result, withProgress } from "../output/print.ts";

/**
 * The longest wait for the next test result. A speaker begins to test after a second, and needs up
 * to 9 more seconds for a Service that doesn't answer.
 */
const TIMEOUT_MS = 15_000;
/**
 * Extra time for each ready speaker. Together, the speakers test 20 Services per second, so each
 * speaker pauses longer between its tests in a larger cluster.
 */
const PER_SPEAKER_MS = 100;
/** Extra time for each port after the first, because a speaker tests one port after the other. */
const PER_PORT_MS = 10_000;
const MAX_TIMEOUT_MS = 300_000;
const POLL_MS = 300;

/** The color of the summary, by exit code. */
const TONES = new Map<number, Tone>([
  [PROBLEMS_FOUND, "error"],
  [COULD_NOT_FIND_OUT, "warning"],
]);

/**
 * The command `test`, which makes the speakers repeat their connection tests, and prints the
 * results.
 */
export const testCommand = buildCommand<SelectorFlags, string[], CliContext>({
  async func(flags, ...names) {
    const cluster = await openCluster(this, flags);
    const named = new Set(names.flatMap((name) => findServices(name, cluster)));
    await checkNamespace(cluster);
    const isNamed = named.size > 0;
    const isSelected = isNamed
      ? (key: string) => named.has(key)
      : await selectServices(cluster, flags, namespaceFilterOf(cluster));
    const entries = [...cluster.view.services.values()].filter(({ info }) => isSelected(info.key));
    await withProgress(this, "Asking the speakers for a test", (show) =>
      testAgain(entries, cluster, show),
    );
    print(this, flags, resultOf(await readAgain(cluster), isSelected, isNamed));
  },
  parameters: {
    flags: selectorFlags,
    aliases: selectorAliases,
    positional: { kind: "array", parameter: serviceArgument },
  },
  docs: {
    customUsage: ["[service...]"],
    brief: "Connect to Services as a client would",
    fullDescription:
      "Connects to a Service as a client would, or to all Services. " +
      "The connection comes from a node other than the leader.\n" +
      "Requires RBAC permission to patch servicel2statuses/status in Herald's namespace.\n" +
      "Exit codes: 0 if the connections worked, 1 if one failed, " +
      "2 if the result is inconclusive. " +
      "Without a name, Services that can't be tested don't count.",
  },
});

/**
 * Builds the command's output and exit code from the state of the cluster after the tests.
 *
 * @param isNamed whether the user named the Services. If not, errors of the installation count too
 */
function resultOf(
  view: ClusterView,
  isSelected: (key: string) => boolean,
  isNamed: boolean,
): Result {
  const { services, problems: all } = limitReport(reportOf(view), isSelected);
  const counts = ({ severity, subject }: Problem): boolean =>
    severity === "error" && (!isNamed || subject.kind === "Service");
  const problems = all.filter(counts);
  const uncertain = services.filter(({ state }) => state === "uncertain");
  const isShown = (problem: Problem): boolean =>
    counts(problem) || uncertain.some(({ service }) => isAbout(service, problem));
  const findings = findingsOf(all, view).filter((each) => [each, ...each.related].some(isShown));
  const exitCode = problems.length > 0 ? PROBLEMS_FOUND : exitCodeOf(services, isNamed);
  return {
    data: { services, problems },
    blocks: describeTest(services, findings, exitCode),
    exitCode,
  };
}

function exitCodeOf(services: readonly ServiceReport[], isNamed: boolean): number {
  // Services that are scaled to zero or can't be tested count only if the user has named them.
  const counts = ({ problem, state, awaitsTest }: ServiceReport): boolean =>
    problem === undefined ? state !== "untested" || awaitsTest === true : !isScaledToZero(problem);
  const counted = isNamed ? services : services.filter(counts);
  const isInconclusive = ({ state }: ServiceReport): boolean =>
    state === "untested" || state === "uncertain";
  const unproven = counted.filter(({ health }) => health !== "works");
  if (!unproven.every(isInconclusive)) return PROBLEMS_FOUND;
  return counted.length > 0 && unproven.length === 0 ? 0 : COULD_NOT_FIND_OUT;
}

/**
 * Deletes the earlier test results from the ServiceL2Statuses, which makes the speakers test again.
 * Waits until all new results are there, or until they stop arriving.
 */
async function testAgain(
  entries: readonly ServiceEntry[],
  { client, context: { clock }, view }: Cluster,
  showProgress: (text: string) => void,
): Promise<void> {
  const { cluster } = view;
  const { namespace, l2Statuses } = view.snapshot;
  const isTestable = (entry: ServiceEntry): boolean => {
    if (entry.leader === undefined) return false;
    const leader = { ...entry.leader, test: undefined };
    const state = reachabilityOf({ ...entry, leader }, cluster);
    return state?.kind === "untested" && state.awaitsTest === true;
  };
  const testable = entries.filter(isTestable);
  // Use only the ServiceL2Status of each Service's leader. A node in another network can have one
  // too, but nobody tests that one.
  const leaders = new Map(testable.map(({ info, leader }) => [info.key, leader?.node]));
  const isOfLeader = ({ service, node }: LeaderStatus): boolean => leaders.get(service) === node;
  const tested = l2Statuses.filter((object) => isOfLeader(leaderStatus(object)));
  for (const { metadata } of tested) {
    const name = { namespace, name: metadata.name };
    await client
      .patch(serviceL2Statuses, name, { status: { test: null } }, { subresource: "status" })
      .catch((error: unknown) => {
        // A speaker deletes its status when the VIP moves.
        if (!isNotFound(error)) throw error;
      });
  }
  const mostPorts = Math.max(1, ...testable.map(({ tcpPorts }) => tcpPorts.length));
  const timeoutMs = Math.min(
    TIMEOUT_MS + cluster.parts.speakers.ready.size * PER_SPEAKER_MS + (mostPorts - 1) * PER_PORT_MS,
    MAX_TIMEOUT_MS,
  );
  let end = clock.now() + timeoutMs;
  let pending = tested.length;
  while (pending > 0 && clock.now() < end) {
    showProgress(
      `Testing: ${tested.length - pending} of ${countOf(tested.length, "Service")} done`,
    );
    await sleep(clock, POLL_MS);
    const { items } = await client.list(serviceL2Statuses, { namespace });
    const untested = items
      .map(leaderStatus)
      .filter((status) => status.test === undefined && isOfLeader(status));
    if (untested.length < pending) {
      pending = untested.length;
      end = clock.now() + timeoutMs;
    }
  }
}

function describeTest(
  services: readonly ServiceReport[],
  findings: readonly Finding[],
  exitCode: number,
): Block[] {
  const summary = `${listOf(countStates(services), Infinity)}.`;
  const tone = TONES.get(exitCode) ?? "good";
  const rows = services.map((each) => [
    each.service,
    each.addresses.join(", "),
    describeState(each),
    each.summary,
  ]);
  return sections(
    [paragraph(toned(tone, summary)), ...describeScope(services, true)],
    ...findings.map(describeFinding),
    rows.length === 0 ? [] : table(["SERVICE", "ADDRESS", "STATE", "RESULT"], rows),
  );
}
