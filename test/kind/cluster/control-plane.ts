/** Finds the nodes that have a special role in the control plane. */
import assert from "node:assert/strict";
import { eventually } from "../../../lab/eventually.ts";
import type { KindLab } from "../kind-lab.ts";

/** Timeout for an election on a busy machine. */
const BUDGET = { timeoutMs: 180_000 } as const;
/**
 * The maximum age of a Lease whose holder counts as active. The active kube-controller-manager
 * renews its Lease every two seconds.
 */
const FRESH_LEASE_MS = 5_000;

/** The node of etcd's leader. */
function etcdLeader(lab: KindLab): Promise<string> {
  return eventually(
    async () => {
      for (const node of lab.nodes) {
        const metrics = await lab.exec(node, ["curl", "-sm", "5", "http://127.0.0.1:2381/metrics"]);
        if (/^etcd_server_is_leader 1$/m.test(metrics.stdout)) return node;
      }
      throw new Error("no member says that it leads");
    },
    { ...BUDGET, what: "etcd to have a leader" },
  );
}

/** The node of the kube-controller-manager that holds the Lease, and renews it. */
export function activeControllerManager(lab: KindLab): Promise<string> {
  return eventually(
    async () => {
      const { spec } = (await lab.get("lease", "kube-system", "kube-controller-manager")) as {
        spec: { holderIdentity: string; renewTime: string };
      };
      assert.ok(Date.now() - Date.parse(spec.renewTime) < FRESH_LEASE_MS, JSON.stringify(spec));
      return spec.holderIdentity.replace(/_.*/, "");
    },
    { ...BUDGET, what: "an active kube-controller-manager" },
  );
}

/** Makes the etcd member on this node the leader of etcd. */
export async function moveEtcdLeader(lab: KindLab, node: string): Promise<void> {
  const call = async (on: string, method: string, body: object): Promise<string> => {
    const pki = "/etc/kubernetes/pki/etcd";
    const tls = `--cacert ${pki}/ca.crt --cert ${pki}/server.crt --key ${pki}/server.key`;
    const url = `https://127.0.0.1:2379/v3/maintenance/${method}`;
    return lab.onNode(on, ["curl", "-fsSm5", ...tls.split(" "), "-d", JSON.stringify(body), url]);
  };
  await eventually(
    async () => {
      const leader = await etcdLeader(lab);
      if (leader === node) return;
      const { header } = JSON.parse(await call(node, "status", {})) as {
        header: { member_id: string };
      };
      await call(leader, "transfer-leadership", { targetID: header.member_id });
      assert.equal(await etcdLeader(lab), node);
    },
    { ...BUDGET, what: `etcd's leader to move to ${node}` },
  );
}
