/** Connects to the cluster that the flags name, and reads it once or watches it. */

import { sleep } from "../../lib/runtime/clock.ts";
import type { CliContext, Connection } from "../context.ts";
import { type ClusterView, viewOf } from "../diagnosis/view/cluster-view.ts";
import type { ClusterFlags } from "../input/cluster-flags.ts";
import { toned } from "../output/blocks.ts";
import { note, withProgress } from "../output/print.ts";
import { LiveSnapshot } from "./live-snapshot.ts";
import { readSnapshot, type SnapshotOptions } from "./read-snapshot.ts";

/**
 * Time between two checks whether the watched objects have changed. A burst of changes within this
 * time causes only one new diagnosis.
 */
const POLL_MS = 500;
/**
 * The longest time between two diagnoses of a watch, even without a change in the cluster. Some
 * states become a problem only because they last.
 */
const REFRESH_MS = 10_000;

const READING = "Reading the cluster";
const DISCONNECTED = toned(
  "warning",
  "The API server doesn't answer or refuses your credentials, or a login is waiting for you, " +
    "so this output can be stale.",
);
const RECONNECTED = "The API server answers again.";

/** A connection to the cluster, with the command's flags and the state that was read first. */
export interface Cluster extends Connection {
  readonly context: CliContext;
  readonly flags: Omit<ClusterFlags, "output">;
  /** The namespace from -n, or else the namespace of the kubeconfig's context. */
  readonly namespace: string;
  /** The state of the cluster when `openCluster` read it. */
  readonly view: ClusterView;
}

/**
 * Connects to the cluster, finds Herald's namespace, and reads all objects that a diagnosis needs.
 *
 * @throws CliError if the kubeconfig can't be used, or Herald isn't found
 * @throws KubeError if a request to the API server fails
 */
export async function openCluster(context: CliContext, flags: Cluster["flags"]): Promise<Cluster> {
  const connection = await context.connect(flags);
  const options = optionsOf(connection, context, flags);
  const snapshot = await withProgress(context, READING, () => readSnapshot(options));
  const namespace = flags.namespace ?? connection.namespace;
  return { ...connection, context, flags, namespace, view: viewOf(snapshot) };
}

/** Connects to the cluster, and calls `read` while a spinner shows. */
export async function readWith<T>(
  context: CliContext,
  flags: Cluster["flags"],
  read: (options: SnapshotOptions) => Promise<T>,
): Promise<T> {
  const options = optionsOf(await context.connect(flags), context, flags);
  return withProgress(context, READING, () => read(options));
}

function optionsOf(
  { client }: Connection,
  { clock }: CliContext,
  flags: Cluster["flags"],
): SnapshotOptions {
  return { client, clock, namespace: flags.heraldNamespace, preferredNamespace: flags.namespace };
}

/**
 * Says on standard error which cluster this is. The name alone isn't enough, because the context of
 * every k3s cluster is called "default".
 */
export function nameCluster({ context, cluster, server }: Cluster): void {
  note(context, `Using the context "${cluster}", with the server ${server}`);
}

/** Reads the current state of the cluster. */
export async function readAgain({ client, context, view }: Cluster): Promise<ClusterView> {
  const { namespace } = view.snapshot;
  return viewOf(await readSnapshot({ client, clock: context.clock, namespace }));
}

/**
 * The namespace that a command about the whole installation is limited to, or undefined for no
 * limit. Users who pass Herald's own namespace with -n mean the whole installation.
 */
export function namespaceFilterOf({ flags: { namespace }, view }: Cluster): string | undefined {
  return namespace === view.snapshot.namespace ? undefined : namespace;
}

/**
 * Watches the cluster, and yields its state at the start and after each change. It never ends by
 * itself. It tells the user on standard error when the API server stops or starts answering.
 */
export async function* watchCluster({
  client,
  context,
  view,
}: Cluster): AsyncGenerator<ClusterView> {
  const { clock } = context;
  // Undefined until the first connection, so that the start isn't reported as an outage.
  let isConnected: boolean | undefined;
  // The loop below can't warn, because the requests of its caller can wait for a login too.
  const onChange = (): void => {
    if (isConnected === true && !live.isConnected) note(context, DISCONNECTED);
    if (isConnected === false && live.isConnected) note(context, RECONNECTED);
    if (isConnected !== undefined || live.isConnected) isConnected = live.isConnected;
  };
  const live = new LiveSnapshot({ client, clock, namespace: view.snapshot.namespace, onChange });
  await live.start();
  try {
    for (;;) {
      const { version } = live;
      const refreshAt = clock.now() + REFRESH_MS;
      yield viewOf(live.read());
      do await sleep(clock, POLL_MS);
      while (live.version === version && clock.now() < refreshAt);
    }
  } finally {
    await live.stop();
  }
}
