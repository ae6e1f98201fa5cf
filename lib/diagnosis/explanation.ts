/** The parts of a diagnosis: a reason for programs, and sentences for people. */

import type { Reason } from "../reasons/reasons.ts";
import type { ShellCommand } from "../shell-command.ts";

/** An explanation of what is wrong, and of what the user can do about it. */
export interface Explanation {
  /** An identifier for programs, such as "NoReadyEndpoint". It stays the same between releases. */
  readonly reason: Reason;
  /** What happened, and why. */
  readonly message: string;
  /** What to do next. Empty if the message already says what to do. */
  readonly nextStep: string;
  /**
   * A shell command that shows more details, or that applies the fix if there is only one. It's
   * safe to run as it is, and never discards what the user has configured. If there are several
   * possible fixes, `nextStep` names them all, and no command applies one of them.
   */
  readonly command?: ShellCommand;
}
