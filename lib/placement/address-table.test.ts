import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type AddressRow, AddressTable, type TableChange } from "./address-table.ts";
import type { Announcement, Candidate } from "./eligibility.ts";

function announcement(
  addresses: string[],
  nodes: string[] | [string, number][] = ["node1", "node2"],
  interfaces?: string[],
): Announcement {
  const candidates = nodes.map((each) =>
    typeof each === "string"
      ? { node: each, score: 0, interfaces }
      : { node: each[0], score: each[1], interfaces },
  );
  return { kind: "announce", addresses, candidates };
}

function rowsOf(table: AddressTable): AddressRow[] {
  return table.rows().sort((a, b) => (a.address < b.address ? -1 : 1));
}

describe("AddressTable", () => {
  test("names the row's group after the Service's first address, also if it gains one", () => {
    const table = new AddressTable();
    table.apply([["ns/a", announcement(["10.0.0.9"])]]);
    table.apply([["ns/a", announcement(["10.0.0.9", "fd00::1"])]]);
    expect(rowsOf(table).map((row) => [row.address, row.group])).toEqual([
      ["10.0.0.9", "10.0.0.9"],
      ["fd00::1", "10.0.0.9"],
    ]);
  });

  test("sends nothing for a change that changes nothing", () => {
    const table = new AddressTable();
    table.apply([["ns/a", announcement(["10.0.0.1"])]]);
    expect(
      table.apply([
        ["ns/a", announcement(["10.0.0.1"])],
        ["ns/b", undefined],
      ]),
    ).toEqual({ upsert: [], remove: [] });
  });

  test("touches only the rows of the Service that changed", () => {
    const table = new AddressTable();
    table.apply([
      ["ns/a", announcement(["10.0.0.1"])],
      ["ns/b", announcement(["10.0.0.2"])],
    ]);
    const delta = table.apply([["ns/b", announcement(["10.0.0.3"])]]);
    expect(delta.upsert.map((row) => row.address)).toEqual(["10.0.0.3"]);
    expect(delta.remove).toEqual(["10.0.0.2"]);
  });

  test("keeps a shared address until its last Service is gone", () => {
    const table = new AddressTable();
    table.apply([
      ["ns/b", announcement(["10.0.0.1"])],
      ["ns/a", announcement(["10.0.0.1"])],
    ]);
    expect(table.servicesOf("10.0.0.1")).toEqual(["ns/a", "ns/b"]);
    expect(table.apply([["ns/a", undefined]])).toEqual({ upsert: [], remove: [] });
    expect(table.apply([["ns/b", undefined]])).toEqual({ upsert: [], remove: ["10.0.0.1"] });
  });

  test("prefers the common nodes of a shared address, and keeps the others as backups", () => {
    const table = new AddressTable();
    table.apply([
      [
        "ns/b",
        announcement(
          ["10.0.0.1"],
          [
            ["node2", 3],
            ["node3", 0],
          ],
          ["eth1"],
        ),
      ],
      [
        "ns/a",
        announcement(
          ["10.0.0.1"],
          [
            ["node1", 1],
            ["node2", 1],
          ],
          ["eth0"],
        ),
      ],
    ]);
    expect(rowsOf(table)).toEqual([
      {
        address: "10.0.0.1",
        group: "10.0.0.1",
        candidates: [
          { node: "node1", score: 1, interfaces: ["eth0"], servingPenalty: 1 },
          { node: "node2", score: 3, interfaces: ["eth0", "eth1"] },
          { node: "node3", score: 0, interfaces: ["eth1"], servingPenalty: 2 },
        ],
      },
    ]);
  });

  test("prefers the node of the oldest Service to that of all younger ones", () => {
    const table = new AddressTable();
    table.apply([
      ["ns/a", { ...announcement(["10.0.0.1"], ["node1"]), seniorityKey: "2" }],
      ["ns/b", { ...announcement(["10.0.0.1"], ["node1"]), seniorityKey: "3" }],
      ["ns/c", { ...announcement(["10.0.0.1"], ["node2"]), seniorityKey: "1" }],
    ]);
    expect(table.row("10.0.0.1")?.candidates).toEqual([
      { node: "node1", score: 0, servingPenalty: 1 },
      { node: "node2", score: 0 },
    ]);
  });

  test.each([
    ["node1", 443],
    ["node2", 22],
    // node3 serves neither Service, so the one with the fewest nodes decides.
    ["node3", 443],
  ])("lets %s wait for the rules of the most selective Service that it serves", (node, port) => {
    const on = (each: number, nodes: string[]): Announcement => ({
      ...announcement(["10.0.0.1"], nodes),
      sample: { protocol: "TCP", port: each, clients: [] },
    });
    const table = new AddressTable(node);
    table.apply([
      ["ns/git", on(22, ["node1", "node2"])],
      ["ns/ingress", on(443, ["node1"])],
    ]);
    expect(table.row("10.0.0.1")?.sample?.port).toBe(port);
  });

  test("moves addresses together that Services tie to each other, also by way of a third", () => {
    const table = new AddressTable();
    table.apply([
      ["ns/a", announcement(["10.0.0.2", "fd00::1"], ["node1", "node2"])],
      ["ns/b", announcement(["10.0.0.1", "fd00::1"], ["node2", "node3"])],
    ]);
    expect(new Set(table.rows().map((row) => row.group))).toEqual(new Set(["10.0.0.1"]));
    for (const { candidates } of table.rows()) {
      expect(candidates.filter(({ servingPenalty }) => servingPenalty === undefined)).toMatchObject(
        [{ node: "node2" }],
      );
    }
    const delta = table.apply([["ns/b", undefined]]);
    expect(delta.remove).toEqual(["10.0.0.1"]);
    expect(delta.upsert.map((row) => [row.address, row.group])).toEqual([
      ["10.0.0.2", "10.0.0.2"],
      ["fd00::1", "10.0.0.2"],
    ]);
  });
});

const addresses = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "fd00::1", "fd00::2"];
const arbitraryAnnouncement = fc
  .record({
    addresses: fc.subarray(addresses, { minLength: 1, maxLength: 2 }),
    nodes: fc.subarray(["node1", "node2", "node3"], { minLength: 1 }),
    score: fc.integer({ min: 0, max: 2 }),
    interfaces: fc.option(fc.subarray(["eth0", "eth1"], { minLength: 1 }), { nil: undefined }),
  })
  .map(({ addresses: allocated, nodes, score, interfaces }) =>
    announcement(
      allocated,
      nodes.map((name): [string, number] => [name, score]),
      interfaces,
    ),
  );
const arbitraryChange = fc.tuple(
  fc.constantFrom("ns/a", "ns/b", "ns/c", "ns/d"),
  fc.option(arbitraryAnnouncement, { nil: undefined }),
);
const arbitraryBatches = fc.array(fc.array(arbitraryChange, { maxLength: 4 }), { maxLength: 12 });

describe("deltas", () => {
  test("add up to the table that is built at once from the end result, in any order", () => {
    fc.assert(
      fc.property(arbitraryBatches, fc.boolean(), (batches, backwards) => {
        const table = new AddressTable();
        const model = new Map<string, AddressRow>();
        const last = new Map<string, TableChange[1]>();
        for (const batch of batches) {
          const delta = table.apply(batch);
          for (const address of delta.remove) expect(model.delete(address)).toBe(true);
          for (const row of delta.upsert) {
            expect(model.get(row.address)).not.toEqual(row);
            model.set(row.address, row);
          }
          for (const [key, change] of batch) last.set(key, change);
        }
        const fresh = new AddressTable();
        const whole = [...last];
        fresh.apply(backwards ? whole.toReversed() : whole);
        const sorted = [...model.values()].sort((a, b) => (a.address < b.address ? -1 : 1));
        expect(sorted).toEqual(rowsOf(fresh));
        expect(rowsOf(table)).toEqual(rowsOf(fresh));
      }),
    );
  });
});

describe("the election", () => {
  const sample = { protocol: "TCP", port: 80, clients: ["10.1.0.0", "10.2.0.0"] } as const;
  const web = { ...announcement(["10.0.0.1"]), sample };
  const second = (fields: Partial<Candidate>): Partial<Announcement> => ({
    candidates: [
      { node: "node1", score: 0 },
      { node: "node2", score: 0, ...fields },
    ],
  });

  test.each<[string, Partial<Announcement>]>([
    ["a node", second({ node: "node3" })],
    ["a preference", second({ score: 1 })],
    ["a last resort", second({ isLastResort: true })],
    ["a cordon", second({ isCordoned: true })],
    ["outdated pods", second({ isOutdated: true })],
    ["an interface", second({ interfaces: ["eth1"] })],
    ["the protocol", { sample: { ...sample, protocol: "UDP" } }],
    ["the port", { sample: { ...sample, port: 81 } }],
    ["a source range", { sample: { ...sample, clients: ["10.1.0.0", "10.3.0.0"] } }],
    ["MetalLB's node", { metalLbNode: "node1" }],
  ])("learns of a change of %s, once", (_, change) => {
    const table = new AddressTable();
    table.apply([["ns/a", web]]);
    expect(table.apply([["ns/a", { ...web, ...change }]]).upsert).toMatchObject([change]);
    expect(table.apply([["ns/a", { ...web, ...change }]]).upsert).toEqual([]);
  });

  test("moves a shared IP when its oldest Service is created again", () => {
    const table = new AddressTable();
    const on = (node: string, seniorityKey: string): TableChange => [
      `ns/${node}`,
      { ...announcement(["10.0.0.1"], [node]), seniorityKey },
    ];
    table.apply([on("a", "1"), on("b", "2")]);
    const [row] = table.apply([on("a", "3")]).upsert;
    expect(row?.candidates.map(({ servingPenalty = 0 }) => servingPenalty)).toEqual([1, 0]);
  });

  test("sees a shared IP as new only if all Services are, and as MetalLB's if one is", () => {
    const table = new AddressTable();
    table.apply([["ns/a", { ...announcement(["10.0.0.1"]), isReplaceable: true }]]);
    expect(table.firstRowOf("ns/a")?.isReplaceable).toBe(true);
    table.apply([["ns/b", { ...web, metalLbNode: "node2" }]]);
    expect(table.firstRowOf("ns/a")?.isReplaceable).toBeUndefined();
    expect(table.firstRowOf("ns/a")).toMatchObject({ metalLbNode: "node2", sample });
  });
});

test("a Service is announced again after it has had no pods", () => {
  const table = new AddressTable();
  const web = announcement(["10.0.0.1"]);
  table.apply([["ns/a", web]]);
  table.apply([["ns/a", undefined]]);
  expect([...table.serviceKeys()]).toEqual([]);
  expect(table.apply([["ns/a", web]]).upsert).toHaveLength(1);
});

test("one Local Service draws the IP of several others to its node", () => {
  const everywhere = announcement(["10.0.0.1"]);
  const { upsert } = new AddressTable().apply([
    ["ns/a", everywhere],
    ["ns/b", everywhere],
    ["ns/c", announcement(["10.0.0.1"], ["node2"])],
  ]);
  expect(upsert[0]?.candidates.map(({ servingPenalty = 0 }) => servingPenalty)).toEqual([1, 0]);
});

test.each(["ns/a", "ns/b"])("a shared IP has the pods, score, and interfaces of %s", (special) => {
  const usual = { node: "node1", score: 0, interfaces: ["eth0"] };
  const onAllInterfaces = { node: "node1", score: 1, isOutdated: true };
  const changes = ["ns/a", "ns/b"].map((key): TableChange => {
    const candidates = [key === special ? onAllInterfaces : usual];
    return [key, { ...announcement(["10.0.0.1"]), candidates }];
  });
  expect(new AddressTable().apply(changes).upsert[0]?.candidates).toEqual([onAllInterfaces]);
});

test("in a group, the lowest address gives the name, and each is probed on its own port", () => {
  const on = (address: string, port: number): TableChange => [
    `ns/${port}`,
    { ...announcement([address, "fd00::1"]), sample: { protocol: "TCP", port, clients: [] } },
  ];
  const table = new AddressTable();
  table.apply([on("10.0.0.9", 22), on("10.0.0.10", 80)]);
  expect(table.row("10.0.0.10")).toMatchObject({ group: "10.0.0.9", sample: { port: 80 } });
});
