/** Runs the commands of `kubectl herald` against a cluster in memory. */
import { resource, snapshotWith } from "../lib/diagnosis/cluster/snapshot-fake.ts";
import { SNAPSHOT_SOURCES, type Snapshot } from "../lib/diagnosis/cluster/snapshot.ts";
import { FakeKubeClient } from "../lib/kube/fake/client-fake.ts";
import type { KubeObject } from "../lib/kube/objects.ts";
import { FakeClock } from "../lib/runtime/clock-fake.ts";
import { runCommand } from "./application.ts";
import type { CliContext } from "./context.ts";

/** The exit code of a command, and what it has written to standard output and standard error. */
export interface Result {
  readonly code: unknown;
  readonly out: string;
  readonly err: string;
}

/** How the fake surroundings of a command behave: the API server, the user, and the terminal. */
export interface FakeOptions {
  readonly client?: FakeKubeClient;
  readonly clock?: FakeClock;
  /** The user's answer to a prompt. Without one, there is no terminal. */
  readonly answer?: string;
  /** Returns what kubectl prints for these arguments. Without it, kubectl isn't installed. */
  readonly kubectl?: (args: readonly string[]) => string;
  /** The fake puts each archive that the command saves into this map, by path. */
  readonly archives?: Map<string, ReadonlyMap<string, string>>;
  /** The text of each file that the command can read, by path. */
  readonly files?: Readonly<Record<string, string>>;
  /** Called every 100 ms of fake time while the command runs, to let a test change the cluster. */
  readonly meanwhile?: (client: FakeKubeClient) => void;
  /** If set, standard output and standard error are a terminal with colors, of this width. */
  readonly columns?: number;
  /** The fake appends each text of the spinner to this list, and undefined when it stops. */
  readonly progress?: (string | undefined)[];
  /** Aborting this signal acts like a user who presses Ctrl+C. */
  readonly interrupt?: AbortSignal;
  /** The entry point to call instead of `runCommand`, such as the one for shell completion. */
  readonly act?: typeof runCommand;
}

const STEP_MS = 100;
const SERVER = "https://192.0.2.1:6443";

/** The line with which a command names the fake cluster on standard error. */
export const NAMES_CLUSTER = `Using the context "test", with the server ${SERVER}\n`;

/**
 * Runs `kubectl herald` with the arguments in `words`, against a healthy fake cluster in which the
 * lists of `changes` replace the default ones.
 */
export async function herald(
  words: string,
  changes: Partial<Snapshot> = {},
  options: FakeOptions = {},
): Promise<Result> {
  const client = options.client ?? new FakeKubeClient();
  const clock = options.clock ?? new FakeClock();
  const snapshot = snapshotWith({
    configurationStates: [resource("controller", {}, { result: "Valid" })],
    ...changes,
  });
  for (const [name, { type }] of Object.entries(SNAPSHOT_SOURCES)) {
    for (const object of snapshot[name as keyof typeof SNAPSHOT_SOURCES]) {
      client.put<KubeObject>(type, object);
    }
  }
  const written = { out: "", err: "" };
  const streamTo = (name: "out" | "err"): CliContext["process"]["stdout"] => ({
    write(text) {
      written[name] += text;
    },
    ...(options.columns === undefined ? {} : { columns: options.columns, getColorDepth: () => 8 }),
  });
  const program: CliContext["process"] = {
    stdout: streamTo("out"),
    stderr: streamTo("err"),
    env: {},
  };
  const prompt = (text: string): Promise<string | undefined> => {
    written.err += text;
    return Promise.resolve(options.answer);
  };
  const kubectl: CliContext["kubectl"] = async (_flags, args) => {
    if (options.kubectl === undefined) throw new Error("kubectl isn't installed");
    return options.kubectl(args);
  };
  const saveArchive: CliContext["saveArchive"] = async (path, files) => {
    options.archives?.set(path, files);
  };
  const context: CliContext = {
    process: program,
    clock,
    connect: async () => ({
      client,
      cluster: "test",
      server: SERVER,
      namespace: "default",
      exactFlags: {},
    }),
    prompt,
    progress: (text) => options.progress?.push(text),
    catchInterrupt: (work) => work(options.interrupt ?? new AbortController().signal),
    kubectl,
    saveArchive,
    readFiles: async (name) => [{ name, text: options.files?.[name] ?? "" }],
  };
  const state = { isRunning: true };
  const act = options.act ?? runCommand;
  const running = act(words.split(" "), context).finally(() => {
    state.isRunning = false;
  });
  while (state.isRunning) {
    await clock.advance(STEP_MS);
    options.meanwhile?.(client);
  }
  await running;
  return { code: program.exitCode, ...written };
}
