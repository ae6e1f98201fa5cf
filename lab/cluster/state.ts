import {
  chmodSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { LabUnavailable } from "../programs.ts";
import { isLabName, MAX_LAB_NAME_LENGTH } from "./hosts.ts";
import type { ProcessIdentity } from "./processes.ts";

/**
 * How the pods of a lab are connected. With `routed`, the pods of a node share one network
 * namespace, and nodes route to each other's pods. With `overlay`, each pod has its own network
 * namespace from CNI plugins, and nodes use VXLAN.
 */
export type PodNetwork = "routed" | "overlay";

/** The data of a lab that is saved between two commands. */
export interface LabState {
  readonly name: string;
  readonly nodeCount: number;
  /** Time until a Node that doesn't renew its Lease becomes NotReady. The default is 20 s. */
  readonly nodeGraceSeconds?: number | undefined;
  /** How the pods are connected. The default is `routed`. */
  readonly podNetwork?: PodNetwork | undefined;
  /** If true, hosts, pods, and Services have no IPv4 addresses. Needs the `routed` pod network. */
  readonly ipv6Only?: boolean | undefined;
  /** More flags for the API server. */
  readonly apiServerArgs?: readonly string[];
  /** Whether the nodes run kube-proxy. The default is true. */
  readonly kubeProxy?: boolean | undefined;
  /**
   * The process that has started the lab, such as a test. When it ends, the lab counts as dead.
   * Missing once a persistent lab is up, which runs until a user stops it.
   */
  readonly owner?: ProcessIdentity;
  /** When the lab finished starting (RFC 3339). Missing while it's still starting. */
  readonly readyAt?: string;
}

/** Paths in a lab's directory. */
export interface LabFolder {
  readonly path: string;
  readonly state: string;
  readonly kubeconfig: string;
  readonly token: string;
  /**
   * The administrator's HTTP header, for `curl --header @FILE`. The token must not be an argument,
   * because all users of the machine can read command lines.
   */
  readonly authorizationHeader: string;
  readonly certificate: string;
  readonly etcd: string;
  readonly logs: string;
  readonly captures: string;
  /** Unix socket of the kubelet simulator. It can be reached from all network namespaces. */
  readonly kubeletSocket: string;
}

/**
 * The directory of a lab, outside of the checkout: `$XDG_STATE_HOME/herald-lab/NAME`, or in /run.
 *
 * @throws LabUnavailable when the name is invalid.
 */
export function labFolder(name: string): LabFolder {
  if (!isLabName(name)) {
    throw new LabUnavailable(
      `'${name}' cannot name a lab: ` +
        `use at most ${MAX_LAB_NAME_LENGTH} lower-case letters, digits and dashes.`,
    );
  }
  const path = join(labsFolder(), name);
  return {
    path,
    state: join(path, "lab.json"),
    kubeconfig: join(path, "kubeconfig"),
    token: join(path, "admin-token"),
    authorizationHeader: join(path, "admin-header"),
    certificate: join(path, "certificates/apiserver.crt"),
    etcd: join(path, "etcd"),
    logs: join(path, "logs"),
    captures: join(path, "captures"),
    kubeletSocket: join(path, "player.sock"),
  };
}

/** The names of all labs that have a directory, whether they are running or not. */
export function labNames(): string[] {
  return existsSync(labsFolder()) ? readdirSync(labsFolder()).filter(isLabName).sort() : [];
}

/** Reads the saved data of a lab. Undefined if the file is missing or incomplete. */
export function readState(folder: LabFolder): LabState | undefined {
  try {
    return JSON.parse(readFileSync(folder.state, "utf8")) as LabState;
  } catch {
    return undefined;
  }
}

/**
 * Creates the directory of a lab, and closes the directory of all labs to other users. With a lab's
 * credentials, they could create a pod, whose command runs as root on this machine.
 *
 * @throws LabUnavailable when the directory of all labs belongs to another user.
 */
export function createFolder(folder: LabFolder): void {
  const parent = labsFolder();
  mkdirSync(parent, { recursive: true });
  if (lstatSync(parent).uid !== process.getuid?.()) {
    throw new LabUnavailable(
      `The lab can't keep its credentials in ${parent}, because another user owns it. ` +
        "Set XDG_STATE_HOME to a directory that only root can write to.",
    );
  }
  chmodSync(parent, 0o700);
  mkdirSync(folder.path, { recursive: true });
}

/** Saves the data of a lab, and creates its directory if necessary. */
export function writeState(folder: LabFolder, state: LabState): void {
  createFolder(folder);
  writeFileSync(folder.state, `${JSON.stringify(state)}\n`);
}

/** Deletes the directory of a lab, with its logs. */
export function removeFolder(folder: LabFolder): void {
  rmSync(folder.path, { recursive: true, force: true });
}

function labsFolder(): string {
  return join(process.env["XDG_STATE_HOME"] ?? "/run", "herald-lab");
}
