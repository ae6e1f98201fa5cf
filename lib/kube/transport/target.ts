/** Where the API server is, and how to trust it and log in. client-node's KubeConfig knows both. */
import { X509Certificate } from "node:crypto";
import type http from "node:http";
import type https from "node:https";
import { isIP } from "node:net";
import { type checkServerIdentity, createSecureContext, type SecureContext } from "node:tls";
import type { KubeConfig } from "@kubernetes/client-node/dist/config.js";
import { readTextFileIfPresent } from "../../runtime/files.ts";

const PEM = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

/** All that a new connection to the API server needs: its URL, the TLS settings, and the proxy. */
export interface DialTarget {
  readonly server: URL;
  readonly tls: {
    readonly secureContext: SecureContext;
    readonly rejectUnauthorized: boolean;
    readonly servername?: string;
    readonly checkServerIdentity?: typeof checkServerIdentity;
  };
  /**
   * One TLS context for each CA that shares its name with another one of the bundle, as during a
   * rotation. Without key identifiers, OpenSSL tries only one CA of a name, so a dial that fails is
   * repeated with each of these contexts. Go's TLS client tries all of them too.
   */
  readonly sameNameCas: readonly SecureContext[];
  /** The agent that connects through the kubeconfig's proxy. Absent without a proxy. */
  readonly proxyAgent?: http.Agent;
  /** The current headers of every request. */
  headers(): Readonly<Record<string, string>>;
}

/** What a kubeconfig gives at one moment. Tokens and certificates can change later. */
export interface Credentials {
  /** The headers of every request, with the token. */
  readonly headers: Readonly<Record<string, string>>;
  /**
   * A text that changes whenever the server or the certificates do. Connections must then be
   * replaced.
   */
  readonly fingerprint: string;
  createTarget(headers: DialTarget["headers"]): DialTarget;
}

/**
 * Reads the current token and certificates of a kubeconfig, and runs its exec plugin if needed.
 *
 * @throws Error when a file is missing, or a login fails
 */
export async function loadCredentials(
  kubeConfig: KubeConfig,
  userAgent: string,
): Promise<Credentials> {
  const cluster = kubeConfig.getCurrentCluster();
  if (cluster === null) throw new Error("the kubeconfig names no current cluster");
  const token = readTokenFile(kubeConfig);
  const applied: https.RequestOptions = {};
  await kubeConfig.applyToHTTPSOptions(applied);
  const headers = requestHeaders(applied, userAgent);
  if (token !== undefined) headers["authorization"] = `Bearer ${token}`;
  const server = new URL(cluster.server);
  const { agent } = applied;
  const usesProxy = cluster.proxyUrl !== undefined && typeof agent === "object";
  return {
    headers,
    fingerprint: [server.href, applied.ca, applied.cert, applied.key].map(String).join("\n"),
    createTarget: (currentHeaders) => ({
      server,
      ...tlsOf(server, applied),
      ...(usesProxy ? { proxyAgent: agent } : {}),
      headers: currentHeaders,
    }),
  };
}

/** The host, without the brackets of an IPv6 address, and the port. */
export function addressOf(server: URL): { readonly host: string; readonly port: number } {
  const defaultPort = server.protocol === "http:" ? 80 : 443;
  return {
    host: server.hostname.replace(/^\[|\]$/g, ""),
    port: Number(server.port || defaultPort),
  };
}

function tlsOf(
  server: URL,
  applied: https.RequestOptions,
): Pick<DialTarget, "tls" | "sameNameCas"> {
  const { ca, cert, key, servername = addressOf(server).host } = applied;
  // Trust each certificate of the bundle, as Go clients such as kubectl do. By default, OpenSSL
  // would also require the root of an intermediate CA.
  const trusting = (trusted: typeof ca): SecureContext =>
    createSecureContext({ ca: trusted, cert, key, allowPartialTrustChain: true });
  return {
    tls: {
      secureContext: trusting(ca),
      rejectUnauthorized: applied.rejectUnauthorized !== false,
      ...namesOf(servername),
    },
    sameNameCas: sameNameCasIn(String(ca ?? "")).map(trusting),
  };
}

/**
 * The TLS options that check the certificate for this host name or IP address. An IP address needs
 * a check of its own, because SNI can't carry one (RFC 6066 §3).
 */
export function namesOf(
  name: string,
): Pick<DialTarget["tls"], "servername" | "checkServerIdentity"> {
  if (isIP(name) === 0) return { servername: name };
  return {
    checkServerIdentity: (_, { raw }) =>
      new X509Certificate(raw).checkIP(name) === undefined
        ? new Error(`the server's certificate isn't valid for ${name}`)
        : undefined,
  };
}

function sameNameCasIn(bundle: string): string[] {
  const bySubject = Map.groupBy(bundle.match(PEM) ?? [], (pem) => new X509Certificate(pem).subject);
  return [...bySubject.values()].filter((group) => group.length > 1).flat();
}

/** The headers of every request, with the credentials that KubeConfig put into `applied`. */
function requestHeaders(applied: https.RequestOptions, userAgent: string): Record<string, string> {
  const headers: Record<string, string> = { accept: "application/json", "user-agent": userAgent };
  for (const [name, value] of Object.entries(applied.headers ?? {})) {
    if (value !== undefined) headers[name.toLowerCase()] = String(value);
  }
  if (typeof applied.auth === "string") {
    headers["authorization"] = `Basic ${Buffer.from(applied.auth).toString("base64")}`;
  }
  return headers;
}

/**
 * The token of a pod's kubeconfig, which is in a file; undefined for another kubeconfig.
 * client-node caches the file's content by the wall clock: after a 401 it would return the old
 * token again.
 *
 * @throws Error when the file is missing
 */
function readTokenFile(kubeConfig: KubeConfig): string | undefined {
  const config: unknown = kubeConfig.getCurrentUser()?.authProvider?.config;
  const path: unknown =
    typeof config === "object" && config !== null ? Reflect.get(config, "tokenFile") : undefined;
  if (typeof path !== "string" || path === "") return undefined;
  const text = readTextFileIfPresent(path);
  if (text === undefined) throw new Error(`there is no token file ${path}`);
  return text.trim();
}
