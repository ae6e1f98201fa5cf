/**
 * Things that happen in every cluster, and that Kubernetes alone survives without a trace: each
 * node pauses, the API server stalls, the speakers restart, and a node joins and leaves.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { silenceSwitch } from "../../../lab/cluster/link-faults.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { ClientProgram } from "../../../lab/observers/client-program.ts";
import { pause } from "../../../lab/poll.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { outputOf } from "../situations/client/wire.ts";
import type { Testbed } from "../situations/fixture/testbed.ts";
import type { Answer } from "./clients-program.ts";
import { services, VIPS, workloads } from "./workloads.ts";

/** The damage that the events did to the workloads. All lists are empty if there was none. */
export interface Harm {
  /** Pods of the original nodes that are gone, or new. */
  readonly changedPods: readonly string[];
  /**
   * The StatefulSet's pods that weren't ready at some time, so that their DNS name left the
   * headless Service.
   */
  readonly withdrawnNames: readonly string[];
  /** The source IPs of the sessions with ClientIP affinity that reached more than one pod. */
  readonly movedSessions: readonly string[];
  /** The source IPs of the UDP flows that reached more than one pod. */
  readonly movedFlows: readonly string[];
  /** The VIPs that don't answer HTTP requests at the end. */
  readonly silentVips: readonly string[];
}

/** The testbed's number of nodes. The last one joins and leaves. */
export const NODES = 4;

const ORIGINAL_NODES = ["node1", "node2", "node3"];
const NEW_NODE = "node4";
const SOURCES = Array.from({ length: 24 }, (_, index) => `172.20.9.${index + 1}`);
const PAUSE_MS = 5_000;
const BUDGET = { timeoutMs: 90_000 };

/**
 * Deploys the workloads, runs all events, and returns the damage. The testbed must be new, because
 * the function doesn't clean up.
 */
export async function playScenario(testbed: Testbed): Promise<Harm> {
  const { lab } = testbed;
  const newNode = await removeNode(lab);
  await deploy(lab);
  const clients = await startClients(testbed);
  try {
    const before = await podsOf(lab);
    for (const node of ORIGINAL_NODES) await pauseNode(testbed, node);
    await lab.stallApiServer(PAUSE_MS);
    for (const node of ORIGINAL_NODES) {
      await testbed.deleteSpeakerPods(node);
      await testbed.untilSpeakersReady([node]);
    }
    await lab.restore(NEW_NODE);
    await lab.kubectl(["create", "-f", "-"], { input: newNode });
    await testbed.untilSpeakersReady([NEW_NODE]);
    await removeNode(lab);

    const silentVips = await findSilentVips(lab);
    await untilAllAnswer(clients);
    const after = await podsOf(lab);
    const names = (pods: typeof before): Set<string> => new Set(pods.keys());
    return {
      changedPods: [...names(before).symmetricDifference(names(after))],
      withdrawnNames: [...before.keys()].filter(
        (pod) => pod.startsWith("db-") && before.get(pod) !== after.get(pod),
      ),
      movedSessions: withSeveralPods(clients.lines, "session"),
      movedFlows: withSeveralPods(clients.lines, "flow"),
      silentVips,
    };
  } finally {
    await clients.stop();
  }
}

/** Switches the node off, and deletes it. Returns its Node as JSON, for joining again. */
async function removeNode(lab: Lab): Promise<string> {
  const node = JSON.parse(await lab.kubectl(["get", "node", NEW_NODE, "--output=json"]));
  await lab.powerOff(NEW_NODE);
  await lab.kubectl(["delete", "node", NEW_NODE]);
  // Delete the node's pods at once. Kubernetes would do the same a minute later.
  const pods = ["pods", "--all-namespaces", `--field-selector=spec.nodeName=${NEW_NODE}`];
  await lab.kubectl(["delete", ...pods, "--force"]);
  return JSON.stringify({ ...node, metadata: { name: NEW_NODE, labels: node.metadata.labels } });
}

/** Starts the workloads, and then gets three of them stuck in an update. */
async function deploy(lab: Lab): Promise<void> {
  const apply = (items: object[]): Promise<void> =>
    lab.apply(JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  await lab.apply(pool("main", ["172.20.250.1-172.20.250.9"]) + advertisement("all"));
  await apply([...workloads({ isBroken: false }), ...services()]);
  await lab.kubectl(["rollout", "status", "deployments,daemonsets,statefulsets"]);
  await apply(workloads({ isBroken: true }));
  await eventually(
    async () => {
      const pods = [...(await podsOf(lab))];
      const stuck = pods.filter(([, ready]) => ready.startsWith("False"));
      assert.deepEqual(stuck.map(([pod]) => pod.split("-")[0]).toSorted(), ["db", "edge", "front"]);
    },
    { ...BUDGET, what: "the updates to get stuck" },
  );
  assert.deepEqual(await findSilentVips(lab), []);
}

/**
 * Starts the clients with sticky sessions and UDP flows. They reach the cluster IPs through node1's
 * kube-proxy.
 */
async function startClients(testbed: Testbed): Promise<ClientProgram<Answer>> {
  const { lab } = testbed;
  const path = "--output=jsonpath={.items[*].spec.clusterIP}";
  const clusterIps = (await lab.kubectl(["get", "services", "shop", "vpn", path])).split(" ");
  const commands = [
    ...SOURCES.map((ip) => `ip address add ${ip}/16 dev eth0`),
    ...clusterIps.map((ip) => `ip route add ${ip} via ${testbed.addressOf("node1")}`),
  ];
  await outputOf(lab, CLIENT, ["sh", "-ec", commands.join("\n")]);
  const program = join(import.meta.dirname, "clients-program.ts");
  const clients = await ClientProgram.start<Answer>(lab, program, [...clusterIps, ...SOURCES]);
  await untilAllAnswer(clients);
  return clients;
}

/**
 * Pauses a node as a hypervisor pauses a VM for a backup: the node sends no frames, and its speaker
 * doesn't run.
 */
async function pauseNode(testbed: Testbed, node: string): Promise<void> {
  await silenceSwitch(testbed.lab.name, [node], PAUSE_MS);
  testbed.signalSpeakers([node], "SIGSTOP");
  await pause(PAUSE_MS);
  testbed.signalSpeakers([node], "SIGCONT");
  // The next node pauses after the cluster has recovered.
  await pause(PAUSE_MS);
}

/**
 * The status and the last transition time of each pod's Ready condition, by "NAME/UID". It covers
 * the pods on the original nodes.
 */
async function podsOf(lab: Lab): Promise<ReadonlyMap<string, string>> {
  const ready = '.status.conditions[?(@.type=="Ready")]';
  const fields = `{.metadata.name}/{.metadata.uid} {${ready}.status}/{${ready}.lastTransitionTime}`;
  const text = await lab.kubectl([
    "get",
    "pods",
    `--field-selector=spec.nodeName!=${NEW_NODE}`,
    `--output=jsonpath={range .items[*]}${fields}{"\\n"}{end}`,
  ]);
  const lines = text.matchAll(/^(\S+) (\S+)$/gm);
  return new Map(lines.map(([, pod = "", condition = ""]) => [pod, condition]));
}

async function findSilentVips(lab: Lab): Promise<string[]> {
  const vips = Object.values(VIPS);
  const results = await Promise.allSettled(
    vips.map((vip) =>
      eventually(() => lab.curl(CLIENT, `http://${vip}/`), { ...BUDGET, what: `${vip} to answer` }),
    ),
  );
  return vips.filter((_, index) => results[index]?.status === "rejected");
}

/** Waits for a new answer to each session and flow. */
function untilAllAnswer(clients: ClientProgram<Answer>): Promise<void> {
  const known = clients.lines.length;
  return clients.until((lines) => {
    const answered = new Set(lines.slice(known).map(({ kind, source }) => `${kind} ${source}`));
    return answered.size === 2 * SOURCES.length;
  }, BUDGET.timeoutMs);
}

function withSeveralPods(answers: readonly Answer[], kind: Answer["kind"]): string[] {
  return SOURCES.filter((source) => {
    const own = answers.filter((answer) => answer.kind === kind && answer.source === source);
    return new Set(own.map(({ pod }) => pod)).size > 1;
  });
}
