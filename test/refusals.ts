/** Makes the kernel refuse system calls, as a hardened or exhausted node does. Needs Linux. */
import { execFile } from "node:child_process";
import { constants } from "node:os";
import { promisify } from "node:util";
import koffi from "koffi";
import { PATIENCE_MS } from "./patience.ts";

const RLIMIT_NOFILE = 7;
const PR_SET_SECCOMP = 22;
const PR_SET_NO_NEW_PRIVS = 38;
const SECCOMP_MODE_FILTER = 2;
const SECCOMP_RET_ERRNO = 0x5_0000;
const SECCOMP_RET_ALLOW = 0x7fff_0000;
/** The numbers of the system calls. */
const CALLS =
  process.arch === "arm64" ? { kill: 129, socketpair: 199 } : { kill: 62, socketpair: 53 };

/** Calls a function of libc that returns 0 if it succeeds. */
function call(declaration: string, ...args: unknown[]): void {
  const result: unknown = koffi.load("libc.so.6").func(declaration)(...args);
  if (result !== 0) throw new Error(`${declaration} failed with errno ${koffi.errno()}`);
}

/** Runs `action`, while each new file or socket fails with EMFILE. It must not be asynchronous. */
export function withoutNewFiles<Result>(action: () => Result): Result {
  const limits = new BigUint64Array(2);
  call("int getrlimit(int, void *)", RLIMIT_NOFILE, limits);
  const setLimits = koffi.load("libc.so.6").func("int setrlimit(int, void *)");
  setLimits(RLIMIT_NOFILE, limits.with(0, 0n));
  try {
    return action();
  } finally {
    setLimits(RLIMIT_NOFILE, limits);
  }
}

/**
 * Makes a system call fail in this thread and its children. That can't be undone, so call it only
 * in a script of `runScript`. See seccomp(2).
 */
export function refuse(name: keyof typeof CALLS, errno: keyof typeof constants.errno): void {
  // Each instruction has two words: the operation with its jumps, and the operand.
  const instructions = [
    [0x20, 0], // Load the number of the call.
    [0x15 | (1 << 24), CALLS[name]], // Skip one instruction unless it's this number.
    [0x06, SECCOMP_RET_ERRNO | constants.errno[errno]],
    [0x06, SECCOMP_RET_ALLOW],
  ];
  const filter = Uint32Array.from(instructions.flat());
  const program = BigUint64Array.of(BigInt(instructions.length), koffi.address(filter));
  call("int prctl(int, long, long, long, long)", PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  call("int prctl(int, long, void *)", PR_SET_SECCOMP, SECCOMP_MODE_FILTER, program);
}

/**
 * Runs a JavaScript module in its own process, in the repository's root directory. `env` adds to
 * its environment. Resolves with the lines that it has printed.
 *
 * @throws Error if the process fails
 */
export async function runScript(
  script: string,
  env: Record<string, string> = {},
): Promise<string[]> {
  const { stdout } = await promisify(execFile)(
    process.execPath,
    ["--input-type=module", "--eval", script],
    { cwd: new URL("..", import.meta.url), env: { ...process.env, ...env }, timeout: PATIENCE_MS },
  );
  return stdout.trimEnd().split("\n");
}
