/** The parts of a diagnosis: a reason for programs, and sentences for people. */

/** What is wrong, in words. */
export interface Explanation {
  /** For programs. Stays the same between releases. */
  readonly reason: string;
  /** What happened, and why. */
  readonly message: string;
  readonly nextStep: string;
  /** A command that helps. It is safe to run as it is. */
  readonly command?: string;
}
