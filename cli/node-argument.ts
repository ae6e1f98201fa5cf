/** The argument that names a node. */
import type { TypedPositionalParameter } from "@stricli/core";
import { nodes } from "../lib/kube/objects.ts";
import type { CliContext } from "./context.ts";

export const nodeArgument: TypedPositionalParameter<string, CliContext> = {
  parse: String,
  placeholder: "node",
  brief: "Name of the node",
  async proposeCompletions(this: CliContext) {
    return (await this.connect({}).client.list(nodes)).items.map(({ metadata }) => metadata.name);
  },
};
