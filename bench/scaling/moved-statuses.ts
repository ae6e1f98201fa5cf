/** For how long the ServiceL2Statuses still name a node that has died. */
import assert from "node:assert/strict";
import type { Host } from "../../lab/cluster/hosts.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { poll } from "../../lab/poll.ts";
import type { CustomResource } from "../../lib/kube/objects.ts";
import { serviceOf } from "../../speaker/main-thread/status/writers/leader-statuses.ts";
import { NODE_LABEL, objectName } from "../../speaker/main-thread/status/writers/status-objects.ts";
import { isWrite } from "./audit-log.ts";
import type { Testbed } from "./testbed.ts";

const STATUSES = `/apis/metallb.io/v1beta1/namespaces/${HERALD_NAMESPACE}/servicel2statuses`;
const TIMEOUT_MS = 120_000;

/**
 * The Services ("namespace/name") whose ServiceL2Status names the node.
 *
 * @throws AssertionError if there are none
 */
export async function servicesLedBy({ api }: Testbed, node: Host): Promise<string[]> {
  const list = await api.call("GET", `${STATUSES}?labelSelector=${NODE_LABEL}=${node.name}`);
  const { items } = list as { items: CustomResource[] };
  assert.ok(items.length > 0, `${node.name} has no VIP to lose`);
  return items.flatMap((each) => serviceOf(each) ?? []);
}

/**
 * Waits until each Service has a status of another node, and none of the dead one. Returns the time
 * of the last of those writes (Unix milliseconds).
 */
export async function untilStatusesMoved(
  { audit, nodes }: Testbed,
  services: readonly string[],
  { dead, since }: { readonly dead: Host; readonly since: number },
): Promise<number> {
  const lastWrite = async (): Promise<number | undefined> => {
    const writes = (await audit.since(since)).filter(isWrite);
    // The first write of a new leader's object only creates it, and later ones add a test's result.
    const firstAt = new Map(
      writes
        .filter(({ verb, resource }) => verb === "delete" || resource.endsWith("/status"))
        .filter(({ code }) => code === 200)
        .map(({ name, at }) => [name, at] as const)
        .toReversed(),
    );
    const timeOf = ({ name }: Host, service: string): number =>
      firstAt.get(objectName("l2", name, service)) ?? Infinity;
    const survivors = nodes.filter(({ name }) => name !== dead.name);
    const times = services.flatMap((service) => [
      timeOf(dead, service),
      Math.min(...survivors.map((node) => timeOf(node, service))),
    ]);
    const last = Math.max(...times);
    return last === Infinity ? undefined : last;
  };
  return poll(lastWrite, { timeoutMs: TIMEOUT_MS, intervalMs: 1000, what: "the new statuses" });
}
