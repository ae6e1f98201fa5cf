/**
 * The commands of `kubectl herald`. To add one, write a file in `commands/` and add it to the
 * routes. Its result comes from `lib/diagnosis/`, so that all interfaces say the same.
 */
import {
  type Application,
  buildApplication,
  buildRouteMap,
  proposeCompletions,
  run,
  text_en,
} from "@stricli/core";
import { KubeError } from "../lib/kube/client.ts";
import { heraldVersion } from "../lib/runtime/version.ts";
import { bundleCommand } from "./commands/bundle.ts";
import { completionCommand } from "./commands/completion.ts";
import { doctorCommand } from "./commands/doctor.ts";
import { explainCommand } from "./commands/explain.ts";
import { moveCommand } from "./commands/move.ts";
import { nextHopsCommand } from "./commands/next-hops.ts";
import { rebalanceCommand } from "./commands/rebalance.ts";
import { servicesCommand } from "./commands/services.ts";
import { simulateCommands, withDefaultCommand } from "./commands/simulate.ts";
import { statusCommand } from "./commands/status.ts";
import { testCommand } from "./commands/test.ts";
import { uiCommand } from "./commands/ui.ts";
import { whoHasCommand } from "./commands/who-has.ts";
import { type CliContext, CliError, COULD_NOT_FIND_OUT } from "./context.ts";
import { convertCommand } from "./convert/command.ts";
import { adviceFor } from "./read-snapshot.ts";

/** Cobra's ShellCompDirectiveNoFileComp: the shell must not propose file names. */
const NO_FILE_COMPLETION = 4;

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
    "who-has": whoHasCommand,
    "next-hops": nextHopsCommand,
    ui: uiCommand,
    bundle: bundleCommand,
    completion: completionCommand,
  },
  docs: {
    brief: "Inspect, test, and troubleshoot Herald",
    fullDescription:
      "Inspect, test, and troubleshoot Herald.\n\n" +
      "To convert the ConfigMap of MetalLB 0.12 or earlier, " +
      "see 'kubectl herald convert --help'.",
  },
});

const application: Application<CliContext> = buildApplication(routes, {
  name: "kubectl herald",
  versionInfo: { currentVersion: heraldVersion },
  scanner: { caseStyle: "allow-kebab-for-camel" },
  documentation: {
    caseStyle: "convert-camel-to-kebab",
    disableAnsiColor: true,
    onlyRequiredInUsageLine: true,
  },
  localization: { text: { ...text_en, exceptionWhileRunningCommand: describeFailure } },
  determineExitCode: () => COULD_NOT_FIND_OUT,
});

/** Runs a command, and sets the exit code. */
export async function runCommand(words: readonly string[], context: CliContext): Promise<void> {
  const [command, ...rest] = words;
  if (command === "convert") return convert(rest, context);
  await run(application, withDefaultCommand(words), context);
  // The library has negative codes for an unknown command or flag.
  if (Number(context.process.exitCode) < 0) context.process.exitCode = COULD_NOT_FIND_OUT;
}

/**
 * Prints how the last word can continue, in the format of kubectl: one per line, and then a number
 * for the shell.
 */
export async function complete(words: readonly string[], context: CliContext): Promise<void> {
  const proposals = await proposeCompletions(application, withDefaultCommand(words), context);

  const wantsFlag = words.at(-1)?.startsWith("-") === true;
  const lines = proposals
    .filter(({ kind }) => wantsFlag || kind !== "argument:flag")
    .map(({ completion, brief }) => `${completion}\t${brief}\n`);
  context.process.stdout.write(`${lines.join("")}:${NO_FILE_COMPLETION}\n`);
}

/** MetalLB's converter has flags with the rules of Go, such as `-source`. */
function convert(words: readonly string[], context: CliContext): void {
  const { code, output, diagnostics } = convertCommand(words, context.readText);
  context.process.stderr.write(diagnostics);
  context.process.stdout.write(output);
  context.process.exitCode = code;
}

function describeFailure(error: unknown): string {
  if (error instanceof CliError) return error.message;
  if (error instanceof KubeError) return adviceFor(error);
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
