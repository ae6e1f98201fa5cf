/** The error for a failed system call. */

/**
 * A system call failed. `code` is the name of its errno ("EPERM"), or "E<number>" if it has none.
 * `syscall` is the name of the call.
 */
export class SysError extends Error {
  override readonly name = "SysError";
  readonly code: string;
  readonly syscall: string;

  constructor(options: {
    readonly code: string;
    readonly syscall: string;
    readonly detail?: string;
    /** The error that this one replaces. */
    readonly cause?: unknown;
  }) {
    const detail = options.detail === undefined ? "" : ` (${options.detail})`;
    super(`${options.syscall}: ${options.code}${detail}`, options);
    this.code = options.code;
    this.syscall = options.syscall;
  }
}
