/**
 * MetalLB's release gets Herald's chart, and then its own again, while clients use 20 VIPs on the
 * reference cluster. `--only=helm,slow-pull,apply` selects parts.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { ClientProgram } from "../../lab/observers/client-program.ts";
import { KindLab } from "../../test/kind/kind-lab.ts";
import { heraldImage } from "../../test/kind/release.ts";
import { OPEN_CONNECTIONS, VIPS, serveWithMetalLb, whileServing } from "../../test/kind/switch.ts";
import { enterDocker } from "../enter-docker.ts";
import { printFigure } from "../figure.ts";
import { listOption } from "../options.ts";

const PULL_SECONDS = 60;
const SLOW_IMAGE = { repository: "localhost:5000/herald" };

enterDocker();

const parts = listOption("only") ?? ["helm", "slow-pull", "apply"];
const lab = await KindLab.up();
try {
  if (parts.includes("helm") || parts.includes("slow-pull")) {
    const { release, addresses } = await serveWithMetalLb(lab, "helm upgrade");
    if (parts.includes("helm")) {
      await measure("helm upgrade", addresses, () => release.deploy("herald"), "< 3000 ms");
      await measure("helm upgrade, the way back", addresses, () => release.deploy("metallb"));
    }
    if (parts.includes("slow-pull")) {
      const registries = await startSlowRegistries();
      await measure(`helm upgrade, with a pull of ${PULL_SECONDS} s`, addresses, () =>
        release.deploy("herald", { image: SLOW_IMAGE }),
      ).finally(() => Promise.all(registries.map((registry) => registry.stop())));
    }
  }
  if (parts.includes("apply")) {
    const { release, addresses } = await serveWithMetalLb(lab, "server-side apply");
    await measure("Server-side apply", addresses, () => release.deploy("herald"), "< 3000 ms");
    await measure("Server-side apply, the way back", addresses, () => release.deploy("metallb"));
  }
} finally {
  await KindLab.remove();
}

async function measure(
  name: string,
  addresses: readonly string[],
  change: () => Promise<void>,
  goal?: string,
): Promise<void> {
  const { regular, newcomer, moved } = await whileServing(lab, addresses, change);
  const print = (metric: string, value: number, more: { unit: string; goal?: string }): void =>
    printFigure({ bench: "switch", case: name, metric, value, samples: 1, ...more });
  const ms = { unit: "ms" };
  const count = { unit: "" };
  print(
    "new connections fail for",
    regular.longestGapMs,
    goal === undefined ? ms : { ...ms, goal },
  );
  print("the same for a new client", newcomer.longestGapMs, ms);
  print("failed new connections", regular.failed.length, count);
  print(`dropped of ${VIPS * OPEN_CONNECTIONS} open connections`, regular.dropped.length, count);
  print(`moved of ${VIPS} VIPs`, moved.length, count);
}

/** One on each node, because containerd needs no certificate for localhost. */
function startSlowRegistries(): Promise<ClientProgram<string>[]> {
  const folder = join(dirname(lab.kubeconfig), "slow-image");
  mkdirSync(folder);
  execFileSync("tar", ["--extract", "--file", heraldImage(), "--directory", folder]);
  const program = join(import.meta.dirname, "slow-registry-program.ts");
  const args = [folder, String(PULL_SECONDS)];
  return Promise.all(
    lab.nodes.map((node) => ClientProgram.start<string>(lab, program, args, lab.namespace(node))),
  );
}
