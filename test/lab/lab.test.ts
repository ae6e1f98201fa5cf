import { spawn, spawnSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { Cluster } from "../../lab/cluster/cluster.ts";
import { readToken } from "../../lab/cluster/control-plane.ts";
import { isSameProcess } from "../../lab/cluster/processes.ts";
import { labFolder } from "../../lab/cluster/state.ts";
import { listNamespaces } from "../../lab/cluster/topology.ts";
import { Lab, whyNoLab } from "../../lab/lab.ts";
import { metricsOf } from "../../lab/observers/metrics.ts";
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

describe.skipIf(reason !== undefined)("another user of the machine", () => {
  const options = { name: "lab-private", nodes: 1, kubeProxy: false };
  const nobody = { uid: 65534, gid: 65534 };
  let home: string;

  beforeEach(() => {
    home = mkdtempSync(join(tmpdir(), "herald-state-"));
    chmodSync(home, 0o755);
    mkdirSync(join(home, "herald-lab"));
    vi.stubEnv("XDG_STATE_HOME", home);
  });

  afterEach(async () => {
    await Cluster.remove(options.name);
    vi.unstubAllEnvs();
    rmSync(home, { recursive: true });
  });

  test("sees the administrator's token on no command line, and can read no file", async () => {
    // nsenter starts each program of a lab. Polling the process list would miss short ones.
    const recorder = '#!/bin/sh\necho "$*" >>"$0.log"\nPATH=${PATH#*:}\nexec nsenter "$@"\n';
    writeFileSync(join(home, "nsenter"), recorder, { mode: 0o755 });
    vi.stubEnv("PATH", `${home}:${process.env["PATH"]}`);
    const lab = await Lab.up(options);
    await lab.read("/api/v1/nodes");
    await expect(metricsOf(lab, { node: "node1", program: "speaker" })).rejects.toThrow("connect");

    const commands = readFileSync(join(home, "nsenter.log"), "utf8");
    expect(commands).toMatch(/\/readyz.*\/api\/v1\/nodes.*\/metrics/s);
    const hasToken = commands.includes(readToken(labFolder(lab.name)));
    expect.soft(hasToken, "a command line has the token").toBe(false);
    const readable = spawnSync("find", [join(home, "herald-lab"), "-readable"], nobody);
    expect(String(readable.stdout)).toBe("");
  });

  test("can't provide the directory for the credentials", async () => {
    chownSync(join(home, "herald-lab"), nobody.uid, nobody.gid);
    await expect(Lab.up(options)).rejects.toThrow("another user owns it");
  });
});
