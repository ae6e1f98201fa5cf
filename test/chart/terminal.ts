/** A user's shell with kubectl and Helm, for an API server on which no pod runs. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { dirname } from "node:path";
import { CHECKOUT, programPath } from "../../lab/programs.ts";
import type { ApiServer, KubectlResult } from "../apiserver/api-server.ts";
import type { Terminal } from "../lab/page-commands.ts";

/**
 * The timeout of a script. A migration with `withFailures` runs about a hundred commands, and the
 * machine can be busy.
 */
export const TIMEOUT_MS = 900_000;
const MAX_OUTPUT = 16 * 1024 * 1024;

/** Replacements for the commands that would wait for pods. */
export const WITHOUT_PODS = { "rollout status": "get" } as const;

/** A replacement for the logs of MetalLB's speakers, in which the way back looks for this line. */
export const METALLB_ANNOUNCES = { "kubectl logs": "echo service has IP, announcing" } as const;

/** Runs shell commands on this machine, with kubectl and Helm set up for a test's API server. */
export class LocalTerminal implements Terminal {
  readonly kubeconfig: string;
  readonly helmPath: string;

  constructor(server: ApiServer, helmPath: string) {
    this.kubeconfig = server.kubeconfig;
    this.helmPath = helmPath;
  }

  /** Runs a program in the checkout. A failed command doesn't reject. */
  exec(
    _host: string,
    [program = "", ...args]: readonly string[],
    { input = "" }: { readonly input?: string } = {},
  ): Promise<KubectlResult> {
    const path = [dirname(this.helmPath), dirname(programPath("kubectl")), process.env["PATH"]];
    const env = {
      KUBECONFIG: this.kubeconfig,
      PATH: path.join(":"),
      GOGC: process.env["GOGC"],
      // The caches of kubectl and Helm are deleted with the API server.
      HOME: dirname(this.kubeconfig),
    };
    return new Promise((resolve) => {
      const child = execFile(
        program,
        args,
        { cwd: CHECKOUT, env, timeout: TIMEOUT_MS, maxBuffer: MAX_OUTPUT },
        (error, stdout, stderr) => resolve({ code: error === null ? 0 : 1, stdout, stderr }),
      );
      // A script can end before it reads anything.
      child.stdin?.on("error", () => undefined).end(input);
    });
  }

  /** Runs a script, and returns its output. An error fails the test. */
  async run(script: string, input = ""): Promise<string> {
    const argv = ["bash", "-e", "-o", "pipefail", "-c", script];
    const { code, stdout, stderr } = await this.exec("client", argv, { input });
    assert.equal(code, 0, `${script}\n${stdout}\n${stderr}`);
    return stdout;
  }
}

/**
 * A script that runs a step as a user with an unreliable connection would. In the first attempt,
 * the first call of kubectl or Helm fails, in the second attempt the second call, and so on. An
 * interactive shell continues after an error. At the end, the completed step is repeated.
 */
export function withFailures(step: string): string {
  return `
step() {
${step}
}
unreliable() {
  echo >>calls
  if (($(wc -l <calls) == failing)); then return 1; fi
  command "$@"
}
kubectl() { unreliable kubectl "$@"; }
helm() { unreliable helm "$@"; }
set +e
for failing in {1..10}; do
  : >calls
  step
  if (($(wc -l <calls) < failing)); then break; fi
done
set -e
failing=0
step
`;
}

/** Returns a script that runs a guide's step twice, to show that repeating it does no harm. */
export function twice(step: string): string {
  return step + step;
}
