/** `kubectl herald completion`: prints the script that kubectl runs for shell completion. */
import { buildCommand } from "@stricli/core";
import type { CliContext } from "../context.ts";

/** The name of the hidden command that the completion script calls to get proposals. */
export const COMPLETE = "__complete";

/** The command `completion`, which prints the script for the user to install. */
export const completionCommand = buildCommand<Record<never, never>, [], CliContext>({
  func() {
    this.process.stdout.write(
      "#!/bin/sh\n" +
        "# Save this as kubectl_complete-herald in a directory of your PATH, " +
        `and make it executable.\nexec kubectl-herald ${COMPLETE} "$@"\n`,
    );
  },
  parameters: {},
  docs: {
    brief: "Print the completion script for bash, zsh, and fish",
    fullDescription:
      "Prints the shell completion script. It works wherever kubectl's own completion does.\n" +
      "To install it, run:\n" +
      "kubectl herald completion | sudo install -m 755 /dev/stdin " +
      "/usr/local/bin/kubectl_complete-herald",
  },
});
