/**
 * What Herald and MetalLB cost, against the number of Services. Needs root, `npm run build`, and
 * `scripts/setup peers`.
 *
 * Options:
 *
 * - `--sizes=100,1000,5000`: the numbers of LoadBalancer Services.
 * - `--only=herald` or `--only=metallb`.
 * - `--runs=3`: how often each time of the speakers is measured.
 * - `--nodes=3`: the number of speakers.
 * - `--idle-seconds=600`: the length of the idle sample. A shorter one can miss connection tests.
 * - `--node-options=--cpu-prof,--cpu-prof-dir=/tmp/profiles`: for Herald's programs.
 * - `--skip=STEP,...`: leaves out `layer2`, `costs`, `churn`, `power`, `restart`, `down`, `new`,
 *   `statuses`, `bgp`, or `withdrawal`. A run without `costs` has only times, and is much shorter.
 *
 * To profile a start, use perf. `--cpu-prof` also counts the time that threads wait in the kernel:
 *
 *     perf record --all-cpus -g node bench/scaling/main.ts --sizes=1000 --only=herald \
 *       --skip=churn,restart,down,new \
 *       --node-options=--perf-basic-prof,--interpreted-frames-native-stack
 *     perf report --comms=MainThread,packet,V8Worker
 *
 * This file makes the network. `inside.ts` does the rest, on the control host.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { Cluster } from "../../lab/cluster/cluster.ts";
import { checkHeraldBuilt } from "../../lab/cluster/herald-workloads.ts";
import { CONTROL_HOST, hostsOf, namespaceOf } from "../../lab/cluster/hosts.ts";
import { nsenterArgv, ownIdentity } from "../../lab/cluster/processes.ts";
import { labFolder, writeState } from "../../lab/cluster/state.ts";
import { buildNetwork } from "../../lab/cluster/topology.ts";
import { checkLabPossible, searchPath } from "../../lab/programs.ts";
import { numberOption } from "../options.ts";

checkLabPossible();
checkHeraldBuilt();
const name = `bench-scaling-${process.pid}`;
const nodeCount = numberOption("nodes", 3);
writeState(labFolder(name), { name, nodeCount, owner: ownIdentity() });
try {
  await buildNetwork(name, hostsOf(nodeCount));
  const program = join(import.meta.dirname, "inside.ts");
  const argv = [process.execPath, program, name, ...process.argv.slice(2)];
  const child = spawn("nsenter", nsenterArgv(namespaceOf(name, CONTROL_HOST), argv), {
    env: { ...process.env, PATH: searchPath() },
    stdio: "inherit",
  });
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
  const [code] = await once(child, "exit");
  process.exitCode = code === 0 ? 0 : 1;
} finally {
  await Cluster.remove(name);
}
