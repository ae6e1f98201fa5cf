/**
 * Gives the kind cluster three control-plane nodes, each with etcd, an API server, and pods. kind
 * itself needs an image with a load balancer for that. Here, kubelets and kube-proxies keep using
 * the first API server, which never fails. Herald uses the cluster IP, which leads to all three.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { BUDGET } from "../../test/kind/clients.ts";
import { CONTROL_PLANE, type KindLab } from "../../test/kind/kind-lab.ts";
import { eventually } from "../../test/lab/eventually.ts";

/** What the control-plane nodes of a kubeadm cluster share. */
const SHARED = [
  ...["ca", "front-proxy-ca", "etcd/ca"].flatMap((name) => [`${name}.crt`, `${name}.key`]),
  "sa.key",
  "sa.pub",
].map((file) => `/etc/kubernetes/pki/${file}`);
const AUDIT_POLICY = "/var/log/audit/policy.json";
/** The phases of `kubeadm join` that a worker lacks. It gets no taint, so it keeps its pods. */
const PHASES = [
  "control-plane-prepare certs",
  "control-plane-prepare kubeconfig",
  "control-plane-prepare control-plane",
  "etcd-join",
];

/** Promotes two workers, and returns them. One of them runs the active controller manager. */
export async function addControlPlanes(lab: KindLab): Promise<readonly string[]> {
  const added = lab.nodes.slice(0, 2);
  const pack = ["tar", "--create", "--absolute-names", ...SHARED, AUDIT_POLICY];
  const input = execFileSync("docker", ["exec", CONTROL_PLANE, ...pack]);
  for (const node of added) {
    execFileSync("docker", ["exec", "-i", node, "tar", "--extract", "--absolute-names"], { input });
    const join = {
      apiVersion: "kubeadm.k8s.io/v1beta4",
      kind: "JoinConfiguration",
      controlPlane: { localAPIEndpoint: { advertiseAddress: await lab.nodeAddress(node) } },
      discovery: {
        bootstrapToken: {
          apiServerEndpoint: `${CONTROL_PLANE}:6443`,
          token: (await lab.onNode(CONTROL_PLANE, ["kubeadm", "token", "create"])).trim(),
          unsafeSkipCAVerification: true,
        },
      },
    };
    await lab.onNode(node, ["sh", "-c", 'echo "$0" >/kind/join.json', JSON.stringify(join)]);
    for (const phase of PHASES) {
      const command = `kubeadm join phase ${phase} --config=/kind/join.json`;
      await lab.onNode(node, command.split(" "));
    }
  }
  await lab.onNode(CONTROL_PLANE, ["rm", "/etc/kubernetes/manifests/kube-controller-manager.yaml"]);
  await activeControllerManager(lab);
  // Until now, Herald's connections could lead only to the first API server.
  await lab.kubectl(["rollout", "restart", "deployments,daemonsets", "-n", "metallb-system"]);
  return added;
}

/** The promoted node that has the Lease of kube-controller-manager, once all API servers run. */
export function activeControllerManager(lab: KindLab): Promise<string> {
  const get = (...args: string[]): Promise<string> => lab.kubectl(["get", ...args]);
  return eventually(
    async () => {
      const servers = await get(
        "endpointslice",
        "kubernetes",
        "-o=jsonpath={.endpoints[*].addresses}",
      );
      assert.equal(servers.split(" ").length, 3, `API servers: ${servers}`);
      const holder = await get(
        "lease/kube-controller-manager",
        "--namespace=kube-system",
        "-o=jsonpath={.spec.holderIdentity}",
      );
      const [node = ""] = holder.split("_");
      assert.ok(lab.nodes.includes(node), `${node} has the Lease`);
      return node;
    },
    { ...BUDGET, what: "three API servers, and an active controller manager" },
  );
}
