import { addToSummary } from "../summary.ts";
import { KindLab } from "./kind-lab.ts";

/** Creates the cluster before the first test. On a busy machine, kubeadm sometimes gives up. */
export async function setup(): Promise<void> {
  await KindLab.up().catch((error: unknown) => {
    console.error(error);
    addToSummary(`needed a retry: the start of the cluster: ${String(error)}`);
    return KindLab.up();
  });
}

/** Removes it after the last one. */
export async function teardown(): Promise<void> {
  await KindLab.remove();
}
