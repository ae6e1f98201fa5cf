/**
 * Finds the programs of a test control plane. If one is missing, it returns the reason for skipping
 * the test.
 */
import { findProgram, searchedFolders } from "../../lab/programs.ts";

/** Absolute paths of the programs. */
export interface ApiServerBinaries {
  readonly etcd: string;
  readonly kubeApiserver: string;
  readonly kubectl: string;
}

/** The paths of etcd, kube-apiserver, and kubectl, or the reason why a test must be skipped. */
export type ApiServerBinariesResult =
  | { readonly kind: "found"; readonly binaries: ApiServerBinaries }
  /** `reason` names the missing programs and the searched directories. */
  | { readonly kind: "missing"; readonly reason: string };

/** Finds etcd, kube-apiserver, and kubectl. Starts nothing. */
export function findApiServerBinaries(): ApiServerBinariesResult {
  const etcd = findProgram("etcd");
  const kubeApiserver = findProgram("kube-apiserver");
  const kubectl = findProgram("kubectl");
  if (etcd !== undefined && kubeApiserver !== undefined && kubectl !== undefined) {
    return { kind: "found", binaries: { etcd, kubeApiserver, kubectl } };
  }
  const missing = (["etcd", "kube-apiserver", "kubectl"] as const).filter(
    (name) => findProgram(name) === undefined,
  );
  return {
    kind: "missing",
    reason:
      `no ${missing.join(", ")} in ` +
      `${[...new Set(missing.flatMap(searchedFolders))].join(", ")}: run scripts/setup`,
  };
}

/** Why tests that need an API server and Helm can't run here, or undefined if they can. */
export function whyNoApiServerOrHelm(): string | undefined {
  const found = findApiServerBinaries();
  if (found.kind === "missing") return found.reason;
  return findProgram("helm") === undefined ? "no helm: run 'scripts/setup helm'" : undefined;
}
