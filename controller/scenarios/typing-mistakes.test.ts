/** A mistyped annotation gets no meaning, and the Service's condition names the mistake. */
import { expect, test } from "vitest";
import { World } from "./world-fake.ts";

const IPS = "metallb.io/loadBalancerIPs";
const POOL = "metallb.io/address-pool";

async function outcomeOf(annotations: Record<string, string>): Promise<unknown[]> {
  const world = new World();
  world.pool("lan", ["10.0.0.1-10.0.0.9"]);
  world.service("a", { annotations });
  await world.lead();
  const { loadBalancer, conditions } = world.get("a").status ?? {};
  return [loadBalancer?.ingress?.[0]?.ip, conditions?.[0]?.message];
}

test.each([
  [IPS, "10.0.0.5,", `${IPS} ends with a comma`],
  [IPS, "10.0.0.5, fd00::5,\n", "ends with a comma"],
  [IPS, ",10.0.0.5", "starts with a comma"],
  [IPS, "10.0.0.5,,fd00::5", "two commas in a row"],
  [POOL, "lan ", '"lan " (it ends with a space). Correct the annotation'],
  [POOL, "lan,", '"lan," (it ends with a comma). Correct the annotation'],
  [POOL, "LAN", `"LAN" (it isn't in lowercase). Correct the annotation`],
  [POOL, "lan\n", '"lan\\n" (it contains U+000A, a line break)'],
  [POOL, "my\u2013lan", '"my\\u2013lan" (it contains U+2013, an en dash'],
  [IPS, " ", "only spaces"],
  [IPS, "10.0.0.5\u200b", '"10.0.0.5\\u200b" (it contains U+200B, an invisible character)'],
])("%s: %j gets no IP", async (key, value, message) => {
  expect(await outcomeOf({ [key]: value })).toEqual([undefined, expect.stringContaining(message)]);
});

test.each([
  ["MetalLB.io/loadBalancerIPs", "10.0.0.5", `prefix isn't in lowercase. Did you mean ${IPS}?`],
  ["METALLB.Universe.tf/loadbalancerips", "10.0.0.5", `Did you mean ${IPS}?`],
  ["metalb.io/loadBalancerIPs", "10.0.0.5", `Did you mean ${IPS}?`],
  ["metallb.universe.io/address-pool", "x", "Did you mean metallb.io/address-pool?"],
  ["metallb.io/allow-shared-ip", "key ", "allow-shared-ip ends with a space"],
  ["metallb.io/connection-test", "false ", "it ends with a space"],
  ["metallb.io/connection-test", "False", "it isn't in lowercase"],
])("%s: %j gets the first free IP, and a hint", async (key, value, message) => {
  expect(await outcomeOf({ [key]: value })).toEqual(["10.0.0.1", expect.stringContaining(message)]);
});

test.each([
  [IPS, " 10.0.0.1 "],
  ["metallb.io/allow-shared-ip", "clé à partager"],
  ["example.org/address-pool", "x"],
  ["metallb.example.org/team", "x"],
])("%s: %j is no mistake", async (key, value) => {
  expect(await outcomeOf({ [key]: value })).toEqual(["10.0.0.1", '10.0.0.1 from pool "lan"']);
});
