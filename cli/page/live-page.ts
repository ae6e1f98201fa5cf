/** Starts the live page of a cluster. `kubectl herald ui` and the playground both use it. */
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { type ClusterView, viewOf } from "../../lib/diagnosis/view/cluster-view.ts";
import { sleep } from "../../lib/runtime/clock.ts";
import { LiveSnapshot, type LiveSnapshotOptions } from "../cluster/live-snapshot.ts";
import { environmentReader } from "../cluster/read-environment.ts";
import type { ConnectionFlags } from "../context.ts";
import { jsonFor } from "../output/cluster-commands.ts";
import { pageReportOf } from "./model/page-report.ts";
import { serviceDetailsOf } from "./model/service-details.ts";
import {
  type PageServer,
  type PageServerOptions,
  type ReportSource,
  startPageServer,
} from "./page-server.ts";

/**
 * A report is made again after this time even without a change in the cluster, because some states
 * are a problem only if they last.
 */
const MAX_AGE_MS = 10_000;
/**
 * The environment, which is the objects outside Herald's namespace, is read only while a page is
 * open. If its last read is this old, no page was open, and the next request waits for a new read
 * instead of showing outdated problems.
 */
const IDLE_MS = 3 * MAX_AGE_MS;
/**
 * The longest time that a request waits for a new read of the environment, so that the page also
 * opens during an outage of the API server.
 */
const CATCH_UP_MS = 2_000;

/** Which cluster to watch, and how to serve its page. */
export interface LivePageOptions extends LiveSnapshotOptions, Omit<PageServerOptions, "source"> {
  /** The name of the cluster, for the heading. */
  readonly cluster: string;
  /** The URL of the API server, for the heading. */
  readonly server: string;
  /** The flags for the page's commands, which the user pastes later and into another terminal. */
  readonly exactFlags: ConnectionFlags;
}

/**
 * Watches the cluster, and serves its page until you call `close`. `buildPage` in
 * scripts/build-plugin.ts makes the `files`.
 *
 * @throws Error with a sentence when the port can't be used
 */
export async function startLivePage(options: LivePageOptions): Promise<PageServer> {
  const live = new LiveSnapshot(options);
  await live.start();
  const source = await sourceOf(live, options);
  try {
    const server = await startPageServer({ ...options, source });
    const close = async (): Promise<void> => {
      await Promise.all([server.close(), live.stop()]);
    };
    return { ...server, close };
  } catch (error) {
    await live.stop();
    throw error;
  }
}

async function sourceOf(
  live: LiveSnapshot,
  { client, clock, cluster, server, exactFlags: flags, playground }: LivePageOptions,
): Promise<ReportSource> {
  const fixed = { cluster, server, isPlayground: playground !== undefined };
  const version = (): string => `${live.version}.${Math.floor(clock.now() / MAX_AGE_MS)}`;
  let latest: { readonly version: string; readonly view: ClusterView } | undefined;
  const readEnvironment = environmentReader(client, clock);
  let outside: Pick<ClusterView, "environment"> = {};
  let refreshedAt = clock.now();
  const refresh = async (snapshot: Snapshot): Promise<void> => {
    refreshedAt = clock.now();
    // If the read fails, keep the last result. The page already shows that there is an outage.
    const read = await readEnvironment(snapshot).catch(() => undefined);
    if (read !== undefined) outside = { environment: read.environment };
  };
  await refresh(live.read());
  const view = (): ClusterView => {
    if (latest?.version !== version()) {
      latest = { version: version(), view: { ...viewOf(live.read()), ...outside } };
      void refresh(latest.view.snapshot);
    }
    return latest.view;
  };
  return {
    async catchUp() {
      if (clock.now() < refreshedAt + IDLE_MS) return;
      await Promise.race([refresh(live.read()), sleep(clock, CATCH_UP_MS)]);
    },
    version,
    nextChange: (signal) => live.nextChange(signal),
    report: () => jsonFor(flags, pageReportOf(view(), { ...fixed, isConnected: live.isConnected })),
    service: (name) => jsonFor(flags, serviceDetailsOf(name, view()) ?? null),
  };
}
