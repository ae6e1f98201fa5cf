import { addToSummary } from "../summary.ts";
import { KindLab } from "./kind-lab.ts";

/**
 * Creates the kind cluster before the first test. It tries twice, because kubeadm sometimes times
 * out on a busy machine.
 */
export async function setup(): Promise<void> {
  await KindLab.up().catch((error: unknown) => {
    console.error(error);
    addToSummary(`needed a retry: the start of the cluster: ${String(error)}`);
    return KindLab.up();
  });
}

/** Removes the kind cluster after the last test. */
export async function teardown(): Promise<void> {
  await KindLab.remove();
}
