import { expect, test, vi } from "vitest";
import { KubeError } from "../../lib/kube/client.ts";
import { configurationStates, events, services } from "../../lib/kube/objects.ts";
import { refusedServicesOf } from "../../lib/status/refused-services.ts";
import { DelayingClient } from "./delaying-client-fake.ts";
import { NAMESPACE, oneAddress, type World } from "./world-fake.ts";

const FORBIDDEN = 'services "a" is forbidden:';
const POLICY = `${FORBIDDEN} ValidatingAdmissionPolicy 'p' with binding 'p' denied request:`;
const OWN_POLICY = `${POLICY} Herald's controller must not change the metadata of this object.`;
const WEBHOOK = 'admission webhook "w" denied the request:';

/** Fails all patches of Services, each with a different text, until the result is called. */
function refuse({ client }: World, message = OWN_POLICY, code = 403): () => void {
  const patch = client.patch.bind(client);
  let attempt = 0;
  const spy = vi.spyOn(client, "patch").mockImplementation(async (type, ...rest) => {
    if (type.plural !== services.plural) return patch(type, ...rest);
    throw new KubeError({ code, reason: "", message: `${message} ${attempt++}` });
  });
  return () => spy.mockRestore();
}

function listed({ client }: World): string[] {
  return refusedServicesOf(client.peekAll(configurationStates)).map(({ service }) => service);
}

test.each([
  [403, /must not change.*mutating webhook.*Exclude the resource services\/status/, OWN_POLICY],
  [422, /house rule.*Change the ValidatingAdmissionPolicy 'p'/, `${POLICY} house rule`],
  [400, /Change the admission webhook "w"/, `${WEBHOOK} ${OWN_POLICY}`],
  [500, /: x x .*the Service changes\.$/, WEBHOOK + "\n\u001Bx".repeat(5_000)],
  [422, /metadata\.labels/, 'Service "a" is invalid: metadata.labels: Invalid value'],
  [422, /Make it smaller/, 'Service "a" is invalid: metadata.annotations: Too long: may not be'],
  [500, /Make it smaller/, "etcdserver: request is too large"],
])("a refusal with code %i gets one event that says %s", async (code, says, message) => {
  const world = oneAddress("a");
  refuse(world, message, code);
  await world.lead();
  await world.settle(300_000);
  expect(world.events("a")).toEqual([expect.stringMatching(says)]);
  expect(listed(world)).toEqual(["default/a"]);
});

test.each([
  [0, "connection refused"],
  [403, `${FORBIDDEN} User "u" cannot patch resource "services/status"`],
  [403, `${FORBIDDEN} not yet ready to handle request`],
  [409, "the object has been modified"],
  [429, "too many requests"],
  [500, 'Internal error occurred: failed calling webhook "w"'],
])("%i %s is no refusal", async (code, message) => {
  const world = oneAddress("a");
  refuse(world, message, code);
  await world.lead();
  await world.settle(60_000);
  expect([world.events("a"), listed(world)]).toEqual([[], []]);
});

test("a refusal by another webhook gets its own event", async () => {
  const world = oneAddress("a");
  const allow = refuse(world);
  await world.lead();
  allow();
  refuse(world, WEBHOOK);
  await world.settle(10_000);
  expect(world.events("a")).toEqual(
    [OWN_POLICY, WEBHOOK].map((text) => expect.stringContaining(text)),
  );
});

test("after hours, expired events and a deleted list come back", async () => {
  const world = oneAddress(...Array.from({ length: 101 }, (_, index) => `s${index}`));
  refuse(world);
  await world.lead();
  await world.settle(2 * 3_600_000);
  for (const { metadata } of world.client.peekAll(events)) world.client.remove(events, metadata);
  world.client.remove(configurationStates, { namespace: NAMESPACE, name: "controller" });
  await world.settle(600_000);
  expect([world.client.peekAll(events).length, listed(world).length]).toEqual([101, 100]);
});

test.each<[string, (world: World, allow: () => void) => void]>([
  ["the write succeeds", (_, allow) => allow()],
  ["the Service is deleted", (world) => world.drop("a")],
  ["no write is needed anymore", (world) => world.pool("p", ["10.0.0.1/32"])],
  [
    "the write fails for another reason",
    (world, allow) => {
      allow();
      refuse(world, "no etcd leader", 500);
    },
  ],
])("the refusal of a Service that has an IP ends when %s", async (_, end) => {
  const world = oneAddress("a");
  await world.lead();
  const allow = refuse(world);
  world.pool("p", ["10.0.0.2/32"]);
  await world.settle(5_000);
  expect(listed(world)).toEqual(["default/a"]);
  end(world, allow);
  await world.settle(60_000);
  expect(listed(world)).toEqual([]);
  const before = world.client.peekAll(events);
  await world.settle(600_000);
  expect(world.client.peekAll(events)).toEqual(before);
});

test("a refusal of the addresses lasts if the condition Announced can be written", async () => {
  const world = oneAddress("a");
  refuse(world);
  const { refusals } = await world.lead();
  // By now, retries are rare, so none reports the refusal anew.
  await world.settle(600_000);
  await refusals.track(world.get("a"), "announced", Promise.resolve());
  await world.settle();
  expect(listed(world)).toEqual(["default/a"]);
});

test("ignores a refusal that arrives after the deletion of the Service", async () => {
  const world = oneAddress("a");
  const client = new DelayingClient(world.client);
  client.delay("change");
  refuse(world);
  await world.lead({ client });
  world.drop("a");
  await world.settle();
  client.release();
  await world.settle(5_000);
  expect([world.events("a"), listed(world)]).toEqual([[], []]);
});

test("a new controller removes the refusals of its predecessor", async () => {
  const world = oneAddress("a");
  const allow = refuse(world);
  const first = await world.lead();
  await world.settle();
  await first.stop();
  expect([listed(world), world.clock.timers]).toEqual([["default/a"], 0]);
  allow();
  await world.lead();
  expect(listed(world)).toEqual([]);
});
