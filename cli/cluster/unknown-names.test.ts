/** A name that means nothing is an error, and an IP means the same in each spelling. */
import { expect, test } from "vitest";
import { service } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { KubeError } from "../../lib/kube/client.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { namespaces } from "../../lib/kube/objects.ts";
import { herald } from "../command-fake.ts";

const files = {
  service: "{ apiVersion: v1, kind: Service, metadata: { name: a }, spec: { type: LoadBalancer } }",
  namespace: "{ apiVersion: v1, kind: Namespace, metadata: { name: typo } }",
};

/** A cluster with the namespace "empty", whose user lacks these verbs for namespaces. */
function clientWithout(...verbs: ("get" | "list")[]): FakeKubeClient {
  const client = new FakeKubeClient();
  client.put(namespaces, { metadata: { name: "empty" } });
  const error = new KubeError({ code: 403, reason: "Forbidden", message: "no" });
  for (const verb of verbs) client.failNext({ verb, plural: "namespaces", times: 99, error });
  return client;
}

test.each([
  ["services --node typo", "node"],
  ["services --pool typo -o json", "pool"],
  ...[
    "status",
    "status --wait",
    "doctor",
    "services --watch",
    "services 10.0.0.1",
    "test",
    "test default/web",
    "explain 10.0.0.1",
    "move 10.0.0.1 node2 --yes",
    "simulate apply -f service",
    "simulate delete -f service",
  ].map((command) => [`${command} -n typo`, "namespace"]),
])("%s is an error", async (words, kind) => {
  expect(await herald(words, {}, { files })).toMatchObject({
    code: 2,
    out: "",
    err: expect.stringContaining(`There is no ${kind} typo.`),
  });
});

test.each([
  "doctor -n empty",
  "doctor -n typo -A",
  "services --node node/node1 --pool pool",
  "simulate apply -f namespace -f service -n typo",
])("%s works", async (words) => {
  const result = await herald(words, {}, { files, client: clientWithout() });
  expect(result).toMatchObject({ code: 0, err: "" });
});

test.each(["get", "list"] as const)("a user without %s learns of a typo too", async (verb) => {
  const run = (name: string): Promise<unknown> =>
    herald(`status -n ${name}`, {}, { client: clientWithout(verb) });
  expect([await run("typo"), await run("empty")]).toMatchObject([
    { code: 2 },
    { code: 0, err: "" },
  ]);
});

test("a user who may not read namespaces learns only what is known", async () => {
  expect(
    await herald("status -n typo", {}, { client: clientWithout("get", "list") }),
  ).toMatchObject({
    code: 0,
    err: expect.stringContaining("has no Services, or doesn't exist"),
  });
});

test.each([
  ["fd00::a", "FD00:0:0::000A"],
  ["fd00::a", "[fd00::a]"],
  ["10.0.0.1", "::ffff:10.0.0.1"],
])("%s can be spelled %s", async (address, typed) => {
  const cluster = { services: [service("web", address)] };
  for (const words of ["services IP", "explain IP", "move IP node9"]) {
    const expected = await herald(words.replace("IP", "web"), cluster);
    expect(await herald(words.replace("IP", typed), cluster)).toEqual(expected);
  }
});

test("an IP without a Service isn't taken for a name", async () => {
  expect((await herald("services 10.0.0.9")).err).toMatch(
    /^No Service of Herald has the IP 10.0.0.9/,
  );
});
