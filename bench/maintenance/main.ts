/**
 * Routine work on the reference cluster while clients are connected: two rolling updates of
 * Traefik, and then a drain and a reboot of each node.
 *
 * Traefik has the policy `Local`, and its pods serve for 15 s after SIGTERM. Each second, a client
 * opens 10 short connections, and 2.5 that stay busy for 8 s. Needs `make setup image`.
 *
 * `--only=draining,herald,metallb` selects the load balancers, and `--work=updates,reboots` the
 * work. `--daemonset` runs Traefik as a DaemonSet instead of a Deployment with two replicas.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT } from "../../lab/lab.ts";
import { Traffic } from "../../lab/observers/traffic.ts";
import { docker } from "../../test/kind/cluster/docker.ts";
import { INGRESS_VIP, installIngress } from "../../test/kind/ingress.ts";
import { KindLab } from "../../test/kind/kind-lab.ts";
import { onEveryNode, rolledOut } from "../../test/kind/workloads.ts";
import { installMetalLb } from "../../test/peers/metallb/installation.ts";
import { enterDocker } from "../enter-docker.ts";
import { printFigure } from "../figure.ts";
import { listOption } from "../options.ts";

/** After SIGTERM, pods continue to serve for this time, which is longer than any connection. */
const GRACE_SECONDS = 15;
const REBOOT_AFTER_MS = 10_000;

interface Variant {
  readonly title: string;
  readonly goal: string;
  install(): Promise<void>;
}

const VARIANTS: Readonly<Record<string, Variant>> = {
  draining: {
    title: "Herald with draining",
    goal: "0",
    install: () => installHerald(true),
  },
  herald: { title: "Herald", goal: "to compare", install: () => installHerald(false) },
  metallb: {
    title: "MetalLB",
    goal: "to compare",
    async install() {
      await lab.clear();
      await installMetalLb(lab);
    },
  },
};

const WORK = {
  updates: { title: "two rolling updates", run: updateTwice },
  reboots: { title: "three reboots", run: rebootAll },
};

enterDocker();

const isDaemonSet = process.argv.includes("--daemonset");
const workload = `${isDaemonSet ? "daemonset" : "deployment"}/traefik`;
const lab = await KindLab.up();
try {
  for (const variant of chosen(VARIANTS, "only")) {
    await variant.install();
    // Delete Herald's nftables table, or the entries of an earlier variant would stay for two
    // minutes.
    for (const node of lab.nodes) await lab.exec(node, ["nft", "delete", "table", "ip", "herald"]);
    await installIngress(lab, {
      ...(isDaemonSet ? {} : { replicas: 2 }),
      stopsGracefully: true,
      application: { replicas: 3, drainSeconds: GRACE_SECONDS, podSpec: onEveryNode("web") },
    });
    for (const { title, run } of chosen(WORK, "work")) {
      const shape = isDaemonSet ? " (DaemonSet)" : "";
      await measure(`${variant.title}, ${title}${shape}`, variant.goal, run);
    }
  }
} finally {
  await KindLab.remove();
}

/**
 * Installs or upgrades Herald. It sets `connectionDraining` even to false, because an upgrade
 * without values keeps the earlier ones.
 */
function installHerald(connectionDraining: boolean): Promise<void> {
  return lab.startHerald({ values: { speaker: { connectionDraining } } });
}

function chosen<T>(all: Readonly<Record<string, T>>, option: string): T[] {
  const names = listOption(option) ?? Object.keys(all);
  return Object.entries(all).flatMap(([name, each]) => (names.includes(name) ? [each] : []));
}

function note(text: string, at = Date.now()): void {
  console.log(`${new Date(at).toISOString().slice(11, 19)} ${text}`);
}

async function measure(name: string, goal: string, work: () => Promise<void>): Promise<void> {
  const firstMac = await lab.nodeMac(await lab.answerer(INGRESS_VIP));
  const capture = await lab.capture(CLIENT, `arp and broadcast and src host ${INGRESS_VIP}`);
  const load = { addresses: [INGRESS_VIP], timeoutMs: 5000 };
  const [short, long] = await Promise.all([
    Traffic.start(lab, { ...load, perSecond: 10 }),
    // Connections that last for 8 s. `start` returns when the first one ends, and from then on, the
    // same number is always open.
    Traffic.start(lab, { ...load, perSecond: 2.5, requests: 17, pauseMs: 500 }),
  ]);
  await work();
  await Promise.all([short.stop(), long.stop()]);

  const figure = { bench: "maintenance", case: name };
  for (const [kind, traffic] of Object.entries({ short, long })) {
    const { opened, failed } = traffic.results();
    for (const { sentAt, error } of failed) note(`a ${kind} connection failed: ${error}`, sentAt);
    const metric = `${kind} connections that fail`;
    const value = failed.length;
    printFigure({ ...figure, metric, value, unit: "connections", samples: opened.length, goal });
  }
  // Each new leader sends gratuitous ARP.
  const macs = [firstMac, ...(await capture.stop()).flatMap((line) => line.split(" ")[1] ?? [])];
  const value = macs.filter((mac, index) => index > 0 && mac !== macs[index - 1]).length;
  printFigure({ ...figure, metric: "the VIP moves", value, unit: "times", goal: "to compare" });
}

async function updateTwice(): Promise<void> {
  for (const update of [1, 2]) {
    note(`rolling update ${update}`);
    await lab.kubectl(["rollout", "restart", workload]);
    await rolledOut(lab, workload);
    await eventually(
      async () => {
        const pods = await lab.kubectl(["get", "pods", "--output=json"]);
        if (pods.includes("deletionTimestamp")) throw new Error("a pod is terminating");
      },
      { timeoutMs: 120_000, intervalMs: 2000, what: "the old pods to end" },
    );
  }
}

/**
 * Drains and reboots each node. It picks the VIP's leader whenever that node hasn't rebooted yet,
 * which is the worst order.
 */
async function rebootAll(): Promise<void> {
  const waiting = new Set(lab.nodes);
  while (waiting.size > 0) {
    const leader = await lab.answerer(INGRESS_VIP);
    const [node = ""] = waiting.has(leader) ? [leader] : waiting;
    waiting.delete(node);
    lab.avoid(node);
    note(`drain ${node}`);
    await lab.kubectl(["drain", node, "--ignore-daemonsets", "--delete-emptydir-data"]);
    await sleep(REBOOT_AFTER_MS);
    note(`shut down ${node}`);
    // This signal makes systemd shut down. `docker stop` waits for that.
    await docker("kill", "--signal=SIGRTMIN+3", node);
    await docker("stop", "--time=20", node);
    note(`boot ${node}`);
    await lab.restore(node);
    await lab.untilHealthy();
    await lab.kubectl(["uncordon", node]);
    await rolledOut(lab, "deployments,daemonsets");
  }
}
