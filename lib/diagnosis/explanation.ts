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

/** Splits a message before its last sentence, which says what to do. */
export function splitAdvice(message: string): Pick<Explanation, "message" | "nextStep"> {
  const [, what = message, advice = ""] =
    /^(.*[.?!]) ([A-Z][^.]*(?:\.\S[^.]*)*\.?)$/s.exec(message) ?? [];
  return { message: what, nextStep: advice };
}
