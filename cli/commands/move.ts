/**
 * `kubectl herald move SERVICE NODE`: hands the address of a Service over to a node that you
 * choose.
 */
import { buildCommand } from "@stricli/core";
import { PREFERRED_NODE } from "../../lib/config/annotations.ts";
import { type ClusterView, viewOf } from "../../lib/diagnosis/cluster/cluster-view.ts";
import { planMove } from "../../lib/diagnosis/planning/planned-move.ts";
import { listOf } from "../../lib/diagnosis/wording.ts";
import { clusterAliases, type ClusterFlags, clusterFlags } from "../cluster-flags.ts";
import { type CliContext, PROBLEMS_FOUND } from "../context.ts";
import { optionalText, toggle } from "../flags.ts";
import { handOver, isConfirmed } from "../hand-over.ts";
import { print } from "../layout.ts";
import { nodeArgument } from "../node-argument.ts";
import { readSnapshot } from "../read-snapshot.ts";
import { serviceArgument, serviceKey } from "../service-argument.ts";

interface MoveFlags extends ClusterFlags {
  readonly namespace?: string;
  readonly yes: boolean;
}

export const moveCommand = buildCommand<MoveFlags, [service: string, node: string], CliContext>({
  async func({ output, heraldNamespace, namespace, yes, ...flags }, wanted, to) {
    const connection = this.connect(flags);
    const { client } = connection;
    const view = viewOf(
      await readSnapshot({ client, clock: this.clock, namespace: heraldNamespace }),
    );
    const key = keyOf(view, wanted, namespace ?? connection.namespace);
    const plan = planMove(view, key, to);
    const finish = (moved: boolean, message: string): void => {
      print(this, output, {
        data: { service: key, to, moved, message },
        text: () => `${message}\n`,
      });
      if (!moved && plan.kind !== "done") this.process.exitCode = PROBLEMS_FOUND;
    };
    if (plan.kind !== "possible") {
      finish(false, plan.message);
      return;
    }
    const { from } = plan;
    const addresses = listOf(plan.addresses);
    const warning =
      `This moves ${addresses} of ${listOf(plan.services)} from ${from} to ${to}.\n` +
      "New connections continue to work. Established connections may break.";
    if (!yes && !(await isConfirmed(this, warning))) {
      finish(false, "Nothing was changed.");
      return;
    }

    const began = this.clock.now();
    const moved = await handOver({ ...plan, to }, { client, clock: this.clock, view });
    const seconds = ((this.clock.now() - began) / 1000).toFixed(1);
    const failure =
      `${to} didn't take over ${addresses} within ${seconds} s, so ${from} is still the leader. ` +
      "Run 'kubectl herald status' to find the cause, and try again.";
    finish(moved, moved ? `Moved ${addresses} from ${from} to ${to} in ${seconds} s.` : failure);
  },
  parameters: {
    flags: {
      ...clusterFlags,
      namespace: optionalText("name", "Namespace of the Service"),
      yes: toggle("Skip the confirmation prompt"),
    },
    aliases: { ...clusterAliases, n: "namespace", y: "yes" },
    positional: { kind: "tuple", parameters: [serviceArgument, nodeArgument] },
  },
  docs: {
    brief: "Move the address of a Service to another node",
    fullDescription:
      "Moves the address of a Service to another node. New connections continue to work. " +
      "Established connections may break.\n" +
      `The Service gets the annotation ${PREFERRED_NODE}.\n` +
      "Exit codes: 0 if the node has the address, 1 if not, 2 if the cluster can't be read.",
  },
});

/** "namespace/name" of the Service with this name or address. */
function keyOf({ services }: ClusterView, wanted: string, namespace: string): string {
  const withAddress = [...services.values()].find(({ info }) => info.ingress.includes(wanted));
  return withAddress?.info.key ?? serviceKey(wanted, namespace);
}
