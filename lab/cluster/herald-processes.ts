import assert from "node:assert/strict";
import { eventually } from "../eventually.ts";
import type { Lab } from "../lab.ts";
import { ProcessTable, signalProcess } from "./processes.ts";
import { labFolder } from "./state.ts";

/**
 * Sends a signal to the controller or speaker of a node. If the program exits, the kubelet
 * simulator restarts it, as a kubelet does.
 *
 * @throws AssertionError when that program isn't running on the node.
 */
export function signalProgram(
  lab: Lab,
  program: "controller" | "speaker",
  node: string,
  signal: NodeJS.Signals,
): void {
  const record = new ProcessTable(labFolder(lab.name).path).find(`${program}-${node}`);
  assert.ok(record !== undefined && signalProcess(record, signal), `no ${program} runs on ${node}`);
}

/** The active controller replica, which is the holder of the leader election's Lease. */
export interface ActiveController {
  readonly identity: string;
  readonly pod: string;
  readonly node: string;
  /** When it got the Lease, in milliseconds since the epoch. */
  readonly acquiredAtMs: number;
}

/** The active controller, from the Lease. Undefined if there is none. */
export async function activeController(lab: Lab): Promise<ActiveController | undefined> {
  const { spec } = (await lab.get("lease", "metallb-system", "herald-controller")) as {
    spec: { holderIdentity?: string | null; acquireTime?: string };
  };
  const identity = spec.holderIdentity ?? "";
  if (identity === "") return undefined;
  const pod = identity.split("_")[0] ?? "";
  const node = await lab.kubectl([
    "get",
    "pod",
    pod,
    "-n",
    "metallb-system",
    "-o",
    "jsonpath={.spec.nodeName}",
  ]);
  return { identity, pod, node, acquiredAtMs: Date.parse(spec.acquireTime ?? "") };
}

/** Waits until every speaker has restarted at least once and is ready. */
export async function expectSpeakersReady(lab: Lab): Promise<void> {
  await eventually(
    async () => {
      const text = await lab.kubectl([
        "get",
        "pods",
        "-n",
        "metallb-system",
        "-l",
        "app.kubernetes.io/component=speaker",
        "-o",
        "jsonpath={range .items[*]}{.status.containerStatuses[0].restartCount} " +
          '{.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}',
      ]);
      const lines = text.split("\n").filter((line) => line !== "");
      assert.ok(lines.length >= lab.nodes.length, `${lines.length} pods`);
      for (const line of lines) assert.match(line, /^[1-9]\d* True$/);
    },
    { timeoutMs: 120_000, what: "every speaker started again and is ready" },
  );
}
