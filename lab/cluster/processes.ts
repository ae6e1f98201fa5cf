import { execFile, spawn } from "node:child_process";
import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";

const run = promisify(execFile);

/**
 * Identifies a process. The kernel reuses pids, but a pid together with its start time is unique.
 * `startTime` is field 22 of /proc/PID/stat, in clock ticks since boot.
 */
export interface ProcessIdentity {
  readonly pid: number;
  readonly startTime: string;
}

/** A long-running program of a lab, as it's recorded in a file in the lab's directory. */
export interface ProcessRecord extends ProcessIdentity {
  readonly name: string;
  readonly argv: readonly string[];
}

/** How to start a program of a lab. */
export interface ProcessOptions {
  readonly name: string;
  readonly argv: readonly string[];
  /** The full name of the network namespace in which the program runs. */
  readonly namespace: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Called when the program ends, if the process that started it is still running. */
  readonly onExit?: (code: number | null, signal: NodeJS.Signals | null) => void;
}

/**
 * The programs that a lab has started. Each is recorded in a file, so that another process can stop
 * it later. A record has the start time, so that a process with a reused pid is never stopped.
 */
export class ProcessTable {
  readonly #records: string;
  readonly #logs: string;

  /** Opens the table in a lab's directory. Records go to `processes/`, and output to `logs/`. */
  constructor(folder: string) {
    this.#records = join(folder, "processes");
    this.#logs = join(folder, "logs");
    mkdirSync(this.#records, { recursive: true });
    mkdirSync(this.#logs, { recursive: true });
  }

  /** Path of a program's log, appended to by every start. */
  logPath(name: string): string {
    return join(this.#logs, `${name}.log`);
  }

  /**
   * Starts and records a program, which continues to run when this process ends.
   *
   * @throws Error when it can't be started.
   */
  start(options: ProcessOptions): ProcessRecord {
    const log = openSync(this.logPath(options.name), "a");
    try {
      const child = spawn("nsenter", nsenterArgv(options.namespace, options.argv), {
        detached: true,
        stdio: ["ignore", log, log],
        env: { ...process.env, ...options.env },
      });
      // If the start fails, the pid is missing. Without a listener, the error would end this
      // process too.
      child.on("error", () => undefined);
      if (options.onExit) child.on("exit", options.onExit);
      else child.unref();
      const record =
        child.pid === undefined ? undefined : this.register(options.name, child.pid, options.argv);
      if (!record) throw new Error(`${options.name} could not be started`);
      return record;
    } finally {
      closeSync(log);
    }
  }

  /** Records a running process under this name. Returns undefined if it has ended already. */
  register(name: string, pid: number, argv: readonly string[]): ProcessRecord | undefined {
    const startTime = startTimeOf(pid);
    if (startTime === undefined) return undefined;
    const record: ProcessRecord = { name, pid, startTime, argv };
    writeFileSync(join(this.#records, `${name}.json`), JSON.stringify(record));
    return record;
  }

  /** Deletes the record without stopping the process. */
  unregister(name: string): void {
    rmSync(join(this.#records, `${name}.json`), { force: true });
  }

  /** Returns all records, including those of programs that have ended. */
  list(): ProcessRecord[] {
    return readdirSync(this.#records)
      .filter((file) => file.endsWith(".json"))
      .flatMap((file) => {
        const record = this.find(file.slice(0, -".json".length));
        return record ? [record] : [];
      });
  }

  /** Returns the record with this name, even if its program has ended. */
  find(name: string): ProcessRecord | undefined {
    try {
      return JSON.parse(readFileSync(join(this.#records, `${name}.json`), "utf8")) as ProcessRecord;
    } catch {
      // The record is missing, or incomplete after a crash. Its process is still killed when the
      // lab's network namespaces are removed.
      return undefined;
    }
  }

  isRunning(name: string): boolean {
    const record = this.find(name);
    return record !== undefined && isSameProcess(record);
  }

  /** Stops a program with SIGTERM, and then with SIGKILL if it's still running. */
  async stop(name: string, graceMs: number): Promise<void> {
    const record = this.find(name);
    if (record) await endProcess(record, graceMs);
    this.unregister(name);
  }
}

/** A lab can't reach the user's proxy, and the user's kuberc could change what kubectl does. */
const WITHOUT_USER_SETTINGS =
  "unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY; " +
  'export KUBERC=off; exec "$@"';

/**
 * The arguments with which nsenter runs `argv` in a network namespace, without the user's proxy
 * and kuberc. The program replaces nsenter, and keeps its pid.
 */
export function nsenterArgv(namespace: string, argv: readonly string[]): string[] {
  return [
    `--net=/run/netns/${namespace}`,
    "--",
    "/bin/sh",
    "-c",
    WITHOUT_USER_SETTINGS,
    "sh",
    ...argv,
  ];
}

/** Start time of a running process. Undefined if there is none, or if it has ended. */
function startTimeOf(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    // The second field is the program's name in brackets, which can contain spaces and brackets.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // The main thread can be a zombie while other threads still have the sockets open.
    const hasEnded = fields[0] === "Z" && Number(fields[17]) <= 1;
    return hasEnded ? undefined : fields[19];
  } catch {
    return undefined;
  }
}

/**
 * The pid and the start time of this process.
 *
 * @throws Error when /proc doesn't contain it.
 */
export function ownIdentity(): ProcessIdentity {
  const startTime = startTimeOf(process.pid);
  if (startTime === undefined) throw new Error("/proc does not show this process");
  return { pid: process.pid, startTime };
}

/** Whether the process is still running. Another process that has reused its pid doesn't count. */
export function isSameProcess(identity: ProcessIdentity): boolean {
  return startTimeOf(identity.pid) === identity.startTime;
}

/** Signals the process, but never one that has reused its pid. False if it has ended. */
export function signalProcess(identity: ProcessIdentity, signal: NodeJS.Signals): boolean {
  if (!isSameProcess(identity)) return false;
  try {
    process.kill(identity.pid, signal);
    return true;
  } catch {
    return false;
  }
}

/**
 * Stops a process with SIGTERM, and with SIGKILL after `graceMs`. With 0, it sends only SIGKILL.
 * Returns when the process has ended.
 */
export async function endProcess(identity: ProcessIdentity, graceMs: number): Promise<void> {
  if (
    graceMs > 0 &&
    signalProcess(identity, "SIGTERM") &&
    (await isGoneWithin(identity, graceMs))
  ) {
    return;
  }
  signalProcess(identity, "SIGKILL");
  await isGoneWithin(identity, KILL_BUDGET_MS);
}

/** Kills all processes in a network namespace. Only use it for a lab's own network namespaces. */
export async function killNamespace(namespace: string): Promise<void> {
  for (let attempt = 0; attempt < MAX_KILL_ATTEMPTS; attempt += 1) {
    const { stdout } = await run("ip", ["netns", "pids", namespace]).catch(() => ({ stdout: "" }));
    const found = stdout
      .split("\n")
      .filter((line) => line !== "")
      .flatMap((line) => {
        const pid = Number(line);
        const startTime = startTimeOf(pid);
        return startTime === undefined || pid === process.pid ? [] : [{ pid, startTime }];
      });
    if (found.length === 0) return;
    for (const identity of found) signalProcess(identity, "SIGKILL");
    for (const identity of found) await isGoneWithin(identity, KILL_BUDGET_MS);
  }
}

/** How long to wait for a killed process. It ends at once, unless the kernel is busy with it. */
const KILL_BUDGET_MS = 20_000;
/**
 * How often `killNamespace` lists and kills processes. One pass may not be enough, because a
 * process can start another one after the list was read.
 */
const MAX_KILL_ATTEMPTS = 5;

async function isGoneWithin(identity: ProcessIdentity, budgetMs: number): Promise<boolean> {
  const end = performance.now() + budgetMs;
  while (isSameProcess(identity)) {
    if (performance.now() > end) return false;
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  return true;
}
