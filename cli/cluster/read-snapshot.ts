/** Reads everything that diagnosis needs from the API server. */
import {
  listOptionsOf,
  SNAPSHOT_SOURCES,
  type Snapshot,
  type SnapshotLists,
  type SnapshotSource,
} from "../../lib/diagnosis/cluster/snapshot.ts";
import { pageUrl } from "../../lib/documentation.ts";
import { messageOf } from "../../lib/error-message.ts";
import { isForbidden, isNotFound, type KubeClient, type KubeError } from "../../lib/kube/client.ts";
import { findMetalLb } from "../../lib/kube/coexistence.ts";
import { isMetalLb } from "../../lib/kube/metallb-pods.ts";
import {
  configurationStates,
  deployments,
  namespacedNameOf,
  namespaces,
  pods,
} from "../../lib/kube/objects.ts";
import { DEFAULT_NAMESPACE } from "../../lib/kube/own-namespace.ts";
import { type Clock, rfc3339Seconds } from "../../lib/runtime/clock.ts";
import { heraldPodsOf } from "../../lib/status/herald-pods.ts";
import { CliError } from "../context.ts";

/** The name of the ConfigurationState that a running controller writes into its namespace. */
const CONTROLLER_STATE_NAME = "controller";
const CONTROLLER_SELECTOR = "app.kubernetes.io/name=herald,app.kubernetes.io/component=controller";

/** How to reach the cluster, and where to look for Herald in it. */
export interface SnapshotOptions {
  readonly client: KubeClient;
  readonly clock: Clock;
  /** Herald's namespace. If undefined, it is looked up. */
  readonly namespace: string | undefined;
  /** The namespace to choose if Herald runs in several. */
  readonly preferredNamespace?: string | undefined;
}

/** The cluster runs MetalLB, and not Herald. */
export class OnlyMetalLb extends CliError {
  readonly namespace: string;

  constructor(namespace: string) {
    super(
      `This cluster runs MetalLB in the namespace ${namespace}, not Herald. ` +
        "To see what a switch would do, run 'kubectl herald simulate switch', " +
        `and read ${pageUrl("guides/migrate-from-metallb.md")}. ` +
        "Don't uninstall MetalLB first, because that deletes your address pools.",
    );
    this.namespace = namespace;
  }
}

/**
 * Lists all objects that a diagnosis needs, once.
 *
 * @throws CliError if Herald isn't found, with a message that says what to do
 */
export async function readSnapshot(options: SnapshotOptions): Promise<Snapshot> {
  const { namespace } = options;
  const own = namespace ?? (await findNamespace(options));
  const snapshot = await readNamespace(options, own);
  const hasPods = heraldPodsOf(snapshot.pods).length > 0;
  // The namespace can be MetalLB's, because recent versions of MetalLB write a ConfigurationState
  // too.
  if (snapshot.pods.some(isMetalLb) && !hasPods) throw new OnlyMetalLb(own);
  if (namespace !== undefined && !hasPods) {
    throw new CliError(
      `Herald has no pods in the namespace ${namespace}. ` +
        "Check the name, or leave out --herald-namespace.",
    );
  }
  return snapshot;
}

/** Lists the objects of a snapshot for this namespace, whether or not Herald runs there. */
export async function readNamespace(
  { client, clock }: SnapshotOptions,
  namespace: string,
): Promise<Snapshot> {
  const lists = await readLists(client, namespace);
  return { ...lists, namespace, at: rfc3339Seconds(clock.wallMs()) };
}

async function readLists(client: KubeClient, namespace: string): Promise<SnapshotLists> {
  const read = (source: SnapshotSource): Promise<readonly unknown[]> =>
    client.list(source.type, listOptionsOf(source, namespace)).then(
      ({ items }) => items,
      (error: unknown) => (isOptional(source.type, error) ? [] : noneIfUnknown(error)),
    );
  const entries = await Promise.all(
    Object.entries(SNAPSHOT_SOURCES).map(async ([name, source]) => [name, await read(source)]),
  );
  // The cast is safe, because each list has objects of the type that SNAPSHOT_SOURCES names.
  return Object.fromEntries(entries) as SnapshotLists;
}

/** Whether a snapshot can do without this refused list. The Namespace only adds to one advice. */
export function isOptional(type: SnapshotSource["type"], error: unknown): boolean {
  return type === namespaces && isForbidden(error);
}

/**
 * Treats an unknown kind as an empty list, because clusters with MetalLB's CRDs lack some of
 * Herald's.
 */
function noneIfUnknown(error: unknown): [] {
  if (isNotFound(error)) return [];
  throw error;
}

/**
 * Finds Herald's namespace.
 *
 * @throws CliError if there is none, or there are several
 */
export async function findNamespace(options: SnapshotOptions): Promise<string> {
  try {
    return await searchCluster(options);
  } catch (error) {
    if (!isForbidden(error)) throw error;
    const guessed = await guessNamespace(options);
    if (guessed !== undefined) return guessed;
    throw new CliError(
      `You lack an RBAC permission to search for Herald's namespace: ${messageOf(error)}. ` +
        "To skip the search, name it with --herald-namespace.",
      { cause: error },
    );
  }
}

/**
 * Looks for Herald in the namespace from -n and in the default one. That works for a user who may
 * read Herald's namespace, but may not search all namespaces.
 */
async function guessNamespace(options: SnapshotOptions): Promise<string | undefined> {
  const { client, preferredNamespace = DEFAULT_NAMESPACE } = options;
  for (const namespace of new Set([preferredNamespace, DEFAULT_NAMESPACE])) {
    try {
      const { items } = await client.list(pods, { namespace });
      // Accept MetalLB's namespace too, so that `readSnapshot` can tell the user that MetalLB runs.
      if (heraldPodsOf(items).length > 0 || items.some(isMetalLb)) return namespace;
    } catch (error) {
      if (!isForbidden(error)) throw error;
    }
  }
  return undefined;
}

async function searchCluster({ client, preferredNamespace }: SnapshotOptions): Promise<string> {
  const items = await client.list(configurationStates).then((list) => list.items, noneIfUnknown);
  const states = items.filter(({ metadata }) => metadata.name === CONTROLLER_STATE_NAME);
  // A controller that has never started has no ConfigurationState, so look for its Deployment.
  const objects =
    states.length > 0
      ? states
      : (await client.list(deployments, { labelSelector: CONTROLLER_SELECTOR })).items;
  const found = [...new Set(objects.map(({ metadata }) => namespacedNameOf(metadata).namespace))];
  if (preferredNamespace !== undefined && found.includes(preferredNamespace)) {
    return preferredNamespace;
  }
  if (found.length > 1) {
    throw new CliError(
      `Herald runs in several namespaces: ${found.join(", ")}. Choose one with --herald-namespace.`,
    );
  }
  if (found[0] === undefined) throw await explainAbsence(client);
  return found[0];
}

async function explainAbsence(client: KubeClient): Promise<CliError> {
  // Ignore errors, because the user may not be allowed to list pods.
  const metalLb = await findMetalLb(client, undefined).catch(() => undefined);
  if (metalLb !== undefined) return new OnlyMetalLb(namespacedNameOf(metalLb.metadata).namespace);
  return new CliError(
    "Herald isn't installed in this cluster. " +
      "Install Herald, or name its namespace with --herald-namespace.",
  );
}

/** Describes an error of the API server for the user, with what to do about it. */
export function adviceFor({ code, message }: KubeError): string {
  if (code === 0) {
    return `Can't reach the API server. ${message}. Check your kubeconfig and your network.`;
  }
  if (code === 401) {
    return (
      "The API server rejects your credentials. " +
      "Log in again, and check with 'kubectl get nodes'."
    );
  }
  if (code === 403) {
    return (
      `You lack an RBAC permission for this command: ${message}. ` +
      "Ask your cluster administrator to grant it."
    );
  }
  if (code === 400) return `The API server rejects the request: ${message}. Check your flags.`;
  return `The API server returned an error: ${message.replace(/\.$/, "")}. Try again.`;
}
