import { expect, onTestFinished, test, vi } from "vitest";
import { node, resource, service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { ipAddressPools, nodes, services } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { rfc3339Seconds, sleep } from "../../lib/runtime/clock.ts";
import { type LivePageOptions, startLivePage } from "./live-page.ts";

const MISPLACED = { namespace: "default", name: "misplaced" };

/** Starts a page that shows a misplaced pool, and returns a function that fetches its paths. */
async function start(
  options: Pick<LivePageOptions, "clock"> & { readonly client: FakeKubeClient },
): Promise<(path: string) => Promise<string>> {
  options.client.put(ipAddressPools, { ...resource("", { addresses: [] }), metadata: MISPLACED });
  const files = { script: "", style: "" };
  const fixed = { files, namespace: "metallb-system", cluster: "test", port: 0 };
  const exactFlags = { context: "staging" };
  const page = await startLivePage({
    ...fixed,
    server: "https://192.0.2.1",
    exactFlags,
    ...options,
  });
  onTestFinished(() => page.close());
  const { origin, hash } = new URL(page.url);
  const headers = { authorization: `Bearer ${hash.slice(1)}` };
  return async (path) => (await fetch(origin + path, { headers })).text();
}

test("doesn't show a problem that has ended while no page was open", async () => {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const get = await start({ client, clock });

  expect(await get("/report")).toContain("WrongNamespace");
  await client.delete(ipAddressPools, MISPLACED);
  await clock.advance(60_000);
  expect(await get("/report")).not.toContain("WrongNamespace");
});

test("gives each command the flags that chose the cluster", async () => {
  const client = new FakeKubeClient();
  client.put(nodes, node("node1"));
  client.put(services, service("web", "10.0.0.1"));
  const get = await start({ client, clock: new FakeClock() });

  const report = await get("/report");
  expect(report).toContain("| kubectl --context staging create");
  expect(report).toContain("kubectl herald --context staging simulate drain node1");
  expect(await get("/service?name=default/web")).toContain(
    "kubectl herald --context staging explain",
  );
});

test("gives the time of its data while etcd hangs, and not when it noticed", async () => {
  const client = new FakeKubeClient();
  const clock = new FakeClock();
  const get = await start({ client, clock });
  await clock.advance(5_000);
  const since = rfc3339Seconds(clock.wallMs());
  vi.spyOn(client, "list").mockImplementation(async () => {
    await sleep(clock, 1e9);
    return { items: [], resourceVersion: "1" };
  });
  await clock.advance(12_000);
  expect(JSON.parse(await get("/report")).offline.since).toBe(since);
});
