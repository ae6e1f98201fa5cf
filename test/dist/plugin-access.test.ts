/** The built plugin reaches the API server as kubectl does: through proxies, and with logins. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import net, { type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { findProgram } from "../../lab/programs.ts";
import { type IssuedCertificate, issueCertificate } from "../../lib/server/certificates.ts";
import { buildPlugin } from "../../scripts/build-plugin.ts";

/** A host name that DNS never resolves (RFC 6761 §6.4), so that only the proxies can reach it. */
const PRIVATE_HOST = "api.cluster.invalid";
/** What the plugin says when the API server returns empty lists. It proves that they arrived. */
const EMPTY_CLUSTER = "Herald isn't installed in this cluster";
const VALID_TOKEN = idToken({ expiresInSeconds: 3_600 });
const EXPIRED_TOKEN = idToken({ expiresInSeconds: -3_600 });
/**
 * An option for Node.js that blocks the process after it has begun a TLS handshake, so that the
 * server's answer arrives before the request gets its socket.
 */
const STALL_AFTER_CLIENT_HELLO = `--import=data:text/javascript,
  import tls from "node:tls";
  const { connect } = tls;
  tls.connect = (...args) => {
    const socket = connect(...args);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    return socket;
  };`;
/** An option for Node.js that removes functions that version 23.0 lacks. */
const LIKE_NODE_23 = `--import=data:text/javascript,
  import tls from "node:tls";
  import zlib from "node:zlib";
  delete zlib.createZstdDecompress;
  delete tls.getCACertificates;
  delete tls.setDefaultCACertificates;`;

const directory = mkdtempSync(join(tmpdir(), "herald-plugin-access-"));
const plugin = join(directory, "kubectl-herald");
const kubeconfig = join(directory, "kubeconfig");
const kubectl = findProgram("kubectl");
const servers: net.Server[] = [];
let certificate: IssuedCertificate;
let apiPort = 0;
let issuerUrl = "";
/** The hosts that a proxy was asked to connect to. */
let proxiedHosts: string[] = [];
/** The refresh tokens that the OIDC issuer received. */
let usedRefreshTokens: (string | null)[] = [];

beforeAll(async () => {
  await buildPlugin(plugin);
  certificate = await issueCertificate({ names: [PRIVATE_HOST, "127.0.0.1"] });
  const tls = { cert: certificate.certificatePem, key: certificate.privateKeyPem };
  apiPort = await listen(https.createServer(tls, serveEmptyCluster));
  const issuerPort = await listen(https.createServer(tls, serveOidcIssuer));
  issuerUrl = `https://127.0.0.1:${issuerPort}`;
});

beforeEach(() => {
  proxiedHosts = [];
  usedRefreshTokens = [];
});

afterAll(() => {
  for (const server of servers) server.close();
  rmSync(directory, { recursive: true, force: true });
});

describe.each([
  { scheme: "http", createProxy: createHttpProxy },
  { scheme: "socks5", createProxy: createSocksProxy },
])("a proxy in the kubeconfig: $scheme", ({ scheme, createProxy }) => {
  const user = { token: VALID_TOKEN };
  const through = async (proxy: net.Server): Promise<object> => ({
    server: `https://${PRIVATE_HOST}:${apiPort}`,
    "proxy-url": `${scheme}://127.0.0.1:${await listen(proxy)}`,
  });

  test("resolves the name, and carries the requests to a server that answers at once", async () => {
    const cluster = await through(createProxy());
    expect(await runStatus(user, cluster, [STALL_AFTER_CLIENT_HELLO])).toContain(EMPTY_CLUSTER);
    expect(proxiedHosts).toContain(PRIVATE_HOST);
  });

  test("can also come from HTTPS_PROXY", async () => {
    const HTTPS_PROXY = `${scheme}://127.0.0.1:${await listen(createProxy())}`;
    const cluster = { server: `https://${PRIVATE_HOST}:${apiPort}` };
    expect(await runStatus(user, cluster, [], { HTTPS_PROXY })).toContain(EMPTY_CLUSTER);
  });

  test("can be at an IPv6 address", async () => {
    // This is the IPv4 loopback address, so the test also runs on a host without one of IPv6.
    const proxyUrl = `${scheme}://[::ffff:127.0.0.1]:${await listen(createProxy())}`;
    const cluster = { server: `https://${PRIVATE_HOST}:${apiPort}`, "proxy-url": proxyUrl };
    expect(await runStatus(user, cluster)).toContain(EMPTY_CLUSTER);
  });

  test("a certificate for another name is rejected", async () => {
    const cluster = { ...(await through(createProxy())), "tls-server-name": "other.invalid" };
    expect(await runStatus(user, cluster)).toContain("does not match certificate");
  });

  test("tls-server-name can be an IP address", async () => {
    const cluster = { ...(await through(createProxy())), "tls-server-name": "127.0.0.1" };
    expect(await runStatus(user, cluster, ["--throw-deprecation"])).toContain(EMPTY_CLUSTER);
  });

  test("a proxy that is down is named with its error, but without its password", async () => {
    const output = await runStatus(user, { "proxy-url": `${scheme}://me:secret@127.0.0.1:1` });
    expect(output).toMatch(/through the proxy 127\.0\.0\.1:1: .*ECONNREFUSED/);
    expect(output).not.toContain("secret");
  });
});

test("an HTTP proxy gets an IPv6 address with its brackets", async () => {
  const cluster = {
    server: "https://[2001:db8::1]:6443",
    "tls-server-name": PRIVATE_HOST,
    "proxy-url": `http://127.0.0.1:${await listen(createHttpProxy())}`,
  };
  expect(await runStatus({ token: VALID_TOKEN }, cluster)).toContain(EMPTY_CLUSTER);
  expect(proxiedHosts).toContain("[2001:db8::1]");
});

describe("a proxy with TLS", () => {
  const user = { token: VALID_TOKEN };
  const through = async (own: IssuedCertificate, host: string): Promise<object> => {
    const tls = { cert: own.certificatePem, key: own.privateKeyPem };
    const port = await listen(createHttpProxy(https.createServer(tls)));
    return { server: `https://${PRIVATE_HOST}:${apiPort}`, "proxy-url": `https://${host}:${port}` };
  };

  test("can have the cluster's CA, and an IP address", async () => {
    const cluster = await through(certificate, "127.0.0.1");
    expect(await runStatus(user, cluster, ["--throw-deprecation"])).toContain(EMPTY_CLUSTER);
    expect(await runStatus(user, cluster, [LIKE_NODE_23])).toContain(EMPTY_CLUSTER);
  });

  test("needs its own name or tls-server-name in its certificate", async () => {
    const cluster = await through(certificate, "localhost");
    expect(await runStatus(user, cluster)).toContain("does not match certificate");
    const named = { ...cluster, "tls-server-name": PRIVATE_HOST };
    expect(await runStatus(user, named)).toContain(EMPTY_CLUSTER);
  });

  test("can have another CA only with insecure-skip-tls-verify", async () => {
    const cluster = await through(await issueCertificate({ names: ["127.0.0.1"] }), "127.0.0.1");
    expect(await runStatus(user, cluster)).toMatch(/through the proxy .*certificate/);
    expect(proxiedHosts).toEqual([]);
    const insecure = {
      ...cluster,
      "certificate-authority-data": "",
      "insecure-skip-tls-verify": true,
    };
    expect(await runStatus(user, insecure)).toContain(EMPTY_CLUSTER);
  });
});

test.runIf(process.platform === "linux")(
  "the system's CAs count only if the kubeconfig names no CA",
  async () => {
    const other = await issueCertificate({ names: ["other"] });
    const [serverFile, otherFile] = [join(directory, "server.pem"), join(directory, "other.pem")];
    writeFileSync(serverFile, certificate.certificatePem);
    writeFileSync(otherFile, other.certificatePem);
    const run = (ca: string, env: object): Promise<string> =>
      runStatus({ token: VALID_TOKEN }, { "certificate-authority-data": btoa(ca) }, [], env);
    expect(await run("", { SSL_CERT_FILE: serverFile })).toContain(EMPTY_CLUSTER);
    const withExtra = { SSL_CERT_FILE: otherFile, NODE_EXTRA_CA_CERTS: serverFile };
    expect(await run("", withExtra)).toContain(EMPTY_CLUSTER);
    expect(await run(other.certificatePem, { SSL_CERT_FILE: serverFile })).toContain("self-signed");
  },
);

test("a kubeconfig without a CA works without the newer functions of Node.js", async () => {
  const file = join(directory, "extra.pem");
  writeFileSync(file, certificate.certificatePem);
  const cluster = { "certificate-authority-data": "" };
  const env = { NODE_EXTRA_CA_CERTS: file };
  const output = await runStatus({ token: VALID_TOKEN }, cluster, [LIKE_NODE_23], env);
  expect(output).toContain(EMPTY_CLUSTER);
});

// plugin-terminal.test.ts has a login with a credential plugin.
describe("logins", () => {
  test("a wrong token is rejected", async () => {
    expect(await runStatus({ token: EXPIRED_TOKEN })).toContain("credentials");
  });

  test("a credential plugin runs again after its token was refused", async () => {
    const script = 'if [ -e "$0" ]; then t=$1; else t=old; : >"$0"; fi; echo "status: {token: $t}"';
    const exec = {
      apiVersion: "client.authentication.k8s.io/v1",
      command: "sh",
      args: ["-c", script, join(directory, "has-run"), VALID_TOKEN],
    };
    expect(await runStatus({ exec })).toContain(EMPTY_CLUSTER);
  });

  test("the oidc provider uses a valid ID token without renewing it", async () => {
    expect(await runStatus(oidcUser(VALID_TOKEN))).toContain(EMPTY_CLUSTER);
    expect(usedRefreshTokens).toEqual([]);
  });

  test.skipIf(kubectl === undefined)(
    "the oidc provider renews an expired ID token, and saves the rotated refresh token",
    async () => {
      expect(await runStatus(oidcUser(EXPIRED_TOKEN))).toContain(EMPTY_CLUSTER);
      expect(usedRefreshTokens).toEqual(["first-refresh-token"]);
      expect(readFileSync(kubeconfig, "utf8")).toContain("second-refresh-token");
    },
  );

  test.skipIf(kubectl === undefined)("a failed renewal says to log in again", async () => {
    const output = await runStatus(oidcUser(EXPIRED_TOKEN, "revoked-refresh-token"));
    expect(output).toContain("invalid_grant");
    expect(output).toContain("Log in again");
  });
});

/** Runs `kubectl herald status`, and returns its standard error. */
function runStatus(
  user: object,
  cluster: object = {},
  nodeArgs: string[] = [],
  env: object = {},
): Promise<string> {
  const defaults = {
    server: `https://127.0.0.1:${apiPort}`,
    "certificate-authority-data": btoa(certificate.certificatePem),
  };
  const config = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "test", cluster: { ...defaults, ...cluster } }],
    users: [{ name: "test", user }],
    contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
    "current-context": "test",
  };
  writeFileSync(kubeconfig, JSON.stringify(config));
  const PATH = [dirname(kubectl ?? plugin), process.env["PATH"]].join(delimiter);
  const args = [...nodeArgs, plugin, "status", "--kubeconfig", kubeconfig];
  return new Promise((resolve) => {
    execFile(
      process.execPath,
      args,
      { env: { ...env, PATH, HOME: directory } },
      (_error, _out, stderr) => resolve(stderr),
    );
  });
}

function oidcUser(token: string, refreshToken = "first-refresh-token"): object {
  const config = {
    "idp-issuer-url": issuerUrl,
    "idp-certificate-authority-data": btoa(certificate.certificatePem),
    "client-id": "kubernetes",
    "client-secret": "secret",
    "id-token": token,
    "refresh-token": refreshToken,
  };
  return { "auth-provider": { name: "oidc", config } };
}

/** A JWT without a real signature. Clients only read its expiry. */
function idToken({ expiresInSeconds }: { expiresInSeconds: number }): string {
  const claims = { exp: Math.floor(Date.now() / 1000) + expiresInSeconds };
  const parts = [JSON.stringify({ alg: "RS256" }), JSON.stringify(claims), "signature"];
  return parts.map((part) => Buffer.from(part).toString("base64url")).join(".");
}

async function listen(server: net.Server): Promise<number> {
  servers.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

function respond(response: http.ServerResponse, code: number, body: object): void {
  response.writeHead(code, { "content-type": "application/json" });
  response.end(JSON.stringify(body));
}

function serveEmptyCluster(request: http.IncomingMessage, response: http.ServerResponse): void {
  const isAuthenticated = request.headers.authorization === `Bearer ${VALID_TOKEN}`;
  if (isAuthenticated) respond(response, 200, { items: [] });
  else respond(response, 401, { reason: "Unauthorized" });
}

/** Serves OIDC discovery, and a token endpoint that rotates refresh tokens (RFC 6749 §6). */
async function serveOidcIssuer(
  request: http.IncomingMessage,
  response: http.ServerResponse,
): Promise<void> {
  if (request.url === "/.well-known/openid-configuration") {
    respond(response, 200, { issuer: issuerUrl, token_endpoint: `${issuerUrl}/token` });
    return;
  }
  const refreshToken = new URLSearchParams(await text(request)).get("refresh_token");
  usedRefreshTokens.push(refreshToken);
  if (refreshToken !== "first-refresh-token") {
    respond(response, 400, { error: "invalid_grant" });
    return;
  }
  respond(response, 200, {
    token_type: "Bearer",
    access_token: "unused",
    id_token: VALID_TOKEN,
    refresh_token: "second-refresh-token",
  });
}

/** Creates an HTTP proxy that supports only CONNECT (RFC 9110 §9.3.6). */
function createHttpProxy(server: http.Server = http.createServer()): net.Server {
  return server.on("connect", (request, client: net.Socket) => {
    proxiedHosts.push(new URL(`https://${request.url}`).hostname);
    client.write("HTTP/1.1 200 OK\r\n\r\n");
    tunnelToApiServer(client);
  });
}

/** Creates a SOCKS5 proxy for only CONNECT to a domain name, without authentication (RFC 1928). */
function createSocksProxy(): net.Server {
  const noAuthentication = Uint8Array.of(5, 0);
  const succeeded = Uint8Array.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0);
  return net.createServer(async (client) => {
    await once(client, "data");
    client.write(noAuthentication);
    const [request] = (await once(client, "data")) as [Buffer];
    // The name follows five bytes of header, and precedes two bytes of port.
    proxiedHosts.push(request.subarray(5, -2).toString());
    client.write(succeeded);
    tunnelToApiServer(client);
  });
}

function tunnelToApiServer(client: net.Socket): void {
  const upstream = net.connect(apiPort, "127.0.0.1");
  client.on("error", () => upstream.destroy());
  upstream.on("error", () => client.destroy());
  client.pipe(upstream).pipe(client);
}
