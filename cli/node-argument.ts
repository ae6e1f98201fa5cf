/** The argument that names a node. */
import type { TypedPositionalParameter } from "@stricli/core";
import { nodes } from "../lib/kube/objects.ts";
import type { CliContext } from "./context.ts";

export const nodeArgument: TypedPositionalParameter<string, CliContext> = {
  parse: String,
  placeholder: "node",
  brief: "Name of the node",
  async proposeCompletions(this: CliContext) {
    const { items } = await this.connect({}).client.list(nodes);
    return items.map(({ metadata }) => metadata.name);
  },
};
