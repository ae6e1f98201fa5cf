/**
 * A node of the reference cluster loses power, while a client sends HTTP requests through Traefik:
 * when does the last failed request begin? The node always has the VIP, or else Traefik's watch.
 *
 * `--only=plain,etcd,manager,both,api,deployment,defaults,blind,metallb,metallb-etcd,metallb-both`
 * selects cases. `--runs=N` applies to the first six, and `--comparisons=N` to the others, which
 * take much longer.
 */
import assert from "node:assert/strict";
import { activeController } from "../../lab/cluster/herald-processes.ts";
import { eventually } from "../../lab/eventually.ts";
import { Traffic } from "../../lab/observers/traffic.ts";
import { rank } from "../../lib/placement/rank.ts";
import { BUDGET, expectMembers } from "../../test/kind/clients.ts";
import { activeControllerManager, moveEtcdLeader } from "../../test/kind/cluster/control-plane.ts";
import { INGRESS_VIP, installIngress } from "../../test/kind/ingress.ts";
import { KindLab } from "../../test/kind/kind-lab.ts";
import { installMetalLb } from "../../test/peers/metallb/installation.ts";
import { enterDocker } from "../enter-docker.ts";
import { listOption, numberOption } from "../options.ts";
import { Samples, wantedRuns } from "../samples.ts";

/** An outage is over after this time without a failure, in which the client sends 125 requests. */
const QUIET_MS = 5_000;

/**
 * How often the controllers may be restarted until they connect to suitable API servers. They
 * choose at random, and three of five starts give a suitable choice.
 */
const MAX_RESTARTS = 15;
/** How often kube-controller-manager may be moved. It picks one of two nodes at random. */
const MAX_REBOOTS = 12;
const CONTROLLERS = [
  "--namespace=metallb-system",
  "--selector=app.kubernetes.io/component=controller",
];

/** A pod's node, and the node of the API server to which the pod is connected. */
interface ApiConnection {
  readonly node: string;
  readonly apiServer: string | undefined;
}

/** What the failing node runs, besides an API server, etcd, and a pod of each workload. */
interface Role {
  readonly title: string;
  readonly goal: string;
  readonly hasEtcdLeader: boolean;
  readonly hasManager: boolean;
}

const ROLES = {
  plain: { title: "a plain node", goal: "<= 3000 ms", hasEtcdLeader: false, hasManager: false },
  etcd: { title: "etcd's leader", goal: "<= 5000 ms", hasEtcdLeader: true, hasManager: false },
  manager: {
    title: "the active kube-controller-manager",
    goal: "<= 3000 ms",
    hasEtcdLeader: false,
    hasManager: true,
  },
  both: {
    title: "etcd's leader and the active kube-controller-manager",
    goal: "<= 5000 ms",
    hasEtcdLeader: true,
    hasManager: true,
  },
} as const satisfies Record<string, Role>;

enterDocker();

const isWanted = (name: string): boolean => listOption("only")?.includes(name) ?? true;
const comparisons = numberOption("comparisons", 1);
const lab = await KindLab.up();
try {
  await lab.startHerald();
  await installIngress(lab);
  for (const [name, role] of Object.entries(ROLES)) {
    if (!isWanted(name)) continue;
    const runs = { count: wantedRuns(5), goal: role.goal };
    await measure(`Herald, ${role.title}`, runs, () => prepareHerald(role));
  }
  if (isWanted("api")) {
    const runs = { count: wantedRuns(5), goal: ROLES.plain.goal };
    await measure("Herald, the API server of the controllers", runs, prepareControllersServer);
  }
  if (isWanted("deployment")) {
    await deleteTraefik();
    // As in Traefik's chart, the policy is Cluster. So Traefik's pod must become not ready too.
    await installIngress(lab, { replicas: lab.nodes.length, externalTrafficPolicy: "Cluster" });
    const runs = { count: wantedRuns(5), goal: ROLES.plain.goal };
    const title = `Herald, ${ROLES.plain.title}, Traefik as a Deployment`;
    await measure(title, runs, () => prepareHerald(ROLES.plain));
  }
  for (const name of ["defaults", "blind"].filter(isWanted)) {
    const where = name === "blind" ? "the failed node" : "another node";
    const title = `Herald, Traefik without the guide's settings, watching ${where}`;
    await measure(title, { count: comparisons }, () => prepareDefaults(name === "blind"));
  }
  const metalLbRoles = [
    ...(isWanted("metallb") ? [ROLES.plain] : []),
    ...(isWanted("metallb-etcd") ? [ROLES.etcd] : []),
    ...(isWanted("metallb-both") ? [ROLES.both] : []),
  ];
  if (metalLbRoles.length > 0) {
    await lab.clear();
    await installMetalLb(lab);
    await installIngress(lab);
  }
  for (const role of metalLbRoles) {
    await measure(`MetalLB, ${role.title}`, { count: comparisons }, () => prepareMetalLb(role));
  }
} finally {
  await KindLab.remove();
}

/**
 * Powers a node off `count` times while a client sends requests, and prints the quantiles.
 *
 * @param prepare sets up one run, and returns the node that loses power
 */
async function measure(
  title: string,
  { count, goal = "to compare" }: { readonly count: number; readonly goal?: string },
  prepare: () => Promise<string>,
): Promise<void> {
  const samples = new Samples("failover-kind", title);
  while (samples.count < count) {
    await lab.untilHealthy();
    const victim = await prepare();
    await forgetConnections(lab, INGRESS_VIP);
    const load = { addresses: [INGRESS_VIP], perSecond: 25, quietMs: QUIET_MS };
    const client = await Traffic.served(lab, load);
    const offAt = Date.now();
    await lab.powerOff(victim);
    await client.untilServed();
    const { failed, lastFailureAt, longestGapMs } = await client.stop();
    samples.add({ last: lastFailureAt - offAt, gap: longestGapMs, failed: failed.length });
    if (process.argv.includes("--logs")) await printLogs(victim, offAt);
    await lab.restore(victim);
  }
  const goals = { p50: goal, max: "to report" };
  samples.printQuantiles("last", { what: "the last failed request begins", unit: "ms", goals });
  samples.printQuantiles("gap", { what: "all requests fail for", unit: "ms" });
}

/**
 * Chooses the node that will fail, and gives it the role and the VIP. If the role allows it, that
 * is the node with Herald's active controller.
 */
async function prepareHerald(role: Role): Promise<string> {
  await expectMembers(lab);
  const manager = await activeControllerManager(lab);
  const active = (await activeController(lab))?.node;
  const others = lab.nodes.filter((node) => node !== manager);
  const victim = role.hasManager ? manager : (others.find((node) => node === active) ?? others[0]);
  assert.ok(victim !== undefined);
  await Promise.all([placeEtcdLeader(victim, role), moveVip(victim)]);
  return victim;
}

/**
 * Chooses the node that will fail, so that all controllers on other nodes are connected to its API
 * server. Each connects to a random one, so the controllers restart until there is such a node.
 */
async function prepareControllersServer(): Promise<string> {
  for (let attempt = 0; attempt < MAX_RESTARTS; attempt++) {
    await expectMembers(lab);
    const controllers = await connectionsOf(CONTROLLERS);
    const victim = lab.nodes.find((node) =>
      controllers.every((each) => each.node === node || each.apiServer === node),
    );
    if (victim !== undefined) {
      await Promise.all([placeEtcdLeader(victim, ROLES.plain), moveVip(victim)]);
      return victim;
    }
    await lab.kubectl(["delete", "pods", ...CONTROLLERS]);
    await lab.kubectl(["wait", "pods", "--for=condition=Ready", "--timeout=120s", ...CONTROLLERS]);
  }
  throw new Error(`the controllers chose different API servers ${MAX_RESTARTS} times`);
}

/**
 * Prepares the node that has MetalLB's VIP to fail. Only if the role says so, it runs the active
 * kube-controller-manager, whose loss delays NotReady. MetalLB's VIP can't be moved, so reboots
 * move the manager instead.
 */
async function prepareMetalLb(role: Role): Promise<string> {
  const candidates = lab.nodes.map((node) => ({ node, score: 0 }));
  const [victim = ""] = rank(INGRESS_VIP, candidates);
  for (let reboots = 0; ; reboots++) {
    // The VIP returns only some time after its node is Ready again.
    await eventually(async () => assert.equal(await lab.answerer(INGRESS_VIP), victim), {
      timeoutMs: 120_000,
      what: "the VIP to be on its first node in rank",
    });
    const manager = await activeControllerManager(lab);
    if ((manager === victim) === role.hasManager) break;
    assert.ok(reboots < MAX_REBOOTS, `${reboots} reboots left the manager on the wrong node`);
    await lab.powerOff(manager);
    await eventually(async () => assert.notEqual(await activeControllerManager(lab), manager), {
      timeoutMs: 120_000,
      what: "another kube-controller-manager",
    });
    await lab.restore(manager);
    await lab.untilHealthy();
  }
  await placeEtcdLeader(victim, role);
  return victim;
}

/**
 * Installs Traefik without the guide's settings, and chooses the node that will fail. Each Traefik
 * pod watches a random API server. In one of three failures, the pod that has the VIP afterwards is
 * "blind": it watched the node that failed, and misses changes of endpoints. `isBlind` selects that
 * case.
 */
function prepareDefaults(isBlind: boolean): Promise<string> {
  return eventually(
    async () => {
      await deleteTraefik();
      await installIngress(lab, { followsGuide: false });
      await expectMembers(lab);
      const traefik = await connectionsOf(["--selector=app=traefik"]);
      const manager = await activeControllerManager(lab);
      const blindWithout = (victim: string): string[] =>
        traefik
          .filter(({ node, apiServer }) => node !== victim && apiServer === victim)
          .map(({ node }) => node);
      const victim = lab.nodes
        .toSorted((a, b) => Number(a === manager) - Number(b === manager))
        .find((node) => blindWithout(node).length > 0 === isBlind);
      assert.ok(victim !== undefined, `Traefik has the connections ${JSON.stringify(traefik)}`);
      await placeEtcdLeader(victim, ROLES.plain);
      await moveVip(blindWithout(victim)[0] ?? victim);
      return victim;
    },
    { timeoutMs: 600_000, what: "Traefik's pods to choose suitable API servers" },
  );
}

async function deleteTraefik(): Promise<void> {
  const workloads = ["daemonset/traefik", "deployment/traefik"];
  await lab.kubectl(["delete", ...workloads, "--ignore-not-found", "--cascade=foreground"]);
}

/**
 * Finds the API server to which each selected pod is connected, in its node's conntrack table.
 *
 * @param selection the arguments of `kubectl get pods`
 */
async function connectionsOf(selection: readonly string[]): Promise<ApiConnection[]> {
  const columns = "--output=custom-columns=:.spec.nodeName,:.status.podIP";
  const pods = await lab.kubectl(["get", "pods", ...selection, columns, "--no-headers"]);
  const connections = pods
    .trim()
    .split("\n")
    .map(async (line) => {
      const [node = "", ip] = line.split(/ +/);
      const filter = ["--proto=tcp", "--state=ESTABLISHED", "--dport=443", `--src=${ip}`];
      const { stdout } = await lab.exec(node, ["conntrack", "--dump", ...filter]);
      const apiServer = lab.nodes.find((each) => stdout.includes(`src=${lab.nodeAddress(each)} `));
      return { node, apiServer };
    });
  return Promise.all(connections);
}

function placeEtcdLeader(victim: string, { hasEtcdLeader }: Role): Promise<void> {
  const other = lab.nodes.find((node) => node !== victim) ?? "";
  return moveEtcdLeader(lab, hasEtcdLeader ? victim : other);
}

function moveVip(node: string): Promise<void> {
  return eventually(
    async () => {
      const { code, stdout, stderr } = await lab.herald(["move", "default/traefik", node, "--yes"]);
      assert.equal(code, 0, stdout + stderr);
    },
    { ...BUDGET, what: `the VIP to move to ${node}` },
  );
}

/** Prints what Herald logged on the other nodes, with the milliseconds since the power failure. */
async function printLogs(victim: string, offAt: number): Promise<void> {
  for (const node of lab.nodes.filter((each) => each !== victim)) {
    const text = await lab.onNode(node, ["sh", "-c", "cat /var/log/pods/*_herald-*/*/*.log"]);
    for (const [, time = "", line = ""] of text.matchAll(/^(\S+) \S+ \S+ (.*)$/gm)) {
      const ms = Date.parse(time) - offAt;
      if (ms > 0) console.log(`  ${ms} ${node} ${line}`);
    }
  }
}

/**
 * Deletes the conntrack entries of earlier runs. For two minutes, they would send a connection with
 * the same source port to the pod of an earlier run, also if that pod's node is down.
 */
async function forgetConnections(lab: KindLab, vip: string): Promise<void> {
  for (const node of lab.nodes) {
    // conntrack gives up if an entry expires meanwhile. Its exit code is also 1 without any entry.
    await eventually(
      async () => {
        const { stderr } = await lab.exec(node, ["conntrack", "--delete", `--orig-dst=${vip}`]);
        assert.match(stderr, /flow entries have been deleted/);
      },
      { timeoutMs: 10_000, what: `conntrack to delete the entries on ${node}` },
    );
  }
}
