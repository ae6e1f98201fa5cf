/**
 * An attacker with one node's token can write any status that passes its CRD. These tests generate
 * such statuses, and expect that none does lasting harm to the plugin or the controller.
 */
import fc from "fast-check";
import { expect, test } from "vitest";
import { herald, NAMES_CLUSTER } from "../../cli/command-fake.ts";
import { ActivePeriod } from "../../controller/active-period.ts";
import { Cluster } from "../../controller/down-nodes/cluster-fake.ts";
import { ANNOUNCED } from "../../lib/config/service-conditions.ts";
import {
  endpoints,
  NOW,
  resource,
  service,
  snapshotWith,
} from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import { SNAPSHOT_SOURCES, type Snapshot } from "../../lib/diagnosis/cluster/snapshot.ts";
import { failingKeys } from "../../lib/kube/failure-log.ts";
import { type CustomResource, type KubeObject, services } from "../../lib/kube/objects.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { createSharedMetrics } from "../../lib/server/metrics.ts";
import { type Schema, schemaOf } from "../crds/schemas.ts";

/** Realistic values for the fields whose names match, so that Herald doesn't ignore the status. */
const PLAUSIBLE: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^serviceName$/, ["web", "routed"]],
  [/^serviceNamespace$/, ["default"]],
  [/^services$/, ["default/web"]],
  [/^addresses$/, ["10.0.0.200/24", "10.0.0.1/24", "fd00::2/64", "10.0.0.2/999", "::::/1"]],
  [/node|from|leader/i, ["node1", "node2", "node3"]],
  [/address|nextHop/i, ["10.0.0.1", "10.0.1.1", "fd00::1"]],
  [/peer/i, ["router"]],
  [/^pool$/, ["pool"]],
  [/^mac$/, ["02:00:00:00:00:09"]],
  [/^result$/, ["Connected", "Partial", "Refused", "Silence", "OtherHost", "NoHost"]],
  [/^reason$/, ["LeaderDead", "HandedOver"]],
];
const ODD_TEXTS = ["", "/", "a/b/c", "..", ":::", "0", "constructor", "toString", "__proto__"];
/** Texts that the API server accepts as a date-time, although `Date.parse` refuses some. */
const TIMES = [NOW, "0000-01-01T00:00:00Z", "9999-12-31t23:59:59x9+99:99", `${NOW}Tail`];
const INTEGERS = [0, 1, 80, -1, 65_536, 2 ** 31, 2 ** 62, -(2 ** 62)];
/** A list length that exceeds the limit on a function's arguments, but still fits into etcd. */
const HUGE_LIST = 200_000;

function textsOf(
  { format, pattern = "", maxLength = 5_000 }: Schema,
  field: string,
): fc.Arbitrary<string> {
  if (format === "date-time") return fc.constantFrom(...TIMES);
  const plausible = PLAUSIBLE.find(([fields]) => fields.test(field))?.[1] ?? [];
  const texts = [...plausible, ...ODD_TEXTS, "a".repeat(maxLength)].filter((text) =>
    new RegExp(pattern).test(text),
  );
  const isPlausible = (text: string): boolean => plausible.includes(text);
  return fc.oneof(
    ...texts.map((text) => ({ arbitrary: fc.constant(text), weight: isPlausible(text) ? 15 : 1 })),
  );
}

function valuesOf(schema: Schema, field: string): fc.Arbitrary<unknown> {
  const { type, items, properties = {}, required = [] } = schema;
  const { minimum = -Infinity, maximum = Infinity, maxItems } = schema;
  if (schema.enum !== undefined) return fc.constantFrom(...schema.enum);
  if (type === "string") return textsOf(schema, field);
  if (type === "boolean") return fc.boolean();
  if (type === "integer") {
    return fc.constantFrom(...INTEGERS.filter((each) => each >= minimum && each <= maximum));
  }
  if (items !== undefined) {
    const item = valuesOf(items, field);
    const length = maxItems ?? HUGE_LIST;
    const full = item.filter((each) => JSON.stringify(each).length * length < 1_500_000);
    const few = { arbitrary: fc.array(item, { maxLength: 3 }), weight: 100 };
    if (items.type === "object") return few.arbitrary;
    return fc.oneof(few, { arbitrary: full.map((each) => Array(length).fill(each)), weight: 1 });
  }
  const fields = Object.entries(properties).map(([name, each]) => {
    const values = valuesOf(each, name);
    return [name, required.includes(name) ? values : fc.option(values, { nil: undefined })];
  });
  return fc
    .record<Record<string, unknown>>(Object.fromEntries(fields))
    .map((object) =>
      Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)),
    );
}

function objectsOf(file: string, nameOf: (node: string) => string): fc.Arbitrary<CustomResource[]> {
  const status = valuesOf(schemaOf(file).properties?.["status"] ?? expect.unreachable(), "");
  return fc
    .array(status, { maxLength: 3 })
    .map((all) =>
      all.map((each, index) => resource(nameOf(`node${index + 1}`), {}, each as object)),
    );
}

const STATUSES = fc.record({
  speakerStatuses: objectsOf("speakerstatus", (node) => node),
  l2Statuses: objectsOf("servicel2status", (node) => `odd-${node}`),
  bgpStatuses: objectsOf("servicebgpstatus", (node) => `odd-${node}`),
  bgpSessions: objectsOf("bgpsessionstate", (node) => `odd-${node}`),
  configurationStates: objectsOf("configurationstate", (node) => `speaker-${node}`),
});

/** The Service "web" is announced in layer 2 mode, and "routed" over BGP. */
const CLUSTER: Snapshot = snapshotWith({
  services: [service("web", "10.0.0.1"), service("routed", "10.0.1.1")],
  endpointSlices: [endpoints("web", "node1"), endpoints("routed", "node2")],
  pools: [...snapshotWith().pools, resource("routed", { addresses: ["10.0.1.0/24"] })],
  l2Advertisements: [resource("layer2", { ipAddressPools: ["pool"] })],
  bgpAdvertisements: [resource("routed", { ipAddressPools: ["routed"] })],
  bgpPeers: [resource("router", { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.1" })],
});
const RUNS = { numRuns: 30 };

test.each([
  "status",
  "doctor",
  "services -A -o wide",
  "explain web",
  "explain routed",
  "simulate drain node1",
])("kubectl herald %s works", async (words) => {
  const works = fc.asyncProperty(STATUSES, async (statuses) => {
    const configurationStates = [resource("controller", {}), ...statuses.configurationStates];
    const { out, err } = await herald(words, { ...CLUSTER, ...statuses, configurationStates });
    expect(["", NAMES_CLUSTER]).toContain(err);
    expect(out).not.toMatch(/\bNaN|undefined|\[object |\[native /);
  });
  await fc.assert(works, RUNS);
});

function* entriesOf(lists: Partial<Snapshot>): Generator<Parameters<Cluster["client"]["put"]>> {
  for (const [name, { type }] of Object.entries(SNAPSHOT_SOURCES)) {
    const objects: readonly KubeObject[] = lists[name as keyof typeof SNAPSHOT_SOURCES] ?? [];
    for (const object of objects) yield [type, object];
  }
}

test("the controller keeps working, and forgets the statuses when they are gone", async () => {
  // The count covers the whole process, which has run other test files.
  const failing = (): number => [...failingKeys().values()].reduce((sum, each) => sum + each, 0);
  const failingBefore = failing();
  const recovers = fc.asyncProperty(STATUSES, async (statuses) => {
    const cluster = new Cluster("");
    const { client, clock } = cluster;
    const errors: unknown[] = [];
    const log = { ...silentLogger, error: (...line: unknown[]) => void errors.push(line) };
    for (const entry of entriesOf(CLUSTER)) client.put(...entry);
    const activePeriod = new ActivePeriod({
      client: Object.assign(client, { close() {} }),
      clock,
      log,
      random: seededRandom(1),
      recorder: { event() {} },
      metrics: createSharedMetrics(),
      namespace: CLUSTER.namespace,
      lbClass: undefined,
      podName: undefined,
    });
    void activePeriod.start();
    const stopMarking = cluster.start({ log });
    const outcome = async (): Promise<unknown> => {
      await clock.advance(60_000);
      expect([errors, failing()]).toEqual([[], failingBefore]);
      return client.peekAll(services).map(({ status }) => ({
        ingress: status?.loadBalancer?.ingress,
        message: status?.conditions?.find(({ type }) => type === ANNOUNCED)?.message,
      }));
    };
    const before = await outcome();
    for (const entry of entriesOf(statuses)) client.put(...entry);
    await outcome();
    for (const [type, { metadata }] of entriesOf(statuses)) client.remove(type, metadata);
    expect(await outcome()).toEqual(before);
    await Promise.all([activePeriod.finish(), stopMarking()]);
  });
  await fc.assert(recovers, RUNS);
});
