/**
 * Finds the context, the cluster, and the user that kubectl would use. The rules are those of
 * https://kubernetes.io/docs/concepts/configuration/organize-cluster-access-kubeconfig/, and
 * test/dist/plugin-kubeconfig.test.ts compares the result with kubectl's.
 *
 * client-node can't do this job: it merges files in another order, ignores fields such as
 * `tokenFile`, and hides what a login prints. Nor can `kubectl config view`: it doesn't say which
 * file an entry is from, which relative paths depend on, and MicroK8s and k0s have no `kubectl` in
 * PATH. So kubectl only converts a file that js-yaml refuses.
 */
import { readFileSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { findHomeDir } from "@kubernetes/client-node/dist/config.js";
import { boolYaml11Tag, CORE_SCHEMA, loadAll } from "js-yaml";
import * as v from "valibot";
import { messageOf } from "../../lib/error-message.ts";
import { environment } from "../../lib/runtime/process.ts";
import type { CliContext, ConnectionFlags } from "../context.ts";

/** The most bytes of JSON that kubectl may print for one file. A cluster takes about 6 KB. */
const MAX_JSON_BYTES = 64 * 1024 * 1024;

// As in kubectl, a field that is missing or null counts as empty, and unknown fields are ignored.
const text = v.nullish(v.string(), "");
const flag = v.nullish(v.boolean(), false);
const list = <T extends v.GenericSchema>(
  item: T,
): v.NullishSchema<v.ArraySchema<T, undefined>, []> => v.nullish(v.array(item), []);

/** Our parser takes a merge key for an unknown field, so the merged fields would be lost. */
const object = <T extends v.ObjectEntries>(fields: T): v.ObjectSchema<T, undefined> =>
  v.object({ ...fields, "<<": v.optional(v.never()) }) as v.ObjectSchema<T, undefined>;

const CLUSTER = object({
  server: text,
  "tls-server-name": text,
  "insecure-skip-tls-verify": flag,
  "certificate-authority": text,
  "certificate-authority-data": text,
  "proxy-url": text,
  extensions: list(object({ name: text, extension: v.optional(v.unknown()) })),
});

const EXEC = object({
  apiVersion: text,
  command: text,
  args: list(v.string()),
  env: list(object({ name: text, value: text })),
  installHint: text,
  provideClusterInfo: flag,
  interactiveMode: text,
});

const USER = object({
  "client-certificate": text,
  "client-certificate-data": text,
  "client-key": text,
  "client-key-data": text,
  token: text,
  tokenFile: text,
  username: text,
  password: text,
  as: text,
  "as-uid": text,
  "as-groups": list(v.string()),
  "as-user-extra": v.nullish(v.record(v.string(), v.unknown()), {}),
  "auth-provider": v.nullish(
    object({ name: text, config: v.nullish(object({ "id-token": text }), {}) }),
  ),
  exec: v.nullish(EXEC),
});

const CONTEXT = object({ cluster: text, user: text, namespace: text });

/** The format of a kubeconfig file: tools/clientcmd/api/v1/types.go in client-go. */
const KUBECONFIG = object({
  "current-context": text,
  contexts: list(object({ name: text, context: v.nullish(CONTEXT, {}) })),
  clusters: list(object({ name: text, cluster: v.nullish(CLUSTER, {}) })),
  users: list(object({ name: text, user: v.nullish(USER, {}) })),
});

type Kubeconfig = v.InferOutput<typeof KUBECONFIG>;

/** Where an entry is. Relative paths in the entry start at the directory of its file. */
export interface Origin {
  readonly name: string;
  /** The absolute path of the file. */
  readonly file: string;
}

/** A cluster of a kubeconfig. Each field that the file doesn't set is empty. */
export type ClusterEntry = v.InferOutput<typeof CLUSTER> & Origin;
/** A user of a kubeconfig. Each field that the file doesn't set is empty. */
export type UserEntry = v.InferOutput<typeof USER> & Origin;
/** The credential plugin of a user. */
export type ExecConfig = v.InferOutput<typeof EXEC>;

/** A context of a kubeconfig, with the entries that it names. */
export interface ContextEntry {
  readonly name: string;
  /** Empty if the context has no namespace. */
  readonly namespace: string;
  readonly cluster: ClusterEntry;
  /** Undefined if no file has the user, whom a server without TLS doesn't need. */
  readonly user: UserEntry | undefined;
  readonly userName: string;
  /** The absolute path of the file that provides the context, its cluster, and its user, if any. */
  readonly file: string | undefined;
}

/**
 * Reads the kubeconfig files, and returns the context of --context, or else the current one.
 * Undefined if there is neither.
 *
 * @throws Error with a sentence if a file can't be read, or no file has the context or its cluster
 */
export async function readContext(
  flags: ConnectionFlags,
  kubectl: CliContext["kubectl"],
): Promise<ContextEntry | undefined> {
  const files = new Map<string, Kubeconfig>();
  for (const path of pathsOf(flags)) {
    const content = readKubeconfig(path, { isRequired: path === flags.kubeconfig });
    files.set(path, await parseFile(path, content, kubectl));
  }
  const current = [...files.values()].map((file) => file["current-context"]);
  const name = flags.context || current.find((each) => each !== "");
  if (name === undefined) return undefined;

  const { context, file: path } = findEntry(files, (file) => file.contexts, name) ?? {};
  if (context === undefined) {
    throw new Error(
      `It has no context "${name}". To list the contexts, run 'kubectl config get-contexts'.`,
    );
  }
  const cluster = findEntry(files, (file) => file.clusters, context.cluster);
  if (cluster === undefined) {
    throw new Error(
      `It has no cluster "${context.cluster}". Correct the cluster of the context "${name}".`,
    );
  }
  const user = findEntry(files, (file) => file.users, context.user);
  return {
    name,
    namespace: context.namespace,
    cluster: { ...cluster.cluster, name: cluster.name, file: cluster.file },
    user: user && { ...user.user, name: user.name, file: user.file },
    userName: context.user,
    file: cluster.file === path && (user ?? cluster).file === path ? path : undefined,
  };
}

/** The files that kubectl reads, whether they exist or not. */
export function pathsOf({ kubeconfig }: ConnectionFlags): string[] {
  if (kubeconfig) return [kubeconfig];
  const { KUBECONFIG: listed, HOME = "" } = environment();
  if (!listed) return [join(findHomeDir() ?? HOME, ".kube", "config")];
  return [...new Set(listed.split(delimiter))].filter((path) => path !== "");
}

/** The first file that has an entry of this name provides all of it, even if it's incomplete. */
function findEntry<Entry extends { readonly name: string }>(
  files: ReadonlyMap<string, Kubeconfig>,
  entriesOf: (file: Kubeconfig) => readonly Entry[],
  name: string,
): (Entry & Origin) | undefined {
  for (const [path, file] of files) {
    const [entry, second] = entriesOf(file).filter((each) => each.name === name);
    if (second !== undefined) {
      throw new Error(`A list in ${path} has two entries named "${name}". Rename one.`);
    }
    if (entry !== undefined) return { ...entry, file: resolve(path) };
  }
  return undefined;
}

function readKubeconfig(path: string, { isRequired }: { readonly isRequired: boolean }): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (!isRequired && (error as NodeJS.ErrnoException).code === "ENOENT") return "";
    throw new Error(`Can't read ${path}: ${messageOf(error)}.`, { cause: error });
  }
}

/**
 * kubectl's YAML parser accepts more than ours, such as duplicate keys, merge keys, and UTF-16.
 * So kubectl converts each file that ours refuses to JSON.
 */
async function parseFile(
  path: string,
  content: string,
  kubectl: CliContext["kubectl"],
): Promise<Kubeconfig> {
  try {
    return parse(content);
  } catch (error) {
    // After its first line, a YAML error quotes the lines around the mistake, such as a token.
    const [mistake] = messageOf(error).split("\n");
    const args = ["config", "view", "--raw", "--output=json"];
    return kubectl({ kubeconfig: path }, args, { maxOutput: MAX_JSON_BYTES }).then(parse, () => {
      throw new Error(`Correct ${path}: ${mistake}.`, { cause: error });
    });
  }
}

function parse(content: string): Kubeconfig {
  const [document] = loadAll(content, { schema: CORE_SCHEMA.withTags(boolYaml11Tag) });
  const { success, output, issues } = v.safeParse(KUBECONFIG, document ?? {});
  if (success) return output;
  // The issue's own message would quote the value, which can be a secret.
  const path = v.getDotPath(issues[0]) ?? "its content";
  throw new Error(
    `${path} ${path.endsWith("<<") ? "needs kubectl in PATH" : "has the wrong type"}`,
  );
}
