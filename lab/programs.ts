import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { accessSync, constants, readdirSync, readFileSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";

/** The root directory of the Git checkout that contains this file. */
export const CHECKOUT = resolve(import.meta.dirname, "..");

/** The path of the Node.js that runs the lab's own programs and Herald's. */
export const NODE = join(CHECKOUT, "node_modules/.bin/node");

/** This machine's architecture, as images and Kubernetes call it. */
export const ARCHITECTURE = process.arch === "x64" ? "amd64" : process.arch;

/** The version of Kubernetes that the lab runs, such as "v1.34.3". */
export function kubernetesVersion(): string {
  return versionOf("kubernetes");
}

/** The version of a program that scripts/setup installs, read from that script's source. */
function versionOf(
  program:
    | "kubernetes"
    | "oldest_kubernetes"
    | "helm"
    | "helm4"
    | "traefik"
    | `${"newest" | "oldest"}_metallb`,
): string {
  const versions = readFileSync(join(CHECKOUT, "scripts/setup.d/lab.sh"), "utf8");
  const version = new RegExp(`^${program}_version=(v.*)$`, "m").exec(versions)?.[1];
  if (version === undefined) {
    throw new Error(`scripts/setup.d/lab.sh names no version of ${program}`);
  }
  return version;
}

/**
 * The error when a lab can't run on this machine, or a command for it is invalid. The message says
 * how to fix that.
 */
export class LabUnavailable extends Error {
  override readonly name = "LabUnavailable";
}

const KUBERNETES_PROGRAMS = [
  "kube-apiserver",
  "kube-controller-manager",
  "kube-proxy",
  "kubectl",
] as const;
const SYSTEM_PROGRAMS = [
  "etcd",
  "ip",
  "nft",
  "iptables",
  "ip6tables",
  "conntrack",
  "sysctl",
  "nsenter",
  "curl",
] as const;
/** Programs with which tests observe the network. A lab also starts without them. */
const OBSERVER_PROGRAMS = ["arping", "tcpdump"] as const;

/** The name of an external program that the lab or a test runs. */
export type ProgramName =
  | (typeof KUBERNETES_PROGRAMS)[number]
  | "kube-scheduler"
  | (typeof SYSTEM_PROGRAMS)[number]
  | (typeof OBSERVER_PROGRAMS)[number]
  | "helm";

/**
 * The path of a program. It's searched in KUBEBUILDER_ASSETS, then in the cache of scripts/setup,
 * and then in PATH.
 *
 * @throws LabUnavailable when it's missing. The message says how to install it.
 */
export function programPath(name: ProgramName): string {
  const found = findProgram(name);
  if (found !== undefined) return found;
  throw new LabUnavailable(
    `The lab needs ${name}, which isn't installed. Run 'scripts/setup ${setupPart(name)}'.`,
  );
}

/** Path of a program, or undefined when this machine does not have it. */
export function findProgram(name: ProgramName): string | undefined {
  return searchedFolders(name)
    .map((folder) => join(folder, name))
    .find(isExecutable);
}

/**
 * Path of Helm 4. The program "helm" is Helm 3.
 *
 * @throws LabUnavailable when it's missing.
 */
export function helm4Path(): string {
  const path = join(cacheFolder(), "bin", `helm-${versionOf("helm4")}`, "helm");
  if (isExecutable(path)) return path;
  throw new LabUnavailable("Helm 4 isn't installed. Run 'scripts/setup helm4'.");
}

/**
 * Directory with the program `traefik`.
 *
 * @throws LabUnavailable when it's missing.
 */
export function traefikFolder(): string {
  const folder = join(cacheFolder(), "bin", `traefik-${versionOf("traefik")}`);
  if (isExecutable(join(folder, "traefik"))) return folder;
  throw new LabUnavailable("Traefik isn't installed. Run 'scripts/setup traefik'.");
}

/**
 * Directory with the programs of the oldest Kubernetes that Herald supports.
 *
 * @throws LabUnavailable when it's missing.
 */
export function oldestKubernetesFolder(): string {
  const version = versionOf("oldest_kubernetes");
  const folder = join(cacheFolder(), "bin", `kubernetes-${version}`);
  if (KUBERNETES_PROGRAMS.every((name) => isExecutable(join(folder, name)))) return folder;
  throw new LabUnavailable(`Kubernetes ${version} isn't installed. Run 'scripts/setup all'.`);
}

/**
 * Directory of the chart of MetalLB's newest release. The tests run an earlier release.
 *
 * @throws LabUnavailable when it's missing.
 */
export function newestMetalLbChart(): string {
  const folder = join(cacheFolder(), "bin", `metallb-${versionOf("newest_metallb")}`, "chart");
  if (isExecutable(folder)) return folder;
  throw new LabUnavailable("MetalLB's newest chart is missing. Run 'scripts/setup peers'.");
}

/**
 * Directory of the manifests of the oldest MetalLB that users can switch from.
 *
 * @throws LabUnavailable when it's missing.
 */
export function oldestMetalLbManifests(): string {
  const folder = join(cacheFolder(), "bin", `metallb-${versionOf("oldest_metallb")}`, "manifests");
  if (isExecutable(folder)) return folder;
  throw new LabUnavailable("MetalLB's oldest manifests are missing. Run 'scripts/setup peers'.");
}

/** The directories in which `findProgram` looks for a program, in order. */
export function searchedFolders(name: ProgramName): string[] {
  const assets = process.env["KUBEBUILDER_ASSETS"];
  const folders = assets === undefined || assets === "" ? [] : [assets];
  if (name === "helm") return [...folders, join(cacheFolder(), "bin", `helm-${versionOf("helm")}`)];
  folders.push(join(cacheFolder(), "bin", `kubernetes-${kubernetesVersion()}`));
  // A Kubernetes program from PATH could have another version.
  if (!isOneOf(KUBERNETES_PROGRAMS, name)) folders.push(...searchPath().split(delimiter));
  return folders;
}

/** The part of scripts/setup that installs a program. */
function setupPart(name: ProgramName): "kubernetes" | "debian" | "helm" | "all" {
  if (name === "kube-scheduler") return "all";
  if (name === "helm") return "helm";
  return isOneOf(KUBERNETES_PROGRAMS, name) ? "kubernetes" : "debian";
}

function isOneOf<const Name extends string>(names: readonly Name[], name: string): name is Name {
  return (names as readonly string[]).includes(name);
}

/**
 * Checks that a lab can run here.
 *
 * @throws LabUnavailable with one sentence that says what is missing and how to get it.
 */
export function checkLabPossible(): void {
  if (process.platform !== "linux") {
    throw new LabUnavailable("The lab needs Linux: it is made of network namespaces.");
  }
  if (process.getuid?.() !== 0) {
    throw new LabUnavailable(
      "The lab needs root, for it makes network namespaces: run it with sudo.",
    );
  }
  const missing = [...SYSTEM_PROGRAMS, ...KUBERNETES_PROGRAMS].filter(
    (name) => findProgram(name) === undefined,
  );
  if (missing.length > 0) {
    throw new LabUnavailable(
      `The lab needs ${missing.join(", ")}, which isn't installed. Run 'scripts/setup'.`,
    );
  }
  // In a container, root may not be allowed to create namespaces, or to use the packet filter in
  // them.
  const probe = spawnSync("unshare", ["--net", "nft", "list", "ruleset"], {
    encoding: "utf8",
    env: { ...process.env, PATH: searchPath() },
  });
  if (probe.status !== 0) {
    throw new LabUnavailable(
      "The lab needs network namespaces with nftables, but this machine can't create them: " +
        `${String(probe.stderr ?? probe.error?.message).trim()}.`,
      probe.error && { cause: probe.error },
    );
  }
}

/**
 * The value of PATH, plus the sbin directories, which have the network programs, and which a user's
 * PATH may leave out.
 */
export function searchPath(): string {
  return [process.env["PATH"] ?? "", "/usr/local/sbin", "/usr/sbin", "/sbin"].join(delimiter);
}

/**
 * The directory where scripts/setup keeps what it downloads and builds, with the programs in `bin`.
 * All clones of the repository share it.
 */
export function cacheFolder(): string {
  const home = process.env["HOME"] ?? "/root";
  return (
    process.env["HERALD_CACHE"] ??
    join(process.env["XDG_CACHE_HOME"] ?? join(home, ".cache"), "herald")
  );
}

/**
 * A short hash of the sources of a Go module in this repository. It's part of the name of the built
 * program's directory, so a change causes a new build. scripts/setup computes the same hash.
 */
export function goSourcesSum(folder: string): string {
  const files = readdirSync(folder);
  const hash = createHash("sha256");
  for (const file of [
    "go.mod",
    "go.sum",
    ...files.filter((name) => name.endsWith(".go")).toSorted(),
  ]) {
    if (files.includes(file)) hash.update(readFileSync(join(folder, file)));
  }
  return hash.digest("hex").slice(0, 16);
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
