import { spawn } from "node:child_process";
import { afterEach, describe, expect, test } from "vitest";
import { Cluster } from "../../lab/cluster/cluster.ts";
import { isSameProcess } from "../../lab/cluster/processes.ts";
import { listNamespaces } from "../../lab/cluster/topology.ts";
import { Lab, whyNoLab } from "../../lab/lab.ts";
import { NODE } from "../../lab/programs.ts";

const reason = whyNoLab();

describe.skipIf(reason !== undefined)("a lab whose starter was killed", () => {
  const name = "lab-left";

  afterEach(() => Cluster.remove(name));

  test("is cleaned up by the next up, and nothing else is touched", async () => {
    const script =
      `import { Lab } from ${JSON.stringify(`${import.meta.dirname}/../../lab/lab.ts`)}; await ` +
      `Lab.up({ name: "${name}", nodes: 1 }); console.log("up"); setInterval(() => 0, 1000);`;
    const starter = spawn(NODE, ["--input-type=module", "-e", script], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    await new Promise((resolve) => starter.stdout.once("data", resolve));
    const left = Cluster.find(name)?.processes.list() ?? [];
    expect(left.map((record) => record.name).sort()).toEqual([
      "apiserver",
      "controller-manager",
      "etcd",
      "kube-proxy-node1",
      "player",
    ]);
    await expect(Lab.up({ name, nodes: 1 })).rejects.toThrow(/already running/);
    starter.kill("SIGKILL");
    await new Promise((resolve) => starter.once("exit", resolve));
    expect(left.every(isSameProcess)).toBe(true);

    const next = await Lab.up({ name, nodes: 1 });
    expect(left.some(isSameProcess)).toBe(false);
    await next.down();
    expect(await listNamespaces(name)).toEqual([]);
    expect(Cluster.find(name)).toBeUndefined();
  });

  test("never ends a process that took over a remembered pid", async () => {
    const cluster = await Cluster.create(name, 1, { persistent: false });
    const bystander = spawn("sleep", ["60"]);
    const pid = bystander.pid ?? 0;
    const record = cluster.processes.register("unrelated", pid, ["sleep"]);
    expect(record).toBeDefined();
    // Change the recorded start time, as if the recorded process had ended and the kernel had
    // reused its pid.
    const { writeFileSync } = await import("node:fs");
    writeFileSync(
      `${cluster.folder.path}/processes/unrelated.json`,
      JSON.stringify({ ...record, startTime: "1" }),
    );
    await Cluster.remove(name);
    expect(bystander.exitCode).toBeNull();
    expect(bystander.signalCode).toBeNull();
    bystander.kill("SIGKILL");
  });
});
