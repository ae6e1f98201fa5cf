/**
 * `kubectl herald test [SERVICE]`: asks the speakers to connect to Services as a client would, and
 * reports whether that works.
 */
import { buildCommand } from "@stricli/core";
import {
  type ClusterView,
  type ServiceEntry,
  viewOf,
} from "../../lib/diagnosis/cluster/cluster-view.ts";
import { leaderStatus } from "../../lib/diagnosis/cluster/speaker-statuses.ts";
import { reachabilityOf } from "../../lib/diagnosis/reachability/reachability.ts";
import { isOnPurpose } from "../../lib/diagnosis/reachability/result.ts";
import { explainUnmanagedService } from "../../lib/diagnosis/reachability/unmanaged-service.ts";
import { type ClusterReport, reportOf } from "../../lib/diagnosis/reports/cluster-report.ts";
import type { ServiceReport } from "../../lib/diagnosis/reports/service-report.ts";
import { countOf } from "../../lib/diagnosis/wording.ts";
import { serviceL2Statuses } from "../../lib/kube/objects.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, CliError, COULD_NOT_FIND_OUT, PROBLEMS_FOUND } from "../context.ts";
import { optionalText } from "../flags.ts";
import { describeProblem, print, tableOf } from "../layout.ts";
import { readSnapshot, type SnapshotOptions } from "../read-snapshot.ts";
import { serviceArgument, serviceKey } from "../service-argument.ts";

/**
 * Longest wait for the next result: a speaker begins after a second, and needs up to 9 more for a
 * Service that doesn't answer. Together, the speakers test 20 Services per second, so each one
 * pauses longer in a larger cluster.
 */
const TIMEOUT_MS = 15_000;
const PER_SPEAKER_MS = 100;
const POLL_MS = 300;

interface TestFlags extends ClusterFlags {
  readonly namespace?: string;
}

export const testCommand = buildCommand<TestFlags, [wanted?: string], CliContext>({
  async func({ output, heraldNamespace, namespace, ...flags }, wanted) {
    const connection = this.connect(flags);
    const service =
      wanted === undefined
        ? undefined
        : { key: serviceKey(wanted, namespace ?? connection.namespace), address: wanted };
    const { exitCode, ...result } = await testServices(service, {
      client: connection.client,
      clock: this.clock,
      namespace: heraldNamespace,
    });
    print(this, output, { data: result, text: () => describeTest(result) });
    if (exitCode !== 0) this.process.exitCode = exitCode;
  },
  parameters: {
    flags: {
      ...clusterFlags,
      namespace: optionalText("name", "Namespace of the Service"),
    },
    aliases: { ...clusterAliases, n: "namespace" },
    positional: { kind: "tuple", parameters: [{ ...serviceArgument, optional: true }] },
  },
  docs: {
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

interface TestReport {
  readonly services: readonly ServiceReport[];
  /** Errors that concern the Services. */
  readonly problems: ClusterReport["problems"];
}

/**
 * @param wanted the "namespace/name" of a Service, or its address. Undefined means all Services,
 *   and also the installation
 * @throws CliError, KubeError
 */
async function testServices(
  wanted: { readonly key: string; readonly address: string } | undefined,
  options: SnapshotOptions,
): Promise<TestReport & { readonly exitCode: number }> {
  const view = viewOf(await readSnapshot(options));
  const entries = [...view.services.values()].filter(
    ({ info }) =>
      wanted === undefined || info.key === wanted.key || info.ingress.includes(wanted.address),
  );
  if (wanted !== undefined && entries.length === 0) {
    throw new CliError(explainUnmanagedService(wanted.key, view));
  }
  await testAgain(entries, view, options);
  const report = reportOf(viewOf(await readSnapshot(options)));
  const keys = new Set(entries.map(({ info }) => info.key));
  const services = report.services.filter(({ service }) => keys.has(service));
  const problems = report.problems.filter(
    ({ severity, subject }) =>
      severity === "error" &&
      (wanted === undefined || keys.has(`${subject.namespace}/${subject.name}`)),
  );
  // A Service that is scaled to zero is a failure only for a user who asks for it.
  const hasFailed =
    problems.length > 0 ||
    services.some(
      ({ problem }) => problem !== undefined && (wanted !== undefined || !isOnPurpose(problem)),
    );
  if (hasFailed) return { services, problems, exitCode: PROBLEMS_FOUND };
  const counted = services.filter(
    ({ proof }) => proof !== undefined && (wanted !== undefined || proof !== "untestable"),
  );
  const isProven = counted.length > 0 && counted.every(({ proof }) => proof === "connected");
  return {
    services,
    problems,
    exitCode: isProven ? 0 : COULD_NOT_FIND_OUT,
  };
}

/** Deletes the earlier results, so that the speakers test again. Waits while new ones arrive. */
async function testAgain(
  entries: readonly ServiceEntry[],
  { cluster, snapshot: { namespace, l2Statuses } }: ClusterView,
  { client, clock }: SnapshotOptions,
): Promise<void> {
  const isTestable = (entry: ServiceEntry): boolean => {
    const state =
      entry.leader === undefined
        ? undefined
        : reachabilityOf({ ...entry, leader: { ...entry.leader, test: undefined } }, cluster);
    return state?.kind === "announced" && state.proof === "untested";
  };
  const services = new Set(entries.filter(isTestable).map(({ info }) => info.key));
  const tested = l2Statuses.filter((object) => services.has(leaderStatus(object).service));
  for (const { metadata } of tested) {
    await client.patch(
      serviceL2Statuses,
      { namespace, name: metadata.name },
      { status: { test: null } },
      { subresource: "status" },
    );
  }
  const timeoutMs = TIMEOUT_MS + cluster.parts.speakers.ready.size * PER_SPEAKER_MS;
  let end = clock.now() + timeoutMs;
  let pending = tested.length;
  while (pending > 0 && clock.now() < end) {
    await sleep(clock, POLL_MS);
    const { items } = await client.list(serviceL2Statuses, { namespace });
    const untested = items
      .map(leaderStatus)
      .filter(({ service, test }) => test === undefined && services.has(service));
    if (untested.length < pending) {
      pending = untested.length;
      end = clock.now() + timeoutMs;
    }
  }
}

function describeTest({ services, problems }: TestReport): string {
  const reachable = services.filter(({ proof }) => proof === "connected").length;
  const isUnproven = services.some(({ proof = "connected" }) => proof !== "connected");
  const verb = services.length === 1 ? "is" : "are";
  const summary = `${reachable} of ${countOf(services.length, "Service")} ${verb} reachable.`;
  const hint = " Where the state is 'announced', the result says why the test is inconclusive.";
  const blocks = [`${summary}${isUnproven ? hint : ""}\n`, ...problems.map(describeProblem)];
  const rows = services.map((each) => [
    each.service,
    each.addresses.join(", "),
    each.state,
    each.summary,
  ]);
  if (rows.length > 0) blocks.push(tableOf(["SERVICE", "ADDRESS", "STATE", "RESULT"], rows));
  return blocks.join("\n");
}
