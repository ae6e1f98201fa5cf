/** Starts the live page of a cluster. `kubectl herald ui` and the playground both use it. */
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { rfc3339Seconds, sleep } from "../../lib/runtime/clock.ts";
import { LiveSnapshot, type LiveSnapshotOptions } from "../cluster/live-snapshot.ts";
import { environmentReader } from "../cluster/read-environment.ts";
import type { ConnectionFlags } from "../context.ts";
import { type ClusterView, viewOf } from "../diagnosis/view/cluster-view.ts";
import { jsonFor } from "../output/cluster-commands.ts";
import { pageReportOf } from "./model/page-report.ts";
import { serviceDetailsOf } from "./model/service-details.ts";
import { Outage } from "./outage.ts";
import {
  type PageServer,
  type PageServerOptions,
  type ReportSource,
  startPageServer,
} from "./page-server.ts";
import { Plugs } from "./plugs.ts";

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
export interface LivePageOptions
  extends
    Pick<LiveSnapshotOptions, "client" | "clock" | "namespace">,
    Omit<PageServerOptions, "source"> {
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
  const now = (): string => rfc3339Seconds(options.clock.wallMs());
  const outage = new Outage(now());
  const live: LiveSnapshot = new LiveSnapshot({
    ...options,
    onChange: () => outage.update(live),
    onError: (error) => outage.addError(error),
  });
  await live.start();
  const plugs = options.playground && new Plugs(options.playground, now);
  const source = await sourceOf({ live, plugs, outage }, options);
  try {
    const server = await startPageServer({
      ...options,
      source,
      ...(plugs && { playground: plugs }),
    });
    const close = async (): Promise<void> => {
      await Promise.all([server.close(), live.stop()]);
    };
    return { ...server, close };
  } catch (error) {
    await live.stop();
    throw error;
  }
}

/** Everything that changes a report. */
interface Inputs {
  readonly live: LiveSnapshot;
  readonly plugs: Plugs | undefined;
  readonly outage: Outage;
}

async function sourceOf(
  { live, plugs, outage }: Inputs,
  { client, clock, cluster, server, exactFlags: flags }: LivePageOptions,
): Promise<ReportSource> {
  const version = (): string => {
    const period = Math.floor(clock.now() / MAX_AGE_MS);
    const unplugged = plugs?.unplugged().keys() ?? [];
    return [live.version, period, outage.version, ...unplugged].join(".");
  };
  const fixed = { cluster, server, isPlayground: plugs !== undefined };
  let notChecked: readonly string[] = [];
  let latest: { readonly version: string; readonly view: ClusterView } | undefined;
  const readEnvironment = environmentReader(client, clock);
  let outside: Pick<ClusterView, "environment"> = {};
  let refreshedAt = clock.now();
  const refresh = async (snapshot: Snapshot): Promise<void> => {
    refreshedAt = clock.now();
    // If the read fails, keep the last result. The page already shows that there is an outage.
    const read = await readEnvironment(snapshot).catch(() => undefined);
    if (read === undefined) return;
    outside = { environment: read.environment };
    notChecked = read.forbidden;
  };
  await refresh(live.read());
  const view = (): ClusterView => {
    if (latest?.version !== version()) {
      const snapshot = { ...live.read(), ...(plugs && { unplugged: plugs.unplugged() }) };
      latest = { version: version(), view: { ...viewOf(snapshot), ...outside } };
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
    nextChange: (signal) =>
      live.nextChange(plugs === undefined ? signal : AbortSignal.any([signal, plugs.nextChange])),
    report: () =>
      jsonFor(flags, pageReportOf(view(), { ...fixed, notChecked, offline: outage.current })),
    service: (name) => jsonFor(flags, serviceDetailsOf(name, view()) ?? null),
  };
}
