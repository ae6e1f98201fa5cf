import { expect, onTestFinished, test } from "vitest";
import { bgpPeers } from "../../../lib/kube/objects.ts";
import {
  PEER_SPEC as spec,
  sessionStates,
  startBgpCluster,
  stopCluster,
} from "./bgp-cluster-fake.ts";
import { namespace } from "./cluster-fake.ts";

test("writes nothing while the router stays away, and reports its return", async () => {
  const cluster = await startBgpCluster();
  onTestFinished(() => stopCluster(cluster));
  cluster.router.refusal = "connection refused";
  cluster.api.put(bgpPeers, {
    metadata: { name: "router", namespace },
    spec: { ...spec, peerPort: 180 },
  });
  await cluster.clock.advance(15_000);
  const writes = (): number =>
    cluster.api.calls.filter(
      ({ verb, plural }) => verb === "patch" && plural === "bgpsessionstates",
    ).length;
  const before = writes();
  await cluster.clock.advance(60_000);
  expect(writes()).toBe(before);
  expect(sessionStates(cluster)[0]).toMatchObject({
    bgpStatus: "Idle",
    lastError: expect.stringMatching(/refused/),
  });
  cluster.router.refusal = undefined;
  await cluster.clock.advance(7_000);
  expect(sessionStates(cluster)[0]).toMatchObject({ bgpStatus: "Established" });
});
