import { expect, test } from "vitest";
import {
  bgpStatus,
  endpoints,
  l2Status,
  service,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { services } from "../../lib/kube/objects.ts";
import { runCommand } from "../application.ts";
import { herald } from "../command-fake.ts";

const FROM_POOL = { annotations: { "metallb.io/ip-allocated-from-pool": "pool" } };
const elsewhere = service("api", "10.0.0.3", FROM_POOL);
elsewhere.metadata.namespace = "production";
const CLUSTER = {
  services: [
    service("web", "10.0.0.1", FROM_POOL),
    service("dns", "10.0.0.2", FROM_POOL),
    service("late"),
    elsewhere,
  ],
  endpointSlices: [endpoints("web", "node1"), endpoints("dns", "node1")],
  l2Statuses: [l2Status("web", "node1"), l2Status("dns", "node2")],
  bgpStatuses: [bgpStatus("web", "node3", "router")],
};

test.each<[string, string[]]>([
  [
    "services",
    ["dns 10.0.0.2 node2 reachable", "late pending", "web 10.0.0.1 node1 and node3 reachable"],
  ],
  ["services --problems", ["late pending"]],
  ["services --node node3", ["web 10.0.0.1 node1 and node3 reachable"]],
  [
    "services --pool pool -A",
    [
      "default dns 10.0.0.2 node2 reachable",
      "default web 10.0.0.1 node1 and node3 reachable",
      "production api 10.0.0.3 unreachable",
    ],
  ],
  [
    "services -n production -o wide",
    [
      "api 10.0.0.3 unreachable pool No running pod matches the Service's selector app=api, " +
        "so no node announces 10.0.0.3.",
    ],
  ],
])("kubectl herald %s", async (words, expected) => {
  const { code, out } = await herald(words, CLUSTER);
  const [header = "", ...lines] = out
    .trimEnd()
    .split("\n")
    .map((line) => line.replaceAll(/ +/g, " "));
  expect([code, header]).toEqual([
    0,
    expect.stringMatching(/^(NAMESPACE )?NAME ADDRESS NODE STATE( POOL WHY)?$/),
  ]);
  expect(lines).toEqual(expected);
});

test.each([
  [
    "--problems",
    "",
    "No Services with a problem found in the namespace default. To list all, add -A.\n",
  ],
  ["-A --node node3", "", "No Services found.\n"],
  ["--problems -o json", "[]\n", ""],
])("an empty list with %s has no sentence on standard output", async (flags, out, err) => {
  expect(await herald(`services ${flags}`)).toEqual({ code: 0, out, err });
});

test("kubectl herald services --watch adds a line for each change", async () => {
  let output = "";
  let steps = 0;
  await herald("services --watch", CLUSTER, {
    act: (words, context) =>
      runCommand(words, {
        ...context,
        process: {
          ...context.process,
          stdout: {
            write: (text) => {
              output += text;
              if (text.includes("10.0.0.9")) throw new Error("the reader has gone");
            },
          },
        },
      }),
    meanwhile: (client) =>
      void (++steps === 20 && client.put(services, service("late", "10.0.0.9"))),
  });
  expect(
    output
      .trimEnd()
      .split("\n")
      .map((line) => line.split(/ +/, 2)),
  ).toEqual([
    ["NAME", "ADDRESS"],
    ["dns", "10.0.0.2"],
    ["late", "pending"],
    ["web", "10.0.0.1"],
    ["late", "10.0.0.9"],
  ]);
});
