/** Finds Herald's image archive, and waits for the pods of an installation. */
import { existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { poll } from "../../lab/poll.ts";
import { ARCHITECTURE, CHECKOUT, LabUnavailable } from "../../lab/programs.ts";

const READY_BUDGET_MS = 180_000;

/** A function that runs kubectl and returns its output, or rejects with its error message. */
type Kubectl = (args: readonly string[]) => Promise<string>;

/**
 * Waits until the Deployments and DaemonSets in Herald's namespace are Ready.
 *
 * @throws Error with the pods' messages
 */
export async function waitForRelease(kubectl: Kubectl): Promise<void> {
  try {
    await poll(
      async () => {
        const lines = (
          await kubectl([
            "get",
            "deployments,daemonsets",
            "-n",
            HERALD_NAMESPACE,
            "-o",
            `jsonpath=${ROLLOUT}`,
          ])
        )
          .split("\n")
          .filter((line) => line !== "");
        return lines.length > 0 && lines.every(isRolledOut);
      },
      { timeoutMs: READY_BUDGET_MS, intervalMs: 1000, what: "Herald's pods to be Ready" },
    );
  } catch (error) {
    throw new Error(
      `${error instanceof Error ? error.message : String(error)}\n${await whyNotReady(kubectl)}`,
      { cause: error },
    );
  }
}

/**
 * A JSONPath template that prints one line for each Deployment or DaemonSet: its name, its
 * generation and observed generation, and its numbers of desired, ready, updated, and current pods.
 */
const ROLLOUT =
  "{range .items[*]}{.metadata.name} {.metadata.generation} {.status.observedGeneration} " +
  "{.spec.replicas}{.status.desiredNumberScheduled} " +
  "{.status.readyReplicas}{.status.numberReady} " +
  "{.status.updatedReplicas}{.status.updatedNumberScheduled} " +
  '{.status.replicas}{.status.currentNumberScheduled}{"\\n"}{end}';

function isRolledOut(line: string): boolean {
  const [, generation, observed, wanted, ready, updated, current] = line.split(" ");
  return generation === observed && [ready, updated, current].every((count) => count === wanted);
}

async function whyNotReady(kubectl: Kubectl): Promise<string> {
  const asked = await Promise.all(
    [
      ["get", "pods", "-o", "wide"],
      ["get", "events", "--sort-by=.lastTimestamp"],
      ["logs", "--all-containers", "--prefix", "--tail=5", "-l", "app.kubernetes.io/component"],
    ].map((args) =>
      kubectl([...args, "-n", HERALD_NAMESPACE]).catch((error: unknown) => String(error)),
    ),
  );
  return asked.join("\n");
}

/**
 * The path of the newest archive of Herald's image for this machine's architecture.
 *
 * @throws LabUnavailable if there is none, or if it's older than the built speaker
 */
export function heraldImage(): string {
  const folder = process.env["HERALD_IMAGES"] ?? join(CHECKOUT, "dist/image");
  const found = existsSync(folder)
    ? readdirSync(folder)
        .filter((file) => file.startsWith("herald-") && file.endsWith(`-${ARCHITECTURE}.tar`))
        .map((file) => join(folder, file))
    : [];
  const youngest = found.toSorted((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)[0];
  if (youngest === undefined) {
    throw new LabUnavailable(
      `${folder} has no image of Herald for ${ARCHITECTURE}: run 'make image' first.`,
    );
  }
  const program = join(CHECKOUT, "dist/speaker.mjs");
  if (existsSync(program) && statSync(program).mtimeMs > statSync(youngest).mtimeMs) {
    throw new LabUnavailable(`${youngest} is older than dist/speaker.mjs: run 'make image' first.`);
  }
  return youngest;
}
