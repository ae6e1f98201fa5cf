/** `kubectl herald explain SERVICE`: the whole story of one Service, in words. */
import { buildCommand } from "@stricli/core";
import { viewOf } from "../../lib/diagnosis/cluster/cluster-view.ts";
import { explainUnmanagedService } from "../../lib/diagnosis/reachability/unmanaged-service.ts";
import { type BackupReport, backupOf } from "../../lib/diagnosis/reports/backup-report.ts";
import { reportOf } from "../../lib/diagnosis/reports/cluster-report.ts";
import type { ServiceReport } from "../../lib/diagnosis/reports/service-report.ts";
import { listOf } from "../../lib/diagnosis/wording.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { CliError, type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { print, tableOf, timeSince } from "../layout.ts";
import { readSnapshot } from "../read-snapshot.ts";
import { serviceArgument, serviceKey } from "../service-argument.ts";

interface Story extends ServiceReport {
  readonly backup?: BackupReport;
  readonly tcpPort?: number;
}

interface ExplainFlags extends ClusterFlags {
  readonly namespace?: string;
}

export const explainCommand = buildCommand<ExplainFlags, [wanted: string], CliContext>({
  async func({ output, heraldNamespace, namespace, ...flags }, wanted) {
    const connection = this.connect(flags);
    const view = viewOf(
      await readSnapshot({
        client: connection.client,
        clock: this.clock,
        namespace: heraldNamespace,
      }),
    );
    const report = reportOf(view);
    const key = serviceKey(wanted, namespace ?? connection.namespace);
    const found = report.services
      .filter(({ service, addresses }) => service === key || addresses.includes(wanted))
      .map((each): Story => {
        const backup = backupOf(each.service, view);
        const sample = view.services.get(each.service)?.info.sample;
        return {
          ...each,
          ...(backup === undefined ? {} : { backup }),
          ...(sample?.protocol === "TCP" && each.addresses.length > 0
            ? { tcpPort: sample.port }
            : {}),
        };
      });
    if (found.length === 0) throw new CliError(explainUnmanagedService(key, view));
    print(this, output, {
      data: found.length === 1 ? (found[0] ?? {}) : found,
      text: () => found.map((service) => describe(service, report.at)).join("\n"),
    });
    if (found.some(({ problem }) => problem !== undefined)) this.process.exitCode = PROBLEMS_FOUND;
  },
  parameters: {
    flags: {
      ...clusterFlags,
      namespace: {
        kind: "parsed",
        parse: String,
        optional: true,
        placeholder: "name",
        brief: "Namespace of the Service",
      },
    },
    aliases: { ...clusterAliases, n: "namespace" },
    positional: { kind: "tuple", parameters: [serviceArgument] },
  },
  docs: {
    brief: "Explain where a Service is reachable, or why it isn't",
    fullDescription:
      "Explains where a Service is reachable, or why it isn't.\nExit codes: 0 if a node announces it and no test has failed, 1 if not, 2 if the cluster can't be read.\nOnly 'kubectl herald test' proves that clients reach the Service.",
  },
});

function describe(
  {
    service,
    addresses,
    pool,
    state,
    summary,
    problem,
    layer2,
    backup,
    bgp,
    tcpPort,
    history,
  }: Story,
  at: string,
): string {
  const lines = [
    `${service} is ${state === "pending" ? "waiting for an address" : state}.${problem === undefined ? ` ${summary}` : ""}`,
    "",
  ];
  if (addresses.length > 0) {
    lines.push(
      `Address: ${addresses.join(", ")}${pool === undefined ? "" : ` from pool "${pool}"`}`,
    );
  }
  if (problem !== undefined) {
    lines.push(
      `Reason:  ${problem.reason}. ${summary}`,
      ...(problem.nextStep === "" ? [] : [`Fix:     ${problem.nextStep}`]),
      ...(problem.command === undefined ? [] : [`         ${problem.command}`]),
    );
  }
  if (layer2 !== undefined) {
    const { node, since, why, mac, interfaces } = layer2;
    const { next, others = [] } = backup ?? {};
    const where = interfaces.length === 0 ? "" : ` on ${listOf(interfaces)}`;
    lines.push(`Leader:  ${node}${where}${mac === "" ? "" : `, MAC address ${mac}`}`);
    const age = timeSince(since, at);
    if (age !== "") lines.push(`Since:   ${age} ago. ${why}`);
    lines.push(
      next === undefined
        ? `Backup:  None. If ${node} fails, the address is unreachable.`
        : `Backup:  ${next} takes over if ${node} fails.${others.length < 2 ? "" : ` Eligible nodes: ${listOf(others)}.`}`,
    );
  }
  for (const { node, peers } of bgp) {
    lines.push(`BGP:     ${node} announces it to ${listOf(peers)}`);
  }
  if (tcpPort !== undefined) {
    lines.push(
      `Try it:  nc -vz ${addresses[0] ?? ""} ${tcpPort}`,
      "         Service addresses don't answer ping.",
    );
  }
  if (history.length > 0) {
    lines.push(
      "",
      tableOf(
        ["WHEN", "EVENT", "MESSAGE"],
        history.map(({ at: then, reason, message }) => [
          `${timeSince(then, at)} ago`,
          reason,
          message,
        ]),
      ).trimEnd(),
    );
  }
  return `${lines.join("\n")}\n`;
}
