/** What a command gets from outside. Tests replace the whole context with fakes. */
import type { CommandContext, StricliProcess } from "@stricli/core";
import type { KubeClient } from "../lib/kube/client.ts";
import type { Clock } from "../lib/runtime/clock.ts";

export interface Connection {
  readonly client: KubeClient;
  /** The namespace of the kubeconfig's context. */
  readonly namespace: string;
  /** The name of the context. */
  readonly cluster: string;
}

export interface ConnectionFlags {
  readonly kubeconfig?: string | undefined;
  readonly context?: string | undefined;
}

/** The files that the browser loads. scripts/build-plugin.ts makes them from cli/page/browser/. */
export interface PageFiles {
  readonly script: string;
  readonly style: string;
}

/** Only a terminal has `columns` and `getColorDepth`. */
export type Stream = StricliProcess["stdout"] & { readonly columns?: number };

export interface CliContext extends CommandContext {
  readonly process: StricliProcess & { readonly stdout: Stream; readonly stderr: Stream };
  readonly clock: Clock;
  /** @throws Error when the kubeconfig can't be used */
  readonly connect: (flags: ConnectionFlags) => Connection;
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
  /** Prompts the user on standard error. Undefined if standard input isn't a terminal. */
  readonly prompt: (text: string) => Promise<string | undefined>;
  /** Shows a spinner with this text if standard error is a terminal. Undefined removes it. */
  readonly progress: (text: string | undefined) => void;
  /**
   * While `work` runs, Ctrl+C and SIGTERM abort `signal` instead of ending the process, so that
   * `work` can undo its changes. A second signal ends the process.
   */
  readonly catchInterrupt: <T>(work: (signal: AbortSignal) => Promise<T>) => Promise<T>;
  /** The live page. Only the bundled program has it. */
  readonly page?: PageFiles | undefined;
}

/** Exit codes for scripts, in addition to 0. */
export const PROBLEMS_FOUND = 1;
export const COULD_NOT_FIND_OUT = 2;

/** An error that the user can do something about. Its message is all that they need. */
export class CliError extends Error {}
