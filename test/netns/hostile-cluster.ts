/**
 * A real API server and a real controller under attack, while an ordinary user creates Services:
 * the program behind `test/apiserver/hostile.test.ts`. Runs in a network namespace of its own,
 * because the controller's ports are fixed. Prints a `Report` in JSON. Arguments: the program of
 * another controller, and the name of the only attack to run.
 */
import { fork } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { poll } from "../../lab/poll.ts";
import { type ApiServer, startApiServer } from "../apiserver/api-server.ts";
import { Child } from "../apiserver/child.ts";
import { PATIENCE_MS } from "../patience.ts";
import {
  ATTACKS,
  HOSTILE_NAMESPACE,
  SHARED_ADDRESS,
  type AttackTarget,
} from "./hostile-requests.ts";
import { type Assignment, USER_NAMESPACE, MAX_READS } from "./ordinary-user.ts";

/** How the controller served the ordinary user during the attacks. */
export interface AttackReport {
  /**
   * For each attack: the number of Services that the ordinary user created meanwhile, and the
   * most reads that one of them needed until it had an address.
   */
  readonly attacks: readonly {
    readonly name: string;
    readonly services: number;
    readonly mostReads: number;
  }[];
  /** What went wrong with the controller, such as a crash. Empty if nothing did. */
  readonly problems: readonly string[];
}

const CONTROLLER = process.argv[2] ?? resolve(import.meta.dirname, "../../controller/main.ts");
const ONLY = process.argv[3];
const ATTACK_MS = 5_000;
const NAMESPACE = "metallb-system";

const MANIFEST = [
  ...[NAMESPACE, HOSTILE_NAMESPACE, USER_NAMESPACE].map((name) => ({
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
    metadata: { namespace: HOSTILE_NAMESPACE, name: "hostile" },
    rules: [{ apiGroups: [""], resources: ["services"], verbs: ["create"] }],
  },
  {
    apiVersion: "rbac.authorization.k8s.io/v1",
    kind: "RoleBinding",
    metadata: { namespace: HOSTILE_NAMESPACE, name: "hostile" },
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
  await kubectl(["apply", "-f", join(import.meta.dirname, "../../charts/herald/definitions/")]);
  await kubectl(["wait", "--for=condition=Established", "--timeout=4m", "crd", "--all"]);
  await create(POOLS);
  process.stdout.write(`${JSON.stringify(await attack(server))}\n`);
  process.stderr.write(readFileSync(logFile, "utf8").slice(-10_000));
} finally {
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
}
process.exit(0);

async function attack({ url, powerlessToken }: ApiServer): Promise<AttackReport> {
  const target: AttackTarget = { url, token: powerlessToken, attackMs: ATTACK_MS };
  const assignments: Assignment[] = [];
  const attacks: AttackReport["attacks"][number][] = [];
  const problems: string[] = [];
  /** Waits for the result of the first Service that the ordinary user creates from now on. */
  const nextAssignment = (what: string): Promise<Assignment> => {
    const now = Date.now();
    const find = (): Assignment | undefined => assignments.find((each) => each.createdAtMs > now);
    return poll(find, { timeoutMs: PATIENCE_MS, what });
  };

  let controller = await startController();
  const leader = await holder();
  const user = fork(join(import.meta.dirname, "ordinary-user.ts")).on("message", (assignment) => {
    assignments.push(assignment as Assignment);
  });
  await nextAssignment("the first address");

  for (const { name, run } of ATTACKS.filter((each) => ONLY === undefined || each.name === ONLY)) {
    const before = assignments.length;
    await run(target);
    // The last Service of this attack may still wait.
    await nextAssignment(`the ordinary user after the attack "${name}"`);
    const reads = assignments.slice(before).map((each) => each.reads);
    attacks.push({ name, services: reads.length, mostReads: Math.max(...reads) });
    if (!controller.running) {
      problems.push(`the controller ended during the attack "${name}"`);
      controller = await startController();
    }
  }
  if ((await holder()) !== leader) problems.push("the leader changed");

  // All that the attackers created is still there when the next controller starts.
  await controller.stop();
  controller = await startController();
  const { reads } = await nextAssignment("an address from the next controller");
  if (reads === MAX_READS) problems.push("the next controller assigned no address");
  user.kill();
  await controller.stop({ kill: true });
  return { attacks, problems };
}

/** Starts a controller, and resolves when it's active and its webhooks answer. */
async function startController(): Promise<Child> {
  const earlier = existsSync(logFile) ? readFileSync(logFile, "utf8").length : 0;
  const controller = new Child({
    name: "controller",
    program: process.execPath,
    args: [CONTROLLER, "--pod-name=controller"],
    logFile,
  });
  const hasLogged = (event: string): boolean =>
    readFileSync(logFile, "utf8").includes(`"event":"${event}"`, earlier);
  await poll(() => hasLogged("leading") && hasLogged("webhooksServed"), {
    timeoutMs: PATIENCE_MS,
    what: "the controller to start",
  });
  return controller;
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

async function create(items: readonly object[]): Promise<void> {
  await kubectl(["create", "-f", "-"], JSON.stringify({ apiVersion: "v1", kind: "List", items }));
}

async function kubectl(args: readonly string[], input = ""): Promise<void> {
  const { code, stderr } = await server.kubectl(args, { input });
  if (code !== 0) throw new Error(`kubectl ${args.join(" ")}: ${stderr}`);
}
