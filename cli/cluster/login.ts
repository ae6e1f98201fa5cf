/** The two kinds of login that a kubeconfig can have: a credential plugin, and OIDC. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { basename, delimiter, dirname, isAbsolute, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { OpenIDConnectAuth } from "@kubernetes/client-node/dist/oidc_auth.js";
import { load } from "js-yaml";
import * as v from "valibot";
import { messageOf } from "../../lib/error-message.ts";
import { environment } from "../../lib/runtime/process.ts";
import type { CliContext, ConnectionFlags } from "../context.ts";
import { type ContextEntry, type ExecConfig, readContext, type UserEntry } from "./kubeconfig.ts";

/**
 * The time that a credential plugin gets without a terminal, where nobody can press Ctrl+C. It must
 * be enough to enter a device code in a browser, for which kubelogin waits as long.
 */
const UNATTENDED_TIMEOUT_MS = 180_000;
/**
 * The pause after a login has failed twice. Each retry of each watch would otherwise start one, and
 * print a new device code. After one failure, there is no pause, so that a move can still be
 * undone.
 */
const RETRY_MS = 60_000;
/**
 * The pause after the API server has also refused the result of a new login. It doubles with each
 * further refusal, up to `RETRY_MS`. Without it, each retry of each watch would start a login.
 */
const REFUSED_MS = 1_000;

/** What a login needs from outside. */
export interface LoginTools extends Pick<CliContext, "clock" | "kubectl" | "progress"> {
  /** Whether the user can answer a question on standard input. */
  readonly hasTerminal: boolean;
  readonly isWindows: boolean;
}

/** What proves to the API server who the user is. */
export interface Identity {
  readonly token?: string | undefined;
  /** "username:password". */
  readonly auth?: string | undefined;
  /** A client certificate in PEM. */
  readonly cert?: string | undefined;
  /** The private key of the certificate, in PEM. */
  readonly key?: string | undefined;
}

/** A credential plugin, and the user whom it logs in. */
export interface ExecOptions {
  readonly exec: ExecConfig;
  readonly user: UserEntry;
  /** Returns `spec.cluster` of the ExecCredential that the credential plugin gets. */
  readonly clusterInfo: () => object;
}

const EXEC_CREDENTIAL = v.object({
  status: v.object({
    token: v.nullish(v.string(), ""),
    clientCertificateData: v.nullish(v.string(), ""),
    clientKeyData: v.nullish(v.string(), ""),
    expirationTimestamp: v.nullish(v.string()),
  }),
});

/** A way to get the user's identity. */
export interface Login {
  /** Returns the identity for the next request. */
  readonly identity: () => Promise<Identity>;
  /** Reports that the API server has answered 401 to the last identity. */
  readonly refused: () => void;
}

/**
 * A login that runs a credential plugin, and keeps its result until that expires or is refused, as
 * plugin/pkg/client/auth/exec/exec.go in client-go does. The library @kubernetes/client-node can
 * run one too, but hides what it prints or asks.
 */
export function execLogin(options: ExecOptions, tools: LoginTools): Login {
  const { clock } = tools;
  let identity: Promise<Identity> | undefined;
  let expiresMs = 0;
  let failures = 0;
  /** When the identity came. Undefined during a login, and after a failure or a refusal. */
  let receivedMs: number | undefined;
  /** How many identities in a row were refused while they were new. */
  let refusals = 0;
  const logIn = async (): Promise<Identity> => {
    receivedMs = undefined;
    try {
      const credential = parseCredential(await runExec(options, tools));
      expiresMs = credential.expiresMs;
      receivedMs = clock.wallMs();
      failures = 0;
      return credential.identity;
    } catch (error) {
      failures += 1;
      expiresMs = failures === 1 ? 0 : clock.wallMs() + RETRY_MS;
      throw new Error(describeFailure(options, error, tools), { cause: error });
    }
  };
  return {
    identity() {
      if (identity === undefined || clock.wallMs() >= expiresMs) identity = logIn();
      return identity;
    },
    refused() {
      if (receivedMs === undefined) return;
      if (clock.wallMs() - receivedMs > RETRY_MS) refusals = 0;
      const keptMs = Math.min((2 ** refusals - 1) * REFUSED_MS, RETRY_MS);
      expiresMs = Math.min(expiresMs, receivedMs + keptMs);
      refusals += 1;
      receivedMs = undefined;
    },
  };
}

function describeFailure({ exec, user }: ExecOptions, error: unknown, tools: LoginTools): string {
  const { code } = error as NodeJS.ErrnoException;
  const isMissing = code === "ENOENT";
  // Node.js doesn't find a batch file by its bare name, and refuses to run it by its full name.
  const mayBeBatchFile = tools.isWindows && (isMissing || code === "EINVAL");
  const advice = (isMissing && exec.installHint) || "Check it with 'kubectl get nodes'.";
  return (
    `The exec command "${exec.command}" didn't log in the user "${user.name}": ` +
    `${isMissing ? "it isn't installed" : messageOf(error)}. ${advice.replaceAll(/\s+/g, " ")}` +
    (mayBeBatchFile ? " If it's a batch file, start it with 'cmd /c' in your kubeconfig." : "")
  );
}

/** Finds the program as kubectl does. Node.js would search the PATH that `exec.env` can set. */
function programOf({ exec: { command, env }, user }: ExecOptions): string {
  if (basename(command) !== command) return resolve(dirname(user.file), command);
  if (!env.some(({ name }) => name === "PATH")) return command;
  const directories = (environment()["PATH"] ?? "").split(delimiter).filter(isAbsolute);
  return directories.map((each) => resolve(each, command)).find(existsSync) ?? command;
}

async function runExec(
  options: ExecOptions,
  { clock, hasTerminal, progress }: LoginTools,
): Promise<string> {
  const { exec, clusterInfo } = options;
  const { apiVersion, args, interactiveMode } = exec;
  if (interactiveMode === "Always" && !hasTerminal) {
    throw new Error("its interactiveMode is Always, but standard input isn't a terminal");
  }
  const interactive = hasTerminal && interactiveMode !== "Never";
  const spec = { cluster: exec.provideClusterInfo ? clusterInfo() : undefined, interactive };
  const env = {
    ...environment(),
    ...Object.fromEntries(exec.env.map(({ name, value }) => [name, value])),
    KUBERNETES_EXEC_INFO: JSON.stringify({ kind: "ExecCredential", apiVersion, spec }),
  };
  // A spinner would overwrite what the credential plugin prints.
  progress(undefined);
  const timeout = new AbortController();
  const child = spawn(programOf(options), args, {
    env,
    stdio: [interactive ? "inherit" : "ignore", "pipe", "inherit"],
    signal: timeout.signal,
    killSignal: "SIGKILL",
  });
  const timer = hasTerminal ? undefined : clock.after(UNATTENDED_TIMEOUT_MS, () => timeout.abort());
  try {
    const [[code], output] = await Promise.all([once(child, "close"), text(child.stdout)]);
    if (code !== 0) throw new Error(`it ended with ${child.signalCode ?? `exit code ${code}`}`);
    return output;
  } catch (error) {
    if (!timeout.signal.aborted) throw error;
    throw new Error(`it took over ${UNATTENDED_TIMEOUT_MS / 1000} s`, { cause: error });
  } finally {
    timer?.cancel();
    // A child of the credential plugin can keep the pipe open.
    child.stdout.destroy();
  }
}

function parseCredential(output: string): { identity: Identity; expiresMs: number } {
  try {
    // kubectl accepts YAML too.
    const { status } = v.parse(EXEC_CREDENTIAL, load(output, { json: true }));
    const { token, clientCertificateData: cert, clientKeyData: key, expirationTimestamp } = status;
    if (token + cert === "" || (cert === "") !== (key === "")) throw new Error("it's incomplete");
    return {
      identity: cert === "" ? { token } : { token, cert, key },
      expiresMs: expirationTimestamp ? Date.parse(expirationTimestamp) : Infinity,
    };
  } catch (error) {
    // The parser's own message would quote the output, which can have a secret.
    throw new Error("it printed no ExecCredential with a token or a certificate", { cause: error });
  }
}

/**
 * Returns a function that provides the ID token of the auth provider `oidc`. kubectl renews an
 * expired one, because client-node 2.0.2 throws when it tries. client-node also wouldn't save a
 * rotated refresh token in the kubeconfig, which would log the user out of kubectl.
 */
export function oidcLogin(
  context: ContextEntry,
  { kubeconfig }: ConnectionFlags,
  { clock, kubectl }: LoginTools,
): () => Promise<string> {
  // Name the context, because the user can choose another current one while a watch runs.
  const flags = { kubeconfig, context: context.name };
  let token = idTokenOf(context);
  const isValid = (): boolean =>
    OpenIDConnectAuth.expirationFromToken(token) * 1000 > clock.wallMs();
  return async () => {
    try {
      if (isValid()) return token;
      // Any request will do, because kubectl renews the token before it sends one.
      await kubectl(flags, ["get", "--raw", "/version"]);
      const renewed = await readContext(flags, kubectl);
      if (renewed?.cluster.server !== context.cluster.server) {
        throw new Error("the context has another server now");
      }
      token = idTokenOf(renewed);
      return token;
    } catch (error) {
      const message = `kubectl can't renew your OIDC id-token (${messageOf(error)}). Log in again.`;
      throw new Error(message, { cause: error });
    }
  };
}

function idTokenOf({ user }: ContextEntry): string {
  return user?.["auth-provider"]?.config["id-token"] ?? "";
}
