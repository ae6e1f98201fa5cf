/**
 * A node of the reference cluster loses power, with real kubelets and Kubernetes' default timings:
 * when does the last connection of a client fail? `--only=herald,metallb` selects parts.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { BUDGET, expectMembers } from "../../test/kind/clients.ts";
import { activeControllerManager } from "../../test/kind/cluster/control-plane.ts";
import { KindLab } from "../../test/kind/kind-lab.ts";
import { backends } from "../../test/kind/workloads.ts";
import { leadingController } from "../../test/lab/cluster/herald-processes.ts";
import { eventually } from "../../test/lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../test/lab/kubelet/pods.ts";
import { advertisement, pool } from "../../test/lab/resources.ts";
import { service } from "../../test/lab/walkthrough/manifests.ts";
import { installMetalLb } from "../../test/peers/metallb/installation.ts";
import { enterDocker } from "../enter-docker.ts";
import { listOption } from "../options.ts";
import { Samples, wantedRuns } from "../samples.ts";
import { printOutages, valuesOf, watchOutage } from "./outage.ts";

const WEB = { address: "172.20.250.10", tcpPort: 80, udpPort: 81 };
/** After a node's return, MetalLB moves the VIP back, and API servers renew their endpoints. */
const SETTLE_MS = 15_000;
const GOAL = "< 3000 ms";

interface Fault {
  start(node: string): Promise<void>;
  end(node: string): Promise<void>;
}

const POWER_CUT: Fault = { start: (node) => lab.powerOff(node), end: (node) => lab.restore(node) };
/** The node keeps running, so only its kubelet can undo Herald's mark. */
const PACKET_LOSS: Fault = {
  start: (node) =>
    nft(
      node,
      `table inet loss {
        chain in { type filter hook prerouting priority -500; iifname eth0 drop; }
        chain out { type filter hook postrouting priority 500; oifname eth0 drop; }
      }`,
    ),
  end: (node) => nft(node, "delete table inet loss"),
};

enterDocker();

const runs = wantedRuns(5);
const parts = listOption("only") ?? ["herald", "metallb"];
const lab = await KindLab.up();
try {
  if (parts.includes("metallb")) {
    await installMetalLb(lab);
    await addService();
    await measure("MetalLB, the leader's node", "to compare", leader, {
      count: Math.ceil(runs / 2),
    });
    await lab.clear();
  }
  if (parts.includes("herald")) {
    await lab.startHerald();
    await addService();
    const active = (): Promise<string> => activeControllerManager(lab);
    const another = (): Promise<string> => nodeOtherThan(leader, active);
    await measure("The leader's node", GOAL, leader);
    await measure("Another node", GOAL, another);
    await measure("The active controller's node", GOAL, activeController);
    await measure("Another node loses its network", GOAL, another, { fault: PACKET_LOSS });
    await measure("The node of the active kube-controller-manager", "to report", active);
  }
} finally {
  await KindLab.remove();
}

/** The default traffic policy, and a pod on every node. */
async function addService(): Promise<void> {
  await eventually(() => lab.apply(pool("main", [`${WEB.address}/32`]) + advertisement("all")), {
    ...BUDGET,
    what: "the webhooks to admit the pool",
  });
  await lab.apply(JSON.stringify(backends("web")));
  await lab.apply(service({ name: "web", udp: true }));
}

async function measure(
  name: string,
  goal: string,
  chooseVictim: () => Promise<string>,
  { count = runs, fault = POWER_CUT } = {},
): Promise<void> {
  const samples = new Samples("failover-kind", name);
  while (samples.count < count) {
    await untilWhole();
    const victim = await chooseVictim();
    lab.avoid(victim);
    const outage = await watchOutage({ lab, ...WEB }, () => fault.start(victim));
    const markedAt = await lastMarkAt();
    const onAt = Date.now();
    await fault.end(victim);
    await untilPodIsReady(victim);
    samples.add({
      ...valuesOf(outage),
      ...(markedAt > outage.offAt ? { marked: markedAt - outage.offAt } : {}),
      ready: Date.now() - onAt,
    });
  }
  printOutages(samples, goal);
  samples.printQuantiles("ready", {
    what: `${fault === POWER_CUT ? "boot" : "return"} until the pod is ready`,
    unit: "ms",
    goals: { max: fault === POWER_CUT ? "to report" : "< 15000 ms" },
  });
  if (samples.of("marked").length === 0) return;
  const goals = goal === GOAL ? {} : { p50: goal, max: goal };
  samples.printQuantiles("marked", { what: "Herald has marked the pod", unit: "ms", goals });
}

async function nft(node: string, input: string): Promise<void> {
  const { code, stderr } = await lab.exec(node, ["nft", "-f", "-"], { input });
  assert.equal(code, 0, stderr);
}

async function untilWhole(): Promise<void> {
  await lab.untilWhole();
  if ((await lab.releases()).includes("herald")) await expectMembers(lab);
  await sleep(SETTLE_MS);
}

async function untilPodIsReady(node: string): Promise<void> {
  const selectors = ["--selector=app=web", `--field-selector=spec.nodeName=${node}`];
  await lab.kubectl(["wait", "--for=condition=Ready", "--timeout=180s", "pods", ...selectors]);
}

/** When a controller last marked pods, by their logs (Unix ms). */
async function lastMarkAt(): Promise<number> {
  const selector = "--selector=app.kubernetes.io/component=controller";
  const nodes = await lab.kubectl([
    "get",
    "pods",
    `--namespace=${HERALD_NAMESPACE}`,
    selector,
    "-o=jsonpath={.items[*].spec.nodeName}",
  ]);
  const search = "grep -h 'Marked [1-9]' /var/log/pods/*_herald-controller-*/controller/*.log";
  const logs = await Promise.all(
    nodes.split(" ").map((node) => lab.onNode(node, ["sh", "-c", search]).catch(() => "")),
  );
  const times = [...logs.join("\n").matchAll(/^\S+/gm)].map(([time]) => Date.parse(time));
  return Math.max(0, ...times);
}

function leader(): Promise<string> {
  return lab.answerer(WEB.address);
}

async function activeController(): Promise<string> {
  const leading = await leadingController(lab);
  assert.ok(leading !== undefined, "no controller has the Lease");
  return leading.node;
}

async function nodeOtherThan(...choices: (() => Promise<string>)[]): Promise<string> {
  const excluded = await Promise.all(choices.map((choose) => choose()));
  return lab.nodes.find((node) => !excluded.includes(node)) ?? "";
}
