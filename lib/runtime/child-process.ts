/** Runs programs as child processes, with text as their input and output. */
import { execFile, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";

/** How much of a child's output is kept by default. The rest is cut off without an error. */
const MAX_OUTPUT = 1024 * 1024;
/** How much of a child's error output is kept. It becomes the message of an error. */
const MAX_STDERR = 500;

/**
 * Runs the program at `entry` with `input` on its standard input, and resolves with what it wrote
 * to standard output.
 *
 * @throws Error with a sentence when it can't be started, exits with another code than 0, or takes
 *   longer than `timeoutMs`.
 */
export function runNodeProgram(options: {
  readonly entry: URL;
  readonly input: string;
  readonly timeoutMs: number;
}): Promise<string> {
  return new Promise((resolve, reject) => {
    const path = fileURLToPath(options.entry);
    // An empty environment, because ours can contain secrets. So the flag that keeps SIGUSR1 from
    // opening a debugger can't come from NODE_OPTIONS.
    const child = spawn(process.execPath, ["--disable-sigusr1", path], {
      stdio: ["pipe", "pipe", "pipe"],
      env: {},
      timeout: options.timeoutMs,
      killSignal: "SIGKILL",
    });
    let output = "";
    let stderr = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      output += text.slice(0, MAX_OUTPUT - output.length);
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => {
      stderr += text.slice(0, MAX_STDERR - stderr.length);
    });
    // A child that ends before it has read everything reports this with its exit code.
    child.stdin.on("error", () => {});
    child.on("error", reject);
    child.on("close", (code, signal) => {
      if (code === 0) resolve(output);
      else reject(new Error(`${path} ended with ${signal ?? code}: ${stderr.trim()}`));
    });
    child.stdin.end(options.input);
  });
}

/** The program that `runProgram` runs, and its limits. */
export interface ProgramOptions {
  readonly command: string;
  readonly args: readonly string[];
  /** The text to write to the program's standard input. */
  readonly input?: string;
  readonly timeoutMs: number;
  /**
   * The maximum number of bytes to read from standard output. The rest is ignored. 1 MiB by
   * default.
   */
  readonly maxOutput?: number;
}

/**
 * Runs a program with this process's environment, and resolves with what it wrote to standard
 * output.
 *
 * @throws Error with what it wrote to standard error when it can't be started, exits with another
 *   code than 0, or takes too long. If a signal ends it, the first line is like "ended by SIGSEGV".
 */
export function runProgram({
  command,
  args,
  input,
  timeoutMs,
  maxOutput = MAX_OUTPUT,
}: ProgramOptions): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = {
      encoding: "utf8",
      timeout: timeoutMs,
      killSignal: "SIGKILL",
      maxBuffer: maxOutput,
    } as const;
    const child = execFile(command, args, options, (error, output, stderr) => {
      if (error === null || error.code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER") {
        resolve(output);
        return;
      }
      let why = stderr.trim().slice(0, MAX_STDERR);
      if (error.killed === true) why = `no result within ${timeoutMs / 1000} s`;
      else if (error.signal) why = `ended by ${error.signal}\n${why}`.trim();
      reject(new Error(why === "" ? error.message : why, { cause: error }));
    });
    // A child that ends before it has read everything reports this with its exit code.
    if (input !== undefined) child.stdin?.on("error", () => {}).end(input);
  });
}

/** Everything on standard input, as text. */
export async function readStandardInput(): Promise<string> {
  let text = "";
  for await (const part of process.stdin.setEncoding("utf8")) text += part;
  return text;
}
