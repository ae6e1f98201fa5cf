/** Gives the current programs values that only a later version could write. */
import { expect, test } from "vitest";
import { herald } from "../../cli/command-fake.ts";
import { COULD_NOT_FIND_OUT } from "../../cli/context.ts";
import { ActivePeriod } from "../../controller/active-period.ts";
import { ANNOUNCED } from "../../lib/config/service-conditions.ts";
import { resource, service, snapshotWith } from "../../lib/diagnosis/cluster/snapshot-fake.ts";
import type { SnapshotLists } from "../../lib/diagnosis/cluster/snapshot.ts";
import { FakeKubeClient } from "../../lib/kube/fake/client-fake.ts";
import { type CustomResource, services } from "../../lib/kube/objects.ts";
import { FakeClock } from "../../lib/runtime/clock-fake.ts";
import { silentLogger } from "../../lib/runtime/log-fake.ts";
import { seededRandom } from "../../lib/runtime/random-fake.ts";
import { createSharedMetrics } from "../../lib/server/metrics.ts";
import { decodeMessage, encodeMessage } from "../../speaker/election/messages/message.ts";
import { type Schema, schemaOf } from "../crds/schemas.ts";
import { MESSAGES } from "./messages.ts";
import { readSamples } from "./samples.ts";

const NEW = "SomethingNew";
/** The load balancer class in the samples. */
const CLASS = "example.com/herald";
/** The fields that have a fixed set of values, although their schema lists none. */
const OPEN_ENUMS = ["reason", "result", "bfdStatus"];
const COMMANDS = [
  "doctor",
  "status",
  "services",
  "explain web",
  "simulate drain node1",
  "rebalance",
  "bundle",
];
const STATUSES = readSamples<Record<string, object>>("0.1.0/statuses.yaml");

/** The paths of all enums in a schema. In a list, they lead to the first entry. */
function enumsOf(schema: Schema, path: readonly string[] = []): (readonly string[])[] {
  if (schema.enum !== undefined || OPEN_ENUMS.includes(path.at(-1) ?? "")) return [path];
  const children = schema.items === undefined ? (schema.properties ?? {}) : { 0: schema.items };
  return Object.entries(children).flatMap(([key, child]) => enumsOf(child, [...path, key]));
}

function withNewValue(value: unknown, [key, ...rest]: readonly string[]): unknown {
  if (key === undefined) return NEW;
  const copy = structuredClone(value) as Record<string, unknown>;
  return Object.assign(copy, { [key]: withNewValue(copy[key], rest) });
}

/** A cluster with the statuses of 0.1.0, except that one field of one kind has a new value. */
function clusterWith(changedKind: string, path: readonly string[]): Partial<SnapshotLists> {
  const objects = (kind: string, name = "node1"): CustomResource[] => {
    const status = kind === changedKind ? withNewValue(STATUSES[kind], path) : STATUSES[kind];
    return [resource(name, {}, status as object)];
  };
  return {
    services: [service("web", "192.0.2.11", { loadBalancerClass: CLASS })],
    pools: [resource("main", { addresses: ["192.0.2.0/24"] })],
    l2Advertisements: [resource("all", {})],
    l2Statuses: objects("servicel2status"),
    bgpSessions: objects("bgpsessionstate"),
    speakerStatuses: objects("speakerstatus"),
    configurationStates: objects("configurationstate", "controller"),
  };
}

/** Runs a controller for a minute, and returns the status of the Service's condition Announced. */
async function announcedStatusIn(client: FakeKubeClient): Promise<string | undefined> {
  const clock = new FakeClock();
  const controller = new ActivePeriod({
    client: Object.assign(client, { close() {} }),
    clock,
    log: silentLogger,
    random: seededRandom(1),
    recorder: { event() {} },
    metrics: createSharedMetrics(),
    namespace: snapshotWith().namespace,
    lbClass: CLASS,
    podName: undefined,
  });
  void controller.start();
  await clock.advance(60_000);
  await controller.finish();
  const conditions = client.peekAll(services)[0]?.status?.conditions;
  return conditions?.find(({ type }) => type === ANNOUNCED)?.status;
}

const ENUMS = ["servicel2status", "bgpsessionstate", "speakerstatus", "configurationstate"].flatMap(
  (kind) => {
    const status = schemaOf(kind).properties?.["status"] ?? expect.unreachable();
    return enumsOf(status).map((path) => [kind, path.join(".")] as const);
  },
);

test.each(ENUMS)("the plugin and the controller go on after a new %s %s", async (kind, path) => {
  const cluster = clusterWith(kind, path.split("."));
  const client = new FakeKubeClient();
  for (const words of COMMANDS) {
    const { code, out, err } = await herald(words, cluster, { client });
    expect(code, `${words}: ${err}`).not.toBe(COULD_NOT_FIND_OUT);
    expect(out + err, words).not.toMatch(/TypeError|undefined/);
  }
  expect(await announcedStatusIn(client)).toBe("True");
});

test("a speaker skips a member with a new state, and reads the rest", () => {
  const text = encodeMessage(MESSAGES.gossip);
  const rest = decodeMessage(text.replace(/{[^{}]*"suspect"[^{}]*},/, ""));
  expect([MESSAGES.gossip, undefined]).not.toContainEqual(rest);
  expect(decodeMessage(text.replace("suspect", NEW))).toEqual(rest);
});

test("a speaker reads a claim with a new state as one that doesn't lead", () => {
  const text = encodeMessage(MESSAGES.update);
  const former = decodeMessage(text.replace("releasing", "former"));
  expect([MESSAGES.update, undefined]).not.toContainEqual(former);
  expect(decodeMessage(text.replace("releasing", NEW))).toEqual(former);
});
