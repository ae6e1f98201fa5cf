/**
 * Creates the three kind nodes that the tests share. Each runs etcd, the control plane, and pods,
 * and has kubeadm's labels. Its kubelet and kube-proxy use its own API server, as in k3s and Talos.
 *
 * kind would put a load balancer in front of several API servers. To avoid that, kind creates two
 * of the nodes as workers, and kubeadm then promotes them. All timeouts and Leases have Kubernetes'
 * defaults.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { LabFolder } from "../../../lab/cluster/state.ts";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { traefikFolder } from "../../../lab/programs.ts";
import { NODES, addressOf, docker, kind } from "./docker.ts";

/**
 * An unused IP address that tests can announce as a VIP for the API servers. Their certificates
 * include it.
 */
export const API_SERVER_VIP = "172.20.255.100";

/**
 * The label that excludes a Node from load balancers. kubeadm sets it on control plane nodes, with
 * an empty value.
 */
export const EXCLUSION_LABEL = "node.kubernetes.io/exclude-from-external-load-balancers";

/**
 * The directory with the program `traefik`, which is mounted into each node. Importing Traefik as
 * an image would take ten seconds.
 */
export const TRAEFIK_FOLDER = "/opt/traefik";

const [FIRST, ...OTHERS] = NODES;
const AUDIT_FOLDER = "/var/log/audit";
const USE_OWN_API_SERVER = "s|server: https://.*|server: https://127.0.0.1:6443|";

/** The certificates and keys that all control plane nodes of a kubeadm cluster share. */
const SHARED_FILES = [
  ...["ca", "front-proxy-ca", "etcd/ca"].flatMap((name) => [`${name}.crt`, `${name}.key`]),
  "sa.key",
  "sa.pub",
].map((file) => `/etc/kubernetes/pki/${file}`);

/**
 * The path, on this machine, of the audit log of a node's API server. The log has only the requests
 * of the ServiceAccounts in Herald's namespace.
 */
export function auditLog(folder: LabFolder, node: string): string {
  return join(folder.path, "audit", node, "audit.log");
}

/**
 * Creates the kind cluster with one control plane node and two workers, and writes the
 * administrator's kubeconfig.
 */
export async function createNodes(folder: LabFolder): Promise<void> {
  const config = join(folder.path, "kind.json");
  const nodes = NODES.map((node) => nodeConfig(folder, node));
  writeFileSync(config, JSON.stringify(kindConfig(nodes)));
  const image = process.env["HERALD_KIND_IMAGE"];
  const options = image === undefined ? [] : ["--image", image];
  await kind(
    "create",
    "cluster",
    "--config",
    config,
    "--kubeconfig",
    folder.kubeconfig,
    ...options,
  );
}

/**
 * Turns the two workers into control plane nodes, and makes each kubelet and kube-proxy use its own
 * node's API server.
 */
export async function promoteWorkers(): Promise<void> {
  await Promise.all(OTHERS.map(prepare));
  const phases = await shell(FIRST, "kubeadm join phase --help");
  const joinEtcd = phases.includes("etcd-join") ? "etcd-join" : "control-plane-join etcd";
  // etcd admits one new member at a time.
  for (const node of OTHERS) {
    await joinPhase(node, joinEtcd);
    await joinPhase(node, "control-plane-prepare control-plane");
  }
  await shell(
    FIRST,
    `kubectl label nodes --all --overwrite node-role.kubernetes.io/control-plane= \
       ${EXCLUSION_LABEL}=
     kubectl patch node ${FIRST} --patch '{"spec": {"taints": null}}'`,
  );
  await Promise.all(OTHERS.map(useOwnApiServer));
  await shell(
    FIRST,
    `kubectl get configmap kube-proxy --namespace kube-system --output yaml |
       sed '${USE_OWN_API_SERVER}' | kubectl replace --filename -
     kubectl delete pods --namespace kube-system --selector k8s-app=kube-proxy`,
  );
}

async function prepare(node: string): Promise<void> {
  const tar = ["tar", "--absolute-names"];
  const input = execFileSync("docker", ["exec", FIRST, ...tar, "--create", ...SHARED_FILES]);
  execFileSync("docker", ["exec", "--interactive", node, ...tar, "--extract"], { input });
  const config = {
    apiVersion: (await shell(node, "grep -om1 'kubeadm.k8s.io/.*' /kind/kubeadm.conf")).trim(),
    kind: "JoinConfiguration",
    controlPlane: { localAPIEndpoint: { advertiseAddress: await addressOf(node, "IPAddress") } },
    discovery: {
      bootstrapToken: {
        apiServerEndpoint: `${FIRST}:6443`,
        token: (await shell(FIRST, "kubeadm token create")).trim(),
        unsafeSkipCAVerification: true,
      },
    },
  };
  // The token goes to standard input, because all users of the machine can read command lines.
  execFileSync("docker", ["exec", "--interactive", node, "sh", "-c", "cat >/kind/join.json"], {
    input: JSON.stringify(config),
  });
  await joinPhase(node, "control-plane-prepare certs");
  await joinPhase(node, "control-plane-prepare kubeconfig");
}

/**
 * Waits for this node's API server, and points the node's kubelet to it. On the first node, kubeadm
 * has already done that.
 */
function useOwnApiServer(node: string): Promise<string> {
  return shell(
    node,
    `timeout 180 sh -c 'until curl -fsk https://127.0.0.1:6443/readyz; do sleep 0.5; done'
     sed -i '${USE_OWN_API_SERVER}' /etc/kubernetes/kubelet.conf
     systemctl restart kubelet`,
  );
}

function joinPhase(node: string, phase: string): Promise<string> {
  return shell(node, `kubeadm join phase ${phase} --config=/kind/join.json`);
}

function shell(node: string, script: string): Promise<string> {
  return docker("exec", node, "bash", "-euo", "pipefail", "-c", script);
}

function nodeConfig(folder: LabFolder, node: string): object {
  const auditFolder = join(auditLog(folder, node), "..");
  mkdirSync(auditFolder, { recursive: true });
  writeFileSync(
    join(auditFolder, "policy.json"),
    JSON.stringify({
      apiVersion: "audit.k8s.io/v1",
      kind: "Policy",
      omitStages: ["RequestReceived"],
      rules: [{ level: "Metadata", userGroups: [`system:serviceaccounts:${HERALD_NAMESPACE}`] }],
    }),
  );
  return {
    role: node === FIRST ? "control-plane" : "worker",
    extraMounts: [
      { hostPath: auditFolder, containerPath: AUDIT_FOLDER },
      { hostPath: traefikFolder(), containerPath: TRAEFIK_FOLDER, readOnly: true },
    ],
  };
}

/**
 * The configuration file for kind. kube-proxy runs in nftables mode, because the lab already tests
 * iptables mode. `HERALD_KIND_PROXY` selects another mode.
 */
function kindConfig(nodes: readonly object[]): object {
  return {
    apiVersion: "kind.x-k8s.io/v1alpha4",
    kind: "Cluster",
    networking: { ipFamily: "dual", kubeProxyMode: process.env["HERALD_KIND_PROXY"] ?? "nftables" },
    nodes,
    // kind chooses the version of kubeadm's configuration by the Kubernetes version, so there is a
    // patch for each.
    kubeadmConfigPatches: [
      kubeadmPatch("v1beta3", (flags) => flags),
      kubeadmPatch("v1beta4", (flags) =>
        Object.entries(flags).map(([name, value]) => ({ name, value })),
      ),
    ],
  };
}

function kubeadmPatch(version: string, format: (flags: Record<string, string>) => object): string {
  return JSON.stringify({
    apiVersion: `kubeadm.k8s.io/${version}`,
    kind: "ClusterConfiguration",
    apiServer: {
      certSANs: ["localhost", "127.0.0.1", API_SERVER_VIP],
      extraArgs: format({
        "audit-policy-file": `${AUDIT_FOLDER}/policy.json`,
        "audit-log-path": `${AUDIT_FOLDER}/audit.log`,
        "audit-log-maxsize": "4096",
      }),
      extraVolumes: [{ name: "audit", hostPath: AUDIT_FOLDER, mountPath: AUDIT_FOLDER }],
    },
    // etcd needn't call fsync, which is slow when all members share one disk. No data is lost,
    // because the machine's page cache survives a node's power failure.
    etcd: { local: { extraArgs: format({ "unsafe-no-fsync": "true" }) } },
  });
}
