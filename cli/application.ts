/**
 * The commands of `kubectl herald`. To add one, write a file in `commands/` and add it to the
 * routes. A command gets its result from `lib/diagnosis/`, so that the terminal and the live page
 * say the same.
 */

import {
  AliasNotFoundError,
  type Application,
  type ApplicationText,
  buildApplication,
  buildRouteMap,
  FlagNotFoundError,
  proposeCompletions,
  run,
  text_en,
} from "@stricli/core";
import { pageUrl } from "../lib/documentation.ts";
import { messageOf } from "../lib/error-message.ts";
import { KubeError } from "../lib/kube/client.ts";
import { heraldVersion } from "../lib/runtime/version.ts";
import { adviceFor } from "./cluster/read-snapshot.ts";
import { bundleCommand } from "./commands/bundle.ts";
import { completionCommand } from "./commands/completion.ts";
import { doctorCommand } from "./commands/doctor.ts";
import { explainCommand } from "./commands/explain.ts";
import { moveCommand } from "./commands/move.ts";
import { rebalanceCommand } from "./commands/rebalance.ts";
import { servicesCommand } from "./commands/services.ts";
import { simulateCommands } from "./commands/simulate.ts";
import { statusCommand } from "./commands/status.ts";
import { testCommand } from "./commands/test.ts";
import { uiCommand } from "./commands/ui.ts";
import { versionCommand } from "./commands/version.ts";
import { type CliContext, CliError, COULD_NOT_FIND_OUT } from "./context.ts";
import { knownFlagsOf } from "./input/known-flags.ts";
import { describeUnknownFlag } from "./input/unknown-flag.ts";
import { normalize, normalizePartial, flagValueOf } from "./input/words.ts";
import { type Block, command, paragraph } from "./output/blocks.ts";
import { lineWrappingStream } from "./output/help.ts";
import { note, renderFor } from "./output/print.ts";
import { escapeUnprintable } from "./output/render.ts";

/**
 * The values of Cobra's ShellCompDirective, with which a completion tells kubectl whether the shell
 * should propose file names.
 */
const DIRECTIVE = { files: 0, noFiles: 4 } as const;
const FILE_FLAGS = new Set(["-f", "--filename", "--kubeconfig"]);

const routes = buildRouteMap({
  routes: {
    status: statusCommand,
    services: servicesCommand,
    doctor: doctorCommand,
    explain: explainCommand,
    test: testCommand,
    simulate: simulateCommands,
    move: moveCommand,
    rebalance: rebalanceCommand,
    ui: uiCommand,
    bundle: bundleCommand,
    completion: completionCommand,
    version: versionCommand,
  },
  aliases: { svc: "services", service: "services", describe: "explain" },
  docs: {
    brief: "Inspect, test, and troubleshoot Herald",
    fullDescription:
      "Inspect, test, and troubleshoot Herald.\n\n" +
      "For the arguments and flags of a command, run 'kubectl herald help COMMAND'.\n" +
      `For the guide, see ${pageUrl("guides/use-the-kubectl-plugin.md")}.`,
  },
});

const FLAGS = knownFlagsOf(routes);

const SEE_USAGE = "To see the usage, add --help.";

const USAGE_ERRORS: Partial<ApplicationText> = {
  noCommandRegisteredForInput({ input, corrections: [closest] }) {
    const guess = closest === undefined ? "" : ` Did you mean ${closest.replaceAll("`", '"')}?`;
    return `There is no command "${input}".${guess} To list commands, run 'kubectl herald help'.`;
  },
  exceptionWhileParsingArguments(error) {
    return `${describeUsageError(error)} ${SEE_USAGE}`;
  },
};

function describeUsageError(error: unknown): string {
  if (error instanceof FlagNotFoundError) return `This command has no flag --${error.input}.`;
  if (error instanceof AliasNotFoundError) return `This command has no flag -${error.input}.`;
  return messageOf(error).replace(/[^.?]$/, "$&.");
}

function applicationFor(context: CliContext): Application<CliContext> {
  const exceptionWhileRunningCommand = (error: unknown): string =>
    renderFor(context, context.process.stderr, describeFailure(error)).trimEnd();
  return buildApplication(routes, {
    name: "kubectl herald",
    versionInfo: { currentVersion: heraldVersion },
    scanner: { caseStyle: "allow-kebab-for-camel" },
    documentation: {
      caseStyle: "convert-camel-to-kebab",
      disableAnsiColor: true,
      onlyRequiredInUsageLine: true,
    },
    localization: { text: { ...text_en, ...USAGE_ERRORS, exceptionWhileRunningCommand } },
  });
}

/**
 * Explains the mistakes in a command line for which the parser's own message would mislead.
 * Undefined if there is none.
 */
function describeMistake(inputs: readonly string[]): string | undefined {
  const unknown = describeUnknownFlag(inputs, FLAGS);
  if (unknown !== undefined) return `${unknown} ${SEE_USAGE}`;
  // Users of kubectl type `source <(... completion bash)`, but the script would end their shell.
  const [name, shell = "-"] = inputs;
  if (name !== "completion" || shell.startsWith("-")) return undefined;
  return (
    '"completion" takes no shell, because kubectl runs the same script for all. ' +
    "Don't source it. To see how to install it, run 'kubectl herald help completion'."
  );
}

/** Runs the command that the command-line arguments name, and sets the exit code. */
export async function runCommand(words: readonly string[], context: CliContext): Promise<void> {
  const { stdout, stderr } = context.process;
  const library: CliContext["process"] = {
    stdout: lineWrappingStream(context, stdout),
    stderr: lineWrappingStream(context, stderr),
  };
  const inputs = normalize(words, FLAGS);
  const mistake = describeMistake(inputs);
  if (mistake !== undefined) {
    note(context, mistake);
    context.process.exitCode = COULD_NOT_FIND_OUT;
    return;
  }
  await run(applicationFor(context), inputs, {
    process: library,
    forCommand: () => context,
  });
  // Stricli, the command-line library, has its own exit codes for an unknown command or flag, and
  // for an exception. Replace them with the documented one.
  if ((library.exitCode ?? 0) !== 0) context.process.exitCode = COULD_NOT_FIND_OUT;
  context.process.exitCode ??= 0;
}

/**
 * Prints the completions of the last word, in the format of kubectl: one per line, and then the
 * directive for the shell.
 */
export async function complete(words: readonly string[], context: CliContext): Promise<void> {
  const inputs = normalizePartial(words, FLAGS);
  const { stdout } = context.process;
  if (FILE_FLAGS.has(inputs.at(-2) ?? "")) {
    stdout.write(`:${DIRECTIVE.files}\n`);
    return;
  }
  // Ignore errors, because the shell would show them in the middle of the command line.
  const proposals = await proposeCompletions(
    applicationFor(context),
    inputs,
    withTypedFlags(words.slice(0, -1), context),
  ).catch(() => []);
  const wantsFlag = inputs.at(-1)?.startsWith("-") === true;
  const lines = proposals
    .filter(({ kind }) => wantsFlag || kind !== "argument:flag")
    .map(({ completion, brief }) => `${escapeUnprintable(completion)}\t${brief}\n`);
  stdout.write(`${lines.join("")}:${DIRECTIVE.noFiles}\n`);
}

/** A context that uses the cluster and the namespace that the user has typed so far. */
function withTypedFlags(words: readonly string[], context: CliContext): CliContext {
  const flags = {
    kubeconfig: flagValueOf(words, FLAGS, "--kubeconfig"),
    context: flagValueOf(words, FLAGS, "--context"),
  };
  return {
    ...context,
    kubectl: (_flags, args) => context.kubectl(flags, args),
    async connect() {
      const connection = await context.connect(flags);
      const namespace = flagValueOf(words, FLAGS, "-n", "--namespace") ?? connection.namespace;
      return { ...connection, namespace };
    },
  };
}

function describeFailure(error: unknown): Block[] {
  if (error instanceof CliError) {
    return [paragraph(error.message), ...error.commands.map((text) => command(text, "  "))];
  }
  if (error instanceof KubeError) return [paragraph(adviceFor(error))];
  const message = String(error);
  const frames = error instanceof Error ? (error.stack ?? "").replace(message, "").trim() : "";
  return [
    paragraph(`This is a bug in kubectl herald. Please report it. ${message}`),
    ...frames.split("\n").map((frame) => command(frame.trim(), "    ")),
  ];
}
