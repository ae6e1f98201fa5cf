/** The argument that names a node. */
import type { TypedFlagParameter, TypedPositionalParameter } from "@stricli/core";
import { type CliContext, CliError } from "../context.ts";
import type { ClusterView } from "../diagnosis/view/cluster-view.ts";
import { nodeNames } from "./completions.ts";

const parse = (text: string): string => text.replace(/^(no|nodes?)\//, "");

/** The positional argument that names a node. Like kubectl, it accepts the prefix "node/". */
export const nodeArgument: TypedPositionalParameter<string, CliContext> = {
  parse,
  placeholder: "node",
  brief: "Name of the node",
  proposeCompletions: nodeNames,
};

/** An optional flag that names a node, in the same ways as `nodeArgument`. */
export function nodeFlag(
  placeholder: string,
  brief: string,
): TypedFlagParameter<string | undefined, CliContext> {
  return {
    kind: "parsed",
    parse,
    optional: true,
    placeholder,
    brief,
    proposeCompletions: nodeNames,
  };
}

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
