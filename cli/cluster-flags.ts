/** The flags of every command that reads a cluster. */
import type { FlagParametersForType } from "@stricli/core";
import type { CliContext, ConnectionFlags } from "./context.ts";
import { optionalText } from "./flags.ts";

const OUTPUTS = ["table", "json", "yaml"] as const;
export type Output = (typeof OUTPUTS)[number];

export interface ClusterFlags extends ConnectionFlags {
  readonly output: Output;
  readonly heraldNamespace?: string;
}

export const clusterFlags: FlagParametersForType<ClusterFlags, CliContext> = {
  output: { kind: "enum", values: OUTPUTS, default: "table", brief: "Output format" },
  heraldNamespace: optionalText("name", "Namespace of Herald, if it's installed more than once"),
  kubeconfig: optionalText("file", "Kubeconfig file. Defaults to the one that kubectl uses"),
  context: optionalText("name", "Kubeconfig context to use"),
};

/** -o works as with kubectl. */
export const clusterAliases = { o: "output" } as const;
