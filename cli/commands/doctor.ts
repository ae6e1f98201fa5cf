/**
 * `kubectl herald doctor`: finds known problems, and says how to fix each. Unlike `status`, it also
 * checks what lies outside of Herald, such as the configuration of kube-proxy.
 */
import { buildCommand } from "@stricli/core";
import { countOf, listOf } from "../../lib/wording.ts";
import { checkNamespace } from "../cluster/check-namespace.ts";
import { openCluster } from "../cluster/open-cluster.ts";
import { type EnvironmentRead, environmentReader } from "../cluster/read-environment.ts";
import { OnlyMetalLb } from "../cluster/read-snapshot.ts";
import { selectedReport, show } from "../cluster/show.ts";
import { type CliContext, COULD_NOT_FIND_OUT, PROBLEMS_FOUND } from "../context.ts";
import { singleNodeControllersOf } from "../diagnosis/reports/single-node-controllers.ts";
import type { ClusterReport } from "../diagnosis/summary/cluster-report.ts";
import { findingsOf } from "../diagnosis/summary/findings.ts";
import { summaryOf } from "../diagnosis/summary/headline.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { overviewAliases, type OverviewFlags, overviewFlags } from "../input/cluster-flags.ts";
import { paragraph, sections } from "../output/blocks.ts";
import {
  describeFinding,
  describeHeadline,
  describeScope,
  describeUntested,
} from "../output/describe.ts";
import { note, print, type Result } from "../output/print.ts";
import {
  describeSingleNodeControllers,
  describeSingleNodeServices,
} from "../output/single-node-advice.ts";
import { predictSwitch } from "./simulate-switch.ts";

/** The command `doctor`, which runs all checks, and prints each finding with its fix. */
export const doctorCommand = buildCommand<OverviewFlags, [], CliContext>({
  async func(flags) {
    const cluster = await openCluster(this, flags).catch((error: unknown) => {
      if (error instanceof OnlyMetalLb) return error;
      throw error;
    });
    if (cluster instanceof OnlyMetalLb) {
      note(
        this,
        "Herald isn't installed, so this is the result of 'kubectl herald simulate switch'.",
      );
      const result = await predictSwitch(this, { ...flags, heraldNamespace: cluster.namespace });
      print(this, flags, { ...result, exitCode: COULD_NOT_FIND_OUT });
      return;
    }
    await checkNamespace(cluster);
    const readEnvironment = environmentReader(cluster.client, this.clock, { waits: !flags.watch });
    await show(cluster, flags, async (view) => {
      const read = await readEnvironment(view.snapshot);
      const report = await selectedReport(cluster, flags, {
        ...view,
        environment: read.environment,
      });
      return diagnose(report, read, view);
    });
  },
  parameters: {
    flags: overviewFlags,
    aliases: overviewAliases,
  },
  docs: {
    brief: "Find known problems, and say how to fix each",
    fullDescription:
      "Finds known problems, and says how to fix each. Changes nothing.\n" +
      "It names the checks that it skips because you lack an RBAC permission.\n" +
      "On a cluster that has only MetalLB, it runs 'simulate switch'.\n" +
      "Exit codes: 0 if there are no errors, 1 if there are, " +
      "2 if the cluster can't be read, or has no Herald.",
  },
});

function diagnose(report: ClusterReport, read: EnvironmentRead, view: ClusterView): Result {
  const { problems, singleNodeServices } = report;
  const singleNodeControllers = singleNodeControllersOf(view.snapshot);
  const findings = findingsOf(problems, view);
  const checked = describeChecks(report, read);
  const services = report.services.map(({ service, health, state, whyNotTested }) => ({
    service,
    health,
    state,
    whyNotTested,
  }));
  const untested = services
    .filter(({ health }) => health === "notTested")
    .map(({ service }) => service);
  const headline = describeHeadline(findings);
  const isWell = findings.length === 0;
  return {
    // JSON and YAML have an entry for each affected object, while the text groups them.
    data: {
      findings: problems,
      services,
      singleNodeControllers,
      singleNodeServices,
      checked,
      notChecked: read.forbidden,
      untested,
    },
    blocks: sections(
      isWell ? paragraph([headline, " ", summaryOf(report)]) : [],
      ...findings.map(describeFinding),
      describeUntested(report.services),
      describeSingleNodeControllers(singleNodeControllers),
      describeSingleNodeServices(singleNodeServices),
      [paragraph(isWell ? checked : [headline, " ", checked]), ...describeScope(report.services)],
    ),
    exitCode: findings[0]?.severity === "error" ? PROBLEMS_FOUND : 0,
  };
}

function describeChecks(
  { services, pools, nodes, sessions }: ClusterReport,
  { checked, forbidden }: EnvironmentRead,
): string {
  const everything = [
    countOf(services.length, "Service"),
    countOf(pools.length, "pool"),
    countOf(nodes.length, "node"),
    ...(sessions.length === 0 ? [] : [countOf(sessions.length, "BGP session")]),
    "Herald's configuration and pods",
    ...checked,
  ];
  const skipped =
    forbidden.length === 0
      ? ""
      : ` Not checked, because you lack the RBAC permission: ${listOf(forbidden)}.`;
  return `Checked ${listOf(everything, Infinity)}.${skipped}`;
}
