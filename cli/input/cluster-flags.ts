/**
 * The flags of every command that reads a cluster. They work like kubectl's flags of the same
 * names.
 */
import type { FlagParametersForType, TypedFlagParameter } from "@stricli/core";
import { isDnsName } from "../../lib/net/dns-name.ts";
import { quoteMistyped } from "../../lib/typing-mistakes.ts";
import { type CliContext, CliError } from "../context.ts";
import { contextNames, namespaceNames } from "./completions.ts";
import { optionalText, toggle } from "./flags.ts";

const OUTPUTS = ["table", "wide", "json", "yaml"] as const;
/** The output format that the flag -o selects. */
export type Output = (typeof OUTPUTS)[number];

/** The parsed values of the flags that every command with a cluster has. */
export interface ClusterFlags {
  readonly kubeconfig?: string;
  readonly context?: string;
  readonly output: Output;
  readonly namespace?: string;
  readonly allNamespaces: boolean;
  readonly heraldNamespace?: string;
}

/** The flag --herald-namespace. Its value is checked, because it goes into field selectors. */
export function ownNamespaceFlag(
  brief: string,
): TypedFlagParameter<string | undefined, CliContext> {
  const parse = (text: string): string => {
    if (isDnsName(text)) return text;
    throw new CliError(`No namespace can have the name ${quoteMistyped(text)}. Correct it.`);
  };
  const proposeCompletions = namespaceNames;
  return { kind: "parsed", parse, optional: true, placeholder: "name", brief, proposeCompletions };
}

/** The definitions and help texts of the flags in `ClusterFlags`. */
export const clusterFlags: FlagParametersForType<ClusterFlags, CliContext> = {
  output: { kind: "enum", values: OUTPUTS, default: "table", brief: "Output format" },
  namespace: optionalText("name", "Namespace of the Services", namespaceNames),
  allNamespaces: toggle("Use the Services of all namespaces"),
  heraldNamespace: ownNamespaceFlag("Namespace of Herald, if the plugin can't find it by itself"),
  kubeconfig: optionalText("file", "Kubeconfig file. Defaults to the one that kubectl uses"),
  context: optionalText("name", "Kubeconfig context to use", contextNames),
};

/** The one-letter forms of the flags in `ClusterFlags`. */
export const clusterAliases = { o: "output", n: "namespace", A: "allNamespaces" } as const;

/**
 * The flags for a command about the whole cluster. Such a command accepts -n and -A, as `kubectl
 * get nodes` does, but its help doesn't show them.
 */
export const clusterWideFlags: typeof clusterFlags = {
  ...clusterFlags,
  namespace: { ...optionalText("name", "No effect", namespaceNames), hidden: true },
  allNamespaces: { ...toggle("No effect"), hidden: true },
};

/** The parsed flags of a command that can also select Services by label, with -l. */
export interface SelectorFlags extends ClusterFlags {
  readonly selector?: string;
}

/** The definitions and help texts of the flags in `SelectorFlags`. */
export const selectorFlags: FlagParametersForType<SelectorFlags, CliContext> = {
  ...clusterFlags,
  selector: optionalText("labels", "Use only the Services with these labels, such as app=web"),
};

/** The one-letter forms of the flags in `SelectorFlags`. */
export const selectorAliases = { ...clusterAliases, l: "selector" } as const;

/** The parsed value of --watch. */
export interface WatchFlag {
  readonly watch: boolean;
}

/** The definition of --watch, for the commands that can keep printing changes. */
export const watchFlag = { watch: toggle("Keep watching, and print each change") };
/** The one-letter form of --watch. */
export const watchAlias = { w: "watch" } as const;

/** The parsed flags of a command that gives an overview of the selected Services, and can watch. */
export interface OverviewFlags extends SelectorFlags, WatchFlag {}

/** The definitions and help texts of the flags in `OverviewFlags`. */
export const overviewFlags = { ...selectorFlags, ...watchFlag };
/** The one-letter forms of the flags in `OverviewFlags`. */
export const overviewAliases = { ...selectorAliases, ...watchAlias };
