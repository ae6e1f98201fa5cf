import { execFileSync } from "node:child_process";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { poll } from "../poll.ts";
import { programPath, searchPath } from "../programs.ts";
import {
  byFamily,
  CONTROL_HOST,
  POD_RANGES,
  SERVICE_RANGES,
  hostsOf,
  namespaceOf,
} from "./hosts.ts";
import { nsenterArgv, type ProcessTable } from "./processes.ts";
import { type LabFolder, type LabState, readState } from "./state.ts";

/**
 * Seconds without a renewed Lease after which a Node is no longer Ready. Kubernetes' default is 50,
 * which tests would have to wait for.
 */
const NODE_GRACE_SECONDS = 20;

const ETCD_CLIENT = "http://127.0.0.1:2379";
const { ipv4: API_IPV4 = "", ipv6: API_IPV6 = "" } = hostsOf(0)[0] ?? {};
/**
 * Time from SIGTERM to SIGKILL for the API server. It's short, because a graceful shutdown would
 * wait for clients that never disconnect.
 */
const STOP_GRACE_MS = 300;
const START_BUDGET_MS = 120_000;

/** Starts etcd, the API server, and the controller manager. Returns when the API is ready. */
export async function startControlPlane(
  folder: LabFolder,
  state: LabState,
  processes: ProcessTable,
): Promise<void> {
  writeCredentials(folder);
  startEtcd(folder, state, processes);
  await startApiServer(folder, state, processes);
  writeKubeconfig({ folder, path: folder.kubeconfig, token: readToken(folder) });
  startControllerManager(folder, state, processes);
}

/** Starts etcd with the data in the lab's directory. */
export function startEtcd(folder: LabFolder, state: LabState, processes: ProcessTable): void {
  processes.start({
    name: "etcd",
    namespace: namespaceOf(state.name, CONTROL_HOST),
    argv: etcdArgv(folder),
    env: { ETCD_UNSUPPORTED_ARCH: process.arch },
  });
}

/** Starts the controller manager, which waits for the API server by itself. */
export function startControllerManager(
  folder: LabFolder,
  state: LabState,
  processes: ProcessTable,
): void {
  const namespace = namespaceOf(state.name, CONTROL_HOST);
  if (!processes.isRunning("controller-manager")) {
    processes.start({
      name: "controller-manager",
      namespace,
      argv: controllerManagerArgv(folder, state),
    });
  }
}

/** Starts the API server with the existing etcd, and waits until it's ready. */
export async function startApiServer(
  folder: LabFolder,
  state: LabState,
  processes: ProcessTable,
): Promise<void> {
  const namespace = namespaceOf(state.name, CONTROL_HOST);
  if (!processes.isRunning("apiserver")) {
    const argv = [...apiServerArgv(folder), ...(state.apiServerArgs ?? [])];
    processes.start({ name: "apiserver", namespace, argv });
  }
  await poll(
    () => {
      if (!processes.isRunning("apiserver")) {
        throw new Error(`the API server ended; see ${processes.logPath("apiserver")}`);
      }
      return isApiReady(folder, namespace);
    },
    { timeoutMs: START_BUDGET_MS, intervalMs: 150, what: "the API server to be ready" },
  );
}

/**
 * Stops the API server and the controller manager. In a cluster, the controller manager ends when
 * it can't renew its Lease. Here it has none, and would need up to half a minute to notice that the
 * API server is back. Until then, it would consider every Node lost. etcd and everything else
 * continue to run.
 */
export async function stopApiServer(processes: ProcessTable): Promise<void> {
  await processes.stop("controller-manager", 0);
  await processes.stop("apiserver", STOP_GRACE_MS);
}

/** Starts the kube-proxy of a node, unless the lab has none. */
export function startKubeProxy(
  folder: LabFolder,
  state: LabState,
  processes: ProcessTable,
  node: string,
): void {
  if (state.kubeProxy === false) return;
  processes.start({
    name: `kube-proxy-${node}`,
    namespace: namespaceOf(state.name, node),
    env: { PATH: searchPath() },
    argv: kubeProxyArgv(folder, node),
  });
}

/** The command line of a node's kube-proxy, in iptables mode. */
export function kubeProxyArgv(folder: LabFolder, node: string): string[] {
  return [
    programPath("kube-proxy"),
    `--kubeconfig=${folder.kubeconfig}`,
    `--hostname-override=${node}`,
    "--proxy-mode=iptables",
    `--cluster-cidr=${byLabFamily(folder, POD_RANGES).join()}`,
    // Without these zeros, kube-proxy would change the conntrack settings of the whole machine.
    "--conntrack-max-per-core=0",
    "--conntrack-tcp-timeout-established=0",
    "--conntrack-tcp-timeout-close-wait=0",
    // Handles a new Service after a tenth of a second. The default of one second saves work in
    // large clusters.
    "--iptables-min-sync-period=100ms",
    "--v=1",
  ];
}

/** Address of the API server for all hosts of the lab. */
export function apiServerUrl(folder: LabFolder): string {
  return `https://${byLabFamily(folder, [API_IPV4, `[${API_IPV6}]`])[0]}:6443`;
}

/** Takes an IPv4 and an IPv6 value, and returns those of the IP families that the lab uses. */
function byLabFamily(folder: LabFolder, values: readonly [string, string]): [string, ...string[]] {
  return byFamily(readState(folder) ?? {}, ...values);
}

/** The curl command that gets this path from the API server, as the lab's administrator. */
export function apiGetArgv(folder: LabFolder, path: string): string[] {
  return [
    programPath("curl"),
    "--silent",
    "--show-error",
    "--fail-with-body",
    "--globoff",
    "--cacert",
    folder.certificate,
    "--header",
    `@${folder.authorizationHeader}`,
    `${apiServerUrl(folder)}${path}`,
  ];
}

function isApiReady(folder: LabFolder, namespace: string): boolean {
  if (!existsSync(folder.certificate)) return false;
  try {
    const curl = [...apiGetArgv(folder, "/readyz"), "--max-time", "2"];
    return (
      execFileSync("nsenter", nsenterArgv(namespace, curl), {
        encoding: "utf8",
        stdio: ["ignore", "pipe", "ignore"],
      }) === "ok"
    );
  } catch {
    return false;
  }
}

function etcdArgv(folder: LabFolder): string[] {
  return [
    programPath("etcd"),
    "--data-dir",
    folder.etcd,
    "--unsafe-no-fsync",
    "--log-level=warn",
    "--listen-client-urls",
    ETCD_CLIENT,
    "--advertise-client-urls",
    ETCD_CLIENT,
    "--listen-peer-urls",
    "http://127.0.0.1:2380",
  ];
}

function apiServerArgv(folder: LabFolder): string[] {
  const key = join(folder.path, "service-accounts.key");
  const [address] = byLabFamily(folder, [API_IPV4, API_IPV6]);
  return [
    programPath("kube-apiserver"),
    `--etcd-servers=${ETCD_CLIENT}`,
    `--cert-dir=${join(folder.path, "certificates")}`,
    `--token-auth-file=${join(folder.path, "tokens.csv")}`,
    "--service-account-issuer=https://kubernetes.default.svc",
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
    `--service-cluster-ip-range=${byLabFamily(folder, SERVICE_RANGES).join()}`,
    `--advertise-address=${address}`,
    `--bind-address=${address}`,
    "--authorization-mode=RBAC",
    // Only the pods that name a ServiceAccount get a token, from the kubelet simulator.
    "--disable-admission-plugins=ServiceAccount",
    // Webhooks are called at pod addresses, to which the control host has routes.
    "--enable-aggregator-routing=true",
    "--allow-privileged=true",
    "--shutdown-delay-duration=0s",
    "--v=1",
  ];
}

function controllerManagerArgv(folder: LabFolder, state: LabState): string[] {
  return [
    programPath("kube-controller-manager"),
    `--kubeconfig=${folder.kubeconfig}`,
    "--leader-elect=false",
    // The lab gives nodes their pod ranges itself.
    "--controllers=*,-nodeipam",
    `--service-account-private-key-file=${join(folder.path, "service-accounts.key")}`,
    `--root-ca-file=${folder.certificate}`,
    `--node-monitor-grace-period=${state.nodeGraceSeconds ?? NODE_GRACE_SECONDS}s`,
    "--node-monitor-period=1s",
    // Updates endpoints at once, because tests often wait for them.
    "--endpointslice-updates-batch-period=0s",
    "--kube-api-qps=100",
    "--kube-api-burst=200",
    "--v=1",
  ];
}

function writeCredentials(folder: LabFolder): void {
  mkdirSync(join(folder.path, "certificates"), { recursive: true });
  const token = randomBytes(24).toString("hex");
  writeToken(folder, token);
  writeFileSync(join(folder.path, "tokens.csv"), `${token},lab-admin,lab-admin,system:masters\n`, {
    mode: 0o600,
  });
  const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
  writeFileSync(
    join(folder.path, "service-accounts.key"),
    privateKey.export({ type: "pkcs1", format: "pem" }),
    { mode: 0o600 },
  );
}

/** Saves the token of the lab's administrator, by itself and as an HTTP header. */
export function writeToken(folder: LabFolder, token: string): void {
  writeFileSync(folder.token, token, { mode: 0o600 });
  writeFileSync(folder.authorizationHeader, `Authorization: Bearer ${token}`, { mode: 0o600 });
}

/** Token of the lab's administrator. */
export function readToken(folder: LabFolder): string {
  return readFileSync(folder.token, "utf8");
}

/**
 * Writes a kubeconfig for the lab's API server with this token. Call it after the API server's
 * first start, which creates the certificate that the kubeconfig contains.
 */
export function writeKubeconfig({
  folder,
  path,
  token,
  server = apiServerUrl(folder),
}: {
  readonly folder: LabFolder;
  readonly path: string;
  readonly token: string;
  /** The URL in the kubeconfig, if the API server is reached through a forwarded port. */
  readonly server?: string;
}): void {
  const certificate = readFileSync(folder.certificate).toString("base64");
  const serverName = server === apiServerUrl(folder) ? {} : { "tls-server-name": "kubernetes" };
  const config = {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "lab",
    clusters: [
      {
        name: "lab",
        cluster: { server, ...serverName, "certificate-authority-data": certificate },
      },
    ],
    users: [{ name: "admin", user: { token } }],
    contexts: [{ name: "lab", context: { cluster: "lab", user: "admin" } }],
  };
  // JSON is valid YAML.
  writeFileSync(`${path}.new`, `${JSON.stringify(config, null, 2)}\n`, { mode: 0o600 });
  // The file is moved into place, so that it's never incomplete.
  renameSync(`${path}.new`, path);
}
