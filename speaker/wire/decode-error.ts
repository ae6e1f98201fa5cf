/** The error for invalid bytes from a peer. */

/**
 * Bytes that break a rule. `offset` counts bytes from the start of the outermost message; `clause`
 * names the rule, like "RFC 826".
 */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
  readonly offset: number;
  readonly clause: string;

  constructor(message: string, options: { readonly offset: number; readonly clause: string }) {
    // Skip the stack trace. Anybody can send many invalid packets per second, and the trace would
    // be most of the cost of refusing them.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(`${message} (at byte ${options.offset}, ${options.clause})`);
    Error.stackTraceLimit = stackTraceLimit;
    this.offset = options.offset;
    this.clause = options.clause;
  }
}

/** Runs a decoder. Returns undefined if it throws a DecodeError, and rethrows any other error. */
export function tryDecode<Result>(decode: () => Result): Result | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}
