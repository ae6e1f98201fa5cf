/** Tests that the plugin works for a user with exactly the RBAC permissions in its guide. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { endpoints, l2Status, pod } from "../lib/diagnosis/cluster/snapshot-fake.ts";
import { SNAPSHOT_SOURCES } from "../lib/diagnosis/cluster/snapshot.ts";
import { type KubeClient, KubeError } from "../lib/kube/client.ts";
import { FakeKubeClient } from "../lib/kube/fake/client-fake.ts";
import { type KubeObject, type ResourceType, serviceL2Statuses } from "../lib/kube/objects.ts";
import { herald, NAMES_CLUSTER } from "./command-fake.ts";

const GUIDE = join(import.meta.dirname, "../docs/guides/use-the-kubectl-plugin.md");
const OWN = "metallb-system";
const FILES = {
  change: `{ apiVersion: v1, kind: Service, metadata: { name: new }, spec: { type: LoadBalancer } }
---
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: { name: pool, namespace: ${OWN} }
spec: { addresses: [10.0.0.0/24], serviceAllocation: { namespaceSelectors: [{}] } }`,
};

/** The words in backticks, for each cell of each row of the guide's table of permissions. */
const ROWS = (/^\| Verbs .*\n.*\n((?:\|.*\n)+)/m.exec(readFileSync(GUIDE, "utf8"))?.[1] ?? "")
  .trim()
  .split("\n")
  .map((row) =>
    row.split("|").map((cell) => cell.match(/(?<=`)[^` ,]+(?=`)/g) ?? ([] as string[])),
  );

interface Request {
  readonly verb: string;
  readonly type: ResourceType<KubeObject>;
  readonly namespace?: string | undefined;
  readonly subresource?: string | undefined;
}

/**
 * Whether the guide's table of permissions allows this request for this command. A row applies to
 * all commands, unless its first cell names some after its verb.
 */
function isAllowed(command: string, own: string, request: Request): boolean {
  const { verb, type, namespace, subresource } = request;
  const group = type.group === "" ? "" : `.${type.group}`;
  const suffix = subresource === undefined ? "" : `/${subresource}`;
  const names = [`${type.plural}${group}${suffix}`, `*${group}${suffix}`];
  return ROWS.some(([, first = [], inCluster = [], inOwn = []]) => {
    const commands = first.filter((word) => !["list", "watch", "patch"].includes(word));
    const resources = namespace === own ? [...inCluster, ...inOwn] : inCluster;
    const applies = first.includes(verb) && (commands.length === 0 || commands.includes(command));
    return applies && resources.some((resource) => names.includes(resource));
  });
}

/** An API server that refuses what the guide doesn't list for this command. */
function restricted(command: string, own = OWN): FakeKubeClient {
  const client = new FakeKubeClient();
  const check = async (request: Request): Promise<void> => {
    if (isAllowed(command, own, request)) return;
    const message = `can't ${request.verb} ${request.type.plural}`;
    throw new KubeError({ code: 403, reason: "Forbidden", message });
  };
  const [get, list, patch] = [client.get, client.list, client.patch];
  const checked: Pick<KubeClient, "get" | "list" | "patch"> = {
    async get(type, name) {
      await check({ verb: "get", type, ...name });
      return get.bind(client)(type, name);
    },
    async list(type, options) {
      await check({ verb: "list", type, ...options });
      return list.bind(client)(type, options);
    },
    async patch(type, name, body, options) {
      await check({ verb: "patch", type, ...name, subresource: options?.subresource });
      return patch.bind(client)(type, name, body, options);
    },
  };
  return Object.assign(client, checked);
}

test.each([
  ["status", "No problems found"],
  ["services", "reachable"],
  ["doctor", "Not checked, because you lack the RBAC permission"],
  ["explain web", "is reachable"],
  ["simulate drain node1", "node1"],
  ["simulate apply -f change", "No errors"],
  ["simulate delete svc/web", "No errors"],
  ["rebalance --drain node1 --dry-run", "node1"],
  ["bundle", "Wrote"],
  ["version", "Plugin"],
])("%s works", async (words, expected) => {
  const result = await herald(
    words,
    {},
    { client: restricted(""), kubectl: () => "{}", files: FILES },
  );
  const err = words.startsWith("rebalance") ? NAMES_CLUSTER : "";
  expect(result).toMatchObject({ code: 0, err, out: expect.stringContaining(expected) });
});

test.each([
  ["test web", "node1"],
  ["move web node2 --yes", "node2"],
  ["rebalance --drain node1 --yes", "node2"],
])("%s works with the permission to patch", async (words, leader) => {
  const client = restricted(words.split(" ")[0] ?? "");
  const hasPatched = (): boolean => client.calls.some(({ verb }) => verb === "patch");
  // After the command's patch, update the ServiceL2Status as the speakers would.
  const meanwhile = (): void => {
    if (hasPatched()) client.put(serviceL2Statuses, l2Status("web", leader));
  };
  const cluster = { endpointSlices: [endpoints("web", "node1")] };
  expect(await herald(words, cluster, { client, meanwhile })).toMatchObject({ code: 0 });
  expect(hasPatched()).toBe(true);
});

test("ui and --watch may watch all that they show", () => {
  const refused = Object.values(SNAPSHOT_SOURCES).filter(({ type, scope }) => {
    const namespace = scope === "own" ? OWN : undefined;
    return !isAllowed("ui", OWN, { verb: "watch", type, namespace });
  });
  expect(refused).toEqual([]);
});

test.each([
  ["status", { code: 2, err: expect.stringContaining("name it with --herald-namespace") }],
  ["version --herald-namespace lb", { code: 0, err: "" }],
  ["version -n lb", { code: 0, err: "" }],
])("with Herald in another namespace: %s", async (words, expected) => {
  const speaker = pod("speaker", "node1");
  const pods = [{ ...speaker, metadata: { ...speaker.metadata, namespace: "lb" } }];
  expect(await herald(words, { pods }, { client: restricted("", "lb") })).toMatchObject(expected);
});
