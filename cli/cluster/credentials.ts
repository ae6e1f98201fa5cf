/**
 * Turns a kubeconfig context into the server and the credentials that kubectl would use. A field
 * that chooses either one works as in client-go (tools/clientcmd/client_config.go), or gives an
 * error that names it.
 */
import { existsSync, readFileSync } from "node:fs";
import type { RequestOptions } from "node:https";
import { isIP } from "node:net";
import { dirname, resolve } from "node:path";
import tls from "node:tls";
import { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { messageOf } from "../../lib/error-message.ts";
import { environment } from "../../lib/runtime/process.ts";
import type { ConnectionFlags } from "../context.ts";
import {
  type ClusterEntry,
  type ContextEntry,
  type Origin,
  pathsOf,
  readContext,
  type UserEntry,
} from "./kubeconfig.ts";
import { execLogin, type Identity, type Login, type LoginTools, oidcLogin } from "./login.ts";
import { adjustProxyAgent } from "./proxy-agent.ts";
import { proxyOf } from "./proxy.ts";

const SERVICE_ACCOUNT_TOKEN = "/var/run/secrets/kubernetes.io/serviceaccount/token";
/** The extension of a cluster that configures its credential plugin. */
const EXEC_EXTENSION = "client.authentication.k8s.io/exec";

/** The kubeconfig that kubectl would use. */
export interface UserKubeConfig {
  readonly kubeConfig: KubeConfig;
  readonly exactFlags: ConnectionFlags;
  /** Makes a credential plugin run again. */
  readonly onUnauthorized?: (() => void) | undefined;
}

/**
 * Loads the context that the flags name, or else the one that kubectl would use, and logs in.
 *
 * @throws Error with sentences for the user if the kubeconfig can't be used, or the login fails
 */
export async function loadUserKubeConfig(
  flags: ConnectionFlags,
  tools: LoginTools,
): Promise<UserKubeConfig> {
  const context = await readContext(flags, tools.kubectl);
  if (context === undefined) return { kubeConfig: loadServiceAccount(flags), exactFlags: {} };
  const server = serverOf(context.cluster);
  const { user } = context;
  // kubectl sends no credentials without TLS.
  const login =
    user && server.protocol === "https:" ? loginOf({ ...context, user }, flags, tools) : undefined;
  const credentials = credentialsOf(context, server, login);
  const kubeConfig = new ContextConfig(context, server, credentials);
  // Log in now, because a request that fails is sent again, which would repeat a failed login.
  await kubeConfig.applyToHTTPSOptions({});
  const exactFlags = { kubeconfig: context.file, context: context.name };
  return { kubeConfig, exactFlags, onUnauthorized: login?.refused };
}

/** In a pod, kubectl uses the pod's service account if no context is set. */
function loadServiceAccount(flags: ConnectionFlags): KubeConfig {
  if (environment()["KUBERNETES_SERVICE_HOST"] && existsSync(SERVICE_ACCOUNT_TOKEN)) {
    const kubeConfig = new KubeConfig();
    kubeConfig.loadFromCluster();
    return kubeConfig;
  }
  const paths = pathsOf(flags);
  if (paths.some((path) => existsSync(path))) {
    throw new Error(
      "It has no current-context. Choose one with --context, or with 'kubectl config use-context'.",
    );
  }
  throw new Error(
    `There is none at ${paths.join(" or ")}. ` +
      "Name your cluster's kubeconfig file with --kubeconfig, or in the variable KUBECONFIG.",
  );
}

/** The options of a request that say whom to trust, and who the user is. */
type Credentials = Pick<RequestOptions, "ca" | "cert" | "key" | "auth" | "headers">;

/** The library @kubernetes/client-node provides the proxy, and `credentials` all the rest. */
class ContextConfig extends KubeConfig {
  readonly #cluster: ClusterEntry;
  readonly #credentials: () => Promise<Credentials>;

  constructor(context: ContextEntry, server: URL, credentials: () => Promise<Credentials>) {
    super();
    this.#cluster = context.cluster;
    this.#credentials = credentials;
    const { name, namespace, cluster } = context;
    const serverName = cluster["tls-server-name"];
    const proxyUrl = proxyOf(cluster, server, environment());
    const settings = {
      name,
      server: server.href.replace(/\/$/, ""),
      // The library accepts a server without TLS, such as `kubectl proxy`, only with this setting.
      skipTLSVerify: cluster["insecure-skip-tls-verify"] || server.protocol === "http:",
      // The proxy's agent would send this name with SNI, which can't carry an IP address.
      tlsServerName: isIP(serverName) === 0 ? serverName : "",
      ...(proxyUrl === undefined ? {} : { proxyUrl }),
    };
    const contexts = [{ name, cluster: name, user: name, namespace }];
    this.loadFromOptions({
      clusters: [settings],
      users: [{ name }],
      contexts,
      currentContext: name,
    });
  }

  override async applyToHTTPSOptions(options: RequestOptions): Promise<void> {
    await super.applyToHTTPSOptions(options);
    Object.assign(options, await this.#credentials());
    const { server, "tls-server-name": serverName } = this.#cluster;
    if (serverName !== "") options.servername = serverName;
    const proxy = this.getCurrentCluster()?.proxyUrl;
    if (proxy?.startsWith("http")) {
      adjustProxyAgent(options, { proxy: new URL(proxy), server: new URL(server) });
    }
  }
}

function serverOf(cluster: ClusterEntry): URL {
  const url = URL.parse(cluster.server);
  if (url === null || !/^https?:$/.test(url.protocol) || url.username + url.password !== "") {
    throw new Error(
      `Set the field server of the cluster "${cluster.name}" to a URL like https://HOST:PORT.`,
    );
  }
  return url;
}

/**
 * Returns a function that reads the present credentials. It reads their files each time, because
 * other programs renew them.
 */
function credentialsOf(
  context: ContextEntry,
  server: URL,
  login: Login | undefined,
): () => Promise<Credentials> {
  const { cluster, user } = context;
  const impersonation = user === undefined ? {} : impersonationOf(user);
  if (server.protocol === "http:") return async () => ({ headers: impersonation });
  if (user === undefined && context.userName !== "") {
    throw new Error(
      `It has no user "${context.userName}". Correct the user of the context "${context.name}".`,
    );
  }
  const namesCa = cluster["certificate-authority"] + cluster["certificate-authority-data"] !== "";
  if (!cluster["insecure-skip-tls-verify"] && !namesCa) {
    // kubectl then trusts the system's CAs. By itself, Node.js trusts only its built-in list.
    // Node.js 23.0 to 24.4 have no function to change that.
    tls.setDefaultCACertificates?.([
      ...tls.getCACertificates(),
      ...tls.getCACertificates("system"),
    ]);
  }
  return async () => {
    const ca = readPem(cluster, "certificate-authority");
    const { token, ...identity } = (await login?.identity()) ?? {};
    const authorization = token ? { authorization: `Bearer ${token}` } : {};
    return { ...identity, ca, headers: { ...impersonation, ...authorization } };
  };
}

function impersonationOf(user: UserEntry): Record<string, string> {
  for (const field of ["as-uid", "as-groups", "as-user-extra"] as const) {
    if (Object.keys(user[field]).length > 0) throw unsupported(`the field ${field}`, user);
  }
  // Node.js would encode other characters differently than kubectl, and so name another user.
  if (/[^ -~]/.test(user.as)) throw unsupported("non-ASCII characters in the field as", user);
  return user.as === "" ? {} : { "impersonate-user": user.as };
}

/** A token, a password, or a certificate in the kubeconfig takes precedence over a login. */
function loginOf(
  context: ContextEntry & { readonly user: UserEntry },
  flags: ConnectionFlags,
  tools: LoginTools,
): Login {
  const { user, cluster } = context;
  const { exec, "auth-provider": provider } = user;
  if (provider && provider.name !== "oidc") {
    throw unsupported(`the auth-provider "${provider.name}"`, user);
  }
  const renewOidc = provider && oidcLogin(context, flags, tools);
  const plugin = exec && execLogin({ exec, user, clusterInfo: () => infoOf(cluster) }, tools);
  return {
    async identity() {
      const identity = readIdentity(user);
      if (identity.token || identity.auth) return identity;
      if (plugin && identity.cert === undefined) return plugin.identity();
      return { ...identity, token: await renewOidc?.() };
    },
    refused: () => plugin?.refused(),
  };
}

function readIdentity(user: UserEntry): Identity {
  const token = readToken(user);
  if (token !== "" && user.username !== "") {
    throw new Error(`The user "${user.name}" has both a token and a username. Remove one.`);
  }
  const auth = user.username === "" ? undefined : `${user.username}:${user.password}`;
  const cert = readPem(user, "client-certificate");
  if (cert === undefined) return { token, auth };
  const key = readPem(user, "client-key");
  try {
    if (key === undefined) throw new Error("the key is missing");
    tls.createSecureContext({ cert, key });
  } catch (error) {
    throw new Error(
      `Correct the client-certificate and the client-key of "${user.name}": ${messageOf(error)}.`,
      { cause: error },
    );
  }
  return { token, auth, cert, key };
}

/** The file takes precedence, but only if it has a token. */
function readToken(user: UserEntry): string {
  if (user.tokenFile === "") return user.token;
  try {
    const token = readField(user, "tokenFile").trim();
    if (token === "") throw new Error(`The tokenFile of "${user.name}" is empty. Log in again.`);
    return token;
  } catch (error) {
    if (user.token === "") throw error;
    return user.token;
  }
}

/** A cluster or a user that has these fields. */
type EntryWith<Field extends string> = Origin & Readonly<Record<Field, string>>;

/** Reads the file that `field` names, or else decodes the field with the suffix "-data". */
function readPem<Field extends "certificate-authority" | "client-certificate" | "client-key">(
  entry: EntryWith<NoInfer<Field>> & EntryWith<`${NoInfer<Field>}-data`>,
  field: Field,
): string | undefined {
  if (entry[field] !== "") return readField(entry, field);
  const data: string = entry[`${field}-data`];
  return Buffer.from(data, "base64").toString() || undefined;
}

function readField<Field extends string>(entry: EntryWith<NoInfer<Field>>, field: Field): string {
  try {
    return readFileSync(resolve(dirname(entry.file), entry[field]), "utf8");
  } catch (error) {
    const message = `Can't read the ${field} of "${entry.name}": ${messageOf(error)}.`;
    throw new Error(message, { cause: error });
  }
}

/** What a credential plugin with `provideClusterInfo` learns about the cluster. */
function infoOf(cluster: ClusterEntry): object {
  const ca = readPem(cluster, "certificate-authority");
  const forExec = cluster.extensions.find(({ name }) => name === EXEC_EXTENSION);
  return {
    server: cluster.server,
    "tls-server-name": cluster["tls-server-name"] || undefined,
    "insecure-skip-tls-verify": cluster["insecure-skip-tls-verify"] || undefined,
    "certificate-authority-data": ca && Buffer.from(ca).toString("base64"),
    "proxy-url": cluster["proxy-url"] || undefined,
    config: forExec?.extension ?? null,
  };
}

function unsupported(what: string, { name }: UserEntry): Error {
  return new Error(
    `kubectl herald doesn't support ${what}, which the user "${name}" has. ` +
      "Choose a context with another user.",
  );
}
