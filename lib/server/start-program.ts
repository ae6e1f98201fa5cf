/** The start that the controller and the speaker have in common: flags, log, and TLS settings. */
import { handleViolations } from "../invariant.ts";
import type { FlagTable, ParsedFlags } from "../runtime/flags.ts";
import { createLogger, type Logger, type LogLevel } from "../runtime/log.ts";
import { exit, ignoreDebugSignal, onFatal, printError, printOut } from "../runtime/process.ts";
import { heraldVersion } from "../runtime/version.ts";
import { parseTlsSettings, type TlsSettings } from "./tls-settings.ts";

interface CommonFlags {
  readonly "log-level": LogLevel;
  readonly "tls-min-version": string;
  readonly "tls-cipher-suites": string | undefined;
  readonly "tls-curve-preferences": string | undefined;
}

/** A command line whose flags include the common ones. */
type CommandLine<V extends CommonFlags> =
  | Exclude<ParsedFlags<FlagTable>, { kind: "run" }>
  | { readonly kind: "run"; readonly values: V; readonly ignored: readonly string[] };

/**
 * Returns the flags, the logger, and the TLS settings. Ends the process instead if the command line
 * asks for the help or the version, or has an error. `name` is the command after `herald`.
 */
export function startProgram<V extends CommonFlags>(
  { name, purpose }: { readonly name: string; readonly purpose: string },
  commandLine: CommandLine<V>,
): { readonly flags: V; readonly log: Logger; readonly tls: TlsSettings } {
  ignoreDebugSignal();
  const refuse = (message: string): never => {
    printError(`herald ${name}: ${message}\n`);
    return exit(1);
  };
  switch (commandLine.kind) {
    case "help":
      printOut(`herald ${name} ${heraldVersion}: ${purpose}\n\n${commandLine.text}`);
      return exit(0);
    case "version":
      printOut(`herald ${name} ${heraldVersion}\n`);
      return exit(0);
    case "error":
      return refuse(commandLine.message);
    case "run": {
      const { values: flags, ignored } = commandLine;
      const tls = parseTlsSettings({
        minVersion: flags["tls-min-version"],
        cipherSuites: flags["tls-cipher-suites"],
        curvePreferences: flags["tls-curve-preferences"],
      });
      if (tls.kind === "error") return refuse(tls.message);
      const log = createLogger(flags["log-level"]);
      onFatal((error) =>
        log.error("fatal", {
          msg: `The ${name} is exiting because of an unexpected error`,
          error,
          stack: error instanceof Error ? error.stack : undefined,
        }),
      );
      logViolations(log);
      if (ignored.length > 0) {
        log.warn("flagsNotInEffect", {
          msg: "These flags are accepted for MetalLB compatibility and have no effect",
          flags: ignored.map((flag) => `--${flag}`),
        });
      }
      return { flags, log, tls: tls.settings };
    }
  }
}

/** Logs each invariant only at its first violation. A metric counts all violations. */
function logViolations(log: Logger): void {
  const logged = new Set<string>();
  handleViolations((statement) => {
    if (logged.has(statement)) return;
    logged.add(statement);
    log.error("invariantViolated", {
      msg: "Herald has found a bug in itself, and keeps running. Please report it with this log",
      invariant: statement,
    });
  });
}
