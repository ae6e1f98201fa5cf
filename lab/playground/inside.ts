/**
 * The playground: a lab with a router and some Services, one failover, and then the live page.
 * This process joins the lab's network, where it's also the client. main.ts starts it.
 *
 * Usage: `node inside.ts DIRECTORY keep|end`
 */
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify, styleText } from "node:util";
import { startLivePage } from "../../cli/page/live-page.ts";
import { messageOf } from "../../lib/error-message.ts";
import { createKubeClient, loadKubeConfig } from "../../lib/kube/transport/http-client.ts";
import { systemClock as clock } from "../../lib/runtime/clock.ts";
import { buildPage } from "../../scripts/build-plugin.ts";
import { apiServerUrl } from "../cluster/control-plane.ts";
import { CLIENT_HOST, hostsOf } from "../cluster/hosts.ts";
import { ProcessTable } from "../cluster/processes.ts";
import { labFolder } from "../cluster/state.ts";
import { joinNetwork } from "../cluster/topology.ts";
import { HERALD_NAMESPACE } from "../kubelet/pods.ts";
import { Lab, poll } from "../lab.ts";
import { CHECKOUT, NODE, cacheFolder } from "../programs.ts";
import { Client } from "./client.ts";
import { resultOf, showFailover } from "./failover.ts";
import { LabPlayground } from "./lab-playground.ts";
import { forward, receivePorts } from "./ports.ts";
import { writeUserTools } from "./user-tools.ts";

const NAME = "playground";
/** Whether sudo has started the playground. Only root can then read its files, and enter it. */
const HAS_SUDO = process.env["SUDO_USER"] !== undefined;
const NODES = 3;
/** Time until a silent Node becomes NotReady. This is Kubernetes' default, and tests use less. */
const NODE_GRACE_SECONDS = 50;
/** The VIP of the Service `web` in cluster.yaml. */
const WEB = "172.20.255.200";
/** The exit code of a program that Ctrl+C ended early. */
const INTERRUPTED = 130;

const [folder = "", mode] = process.argv.slice(2);

// main.ts disconnects when the user presses Ctrl+C, or when it's killed.
process.exitCode = INTERRUPTED;
process.on("disconnect", () => process.exit());
if (!process.connected) process.exit();
try {
  await runPlayground();
  process.exitCode = 0;
  if (mode !== "keep") process.exit();
} catch (error) {
  console.error(`The playground failed: ${messageOf(error)}`);
  keepLogs();
  process.exit(1);
}

async function runPlayground(): Promise<void> {
  const lab = await startCluster();
  const client = new Client(WEB);
  const playground = new LabPlayground(lab, client);
  const failover = await showFailover({
    client,
    nodes: new Map(hostsOf(NODES).map(({ mac, name }) => [mac, name])),
    async unplug(node) {
      const at = Date.now();
      await playground.unplug(node);
      return at;
    },
  });
  // The result stays the last line, where scripts look for it.
  if (mode !== "keep") {
    const sudo = HAS_SUDO ? 'sudo env "PATH=$PATH" ' : "";
    console.log(`\nThe playground ends here. To keep it running, use: ${sudo}npm start -- --keep`);
  }
  console.log(`\n${styleText("bold", resultOf(failover))}`);
  if (mode !== "keep") return;
  await playground.plugIn(failover.node);
  await openToUser(lab, playground);
}

async function startCluster(): Promise<Lab> {
  console.log(`Starting Kubernetes with ${NODES} nodes, and a BGP router`);
  const [lab] = await Promise.all([
    Lab.up({ name: NAME, nodes: NODES, nodeGraceSeconds: NODE_GRACE_SECONDS }),
    buildHerald(),
  ]);
  await joinNetwork(NAME);
  startRouter(lab);
  await lab.kubectl(["apply", "-f", join(import.meta.dirname, "pods.yaml")]);

  console.log("Installing Herald");
  await lab.startHerald();

  console.log(`Creating Services. The client uses web (${WEB}), which has a pod on every node`);
  const onEveryNode = `--for=jsonpath={.status.numberReady}=${NODES}`;
  await lab.kubectl(["wait", "daemonset/web", onEveryNode, "--timeout=2m"]);
  await lab.kubectl(["apply", "-f", join(import.meta.dirname, "cluster.yaml")]);
  await poll(() => hasRoutes(lab), { timeoutMs: 120_000, what: "the router to learn a route" });
  return lab;
}

/** Builds Herald into the playground's directory, where other builds can't disturb it. */
async function buildHerald(): Promise<void> {
  const build = join(CHECKOUT, "scripts/build.ts");
  await promisify(execFile)(NODE, [build, "--out", join(folder, "dist")]);
}

function startRouter(lab: Lab): void {
  new ProcessTable(labFolder(NAME).path).start({
    name: "router",
    namespace: lab.namespace(CLIENT_HOST),
    argv: ["bird", "-f", "-s", "/run/bird.ctl", "-c", join(import.meta.dirname, "router.conf")],
  });
}

async function hasRoutes(lab: Lab): Promise<boolean> {
  const { stdout } = await lab.exec(CLIENT_HOST, ["ip", "route", "show", "proto", "bird"]);
  return stdout !== "";
}

/** Opens the live page and the API server to the user's machine, and says how to use them. */
async function openToUser(lab: Lab, playground: LabPlayground): Promise<void> {
  const kubeConfig = loadKubeConfig({ file: labFolder(NAME).kubeconfig });
  const ports = await receivePorts();
  const server = new URL(forward(ports.apiServer, apiServerUrl(labFolder(NAME)))).origin;
  const { setUp, flags } = writeUserTools({ lab, folder, server });
  const page = await startLivePage({
    files: (await buildPage()).files,
    client: createKubeClient({ kubeConfig, userAgent: "herald-playground", clock }),
    clock,
    namespace: HERALD_NAMESPACE,
    cluster: NAME,
    server,
    exactFlags: flags,
    port: 0,
    playground,
  });
  const url = forward(ports.page, page.url);
  const how = HAS_SUDO
    ? "'sudo -s' in another terminal, and then this"
    : "this in another terminal";
  console.log(`
The node is plugged in again. Now it's your turn. Open the live map, and pull a plug:

  ${styleText("cyan", url)}

To use kubectl, or to be the client, run ${how}:

  ${setUp}
  kubectl get services
  kubectl herald explain web
  on-client curl 172.20.255.200

Press Ctrl+C to remove the playground.`);
}

/** Copies the logs to the cache directory, because the lab's /run disappears with this process. */
function keepLogs(): void {
  const { logs, path } = labFolder(NAME);
  const source = [logs, `${path}.failed/logs`].find((candidate) => existsSync(candidate));
  if (source === undefined) return;
  const kept = join(cacheFolder(), "logs", NAME);
  rmSync(kept, { recursive: true, force: true });
  mkdirSync(kept, { recursive: true, mode: 0o700 });
  cpSync(source, kept, { recursive: true });
  console.error(`The logs of all its programs are in ${kept}.`);
}
