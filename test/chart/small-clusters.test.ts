/** The default values on small clusters, with the real scheduler and controller manager. */
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { programPath } from "../../lab/programs.ts";
import { manifests } from "../../scripts/manifests.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { Child } from "../apiserver/child.ts";
import { HERE } from "./fixtures.ts";
import { LocalTerminal } from "./terminal.ts";

const CONTROLLERS = `${HERE} --selector app.kubernetes.io/component=controller`;
const READY = JSON.stringify({
  status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
});
const WITHIN = { timeout: 120_000, interval: 300 };

let server: ApiServer;
let shell: LocalTerminal;
let children: Child[] = [];

// Each cluster is new, because the controller manager can replace pods during a cleanup.
beforeEach(async () => {
  // No kubelet reports a node as ready, so nothing would remove the taint of a new one.
  const serverArgs = ["--disable-admission-plugins=TaintNodesByCondition"];
  server = await startApiServer({ serverArgs });
  shell = new LocalTerminal(server, programPath("helm"));
  children = [
    start("kube-scheduler"),
    start("kube-controller-manager", "--controllers=deployment,replicaset,daemonset,disruption"),
  ];
});
afterEach(async () => {
  for (const child of children) await child.stop({ kill: true });
  await server?.stop();
});

test.each([
  { cluster: "one node", nodes: ["worker1"] },
  { cluster: "two nodes", nodes: ["worker1", "worker2"] },
  { cluster: "a tainted control plane node and a worker", nodes: ["control", "worker1"] },
])("no pod is Pending, and no drain is blocked, on $cluster", async ({ nodes }) => {
  const items = nodes.map(nodeOf);
  await shell.run("kubectl create -f -", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  await shell.run("kubectl apply --server-side -f -", manifests());
  await expect.poll(() => nodesOfPods(HERE), WITHIN).toSatisfy(areScheduled(2 + nodes.length));
  await shell.run(`
    kubectl get pods ${CONTROLLERS} --output name |
      xargs kubectl patch ${HERE} --subresource status --type merge --patch '${READY}'`);

  // The new pod of a rolling update starts before an old one stops.
  await shell.run(`kubectl rollout restart deployment/herald-controller ${HERE}`);
  await expect.poll(() => nodesOfPods(CONTROLLERS), WITHIN).toSatisfy(areScheduled(3));

  // No kubelet ends the pods, so they get no grace period.
  await shell.run("kubectl drain worker1 --ignore-daemonsets --grace-period=0 --timeout=60s");
  if (nodes.length === 1) await shell.run("kubectl uncordon worker1");
  await expect.poll(() => nodesOfPods(CONTROLLERS), WITHIN).toSatisfy(areScheduled(3));
});

function start(name: "kube-scheduler" | "kube-controller-manager", ...args: string[]): Child {
  return new Child({
    name,
    program: programPath(name),
    args: [`--kubeconfig=${server.kubeconfig}`, "--leader-elect=false", "--secure-port=0", ...args],
    logFile: join(dirname(server.kubeconfig), `${name}.log`),
  });
}

function nodeOf(name: string): object {
  const taint = { key: "node-role.kubernetes.io/control-plane", effect: "NoSchedule" };
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name, labels: { "kubernetes.io/hostname": name, "kubernetes.io/os": "linux" } },
    spec: { taints: name === "control" ? [taint] : [] },
    status: { capacity: { cpu: "1", memory: "1Gi", pods: "110" } },
  };
}

/** Returns the node of each pod, or an empty string for a pod that isn't scheduled. */
async function nodesOfPods(flags: string): Promise<string[]> {
  const output = `--output 'jsonpath={range .items[*]}{.spec.nodeName},{end}'`;
  return (await shell.run(`kubectl get pods ${flags} ${output}`)).split(",").slice(0, -1);
}

function areScheduled(count: number): (nodes: readonly string[]) => boolean {
  return (nodes) => nodes.length === count && !nodes.includes("");
}
