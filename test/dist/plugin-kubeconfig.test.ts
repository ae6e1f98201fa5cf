/**
 * Runs the built plugin and the real kubectl on the same kubeconfigs, and compares which server
 * each of them reaches, and which credentials it presents.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import type { TLSSocket } from "node:tls";
import { dump } from "js-yaml";
import { afterAll, describe, expect, test } from "vitest";
import { findProgram } from "../../lab/programs.ts";
import { issueCertificate } from "../../lib/server/certificates.ts";
import { buildPlugin } from "../../scripts/build-plugin.ts";

/** A kubeconfig situation. */
interface Case {
  /** The contents of files, by their path below HOME. An object becomes YAML. */
  readonly files: Readonly<Record<string, string | Buffer | object>>;
  /** KUBECONFIG. By default, it lists those of the files "a" and "b" that exist. */
  readonly listed?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly flags?: readonly string[];
  /** Whether the plugin needs kubectl in its PATH. Otherwise, it doesn't get one. */
  readonly needsKubectl?: boolean;
}

const directory = mkdtempSync(join(tmpdir(), "herald-plugin-kubeconfig-"));
const plugin = join(directory, "kubectl-herald");
const kubectl = findProgram("kubectl");
const [server, client] = await Promise.all([
  issueCertificate({ names: ["127.0.0.1"] }),
  issueCertificate({ names: ["alice"] }),
  buildPlugin(plugin),
]);

/** The cluster and the credentials of each request, such as "test Bearer secret". */
const seen = new Set<string>();
const tls = { cert: server.certificatePem, key: server.privateKeyPem };
const secure = https.createServer({ ...tls, requestCert: true, rejectUnauthorized: false }, serve);
const plain = http.createServer(serve);
const HTTPS = `https://127.0.0.1:${await listen(secure)}`;
const HTTP = `http://127.0.0.1:${await listen(plain)}`;

const CA = { "certificate-authority-data": btoa(server.certificatePem) };
const CERTIFICATE = { "client-certificate-data": btoa(client.certificatePem) };
const ALICE = { ...CERTIFICATE, "client-key-data": btoa(client.privateKeyPem) };
const TEST = config("test");
const PRODUCTION = config("production");
const K3S_TEST = config("test", { name: "default" });
const K3S_PRODUCTION = config("production", { name: "default" });

afterAll(() => {
  secure.close();
  plain.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Each case has the request that both programs must send, in the form of `seen`. */
const SAME: [what: string, request: string, Case][] = [
  ["two files", "test Bearer test", { files: { a: TEST, b: PRODUCTION } }],
  [
    "the same names in two files",
    "test Bearer test",
    { files: { a: K3S_TEST, b: K3S_PRODUCTION } },
  ],
  [
    "--context",
    "production Bearer production",
    { files: { a: TEST, b: PRODUCTION }, flags: ["--context=production"] },
  ],
  [
    "--kubeconfig, and an empty --context",
    "production Bearer production",
    { files: { a: TEST, b: PRODUCTION }, flags: ["--kubeconfig=b", "--context="] },
  ],
  ["an empty KUBECONFIG", "test Bearer test", { files: { ".kube/config": TEST }, listed: "" }],
  [
    "entries from different files",
    "production Bearer test",
    { files: { a: { users: K3S_TEST.users, "current-context": "" }, b: K3S_PRODUCTION } },
  ],
  [
    "missing, empty, and repeated files",
    "test Bearer test",
    {
      files: { a: "", b: "# Nothing\n", c: "---\n", d: "null\n", e: `${dump(TEST)}---\n` },
      listed: "missing::a:b:c:d:e:e",
    },
  ],
  [
    "unused incomplete entries, and unknown fields",
    "test Bearer test",
    {
      files: {
        a: config("test", { user: { token: "test", "token-file": "x", "as-user-extra": {} } }),
        b: { contexts: [{ name: "x", context: {} }], clusters: [{ name: "x" }], users: null, z: 1 },
      },
    },
  ],
  [
    "two kubeconfigs in one file",
    "test Bearer test",
    { files: { a: dump(PRODUCTION) + dump(TEST) }, needsKubectl: true },
  ],
  [
    "UTF-16, as PowerShell writes it",
    "test Bearer test",
    { files: { a: Buffer.from(`\ufeff${dump(TEST)}`, "utf16le") }, needsKubectl: true },
  ],
  [
    "a merge key",
    "test Bearer test as bob",
    {
      files: { a: dump(TEST).replace("token: test", "{ token: test, <<: { as: bob } }") },
      needsKubectl: true,
    },
  ],
  [
    "a boolean of YAML 1.1",
    "test Bearer test",
    {
      files: {
        a: dump(withCluster({ "insecure-skip-tls-verify": true }).files["a"]).replace(
          "true",
          "yes",
        ),
      },
    },
  ],
  [
    "a PATH for the login, which doesn't choose its program",
    "test Bearer own",
    {
      files: {
        ...withUser(exec("login", { env: [{ name: "PATH", value: "other" }] })).files,
        login: login({ token: "own" }),
        "other/login": login({ token: "other" }),
      },
    },
  ],
  [
    "relative paths, which start at the file of their entry",
    "test Bearer from-file alice",
    {
      files: {
        a: {
          ...config("test", { name: "n", cluster: { "certificate-authority": "ca" } }),
          users: [],
        },
        ca: server.certificatePem,
        "sub/b": config("other", {
          name: "n",
          user: { "client-certificate": "cert", "client-key": "key", tokenFile: "t", token: "old" },
        }),
        "sub/cert": client.certificatePem,
        "sub/key": client.privateKeyPem,
        "sub/t": "from-file\n",
      },
      listed: "a:sub/b",
    },
  ],
  ["a token beside a missing tokenFile", "test Bearer a", withUser({ token: "a", tokenFile: "x" })],
  [
    "a password, and impersonation",
    `test Basic ${btoa("alice:")} as bob`,
    withUser({ username: "alice", as: "bob" }),
  ],
  [
    "insecure-skip-tls-verify",
    "test Bearer test",
    withCluster({ "insecure-skip-tls-verify": true }),
  ],
  [
    "a server without TLS, which gets no credentials",
    "test as bob",
    { files: { a: config("test", { server: `${HTTP}/test/`, user: { token: "a", as: "bob" } }) } },
  ],
  [
    "a login with a relative path, arguments, and variables",
    "test Bearer argument-variable",
    {
      files: {
        "sub/a": config("test", {
          user: exec("./login", { args: ["argument"], env: [{ name: "A", value: "variable" }] }),
        }),
        "sub/login": login({ token: "$1-$A" }),
      },
      listed: "sub/a",
    },
  ],
  [
    "a login that reads KUBERNETES_EXEC_INFO",
    "test Bearer informed",
    {
      files: {
        a: config("test", {
          cluster: {
            ...CA,
            extensions: [{ name: "client.authentication.k8s.io/exec", extension: { id: 7 } }],
          },
          user: exec("./login", { provideClusterInfo: true }),
        }),
        login: login(
          { token: "informed" },
          `case $KUBERNETES_EXEC_INFO in *'"${HTTPS}/test"'*'{"id":7}},"interactive":false'*) ;;
           *) exit 1; esac`,
        ),
      },
    },
  ],
  [
    "a login that returns a certificate",
    "test alice",
    withLogin(
      login({ clientCertificateData: client.certificatePem, clientKeyData: client.privateKeyPem }),
    ),
  ],
  ["a token beside a login", "test Bearer a", withLogin(login({ token: "b" }), { token: "a" })],
  ["a certificate beside a login", "test alice", withLogin(login({ token: "b" }), ALICE)],
];

/** Each case has what the plugin must say, and whether kubectl supports what the plugin doesn't. */
const REFUSED: [message: RegExp, Case, kubectlWorks?: true][] = [
  [/There is none at .*config\. .* --kubeconfig/, { files: {} }],
  [/There is none at \/missing/, { files: { ".kube/config": TEST }, env: { HOME: "/missing" } }],
  [/Can't read missing: ENOENT/, { files: { a: TEST }, flags: ["--kubeconfig=missing"] }],
  [/no current-context/, { files: { a: { ...TEST, "current-context": "" } } }],
  [/no context "typo"/, { files: { a: TEST }, flags: ["--context=typo"] }],
  [/no cluster "test"/, { files: { a: { ...TEST, clusters: [] } } }],
  [/no user "test"/, { files: { a: { ...TEST, users: [] } } }],
  [/two entries named/, { files: { a: { ...TEST, users: [...TEST.users, ...TEST.users] } } }],
  [
    /server of the cluster "default"/,
    { files: { a: { clusters: [{ name: "default" }] }, b: K3S_TEST } },
  ],
  [
    /Correct a: .*\(\d+:\d+\)/,
    { files: { a: "token: secret\n x: [", b: TEST }, needsKubectl: true },
  ],
  [/Correct a: users\.0\.user\.token has/, withUser({ token: ["secret"] })],
  [/field proxy-url/, withCluster({ ...CA, "proxy-url": "me:secret@proxy" })],
  [/the certificate-authority of "test"/, withCluster({ "certificate-authority": "missing" })],
  [/client-key/, withUser(CERTIFICATE)],
  [/the tokenFile of "test"/, withUser({ tokenFile: "missing" })],
  [/a token and a username/, withUser({ token: "secret", username: "alice" })],
  [/auth-provider "gcp"/, withUser({ "auth-provider": { name: "gcp" } })],
  [/"missing" .* isn't installed\. Get it/, withUser(exec("missing", { installHint: "Get it" }))],
  [/interactiveMode is Always/, withUser(exec("/bin/true", { interactiveMode: "Always" }))],
  [/^Denied\nCan't.*exit code 3/, withLogin("#!/bin/sh\necho Denied >&2; exit 3")],
  [/printed no ExecCredential/, withLogin("#!/bin/sh\necho '{secret'")],
  [/field as-groups/, withUser({ token: "a", as: "bob", "as-groups": ["admins"] }), true],
  [/field as-uid/, withUser({ token: "a", as: "bob", "as-uid": "1" }), true],
  [/field as-user-extra/, withUser({ token: "a", as: "bob", "as-user-extra": { a: ["b"] } }), true],
  [/field as,/, withUser({ token: "a", as: "josé" }), true],
  [
    /field server/,
    { files: { a: config("test", { server: HTTPS.replace("//", "//me:secret@") }) } },
    true,
  ],
];

describe.skipIf(kubectl === undefined)("the plugin beside kubectl", () => {
  test.each(SAME)("with %s, both send: %s", async (_what, request, situation) => {
    const [reference, ours] = await runBoth(situation);
    expect(reference.requests, reference.stderr).toEqual([request]);
    expect(ours.requests, ours.stderr).toEqual([request]);
  });

  test.for(REFUSED)("the plugin sends nothing, and says: %s", async (row) => {
    const [message, situation, kubectlWorks = false] = row;
    const [reference, ours] = await runBoth(situation);
    expect(reference.requests.length > 0, reference.stderr).toBe(kubectlWorks);
    expect(ours).toEqual({ code: 2, requests: [], stderr: expect.stringMatching(message) });
    expect(ours.stderr).not.toMatch(/secret|bug/);
  });
});

interface Run {
  readonly code: unknown;
  readonly requests: readonly string[];
  readonly stderr: string;
}

async function runBoth(situation: Case): Promise<[Run, Run]> {
  const { files, listed, flags = [], needsKubectl } = situation;
  const home = mkdtempSync(join(directory, "home-"));
  for (const [name, content] of Object.entries(files)) {
    const path = join(home, name);
    const isRaw = typeof content === "string" || Buffer.isBuffer(content);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, isRaw ? content : dump(content, { noRefs: true }), { mode: 0o700 });
  }
  const env = {
    HOME: home,
    KUBECONFIG: listed ?? ["a", "b"].filter((name) => name in files).join(":"),
    // Without a context, kubectl tries this server, which would otherwise be localhost:8080.
    KUBERNETES_MASTER: "http://127.0.0.1:1",
    PATH: needsKubectl === true ? dirname(kubectl ?? "") : home,
    // With a compile cache, each run of the plugin starts sooner.
    NODE_COMPILE_CACHE: join(directory, "cache"),
    ...situation.env,
  };
  const run = async (program: string, args: readonly string[]): Promise<Run> => {
    seen.clear();
    const child = spawn(program, [...args, ...flags], {
      cwd: home,
      env,
      stdio: ["ignore", "ignore", "pipe"],
    });
    const [[code], stderr] = await Promise.all([once(child, "close"), text(child.stderr)]);
    return { code, requests: [...seen], stderr };
  };
  return [await run(kubectl ?? "", ["version"]), await run(process.execPath, [plugin, "status"])];
}

async function listen(each: http.Server): Promise<number> {
  await once(each.listen(0, "127.0.0.1"), "listening");
  return (each.address() as AddressInfo).port;
}

/** Serves any number of empty clusters. As with Rancher, the first part of the path names one. */
function serve(
  { url = "", headers, socket }: http.IncomingMessage,
  response: http.ServerResponse,
): void {
  const certificate = (socket as Partial<TLSSocket>).getPeerX509Certificate?.();
  const parts = [
    url.split("/")[1],
    headers.authorization,
    certificate?.subjectAltName?.replace("DNS:", ""),
    headers["impersonate-user"] && `as ${headers["impersonate-user"]}`,
  ];
  seen.add(parts.filter((part) => part !== undefined).join(" "));
  response.writeHead(200, { "content-type": "application/json" }).end('{"items":[]}');
}

interface Kubeconfig {
  readonly users: readonly object[];
}

/** A kubeconfig for this cluster. By default, its entries and its token have the cluster's name. */
function config(
  id: string,
  {
    name = id,
    server: url = `${HTTPS}/${id}`,
    cluster = CA,
    user = { token: id },
  }: { name?: string; server?: string; cluster?: object; user?: object } = {},
): Kubeconfig & Record<string, unknown> {
  return {
    "current-context": name,
    contexts: [{ name, context: { cluster: name, user: name } }],
    clusters: [{ name, cluster: { server: url, ...cluster } }],
    users: [{ name, user }],
  };
}

function withUser(user: object): Case {
  return { files: { a: config("test", { user }) } };
}

function withCluster(cluster: object): Case {
  return { files: { a: config("test", { cluster }) } };
}

function withLogin(script: string, user: object = {}): Case {
  return { files: { ...withUser({ ...exec("./login"), ...user }).files, login: script } };
}

function exec(command: string, more: object = {}): object {
  return { exec: { apiVersion: "client.authentication.k8s.io/v1beta1", command, ...more } };
}

/** A credential plugin that runs `before`, and prints this status with its variables expanded. */
function login(status: object, before = ""): string {
  const apiVersion = "client.authentication.k8s.io/v1beta1";
  const credential = JSON.stringify({ apiVersion, kind: "ExecCredential", status });
  return `#!/bin/sh\n${before}\n/bin/cat <<EOF\n${credential}\nEOF\n`;
}
