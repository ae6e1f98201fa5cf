/**
 * `kubectl herald doctor`: finds known problems, with a command to fix each. It also
 * checks what `status` can't see.
 */
import { buildCommand } from "@stricli/core";
import { environmentProblems } from "../../lib/diagnosis/checks/environment-problems.ts";
import type { Problem } from "../../lib/diagnosis/problem.ts";
import { explainCluster } from "../../lib/diagnosis/reports/cluster-report.ts";
import { countOf, listOf } from "../../lib/diagnosis/wording.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, COULD_NOT_FIND_OUT, PROBLEMS_FOUND } from "../context.ts";
import { describeProblem, print } from "../layout.ts";
import { readEnvironment } from "../read-environment.ts";
import { readSnapshot } from "../read-snapshot.ts";

interface Diagnosis {
  readonly findings: readonly Problem[];
  /** What the findings are about, as a sentence. */
  readonly checked: string;
}

export const doctorCommand = buildCommand<ClusterFlags, [], CliContext>({
  async func({ output, heraldNamespace, ...connection }) {
    const { client } = this.connect(connection);
    const snapshot = await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace });
    const { environment, checked, forbidden } = await readEnvironment(client, snapshot);
    const report = explainCluster(snapshot);
    const { services, pools, nodes, sessions } = report;
    const counts = [
      countOf(services.length, "Service"),
      countOf(pools.length, "pool"),
      countOf(nodes.length, "node"),
      countOf(sessions.length, "BGP session"),
    ];
    const skipped =
      forbidden.length === 0
        ? ""
        : ` Not checked, because you lack the RBAC permission: ${listOf(forbidden)}.`;
    const everything = listOf([...counts, "Herald's configuration and pods", ...checked], Infinity);
    const diagnosis: Diagnosis = {
      findings: [...environmentProblems(environment, report), ...report.problems],
      checked: `Checked ${everything}.${skipped}`,
    };
    print(this, output, { data: diagnosis, text: () => describe(diagnosis) });
    if (diagnosis.findings.some(({ severity }) => severity === "error")) {
      this.process.exitCode = PROBLEMS_FOUND;
    } else if (forbidden.length > 0) {
      this.process.exitCode = COULD_NOT_FIND_OUT;
    }
  },
  parameters: { flags: clusterFlags, aliases: clusterAliases },
  docs: {
    brief: "Find known problems, with a command to fix each",
    fullDescription:
      "Finds known problems, with a command to fix each. Changes nothing.\n" +
      "Exit codes: 0 if there are no errors, 1 if there are, " +
      "2 if you lack an RBAC permission or the cluster can't be read.",
  },
});

function describe({ findings, checked }: Diagnosis): string {
  return [
    ...findings.map(describeProblem),
    `${findings.length === 0 ? "No problems found. " : ""}${checked}\n`,
  ].join("\n");
}
