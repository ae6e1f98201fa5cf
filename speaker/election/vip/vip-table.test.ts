import { expect, test } from "vitest";
import { rowOf, SECOND_VIP, VIP } from "../context-fake.ts";
import { VipTable } from "./vip-table.ts";

test("the order follows the candidates of the latest row", () => {
  const table = new VipTable();
  const speakers = ["d", "c", "b", "a"];
  const orders = ["cba", "db"].map((nodes) => table.upsert(rowOf(nodes))[0]?.orderAmong(speakers));
  expect(orders.map((order) => order?.nodes.join(""))).toEqual(["abc", "bd"]);
});

test("a candidate is in the order once it has a speaker", () => {
  const [vip] = new VipTable().upsert(rowOf("abc"));
  expect(vip?.orderAmong(["c", "b"]).nodes).toEqual(["b", "c"]);
  expect(vip?.orderAmong(["c", "b", "a"]).nodes).toEqual(["a", "b", "c"]);
});

test("an address that moves to another group changes both groups", () => {
  const table = new VipTable();
  table.upsert(rowOf());
  table.upsert(rowOf("abcde", { address: SECOND_VIP }));
  const changed = table.upsert(rowOf("abcde", { address: SECOND_VIP, group: SECOND_VIP }));
  expect(changed.map(({ rows }) => [...rows.keys()])).toEqual([[VIP], [SECOND_VIP]]);
});

test("a group ends with its last address", () => {
  const table = new VipTable();
  table.upsert(rowOf());
  table.upsert(rowOf("abcde", { address: SECOND_VIP }));
  table.remove(VIP);
  expect(table.named(VIP)).toBeDefined();
  table.remove(SECOND_VIP);
  expect(table.named(VIP)).toBeUndefined();
});

test("rows with equal candidates share one list, also if they arrive one by one", () => {
  const table = new VipTable();
  const lists = [VIP, SECOND_VIP].map((address) => {
    table.upsert(rowOf("abcde", { address, group: address }));
    return table.of(address)?.rows.get(address)?.candidates;
  });
  expect(lists[0]).toHaveLength(5);
  expect(lists[0]).toBe(lists[1]);
});
