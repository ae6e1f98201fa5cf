import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeKubeconfig } from "../cluster/control-plane.ts";
import type { LabFolder } from "../cluster/state.ts";
import { type Api, ApiError } from "./api.ts";
import { type Pod, overrideOf } from "./pods.ts";

/** The lifetime of a pod's token. It's a year, because the lab doesn't renew tokens. */
const TOKEN_SECONDS = 365 * 86_400;

/** The directory that contains a pod's volumes, inside the lab's directory. */
function folderOf(labPath: string, uid: string): string {
  return join(labPath, "volumes", uid);
}

/**
 * Simulates a pod's Secret volumes by writing their files to directories of the lab.
 *
 * @returns the directory by mount path. Undefined while a Secret is missing, because the pod can't
 *   start then.
 * @throws Error when the API server is down.
 */
export async function mountVolumes(
  api: Api,
  labPath: string,
  pod: Pod,
): Promise<Map<string, string> | undefined> {
  const folders = new Map<string, string>();
  for (const { name, secret } of pod.spec.volumes ?? []) {
    const mountPath = pod.spec.containers[0]?.volumeMounts?.find(
      (mount) => mount.name === name,
    )?.mountPath;
    if (secret === undefined || mountPath === undefined) continue;
    const data = await readSecret(
      api,
      `/api/v1/namespaces/${pod.metadata.namespace ?? "default"}/secrets/${secret.secretName}`,
    );
    if (data === undefined && secret.optional !== true) return undefined;
    const folder = join(folderOf(labPath, pod.metadata.uid ?? ""), name);
    mkdirSync(folder, { recursive: true });
    const texts = { ...data, ...overrideOf(pod, pod.spec.nodeName ?? "").secret };
    for (const [key, text] of Object.entries(texts)) {
      writeFileSync(join(folder, key), text, { mode: 0o600 });
    }
    folders.set(mountPath, folder);
  }
  return folders;
}

/**
 * Gives a pod a token of its ServiceAccount, as a kubelet does.
 *
 * @returns the path of a kubeconfig. It's the administrator's if the pod names no ServiceAccount.
 * @throws Error when the API server is down, or the ServiceAccount is missing.
 */
export async function mountToken(api: Api, folder: LabFolder, pod: Pod): Promise<string> {
  const { namespace, name, uid = "" } = pod.metadata;
  const account = pod.spec.serviceAccountName;
  if (account === undefined) return folder.kubeconfig;

  const boundObjectRef = { apiVersion: "v1", kind: "Pod", name, uid };
  const { status } = (await api.call(
    "POST",
    `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`,
    { spec: { boundObjectRef, expirationSeconds: TOKEN_SECONDS } },
  )) as { status: { token: string } };

  mkdirSync(folderOf(folder.path, uid), { recursive: true });
  const path = join(folderOf(folder.path, uid), "kubeconfig");
  writeKubeconfig({ folder, path, token: status.token });
  return path;
}

/** Deletes the volumes of a deleted pod. */
export function unmountVolumes(labPath: string, uid: string): void {
  rmSync(folderOf(labPath, uid), { recursive: true, force: true });
}

async function readSecret(
  api: Api,
  path: string,
): Promise<Readonly<Record<string, string>> | undefined> {
  try {
    const { data = {} } = (await api.call("GET", path)) as { data?: Record<string, string> };
    return Object.fromEntries(
      Object.entries(data).map(([key, value]) => [key, Buffer.from(value, "base64").toString()]),
    );
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}
