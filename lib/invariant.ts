/**
 * Checks of conditions that only a bug in Herald can break. A violation throws in tests and
 * simulations. The programs log and count it instead, because a speaker that stops would take its
 * VIPs down with it.
 */

let onViolation = (statement: string): void => {
  throw new Error(`An invariant is violated: ${statement}`);
};
let violations = 0;

/**
 * Asserts a condition that only a bug in Herald can break.
 *
 * @param statement what must be true, as a constant sentence
 * @throws Error if the condition is false, unless `handleViolations` was called on this thread
 */
export function invariant(condition: boolean, statement: string): void {
  if (!condition) reportViolation(statement);
}

/** Reports a violation that is known already, such as one on another thread. */
export function reportViolation(statement: string): void {
  violations += 1;
  onViolation(statement);
}

/** From now on, violations on this thread call the handler instead of throwing. */
export function handleViolations(handler: (statement: string) => void): void {
  onViolation = handler;
}

/** Number of violations since this thread started. */
export function violationCount(): number {
  return violations;
}
