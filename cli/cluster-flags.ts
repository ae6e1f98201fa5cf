/** The flags of every command that reads a cluster. */
import type { FlagParametersForType } from "@stricli/core";
import type { CliContext, ConnectionFlags } from "./context.ts";

const OUTPUTS = ["table", "json", "yaml"] as const;
export type Output = (typeof OUTPUTS)[number];

export interface ClusterFlags extends ConnectionFlags {
  readonly output: Output;
  readonly heraldNamespace?: string;
}

const text = String;

export const clusterFlags: FlagParametersForType<ClusterFlags, CliContext> = {
  output: { kind: "enum", values: OUTPUTS, default: "table", brief: "Output format" },
  heraldNamespace: {
    kind: "parsed",
    parse: text,
    optional: true,
    placeholder: "name",
    brief: "Namespace of Herald, if there are several",
  },
  kubeconfig: {
    kind: "parsed",
    parse: text,
    optional: true,
    placeholder: "file",
    brief: "Kubeconfig file. By default the same as kubectl's",
  },
  context: {
    kind: "parsed",
    parse: text,
    optional: true,
    placeholder: "name",
    brief: "Context of the kubeconfig",
  },
};

/** -o works as with kubectl. */
export const clusterAliases = { o: "output" } as const;
