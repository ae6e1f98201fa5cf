/** The parts of a diagnosis: a reason for programs, and sentences for people. */
import type { ShellCommand } from "../shell-command.ts";

/** What is wrong, in words. */
export interface Explanation {
  /** For programs. Stays the same between releases. */
  readonly reason: string;
  /** What happened, and why. */
  readonly message: string;
  /** What to do next. Empty if the message already says what to do. */
  readonly nextStep: string;
  /**
   * A command that shows more, or the only fix. It's safe to run as it is, and never discards what
   * the user has asked for. If there are several fixes, `nextStep` names them all, and there is no
   * command that applies one of them.
   */
  readonly command?: ShellCommand;
}
