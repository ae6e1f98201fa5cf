/** What `simulate drain`, `move`, and `rebalance` state is true in random clusters. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { l2Status } from "../../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { Snapshot } from "../../../lib/diagnosis/cluster/snapshot.ts";
import { ineligibleReasonOf } from "../../../lib/diagnosis/reachability/ineligible-nodes.ts";
import { eligibilityOf } from "../../../lib/placement/eligibility.ts";
import { type ClusterView, viewOf } from "../view/cluster-view.ts";
import { planMove } from "./planned-move.ts";
import {
  afterDrain,
  afterElection,
  anyCluster,
  servedIn,
  snapshotOf,
} from "./random-cluster-fake.ts";
import { addressesStayingOn, planRebalance } from "./rebalance.ts";
import { simulateDrain } from "./simulate-drain.ts";

const PREFERRED = "metallb.io/preferred-node";

function forEachCluster(check: (view: ClusterView, node: string) => void): void {
  const anyNode = fc.constantFrom("node1", "node2");
  const property = fc.property(anyCluster, anyNode, (cluster, node) => {
    check(viewOf(snapshotOf(cluster)), node);
  });
  fc.assert(property, { numRuns: 1000 });
}

/** The snapshot in which these Services are pinned to the node, or to none. */
function withPin(snapshot: Snapshot, keys: readonly string[], node?: string): Snapshot {
  const services = snapshot.services.map((service) => {
    if (!keys.includes(`default/${service.metadata.name}`)) return service;
    const { [PREFERRED]: _former, ...others } = service.metadata.annotations ?? {};
    const annotations = node === undefined ? others : { ...others, [PREFERRED]: node };
    return { ...service, metadata: { ...service.metadata, annotations } };
  });
  return { ...snapshot, services };
}

test("a simulated drain names exactly the Services that are lost, and each new leader", () => {
  forEachCluster((view, node) => {
    const after = afterDrain(view.snapshot, node);
    const served = servedIn(after);
    const moves = simulateDrain(view, node);
    const lost = moves.filter(({ failure }) => failure !== undefined);
    expect(lost.map(({ service }) => service)).toEqual(
      servedIn(view.snapshot).filter((key) => !served.includes(key)),
    );
    const { services } = viewOf(after);
    for (const key of served) {
      const to = moves.find(({ service }) => service === key)?.to;
      expect(to ?? view.services.get(key)?.leader?.node).toBe(services.get(key)?.leader?.node);
    }
    for (const { service, message } of lost) {
      const pods = [...(view.services.get(service)?.serving.nodes.keys() ?? [])];
      expect(message.startsWith("All its ready pods")).toBe(pods.join() === node);
    }
  });
});

test("a move is accepted only if it lasts, and advises --pin only if that is accepted", () => {
  forEachCluster((view, node) => {
    const plan = planMove(view, "default/s0", node);
    const pinned = planMove(view, "default/s0", node, true);
    const advisesPin = plan.kind === "refused" && plan.message.includes("--pin");
    expect(advisesPin).toBe(plan.kind === "refused" && pinned.kind === "possible");
    for (const each of [plan, pinned].filter((one) => one.kind === "possible")) {
      const before = each === plan ? view.snapshot : withPin(view.snapshot, each.services, node);
      const l2Statuses = each.services.map((key) => l2Status(key.replace("default/", ""), node));
      const { services } = viewOf(afterElection({ ...before, l2Statuses }));
      expect(services.get("default/s0")?.leader?.node).toBe(node);
    }
  });
});

test("each move and each advice of rebalance is accepted", () => {
  forEachCluster((view, node) => {
    const drain = planRebalance(view, node);
    const staying = addressesStayingOn(node, drain, view);
    const advised = staying.flatMap(({ why }) => [...why.matchAll(/move (\S+) (\S+) --pin/g)]);
    const plans = [
      ...[...drain, ...planRebalance(view)].map(({ services: [key = ""], to }) =>
        planMove(view, key, to),
      ),
      ...advised.map(([, key = "", to = ""]) => planMove(view, key, to, true)),
    ];
    expect(plans.filter(({ kind }) => kind !== "possible")).toEqual([]);
    expect(staying.filter(({ why }) => /--pin|prefers/.test(why))).toHaveLength(advised.length);
    const prefers = JSON.stringify(view.snapshot.l2Advertisements).includes("preferred");
    expect(prefers || advised.length === 0).toBe(true);
    for (const { pinned, why } of staying.filter((each) => each.why.includes("pinned"))) {
      const unpinned = viewOf(withPin(view.snapshot, pinned));
      const moved = planRebalance(unpinned, node).flatMap(({ services }) => services);
      expect(moved, why).toContain(pinned[0]);
    }
  });
});

test("a node has a reason to be ineligible exactly if it's no candidate", () => {
  forEachCluster(({ services, cluster: { parts, coverage } }) => {
    const advertisements = { layer2: parts.config.l2Advertisements, bgp: [] };
    for (const { info, serving } of services.values().filter((each) => each.serving.any)) {
      const criteria = { service: info, serving, advertisements, settings: coverage.options };
      const eligibility = eligibilityOf(info, serving, coverage);
      const candidates = eligibility.kind === "announce" ? eligibility.candidates : [];
      const eligible = parts.nodes.filter((node) => !ineligibleReasonOf(node, criteria));
      expect(eligible.map(({ name }) => name)).toEqual(candidates.map(({ node }) => node));
    }
  });
});
