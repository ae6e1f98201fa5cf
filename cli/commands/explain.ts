/** `kubectl herald explain SERVICE`: where a Service is reachable, or why it isn't. */
import { buildCommand } from "@stricli/core";
import { type ClusterView, viewOf } from "../../lib/diagnosis/cluster/cluster-view.ts";
import { explainUnmanagedService } from "../../lib/diagnosis/reachability/unmanaged-service.ts";
import { type BackupReport, backupOf } from "../../lib/diagnosis/reports/backup-report.ts";
import { reportOf } from "../../lib/diagnosis/reports/cluster-report.ts";
import type { Layer2Report, ServiceReport } from "../../lib/diagnosis/reports/service-report.ts";
import { listOf } from "../../lib/diagnosis/wording.ts";
import type { DeadNode } from "../../lib/placement/speaker-status.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { CliError, type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { optionalText } from "../flags.ts";
import { print, tableOf, timeSince } from "../layout.ts";
import { readSnapshot } from "../read-snapshot.ts";
import { serviceArgument, serviceKey } from "../service-argument.ts";

interface ServiceDetails extends ServiceReport {
  /** The nodes of the cluster that are down. */
  readonly downNodes: readonly DeadNode[];
  readonly backup?: BackupReport;
  readonly tcpPort?: number;
}

interface ExplainFlags extends ClusterFlags {
  readonly namespace?: string;
}

export const explainCommand = buildCommand<ExplainFlags, [wanted: string], CliContext>({
  async func({ output, heraldNamespace, namespace, ...flags }, wanted) {
    const connection = this.connect(flags);
    const { client } = connection;
    const view = viewOf(
      await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace }),
    );
    const report = reportOf(view);
    const key = serviceKey(wanted, namespace ?? connection.namespace);
    const found = report.services
      .filter(({ service, addresses }) => service === key || addresses.includes(wanted))
      .map((service) => detailsOf(service, view));
    if (found.length === 0) throw new CliError(explainUnmanagedService(key, view));
    print(this, output, {
      data: found.length === 1 ? (found[0] ?? {}) : found,
      text: () => found.map((service) => describe(service, report.at)).join("\n"),
    });
    const fails = found.some(({ problem, lostPods }) => (problem ?? lostPods) !== undefined);
    if (fails) this.process.exitCode = PROBLEMS_FOUND;
  },
  parameters: {
    flags: {
      ...clusterFlags,
      namespace: optionalText("name", "Namespace of the Service"),
    },
    aliases: { ...clusterAliases, n: "namespace" },
    positional: { kind: "tuple", parameters: [serviceArgument] },
  },
  docs: {
    brief: "Explain where a Service is reachable, or why it isn't",
    fullDescription:
      "Explains where a Service is reachable, or why it isn't.\n" +
      "Exit codes: 0 if a node announces it and no test has failed, 1 if not, " +
      "2 if the cluster can't be read.\n" +
      "Only 'kubectl herald test' proves that clients reach the Service.",
  },
});

function detailsOf(report: ServiceReport, view: ClusterView): ServiceDetails {
  const backup = backupOf(report.service, view);
  const sample = view.services.get(report.service)?.info.sample;
  const hasTcpPort = sample?.protocol === "TCP" && report.addresses.length > 0;
  return {
    ...report,
    ...(backup === undefined ? {} : { backup }),
    downNodes: [...view.downNodes].map(([node, since]) => ({ node, since })),
    ...(hasTcpPort ? { tcpPort: sample.port } : {}),
  };
}

function describe(details: ServiceDetails, now: string): string {
  const { service, addresses, pool, state, summary, problem, layer2, tcpPort, history } = details;
  const headline = `${service} is ${state === "pending" ? "waiting for an address" : state}.`;
  const lines = [problem === undefined ? `${headline} ${summary}` : headline, ""];
  if (addresses.length > 0) {
    const origin = pool === undefined ? "" : ` from pool "${pool}"`;
    lines.push(`Address: ${addresses.join(", ")}${origin}`);
  }
  if (problem !== undefined) {
    lines.push(`Reason:  ${problem.reason}. ${summary}`);
    if (problem.nextStep !== "") lines.push(`Fix:     ${problem.nextStep}`);
    if (problem.command !== undefined) lines.push(`         ${problem.command}`);
  }
  if (layer2 !== undefined) {
    lines.push(...describeLeader(layer2, now));
    lines.push(`Backup:  ${describeBackup(layer2.node, details.backup)}`);
  }
  for (const { node, peers } of details.bgp) {
    lines.push(`BGP:     ${node} announces it to ${listOf(peers)}`);
  }
  for (const { node, since } of details.downNodes) {
    lines.push(`Down:    ${node} stopped answering ${timeSince(since, now)} ago`);
  }
  if (tcpPort !== undefined) {
    lines.push(`Try it:  nc -vz ${addresses[0] ?? ""} ${tcpPort}`);
    lines.push("         Service addresses don't answer ping.");
  }
  if (history.length > 0) {
    const rows = history.map(({ at, reason, message }) => [
      `${timeSince(at, now)} ago`,
      reason,
      message,
    ]);
    lines.push("", tableOf(["WHEN", "EVENT", "MESSAGE"], rows).trimEnd());
  }
  return `${lines.join("\n")}\n`;
}

function describeLeader(
  { node, since, why, mac, interfaces }: Layer2Report,
  now: string,
): string[] {
  const where = interfaces.length === 0 ? "" : ` on ${listOf(interfaces)}`;
  const lines = [`Leader:  ${node}${where}${mac === "" ? "" : `, MAC address ${mac}`}`];
  const age = timeSince(since, now);
  if (age !== "") lines.push(`Since:   ${age} ago. ${why}`);
  return lines;
}

function describeBackup(leader: string, backup: BackupReport | undefined): string {
  if (backup?.next === undefined) return `None. If ${leader} fails, the address is unreachable.`;
  const eligible = backup.others.length < 2 ? "" : ` Eligible nodes: ${listOf(backup.others)}.`;
  return `${backup.next} takes over if ${leader} fails.${eligible}`;
}
