import { execFileSync } from "node:child_process";
import fc from "fast-check";
import { expect, test } from "vitest";
import { l2Status, service, unreadyEndpoints } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import type { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { serviceL2Statuses } from "../../lib/kube/objects.ts";
import { herald, NAMES_CLUSTER } from "../command-fake.ts";
import { commandFor } from "./cluster-commands.ts";

const UNREADY = { endpointSlices: [unreadyEndpoints("web", "node1")], l2Statuses: [] };
const PINNED = {
  services: [service("web", "10.0.0.1", { annotations: { "metallb.io/preferred-node": "node1" } })],
};
const OTHER_CLASS = {
  services: [
    service("web", "10.0.0.1", {
      loadBalancerClass: "former",
      annotations: { "metallb.io/ip-allocated-from-pool": "pool" },
    }),
  ],
};

test.each([
  ["kubectl get pods", "kubectl --context a get pods"],
  ["kubectl herald explain web", "kubectl herald --context a explain web"],
  [
    "echo '| kubectl x' | kubectl create && kubectl delete pod kubectl x",
    "echo '| kubectl x' | kubectl --context a create && kubectl --context a delete pod kubectl x",
  ],
  ["nc -vz 10.0.0.1 80", "nc -vz 10.0.0.1 80"],
])("adds the flags to %s", (command, expected) => {
  expect(commandFor({ context: "a" }, command)).toBe(expected);
  expect(commandFor({ context: "" }, command)).toBe(command);
});

test.each([
  ["/home/me/config", "kubectl --kubeconfig /home/me/config get"],
  [
    String.raw`C:\Users\Jürgen K\config`,
    String.raw`kubectl --kubeconfig 'C:\Users\Jürgen K\config' get`,
  ],
  ["~/$&", "kubectl --kubeconfig '~/$&' get"],
  ["it's", `kubectl --kubeconfig "it's" get`],
  [String.raw`C:\O'Neill\config`, String.raw`kubectl --kubeconfig "C:\O'Neill\config" get`],
  ["it\u2019s", undefined],
  ["a\nb", undefined],
  [String.raw`\\server\config`, undefined],
])("quotes the path %j without changing it, or gives no command", (kubeconfig, expected) => {
  expect(commandFor({ kubeconfig }, "kubectl get")).toBe(expected);
});

test.each([...'"$`!%\u2019\u201c\u201d\n\\'])(
  "gives no command for an apostrophe and %j",
  (character) => {
    expect(commandFor({ context: `it's${character}` }, "kubectl get")).toBeUndefined();
  },
);

test.each(["sh", "bash"])("%s passes each context to kubectl as it is", (program) => {
  const unit = fc.constantFrom(..."aä-='\"\\$`(){}[]*?~!#&|;<>, \t\n".split(""));
  const contexts = fc
    .sample(fc.string({ unit, minLength: 1 }), 500)
    .filter((context) => commandFor({ context }, "kubectl get") !== undefined);
  const commands = contexts.map((context) => commandFor({ context }, "kubectl get"));
  const input = ["kubectl() { printf '%s\\n' \"$2\"; }", ...commands].join("\n");
  expect(contexts.length).toBeGreaterThan(100);
  expect(String(execFileSync(program, { input })).split("\n").slice(0, -1)).toEqual(contexts);
});

const meanwhile = (client: FakeKubeClient): void => {
  const hasPatched = client.calls.some(({ verb }) => verb === "patch");
  if (hasPatched) client.put(serviceL2Statuses, l2Status("web", "node2"));
};

test.each<[string, Partial<Snapshot>]>([
  ["doctor", UNREADY],
  ["doctor -o json", UNREADY],
  ["status -o yaml", UNREADY],
  ["services -o json", UNREADY],
  ["explain web", UNREADY],
  ["explain web", PINNED],
  ["explain web", OTHER_CLASS],
  ["rebalance --drain node1", PINNED],
  ["move web node2 --pin --yes", {}],
  ["move web node2 --pin --yes -o json", {}],
])("%s prints commands only for the cluster of its flags", async (words, cluster) => {
  const commandsWith = async (flags: string): Promise<string[]> => {
    const { out, err } = await herald(`${words} ${flags}`, cluster, { meanwhile });
    // Hints inside sentences begin with a quote.
    return (out + err).match(/(?<!')kubectl (?!herald)\S+ \S+ \S+ \S+/g) ?? [];
  };
  const commands = await commandsWith("--kubeconfig=b --context a");
  expect(new Set(commands)).toEqual(new Set(["kubectl --kubeconfig b --context a"]));
  expect(await commandsWith("--kubeconfig it's$")).toEqual([]);
});

test("says why a command isn't shown", async () => {
  const { out } = await herald("doctor --context it's$", UNREADY);
  expect(out).toContain("can't be quoted safely");
});

test.each(["doctor", "doctor -o json", "status", "explain web"])(
  "%s names the cluster only if it prints a command for it",
  async (words) => {
    expect((await herald(words, UNREADY)).err).toBe(NAMES_CLUSTER);
    expect((await herald(words)).err).toBe("");
  },
);
