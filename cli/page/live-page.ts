/** Starts the live page of a cluster. `kubectl herald ui` and the playground both use it. */
import { explainCluster } from "../../lib/diagnosis/reports/cluster-report.ts";
import { LiveSnapshot, type LiveSnapshotOptions } from "./live-snapshot.ts";
import { type PageServer, type PageServerOptions, startPageServer } from "./page-server.ts";

export interface LivePageOptions extends LiveSnapshotOptions, Omit<PageServerOptions, "source"> {
  /** The name of the cluster, for the heading. */
  readonly cluster: string;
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
  const source = {
    version: () => live.version,
    nextChange: (signal: AbortSignal) => live.nextChange(signal),
    report: () =>
      JSON.stringify({
        ...explainCluster(live.read()),
        isConnected: live.isConnected,
        cluster: options.cluster,
      }),
  };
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
