/**
 * A real API server and a real controller under attack, while an ordinary user creates Services:
 * the program behind `test/apiserver/hostile.test.ts`. Runs in a network namespace of its own,
 * because the controller's ports are fixed. Prints a `Report` in JSON. Arguments: the program of
 * another controller, and the name of the only attack to run.
 */
import { fork } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pause, poll } from "../../lab/poll.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { Child } from "../apiserver/child.ts";
import { ATTACKS, HOSTILE, SHARED_ADDRESS, type Target } from "./hostile-requests.ts";
import { type Assignment, EVERYDAY, ASSIGN_TIMEOUT_MS } from "./ordinary-user.ts";

export interface Report {
  /**
   * For each attack: the number of Services that the ordinary user created meanwhile, and the
   * longest wait for an address.
   */
  readonly attacks: readonly {
    readonly name: string;
    readonly services: number;
    readonly longestMs: number;
  }[];
  /** The wait that 99 of 100 Services don't exceed. */
  readonly p99Ms: number;
  /** What happened to the controller, if anything did. */
  readonly problems: readonly string[];
}

const CONTROLLER = process.argv[2] ?? resolve(import.meta.dirname, "../../controller/main.ts");
const ONLY = process.argv[3];
const ATTACK_MS = 5_000;
/** Longest wait for a program to start and to lead (milliseconds). */
const START_MS = 60_000;
const NAMESPACE = "metallb-system";

const MANIFEST = [
  ...[NAMESPACE, HOSTILE, EVERYDAY].map((name) => ({
    apiVersion: "v1",
    kind: "Namespace",
    metadata: { name },
  })),
  {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { namespace: NAMESPACE, name: "metallb-webhook-cert" },
  },
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "Role",
    metadata: { namespace: HOSTILE, name: "hostile" },
    rules: [{ apiGroups: [""], resources: ["services"], verbs: ["create"] }],
  },
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "RoleBinding",
    metadata: { namespace: HOSTILE, name: "hostile" },
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "hostile" },
    subjects: [{ apiGroup: "rbac.authorization.k8s.io", kind: "User", name: "powerless" }],
  },
];
const POOLS = [
  {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { namespace: NAMESPACE, name: "everyday" },
    spec: { addresses: ["10.1.0.0/16"] },
  },
  {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { namespace: NAMESPACE, name: "shared" },
    spec: { addresses: [`${SHARED_ADDRESS}/32`], autoAssign: false },
  },
];

const folder = mkdtempSync(join(tmpdir(), "herald-hostile-"));
const logFile = join(folder, "controller.log");
const server = await startApiServer({ serverArgs: ["--advertise-address=127.0.0.1"] });
try {
  process.env["KUBECONFIG"] = server.kubeconfig;
  process.env["METALLB_NAMESPACE"] = NAMESPACE;
  await create(MANIFEST);
  await kubectl(["apply", "-f", join(import.meta.dirname, "../../crds/")]);
  await kubectl(["wait", "--for=condition=Established", "--timeout=60s", "crd", "--all"]);
  await create(POOLS);
  process.stdout.write(`${JSON.stringify(await attack(server))}\n`);
  process.stderr.write(readFileSync(logFile, "utf8").slice(-10_000));
} finally {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
}
process.exit(0);

async function attack({ url, powerlessToken }: ApiServer): Promise<Report> {
  const target: Target = { url, token: powerlessToken, attackMs: ATTACK_MS };
  const assignments: Assignment[] = [];
  const attacks: Report["attacks"][number][] = [];
  const problems: string[] = [];
  let controller = startController();
  const leader = await poll(holder, { timeoutMs: START_MS, what: "a leader" });
  const user = fork(join(import.meta.dirname, "ordinary-user.ts")).on("message", (assignment) => {
    assignments.push(assignment as Assignment);
  });
  await poll(() => assignments.length > 0, { timeoutMs: START_MS, what: "the first address" });
  for (const { name, run } of [
    { name: "no attack", run: () => pause(2_000) },
    ...ATTACKS.filter((attack) => ONLY === undefined || attack.name === ONLY),
  ]) {
    const startMs = performance.timeOrigin + performance.now();
    await run(target);
    const endMs = performance.timeOrigin + performance.now();
    // The last Service of this attack may still wait.
    await poll(() => assignments.some(({ createdAtMs, tookMs }) => createdAtMs + tookMs > endMs), {
      timeoutMs: START_MS,
      what: `the ordinary user after the attack "${name}"`,
    });
    if (!controller.running) {
      problems.push(`the controller ended during the attack "${name}"`);
      controller = startController();
    }
    const waits = waitsOf(
      assignments.filter(({ createdAtMs }) => createdAtMs >= startMs && createdAtMs <= endMs),
    );
    attacks.push({ name, services: waits.length, longestMs: waits.at(-1) ?? 0 });
  }
  if ((await holder()) !== leader) problems.push("the leader changed");
  const waits = waitsOf(assignments);
  // All that the attackers created is still there when the next controller starts.
  await controller.stop();
  controller = startController();
  const stoppedAtMs = performance.timeOrigin + performance.now();
  const isServed = ({ createdAtMs, tookMs }: Assignment): boolean =>
    createdAtMs > stoppedAtMs && tookMs < ASSIGN_TIMEOUT_MS;
  await poll(() => assignments.some(isServed), {
    timeoutMs: START_MS,
    what: "an address from the next controller",
  }).catch((error: unknown) => problems.push(String(error)));
  user.kill();
  await controller.stop({ kill: true });
  return { attacks, p99Ms: waits[Math.ceil(waits.length * 0.99) - 1] ?? 0, problems };
}

function startController(): Child {
  return new Child({
    name: "controller",
    program: process.execPath,
    args: [CONTROLLER, "--health-probe-port=0"],
    logFile,
  });
}

async function holder(): Promise<string | undefined> {
  const { stdout } = await server.kubectl([
    "get",
    "lease",
    "herald-controller",
    "-n",
    NAMESPACE,
    "-o",
    "jsonpath={.spec.holderIdentity}",
  ]);
  return stdout === "" ? undefined : stdout;
}

/** In whole milliseconds, the longest at the end. */
function waitsOf(assignments: readonly Assignment[]): number[] {
  return assignments.map(({ tookMs }) => Math.round(tookMs)).toSorted((a, b) => a - b);
}

async function create(items: readonly object[]): Promise<void> {
  await kubectl(["create", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
}

async function kubectl(args: readonly string[], input = ""): Promise<void> {
  const { code, stderr } = await server.kubectl(args, { input });
  if (code !== 0) throw new Error(`kubectl ${args.join(" ")}: ${stderr}`);
}
