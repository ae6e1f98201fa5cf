/** Serves the live page of a fake cluster. */
import { type FakeCluster, fakeCluster } from "../../../cli/page/cluster-fake.ts";
import { startLivePage } from "../../../cli/page/live-page.ts";
import type { Playground } from "../../../cli/page/model/playground.ts";
import type { PageServer } from "../../../cli/page/page-server.ts";
import {
  type Snapshot,
  SNAPSHOT_SOURCES,
  type SnapshotLists,
} from "../../../lib/diagnosis/cluster/snapshot.ts";
import { FakeKubeClient } from "../../../lib/kube/fake/client-fake.ts";
import type { KubeObject } from "../../../lib/kube/objects.ts";
import { systemClock as clock } from "../../../lib/runtime/clock.ts";
import { buildPage } from "../../../scripts/build-plugin.ts";

/**
 * The server of the live map (the kubectl plugin's web page), backed by a fake API client whose
 * objects a test can change.
 */
export class FakePage {
  readonly server: PageServer;
  readonly #client: FakeKubeClient;

  private constructor(server: PageServer, client: FakeKubeClient) {
    this.server = server;
    this.#client = client;
  }

  /** Builds the page, and serves it for this fake cluster on a free port. */
  static async start(cluster: FakeCluster, playground?: Playground): Promise<FakePage> {
    const client = new FakeKubeClient();
    const snapshot = fakeCluster(cluster);
    putAll(client, snapshot);
    const server = await startLivePage({
      files: (await buildPage()).files,
      client,
      clock,
      namespace: snapshot.namespace,
      cluster: "production",
      server: "https://192.0.2.1:6443",
      exactFlags: {},
      port: 0,
      ...(playground === undefined ? {} : { playground }),
    });
    return new FakePage(server, client);
  }

  /** Creates or replaces these objects. */
  put(lists: Partial<Snapshot>): void {
    putAll(this.#client, lists);
  }
}

function putAll(client: FakeKubeClient, lists: Partial<SnapshotLists>): void {
  for (const [name, { type }] of Object.entries(SNAPSHOT_SOURCES)) {
    for (const object of lists[name as keyof SnapshotLists] ?? []) {
      client.put<KubeObject>(type, object);
    }
  }
}
