import { describe, expect, test } from "vitest";
import {
  endpoints,
  node,
  resource,
  service,
  session,
  snapshotWith,
} from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { viewOf, viewWithSpeakers } from "../view/cluster-view.ts";
import { lossOf, Outcomes } from "./outcomes.ts";

const WEB = "default/web";
const ROUTER = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" };
const BGP = {
  l2Advertisements: [],
  l2Statuses: [],
  bgpPeers: [resource("router", ROUTER)],
  bgpAdvertisements: [resource("all", {})],
};
const LOCAL = { externalTrafficPolicy: "Local" } as const;
const SHARED = { ...LOCAL, annotations: { "metallb.io/allow-shared-ip": "key" } };

function outcomesWith(changes: Partial<Snapshot> = {}): Outcomes {
  return new Outcomes(viewOf(snapshotWith(changes)));
}

describe("the outcome of a Service", () => {
  test("keeps the present leader", () => {
    const outcomes = outcomesWith();
    expect(outcomes.isServed(WEB)).toBe(true);
    expect(outcomes.nodesOf(WEB)).toEqual({ leader: "node1", nextHops: [] });
  });

  test("has the nodes with pods as next hops, unless their session is down", () => {
    const local = { ...BGP, services: [service("web", "10.0.0.1", LOCAL)] };
    expect(outcomesWith(local).nodesOf(WEB).nextHops).toEqual(["node1", "node2"]);
    const bgpSessions = [session("node1", "Active"), session("node2", "Established")];
    expect(outcomesWith({ ...local, bgpSessions }).nodesOf(WEB).nextHops).toEqual(["node2"]);
  });

  test("needs no pod or status of Herald if the speakers are assumed", () => {
    const snapshot = snapshotWith({ ...BGP, pods: [] });
    const settings = { loadBalancerClass: undefined, ignoreExcludeLb: false };
    const outcomes = new Outcomes(viewWithSpeakers(snapshot, { nodes: ["node3"], settings }));
    expect(outcomes.nodesOf(WEB).nextHops).toEqual(["node3"]);
    expect(new Outcomes(viewOf(snapshot)).failureOf(WEB)?.reason).toBe("NoSpeaker");
  });

  test.each([
    ["layer 2", { l2Statuses: [] }],
    ["BGP", BGP],
  ])("is a failure if its shared IP goes to a node without its pods, with %s", (_, mode) => {
    const outcomes = outcomesWith({
      ...mode,
      services: [service("git", "10.0.0.1", SHARED), service("web", "10.0.0.1", SHARED)],
      endpointSlices: [endpoints("git", "node2"), endpoints("web", "node3")],
    });
    expect(outcomes.isServed("default/git")).toBe(true);
    expect(outcomes.failureOf(WEB)?.message).toMatch(
      /^node2 gets the traffic of the shared IP 10.0.0.1, but/,
    );
  });

  test.each<[string, Partial<Snapshot>]>([
    [
      'L2Advertisement "lan" names the pool "pol", which doesn\'t exist',
      { l2Advertisements: [resource("lan", { ipAddressPools: ["pol"] })] },
    ],
    [
      'BGPAdvertisement "all" names the pool "pol", which doesn\'t exist',
      { ...BGP, bgpAdvertisements: [resource("all", { ipAddressPools: ["pol"] })] },
    ],
    [
      'only to "ruoter", and no valid BGPPeer has such a name',
      { ...BGP, bgpAdvertisements: [resource("all", { peers: ["ruoter"] })] },
    ],
    ["there is no valid BGPPeer", { ...BGP, bgpPeers: [] }],
    [
      "carry no IPv4 routes",
      { ...BGP, bgpPeers: [resource("router", { ...ROUTER, peerAddress: "fd00::1" })] },
    ],
    [
      'the nodeSelectors of BGPPeer "router" match no node',
      {
        ...BGP,
        bgpPeers: [resource("router", { ...ROUTER, nodeSelectors: [{ matchLabels: { a: "b" } }] })],
      },
    ],
    ["NetworkUnavailable", { nodes: [node("node1", {}, { NetworkUnavailable: "True" })] }],
  ])("names the cause of a loss: %s", (cause, changes) => {
    const after = outcomesWith(changes);
    expect(lossOf(WEB, outcomesWith(), after)?.message).toContain(cause);
    expect(lossOf(WEB, after, after)).toBeUndefined();
  });
});
