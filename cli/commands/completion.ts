/** `kubectl herald completion`: kubectl completes the words of a plugin with a program of this name. */
import { buildCommand } from "@stricli/core";
import type { CliContext } from "../context.ts";

/** The hidden command that the script calls. */
export const COMPLETE = "__complete";

export const completionCommand = buildCommand<Record<never, never>, [], CliContext>({
  func() {
    this.process.stdout.write(
      `#!/bin/sh\n# Save this as kubectl_complete-herald in a directory of your PATH, and make it executable.\nexec kubectl-herald ${COMPLETE} "$@"\n`,
    );
  },
  parameters: {},
  docs: {
    brief: "Print the completion script for bash, zsh, and fish",
    fullDescription:
      "Prints the shell completion script. It works wherever kubectl's own completion does.\nTo install it, run:\nkubectl herald completion | sudo install -m 755 /dev/stdin /usr/local/bin/kubectl_complete-herald",
  },
});
