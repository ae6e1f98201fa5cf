import { expect, test } from "vitest";
import { routedInfoOf, type ContextOptions, contextOf, VIP, macOf } from "../context-fake.ts";
import { proxyMacFor } from "./proxy-responder.ts";

const request = { address: VIP, leader: "a", named: "all", interfaceName: "eth0" } as const;
const a = { state: "left" } as const;

// On the ring, "b" follows the leader "a". This node, "c", is the last.
test.each<[string | undefined, string, ContextOptions]>([
  [macOf("a"), "the leader's speaker restarts", { peers: { a } }],
  [macOf("a"), "the leader is suspect", { peers: { a: { state: "suspect" } } }],
  [undefined, "the leader is alive", { peers: { a: {} } }],
  [undefined, "another speaker comes first", { peers: { a, b: {} } }],
  [macOf("a"), "this speaker comes first", { node: "b", peers: { a, c: {} } }],
  [macOf("a"), "the first speaker is silent too", { peers: { a, b: { state: "suspect" } } }],
  [
    macOf("a"),
    "the first one is in another subnet",
    { peers: { a, b: { info: routedInfoOf("b") } } },
  ],
  [undefined, "this node is in another subnet", { info: routedInfoOf("c"), peers: { a } }],
])("a speaker answers with %s if %s", (mac, _, given) => {
  expect(proxyMacFor(request, contextOf(given))).toBe(mac);
});

test("a speaker answers only where the leader would", () => {
  const context = contextOf({ peers: { a } });
  expect(proxyMacFor({ ...request, named: ["eth1"] }, context)).toBeUndefined();
  expect(proxyMacFor({ ...request, interfaceName: "eth1" }, context)).toBeUndefined();
});
