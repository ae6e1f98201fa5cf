import { type ChildProcess, execFile, spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { nsenterArgv } from "../cluster/processes.ts";
import { poll } from "../poll.ts";
import { programPath } from "../programs.ts";

const run = promisify(execFile);

/** A running capture of frames. */
export interface Capture {
  /** The pcap file, kept after a failed run. */
  readonly path: string;
  /**
   * The frames so far, in the format of `stop`. tcpdump can be late, so call this again until the
   * frame appears.
   */
  frames(): Promise<string[]>;
  /**
   * Stops the capture, and returns its frames in tcpdump's format with `-e -n -tt`: seconds since
   * the epoch, both MACs in lower case, type, and content.
   */
  stop(): Promise<string[]>;
}

/** Time for tcpdump to start on a busy machine. */
const LISTEN_BUDGET_MS = 60_000;

/** Where to capture, which frames (a filter of tcpdump), and the directory for the pcap file. */
export interface CaptureOptions {
  readonly namespace: string;
  readonly host: string;
  readonly filter: string;
  readonly folder: string;
  /** The network interface. The default is eth0. */
  readonly device?: string;
  /** Bytes to keep of each frame. With few, tcpdump's buffer has room for a long burst. */
  readonly snapLength?: number;
}

let captures = 0;

/**
 * Starts tcpdump, and returns when it's ready.
 *
 * @throws Error when it doesn't start.
 */
export async function startCapture(options: CaptureOptions): Promise<Capture> {
  mkdirSync(options.folder, { recursive: true });
  captures += 1;
  const path = join(options.folder, `${options.host}-${process.pid}-${captures}.pcap`);
  // Without -Z, tcpdump would run as the user tcpdump, who can't write here. With -U, it writes
  // each frame at once.
  const argv = [
    programPath("tcpdump"),
    "-i",
    options.device ?? "eth0",
    "-U",
    "-Z",
    "root",
    "--immediate-mode",
    `--snapshot-length=${options.snapLength ?? 0}`,
    "-w",
    path,
    options.filter,
  ];
  const child = spawn("nsenter", nsenterArgv(options.namespace, argv), {
    stdio: ["ignore", "ignore", "pipe"],
  });
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (said += text));
  child.on("error", (error) => (said += error.message));
  await poll(
    () => {
      if (child.exitCode !== null) throw new Error(`tcpdump ended: ${said}`);
      return said.includes("listening on");
    },
    { timeoutMs: LISTEN_BUDGET_MS, intervalMs: 20, what: "tcpdump to listen" },
  );
  return { path, frames: () => readFrames(path), stop: () => stopCapture(child, path) };
}

async function stopCapture(child: ChildProcess, path: string): Promise<string[]> {
  if (child.exitCode === null && child.signalCode === null) {
    const gone = new Promise((resolve) => child.once("exit", resolve));
    child.kill("SIGTERM");
    await gone;
  }
  return readFrames(path);
}

async function readFrames(path: string): Promise<string[]> {
  // The last frame in the file can be incomplete. tcpdump reports this after the complete ones.
  const { stdout } = await run(programPath("tcpdump"), ["-r", path, "-e", "-n", "-tt"], {
    maxBuffer: 64 << 20,
  }).catch((error: unknown) => {
    if (
      error instanceof Error &&
      "stderr" in error &&
      "stdout" in error &&
      /truncated dump file/.test(String(error.stderr))
    ) {
      return { stdout: String(error.stdout) };
    }
    throw error;
  });
  return stdout.split("\n").filter((line) => line !== "");
}
