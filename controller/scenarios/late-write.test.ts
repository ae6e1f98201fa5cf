/** A write of a former leader that arrives after another one has taken over. */
import { describe, expect, test } from "vitest";
import { DelayingClient, DuplicateDetectingClient } from "./delaying-client-fake.ts";
import { oneAddress } from "./world-fake.ts";

/** When another process can get the Lease, counted from the last write of the former leader. */
const NEXT_LEADER_MS = 11_000;

describe("a leader that dies with a patch in the API server", () => {
  test("can give an address twice briefly, but no other Service loses its address", async () => {
    const world = oneAddress("first", "a");
    const old = new DelayingClient(world.client);
    const dying = await world.lead({ client: old });
    expect([world.ip("first"), world.condition("a")]).toEqual(["10.0.0.1", "False NoFreeAddress"]);
    // The patch that gives the free address to "a" hangs.
    old.delay("change");
    world.drop("first");
    await world.settle(100);
    void dying.stop();
    // The next leader serves "b" first, because it is older. So it writes nothing to "a", and the
    // late patch is still valid.
    world.service("b", { created: -1, spec: { loadBalancerIP: "10.0.0.1" } });
    await world.settle(NEXT_LEADER_MS);
    const next = new DuplicateDetectingClient(world);
    await world.lead({ client: next });
    expect(world.ip("b")).toBe("10.0.0.1");
    const writesBefore = world.client.calls.length;
    old.onPatched = next.onPatched;
    old.release();
    await world.settle();
    expect(next.duplicates).toEqual(["10.0.0.1,10.0.0.1"]);
    expect([world.ip("a"), world.ip("b")]).toEqual([undefined, "10.0.0.1"]);
    const patched = world.client.calls
      .slice(writesBefore)
      .filter(({ verb, plural }) => verb === "patch" && plural === "services");
    expect(patched.map(({ name }) => name?.name)).toEqual(["a", "a"]);
  });
});

describe("what a leader writes to Services", () => {
  test("depends on the version that it was made from", async () => {
    const world = oneAddress("a", "b");
    await world.lead();
    world.change("a", ({ spec }) => {
      spec.type = "ClusterIP";
    });
    await world.settle();
    expect(world.ip("b")).toBe("10.0.0.1");
    const patches = world.client.calls.filter(
      ({ verb, plural }) => verb === "patch" && plural === "services",
    );
    expect(patches.length).toBeGreaterThan(3);
    for (const { body } of patches) {
      expect(body).toMatchObject({
        metadata: { resourceVersion: expect.stringMatching(/^[0-9]+$/) },
      });
    }
  });
});
