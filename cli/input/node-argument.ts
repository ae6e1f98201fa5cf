/** The argument that names a node. */
import type { TypedPositionalParameter } from "@stricli/core";
import type { ClusterView } from "../../lib/diagnosis/view/cluster-view.ts";
import { type CliContext, CliError } from "../context.ts";
import { nodeNames } from "./completions.ts";

/** The positional argument that names a node. Like kubectl, it accepts the prefix "node/". */
export const nodeArgument: TypedPositionalParameter<string, CliContext> = {
  parse: (text) => text.replace(/^(no|nodes?)\//, ""),
  placeholder: "node",
  brief: "Name of the node",
  proposeCompletions: nodeNames,
};

/**
 * Checks that the node that the user has named exists.
 *
 * @throws CliError if the cluster has no such node
 */
export function checkNode(name: string, { snapshot }: ClusterView): void {
  if (!snapshot.nodes.some(({ metadata }) => metadata.name === name)) {
    throw new CliError(`There is no node ${name}. To list nodes, run 'kubectl get nodes'.`);
  }
}
