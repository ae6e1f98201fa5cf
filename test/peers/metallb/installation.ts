/**
 * MetalLB's own chart and manifests, from its published Go module, with images that the lab's nodes
 * have.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { cacheFolder, LabUnavailable, newestMetalLbChart } from "../../../lab/programs.ts";
import type { KindLab } from "../../kind/kind-lab.ts";
import { RESOURCES } from "../../lab/walkthrough/manifests.ts";
import { metalLbImages, metalLbVersion } from "./images.ts";

/** Namespace of MetalLB's manifests, and Herald's default. */
export const METALLB_NAMESPACE = "metallb-system";

/**
 * Directory of MetalLB's chart.
 *
 * @throws LabUnavailable when it's missing
 */
export function metalLbChart(): string {
  return installFile("metallb");
}

/** Values for layer 2 on nodes that all run the control plane, with the lab's images. */
export function metalLbValues(): object {
  const { controller, speaker } = metalLbImages();
  const image = (reference: string): object => ({
    repository: reference.slice(0, reference.lastIndexOf(":")),
    tag: reference.slice(reference.lastIndexOf(":") + 1),
  });
  // By default, the pods run for 10 to 20 s before they are Ready.
  const readinessProbe = { initialDelaySeconds: 0, periodSeconds: 1 };
  return {
    controller: { image: image(controller.reference), readinessProbe },
    speaker: {
      image: image(speaker.reference),
      readinessProbe,
      // Without a request, the speakers get no CPU time on a busy node, and the kubelet kills them.
      resources: RESOURCES,
      frr: { enabled: false },
      ignoreExcludeLB: true,
    },
  };
}

/**
 * The manifests that the newest MetalLB recommends, which include frr-k8s. Their pods can't run in
 * the lab.
 *
 * @throws LabUnavailable when they are missing
 */
export function metalLbManifests(): string {
  return readFileSync(join(newestMetalLbChart(), "../manifests/metallb-frr-k8s.yaml"), "utf8");
}

function installFile(name: string): string {
  const path = join(cacheFolder(), "bin", `metallb-${metalLbVersion()}`, "install", name);
  if (!existsSync(path)) {
    throw new LabUnavailable(
      "This needs MetalLB's chart and manifests, which are not on this machine: " +
        "run 'scripts/setup peers'.",
    );
  }
  return path;
}

/** Loads MetalLB's images onto the nodes of kind, unless they are there. */
export async function loadMetalLb(lab: KindLab): Promise<void> {
  const present = await lab.onNode(lab.nodes.at(-1) ?? "", ["ctr", "-n", "k8s.io", "images", "ls"]);
  const missing = Object.values(metalLbImages()).filter(
    ({ reference }) => !present.includes(reference),
  );
  for (const { reference, file } of missing) await lab.importProgram(reference, file);
}

/** Installs MetalLB's chart on kind, and waits until it's ready. */
export async function installMetalLb(lab: KindLab): Promise<void> {
  await loadMetalLb(lab);
  await lab.helm(
    [
      "install",
      "metallb",
      metalLbChart(),
      "--namespace",
      METALLB_NAMESPACE,
      "--create-namespace",
      "--wait",
      "--values",
      "-",
    ],
    { input: JSON.stringify(metalLbValues()) },
  );
}
