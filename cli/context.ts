/** What a command gets from outside. Tests replace the whole context with fakes. */
import type { CommandContext, StricliProcess } from "@stricli/core";
import type { KubeClient } from "../lib/kube/client.ts";
import type { Clock } from "../lib/runtime/clock.ts";

/** A client for the cluster of one kubeconfig context. */
export interface Connection {
  readonly client: KubeClient;
  /** The namespace of the kubeconfig's context. */
  readonly namespace: string;
  /** The name of the kubeconfig's context, which serves as the cluster's name. */
  readonly cluster: string;
  /** The URL of the API server. */
  readonly server: string;
  /**
   * The flags that choose this cluster in another terminal, whatever its directory and its current
   * context. They lack --kubeconfig if the context needs several files, and are empty in a pod.
   */
  readonly exactFlags: ConnectionFlags;
}

/** The values of the flags --kubeconfig and --context, which choose the cluster. */
export interface ConnectionFlags {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
}

/**
 * The JavaScript and the CSS of the live page. scripts/build-plugin.ts makes them from
 * cli/page/browser/.
 */
export interface PageFiles {
  readonly script: string;
  readonly style: string;
}

/** Standard output or standard error. Only a terminal has `columns` and `getColorDepth`. */
export type Stream = StricliProcess["stdout"] & { readonly columns?: number };

/** The text of a file, with the name by which messages call it. */
export interface TextFile {
  readonly name: string;
  readonly text: string;
}

/** A command's access to the outside world: the terminal, the clock, the cluster, and files. */
export interface CliContext extends CommandContext {
  readonly process: StricliProcess & { readonly stdout: Stream; readonly stderr: Stream };
  readonly clock: Clock;
  /**
   * Loads the kubeconfig, logs in, and creates a client for its cluster.
   *
   * @throws CliError when the kubeconfig can't be used
   */
  readonly connect: (flags: ConnectionFlags) => Promise<Connection>;
  /**
   * Runs kubectl, and returns its output.
   *
   * @throws Error with kubectl's message
   */
  readonly kubectl: (
    flags: ConnectionFlags,
    args: readonly string[],
    options?: { readonly maxOutput?: number },
  ) => Promise<string>;
  /**
   * Writes a new archive (.tar.gz) that only the user can read.
   *
   * @throws CliError if the file exists
   */
  readonly saveArchive: (path: string, files: ReadonlyMap<string, string>) => Promise<void>;
  /**
   * Reads a file, the YAML and JSON files of a directory, or for "-", standard input.
   *
   * @throws CliError if one can't be read
   */
  readonly readFiles: (
    path: string,
    options: { readonly recursive: boolean },
  ) => Promise<TextFile[]>;
  /** Prompts the user on standard error. Undefined if standard input isn't a terminal. */
  readonly prompt: (text: string) => Promise<string | undefined>;
  /** Shows a spinner with this text if standard error is a terminal. Undefined removes it. */
  readonly progress: (text: string | undefined) => void;
  /**
   * While `work` runs, whatever would end the process aborts `signal` instead, so that `work` can
   * undo its changes: Ctrl+C, SIGTERM, or a terminal that closes. A second Ctrl+C ends the process.
   */
  readonly catchInterrupt: <T>(work: (signal: AbortSignal) => Promise<T>) => Promise<T>;
  /** The files of the live page. Undefined if the plugin runs from its sources, not as a bundle. */
  readonly page?: PageFiles | undefined;
}

/** The exit code of a command that has found a problem, or couldn't make the requested change. */
export const PROBLEMS_FOUND = 1;
/**
 * The exit code of a command without a result, for example because of a wrong flag, a cluster that
 * can't be read, or an inconclusive test.
 */
export const COULD_NOT_FIND_OUT = 2;

/**
 * An error that the user can do something about. The plugin prints only its message, without a
 * stack trace.
 */
export class CliError extends Error {
  /** Shell commands that the plugin prints below the message. */
  readonly commands: readonly string[];

  constructor(message: string, options?: ErrorOptions & { readonly commands?: readonly string[] }) {
    super(message, options);
    this.commands = options?.commands ?? [];
  }
}
