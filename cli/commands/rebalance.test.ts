import { expect, test } from "vitest";
import {
  endpoints,
  l2Status,
  node,
  pod,
  statusWithSettings,
  resource,
  service,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { serviceL2Statuses, services } from "../../lib/kube/objects.ts";
import { herald, NAMES_CLUSTER } from "../command-fake.ts";

const PREFERRED = "metallb.io/preferred-node";
const NAMES = ["a", "b", "c", "d"];

/** A cluster in which one of two nodes leads all Services. */
const UNEVEN: Partial<Snapshot> = {
  pods: [pod("speaker", "node1"), pod("speaker", "node2")],
  services: NAMES.map((name, index) => service(name, `10.0.0.${index + 1}`)),
  endpointSlices: NAMES.map((name) => endpoints(name, "node1")),
  l2Statuses: NAMES.map((name) => l2Status(name, "node1")),
};

function preferredOf(client: FakeKubeClient, name: string): string | undefined {
  return client.peek(services, { namespace: "default", name })?.metadata.annotations?.[PREFERRED];
}

test("shows the moves with --dry-run, and changes nothing", async () => {
  const isUntouched = (client: FakeKubeClient): void =>
    expect(NAMES.map((name) => preferredOf(client, name))).toEqual([
      undefined,
      undefined,
      undefined,
      undefined,
    ]);
  const { code, out } = await herald("rebalance --dry-run", UNEVEN, { meanwhile: isUntouched });
  expect([code ?? 0, out]).toEqual([
    0,
    `SERVICE     ADDRESS    FROM    TO
default/a   10.0.0.1   node1   node2
default/b   10.0.0.2   node1   node2
` +
      "2 moves, one at a time. Each one breaks the established connections to its address. " +
      "All other addresses stay, and new connections continue to work.\n",
  ]);
});

test("moves one address after the other, and leaves no preference", async () => {
  const moving = new Set<string>();
  const { code, out } = await herald("rebalance", UNEVEN, {
    answer: "y",
    meanwhile: (client) => {
      const wanted = NAMES.filter((name) => preferredOf(client, name) === "node2");
      moving.add(wanted.join());
      for (const name of wanted) {
        client.put(serviceL2Statuses, l2Status(name, "node2", "HandedOver"));
      }
    },
  });
  expect([code ?? 0, out, [...moving].filter((names) => names !== "")]).toEqual([
    0,
    "2 of 2 moves done.\n",
    ["a", "b"],
  ]);
});

test("empties a node before its maintenance, with a pause between two moves", async () => {
  const begins = new Map<string, number>();
  let steps = 0;
  const { code, out } = await herald("rebalance --yes --drain node1 --pause 10", UNEVEN, {
    meanwhile: (client) => {
      steps += 1;
      for (const name of NAMES.filter(
        (each) => preferredOf(client, each) === "node2" && !begins.has(each),
      )) {
        begins.set(name, steps);
        client.put(serviceL2Statuses, l2Status(name, "node2", "HandedOver"));
      }
    },
  });
  expect([code ?? 0, out, [...begins.keys()]]).toEqual([0, "4 of 4 moves done.\n", NAMES]);
  expect((begins.get("b") ?? 0) - (begins.get("a") ?? 0)).toBeGreaterThanOrEqual(100);
  expect(await herald("rebalance --drain node9", UNEVEN)).toMatchObject({
    code: 2,
    err: expect.stringContaining("There is no node node9."),
  });
});

const PINNED = service("a", "10.0.0.1", { annotations: { [PREFERRED]: "node1" } });

test("names a pinned Service that stays on a drained node, and ends with 1", async () => {
  const { code, out } = await herald("rebalance -y --drain node1", {
    ...UNEVEN,
    services: [PINNED],
  });
  expect([code, ...out.split("\n")]).toEqual([
    1,
    "Nothing was changed.",
    "These addresses stay on node1. " +
      "'kubectl herald simulate drain node1' shows where they go when it stops.",
    "SERVICE     ADDRESS    WHY",
    "default/a   10.0.0.1   It's pinned.",
    "To move a pinned address, unpin it and try again:",
    `  kubectl annotate service a --namespace default ${PREFERRED}-`,
    "",
  ]);
});

const RACK = { weight: 1, preference: { matchLabels: { rack: "a" } } };

test.each<[string, string, Partial<Snapshot>, number, RegExp]>([
  ["an empty node", "node2", {}, 0, /^node2 announces no address over layer 2\.\n$/],
  ["a complete plan", "node1 --dry-run", {}, 0, /continue to work\.\n$/],
  [
    "a plan that leaves a pin",
    "node1 --dry-run",
    { services: [PINNED, service("b", "10.0.0.2")] },
    1,
    /WHY\ndefault\/a .*pinned\.\nTo move/,
  ],
  ["a declined prompt", "node1", {}, 1, /^Nothing was changed\.\n$/],
  ["failed moves", "node1 -y", {}, 1, /node1 still announces default\/a, .*default\/d, because/],
  ["no other node", "node1", { pods: [pod("speaker", "node1")] }, 1, /No other eligible node/],
  [
    "no pod on another node",
    "node1",
    { services: [service("a", "10.0.0.1", { externalTrafficPolicy: "Local" })] },
    1,
    /No other node can announce it: node2 has no ready pod of the Service/,
  ],
  [
    "a preferred node",
    "node1",
    {
      l2Advertisements: [resource("layer2", { preferredNodeSelectors: [RACK] })],
      nodes: [node("node1", { rack: "a" }), node("node2")],
    },
    1,
    /An L2Advertisement prefers node1/,
  ],
])("says whether a drain empties the node: %s", async (_, words, changes, code, out) => {
  expect(
    await herald(`rebalance --drain ${words}`, { ...UNEVEN, ...changes }, { answer: "n" }),
  ).toMatchObject({ code, out: expect.stringMatching(out) });
});

test("moves nothing that would fail back at once", async () => {
  const speakerStatuses = [statusWithSettings("node1", { failback: "rank" })];
  expect(await herald("rebalance --yes", { ...UNEVEN, speakerStatuses })).toMatchObject({
    out: "",
    err: expect.stringContaining(
      "Nothing was changed. With the current settings, every address fails back",
    ),
  });
});

test("leaves no preference if the API server fails during a move", async () => {
  const client = new FakeKubeClient();
  const meanwhile = (): void => {
    if (preferredOf(client, "a") === "node2") {
      client.failNext({
        verb: "list",
        error: new KubeError({ code: 500, reason: "InternalError", message: "x" }),
      });
    }
  };
  expect(await herald("rebalance --yes", UNEVEN, { client, meanwhile })).toMatchObject({ code: 2 });
  expect(preferredOf(client, "a")).toBeUndefined();
});

test("doesn't ask a node again that didn't take an address", async () => {
  expect(await herald("rebalance --yes", UNEVEN)).toMatchObject({
    code: 1,
    out: "0 of 2 moves done.\n",
    err: `${NAMES_CLUSTER}node2 didn't take over 10.0.0.1, so node1 is still the leader.\n`,
  });
});

test("leaves no preference, and starts no other move, if it's interrupted", async () => {
  const client = new FakeKubeClient();
  const interrupt = new AbortController();
  const meanwhile = (): void => {
    if (preferredOf(client, "a") === undefined) return;
    client.put(serviceL2Statuses, l2Status("a", "node2", "HandedOver"));
    interrupt.abort();
  };
  const options = { client, meanwhile, interrupt: interrupt.signal };
  expect((await herald("rebalance -y", UNEVEN, options)).err).toContain("was interrupted");
  expect(preferredOf(client, "a")).toBeUndefined();
  const patches = client.calls.filter(({ verb }) => verb === "patch");
  expect(patches.map(({ name }) => name?.name)).toEqual(["a", "a"]);
});
