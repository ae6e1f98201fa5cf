/** The argument that names a Service. */
import type { TypedPositionalParameter } from "@stricli/core";
import { services } from "../lib/kube/objects.ts";
import type { CliContext } from "./context.ts";

export const serviceArgument: TypedPositionalParameter<string, CliContext> = {
  parse: String,
  placeholder: "service",
  brief: "Name of the Service, its namespace/name, or its address",
  async proposeCompletions(this: CliContext) {
    const { client, namespace } = this.connect({});
    const { items } = await client.list(services, { namespace });
    return items
      .filter(({ spec }) => spec.type === "LoadBalancer")
      .map(({ metadata }) => metadata.name);
  },
};

/** "namespace/name" for an argument that has only one of them, or both. */
export function serviceKey(argument: string, namespace: string): string {
  return argument.includes("/") ? argument : `${namespace}/${argument}`;
}
