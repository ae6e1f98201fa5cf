/** What speakers do with the second address of a Service until it has passed its check. */
import { afterEach, beforeEach, expect, test } from "vitest";
import { ADDRESS_ASSIGNED, gainedSentence } from "../../../lib/config/service-conditions.ts";
import { endpointSlices, services, speakerStatuses } from "../../../lib/kube/objects.ts";
import { speakerStatusOf } from "../../../lib/status/speaker-status.ts";
import { startBgpCluster, stopCluster } from "./bgp-cluster-fake.ts";
import { addService, Cluster, setPool } from "./cluster-fake.ts";

const [FIRST, SECOND] = ["172.20.255.200", "fd00::1"];
const NODES = ["node1", "node2", "node3"];

let cluster: Cluster;

beforeEach(() => {
  cluster = new Cluster();
});

afterEach(() => stopCluster(cluster));

/** Gives the Service both addresses. The controller records `gained` as new. */
async function assign(gained: string | undefined, name = "svc1"): Promise<void> {
  const service =
    cluster.api.peek(services, { namespace: "default", name }) ?? expect.unreachable();
  const record = gained === undefined ? "" : `. ${gainedSentence(gained)}`;
  const message = `${FIRST} and ${SECOND} from pool "my-ippool"${record}`;
  const condition = {
    status: "True",
    reason: "Assigned",
    message,
    lastTransitionTime: "",
  } as const;
  setPool(cluster.api, ["172.20.255.0/24", "fd00::/120"]);
  await cluster.clock.advance(1_000);
  cluster.api.put(services, {
    ...service,
    status: {
      loadBalancer: { ingress: [{ ip: FIRST }, { ip: SECOND }] },
      conditions: [{ type: ADDRESS_ASSIGNED, ...condition }],
    },
  });
  await cluster.clock.advance(2_000);
}

function leadersOf(address: string): string[] {
  return NODES.filter((node) => cluster.threads.get(node)?.led.has(address));
}

/** The group of the address in the table of each node that has it. */
function groupsOf(address: string): string[] {
  return NODES.flatMap((node) => cluster.threads.get(node)?.rows.get(address)?.group ?? []);
}

function reporters(): string[] {
  return cluster.api
    .peekAll(speakerStatuses)
    .filter((each) => (speakerStatusOf(each).checkedAddresses ?? []).length > 0)
    .map(({ metadata }) => metadata.name);
}

test.each([
  [FIRST, SECOND],
  [SECOND, FIRST],
])("the leader of %s checks %s, and then they move together", async (old, gained) => {
  addService(cluster.api, "svc1", old);
  await cluster.start(...NODES);
  await assign(gained);
  expect(leadersOf(old)).toHaveLength(1);
  expect([groupsOf(gained), leadersOf(gained), reporters()]).toEqual([
    [gained, gained, gained],
    leadersOf(old),
    leadersOf(old),
  ]);
  await assign(undefined);
  expect([groupsOf(SECOND), reporters()]).toEqual([[FIRST, FIRST, FIRST], []]);
});

test("the check follows the other address to its next leader", async () => {
  addService(cluster.api, "svc1", FIRST, { externalTrafficPolicy: "Local" });
  await cluster.start(...NODES);
  await assign(SECOND);
  const slice = cluster.api.peekAll(endpointSlices)[0] ?? expect.unreachable();
  cluster.api.put(endpointSlices, { ...slice, endpoints: [{ addresses: [], nodeName: "node3" }] });
  await cluster.clock.advance(2_000);
  expect([leadersOf(FIRST), leadersOf(SECOND), reporters()]).toEqual([
    ["node3"],
    ["node3"],
    ["node3"],
  ]);
});

test("another node can check the address, if the leader has no interface for it", async () => {
  addService(cluster.api, "svc1", FIRST);
  await cluster.start(...NODES);
  await assign(SECOND);
  const { candidates = [] } = cluster.threads.get("node1")?.rows.get(SECOND) ?? {};
  expect(candidates.map(({ node }) => node)).toEqual(NODES);
});

test("an address that another Service has stays where it is, and has passed", async () => {
  addService(cluster.api, "svc1", FIRST);
  addService(cluster.api, "other", SECOND);
  await cluster.start(...NODES);
  await assign(SECOND);
  expect([groupsOf(SECOND), reporters()]).toEqual([[SECOND, SECOND, SECOND], leadersOf(SECOND)]);
});

test("an address that only BGP announces passes without a check", async () => {
  cluster = await startBgpCluster();
  await assign(SECOND);
  expect(reporters().toSorted()).toEqual(["node1", "node2"]);
});
