/**
 * `kubectl herald move SERVICE NODE`: hands the address of a Service over to a node that you
 * choose.
 */
import { buildCommand } from "@stricli/core";
import { PREFERRED_NODE } from "../../lib/config/annotations.ts";
import { listOf } from "../../lib/wording.ts";
import { checkNamespace } from "../cluster/check-namespace.ts";
import { handOver, isConfirmed } from "../cluster/hand-over.ts";
import { type Cluster, nameCluster, openCluster } from "../cluster/open-cluster.ts";
import { findServices, serviceArgument } from "../cluster/service-argument.ts";
import { type CliContext, CliError, PROBLEMS_FOUND } from "../context.ts";
import { unpinCommand } from "../diagnosis/serving/pins.ts";
import { planMove } from "../diagnosis/serving/planned-move.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../input/cluster-flags.ts";
import { toggle } from "../input/flags.ts";
import { nodeArgument } from "../input/node-argument.ts";
import { command, paragraph } from "../output/blocks.ts";
import { commandLinesFor } from "../output/cluster-commands.ts";
import { print, withProgress } from "../output/print.ts";

interface MoveFlags extends ClusterFlags {
  readonly pin: boolean;
  readonly yes: boolean;
}

/**
 * The command `move`, which checks that the move can work, asks the user, and waits for the
 * handover.
 */
export const moveCommand = buildCommand<MoveFlags, [service: string, node: string], CliContext>({
  async func(flags, wanted, to) {
    const cluster = await openCluster(this, flags);
    nameCluster(cluster);
    const { view } = cluster;
    const key = serviceToMove(wanted, cluster);
    await checkNamespace(cluster);
    const plan = planMove(view, key, to, flags.pin);
    const finish = (moved: boolean, message: string, commands: readonly string[] = []): void => {
      const exitCode = moved || plan.kind === "done" ? 0 : PROBLEMS_FOUND;
      const lines = [message, ...commandLinesFor(flags, commands)];
      print(this, flags, {
        data: { service: key, to, moved, message: lines.join("\n") },
        blocks: [paragraph(message), ...commands.map((text) => command(text, "  "))],
        exitCode,
      });
    };
    if (plan.kind !== "possible") {
      finish(false, plan.message);
      return;
    }
    const { from } = plan;
    const addresses = listOf(plan.addresses);
    const established = view.cluster.parts.speakers.settings.connectionDraining
      ? `Established TCP connections continue through ${from}.`
      : "Established connections may break.";
    const warning = [
      paragraph(`This moves ${addresses} of ${listOf(plan.services)} from ${from} to ${to}.`),
      paragraph(`New connections continue to work. ${established}`),
    ];
    if (from !== to && !flags.yes && !(await isConfirmed(this, warning))) {
      finish(false, "Nothing was changed.");
      return;
    }

    const began = this.clock.now();
    const moved = await withProgress(this, `Waiting for ${to} to take over ${addresses}`, () =>
      handOver({ ...plan, to, pins: flags.pin }, cluster),
    );
    const seconds = ((this.clock.now() - began) / 1000).toFixed(1);
    const failure =
      `${to} didn't take over ${addresses} within ${seconds} s, so ${from} is still the leader. ` +
      "Run 'kubectl herald status' to find the cause, and try again.";
    const success = [
      ...(from === to ? [] : [`Moved ${addresses} from ${from} to ${to} in ${seconds} s.`]),
      ...(flags.pin ? [`To unpin it from ${to}, run:`] : []),
    ];
    if (moved) finish(true, success.join(" "), flags.pin ? plan.services.map(unpinCommand) : []);
    else finish(false, failure);
  },
  parameters: {
    flags: {
      ...clusterFlags,
      pin: toggle("Make the node the preferred one, so that the address always returns to it"),
      yes: toggle("Skip the confirmation prompt"),
    },
    aliases: { ...clusterAliases, y: "yes" },
    positional: { kind: "tuple", parameters: [serviceArgument, nodeArgument] },
  },
  docs: {
    brief: "Move the address of a Service to another node",
    fullDescription:
      "Moves the address of a Service to another node. New connections continue to work. " +
      "Without connection draining, established connections may break.\n" +
      `The Service has the annotation ${PREFERRED_NODE} meanwhile. With --pin, it keeps it.\n` +
      "Exit codes: 0 if the node has the address, 1 if not, " +
      "2 if the cluster can't be read or you interrupt the move.",
  },
});

/**
 * Returns the "namespace/name" of the Service to move. If several share the address, they move
 * together, so any of them will do.
 *
 * @throws CliError if there is no such Service, or several namespaces have one with this name
 */
function serviceToMove(wanted: string, cluster: Cluster): string {
  const keys = findServices(wanted, cluster);
  const [key = ""] = keys;
  if (keys.length > 1 && key.endsWith(`/${wanted}`)) {
    throw new CliError(`Several Services have this name: ${listOf(keys)}. Choose one with -n.`);
  }
  return key;
}
