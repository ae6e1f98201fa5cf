/** Services whose traffic goes to different nodes share an IP only on request. */
import { describe, expect, test } from "vitest";
import type { Service } from "../../lib/kube/objects.ts";
import { stripServiceForSpeaker } from "../../lib/kube/strip.ts";
import { serviceInfo } from "../../lib/placement/object-info.ts";
import { seniorFirst } from "../../lib/placement/serving-penalty.ts";
import { DUAL_STACK, IPV6_ONLY, World } from "./world-fake.ts";

const [FIRST, SECOND] = ["10.0.0.1", "10.0.0.2"];
const KEY = { "metallb.io/allow-shared-ip": "true" };
const REQUEST = { ...KEY, "metallb.io/loadBalancerIPs": FIRST };
/** A time longer than the grace period, in which a Service keeps an invalid IP (milliseconds). */
const SETTLED_MS = 60_000;

function cluster(port: number): Service["spec"] {
  return { ports: [{ port }] };
}

function local(port: number): Service["spec"] {
  return { ports: [{ port }], externalTrafficPolicy: "Local", selector: { app: `app-${port}` } };
}

async function start(): Promise<World> {
  const world = new World();
  world.pool("p", [`${FIRST}-${SECOND}`]);
  await world.lead();
  return world;
}

test("Services that request an IP share it, whatever their policies and selectors", async () => {
  const world = await start();
  world.service("git", { annotations: REQUEST, spec: cluster(22) });
  world.service("mail", { annotations: REQUEST, spec: local(25) });
  world.service("web", { annotations: REQUEST, spec: local(80) });
  await world.settle(SETTLED_MS);
  expect(["git", "mail", "web"].map((name) => world.ip(name))).toEqual([FIRST, FIRST, FIRST]);
});

test("automatic assignment doesn't join an IP on which any Service has other nodes", async () => {
  const world = await start();
  world.service("git", { annotations: REQUEST, spec: cluster(22) });
  world.service("web", { annotations: REQUEST, spec: local(80) });
  await world.settle();
  world.service("dns", { annotations: KEY, spec: cluster(53) });
  await world.settle(SETTLED_MS);
  expect(world.ip("dns")).toBe(SECOND);
});

test("Local Services share an IP automatically only if they select the same pods", async () => {
  const world = await start();
  world.service("http", { annotations: KEY, spec: local(80) });
  world.service("https", { annotations: KEY, spec: { ...local(80), ports: [{ port: 443 }] } });
  world.service("mail", { annotations: KEY, spec: local(25) });
  await world.settle();
  expect(["http", "https", "mail"].map((name) => world.ip(name))).toEqual([FIRST, FIRST, SECOND]);
});

test.each([
  ["a younger", 2],
  ["an older", 0],
])("a Service keeps its IP when %s one requests it, also after a restart", async (_, created) => {
  const world = new World();
  world.pool("p", [`${FIRST}-${SECOND}`]);
  const controller = await world.lead();
  world.service("git", { annotations: KEY, spec: cluster(22), created: 1 });
  await world.settle();
  world.service("web", { annotations: REQUEST, spec: local(80), created });
  await world.settle(SETTLED_MS);
  await controller.stop();
  await world.lead();
  await world.settle(SETTLED_MS);
  expect([world.ip("git"), world.ip("web")]).toEqual([FIRST, FIRST]);
});

test.each([
  ["port", cluster(2222)],
  ["traffic policy", local(22)],
])("the Service with a new key loses the IP, even if the other changes its %s", async (_, edit) => {
  const world = await start();
  world.service("git", { annotations: REQUEST, spec: cluster(22) });
  world.service("web", { annotations: REQUEST, spec: cluster(80) });
  await world.settle();
  world.change("web", ({ metadata }) => {
    metadata.annotations = { ...metadata.annotations, "metallb.io/allow-shared-ip": "other" };
  });
  await world.settle();
  world.change("git", ({ spec }) => Object.assign(spec, edit));
  await world.settle(SETTLED_MS);
  expect([world.ip("git"), world.ip("web")]).toEqual([FIRST, undefined]);
});

describe("speakers order the Services on an IP", () => {
  /** The older Service "old", and "new", in the order in which speakers serve them. */
  function orderOf(world: World): string[] {
    const infos = ["old", "new"].map((name) =>
      serviceInfo(stripServiceForSpeaker(world.get(name))),
    );
    return seniorFirst(infos).map(({ key }) => key.replace("default/", ""));
  }

  /** A cluster in which the Services were created a while ago, and no controller has run yet. */
  async function before(old: Parameters<World["service"]>[1]): Promise<World> {
    const world = new World();
    world.pool("p", [`${FIRST}-${SECOND}`, "fd00::1/128"]);
    world.service("old", { annotations: REQUEST, spec: local(25), ...old });
    world.service("new", { annotations: REQUEST, spec: local(80), ingress: [FIRST] });
    await world.settle(SETTLED_MS);
    return world;
  }

  test.each([
    ["by age, if Herald has adopted both", { ingress: [FIRST] }, ["old", "new"]],
    ["with one that MetalLB had left pending last", {}, ["new", "old"]],
  ])("%s", async (_, old, expected) => {
    const world = await before(old);
    await world.lead();
    expect([world.ip("old"), ...orderOf(world)]).toEqual([FIRST, ...expected]);
  });

  test.each([
    ["has moved there", SECOND, FIRST],
    ["has got it as its second address", "fd00::1", `${FIRST},fd00::1`],
  ])("with one last that %s", async (_, former, request) => {
    const requesting = (ips: string): Record<string, string> => ({
      ...KEY,
      "metallb.io/loadBalancerIPs": ips,
    });
    const spec = former === SECOND ? local(25) : { ...local(25), ...IPV6_ONLY };
    const world = await before({ annotations: requesting(former), ingress: [former], spec });
    await world.lead();
    expect(orderOf(world)).toEqual(["old", "new"]);
    world.change("old", (service) => {
      service.metadata.annotations = requesting(request);
      if (former !== SECOND) Object.assign(service.spec, DUAL_STACK);
    });
    await world.settle(SETTLED_MS);
    expect([world.ip("old"), ...orderOf(world)]).toEqual([request, "new", "old"]);
  });
});
