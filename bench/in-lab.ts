import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { Lab, whyNoLab } from "../test/lab/lab.ts";

const root = resolve(import.meta.dirname, "..");

export interface InLabOptions {
  /** Name of the lab, so that several benchmarks can run at the same time. */
  readonly name: string;
  /** The host that runs the program. All hosts can reach the API server. */
  readonly host: string;
  /** The program, relative to bench/. */
  readonly program: string;
  /** YAML to apply first. */
  readonly manifests?: string;
}

/**
 * Starts a new lab with three nodes and Herald's resources, but without Herald, and runs a program
 * on one of its hosts. Its output is printed, and its exit code becomes ours. The lab is stopped in
 * any case.
 */
export async function runInLab({ name, host, program, manifests }: InLabOptions): Promise<void> {
  const reason =
    whyNoLab() ??
    (existsSync(join(root, "dist/controller.mjs"))
      ? undefined
      : "dist/ is missing: run npm run build");
  if (reason !== undefined) {
    console.error(`${program}: ${reason}`);
    process.exitCode = 2;
    return;
  }
  const lab = await Lab.up({ name, nodes: 3 });
  try {
    await lab.kubectl(["create", "namespace", "metallb-system"]);
    await lab.kubectl(["apply", "--server-side", "-f", join(root, "crds/")]);
    await lab.kubectl([
      "wait",
      "--for=condition=Established",
      "--timeout=30s",
      "-f",
      join(root, "crds/"),
    ]);
    if (manifests !== undefined) await lab.apply(manifests);
    const child = spawn(
      "nsenter",
      [`--net=/run/netns/${lab.namespace(host)}`, process.execPath, join(root, "bench", program)],
      {
        env: { ...process.env, KUBECONFIG: join(lab.logFolder, "../kubeconfig") },
        stdio: ["ignore", "inherit", "inherit"],
      },
    );
    process.exitCode = await new Promise<number>((done) =>
      child.on("close", (code) => done(code ?? 1)),
    );
  } finally {
    await lab.down({ failed: process.exitCode !== 0 });
  }
}
