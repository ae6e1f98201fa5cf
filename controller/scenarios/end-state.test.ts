/**
 * After any history, a running Herald has written what a restarted one would write. These are the
 * intended exceptions:
 *
 * - A Service keeps its IP, although a new assignment might give it another one.
 * - A Service keeps its IP in a pool whose namespace selectors match no namespace.
 * - An invalid or overlapping resource keeps its last valid version, until a restart.
 * - An IP stays avoided after its conflict has ended, until a restart.
 * - A controller that starts reserves the unused IPs in the status of Services of another class.
 * - A speaker whose Node is deleted keeps its routes.
 * - A row of a speaker's address table keeps `isReplaceable`, which matters only until the first
 *   election.
 *
 * controller/down-nodes/restart.test.ts has the same test for the readiness of pods.
 */
import fc from "fast-check";
import { expect, test, vi } from "vitest";
import type { Call } from "../../lib/kube/fake/client-fake.ts";
import {
  bgpSessionStates,
  configurationStates,
  ipAddressPools,
  l2Advertisements,
  pods,
  type Service,
  serviceBgpStatuses,
  serviceL2Statuses,
  services,
  speakerStatuses,
} from "../../lib/kube/objects.ts";
import { WorkQueue } from "../../lib/kube/work-queue.ts";
import { stopCluster } from "../../speaker/main-thread/scenarios/bgp-cluster-fake.ts";
import { addService, Cluster } from "../../speaker/main-thread/scenarios/cluster-fake.ts";
import { ConfigReconciler } from "../../speaker/main-thread/table/config-reconciler.ts";
import { findViolations } from "../../test/controller/end-state-checker.ts";
import { SequenceCluster } from "../../test/controller/sequence-cluster.ts";
import {
  announcementHistory,
  mistakeHistory,
  PLAIN,
  refusalHistory,
  shortageHistory,
  type Step,
  step,
} from "../../test/controller/sequence-steps.ts";
import { histories } from "../../test/seed.ts";
import { CONDITION, NAMESPACE } from "./world-fake.ts";

test("addresses and pool statuses are correct after any changes and failures", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 10, maxLength: 50 }), assertConverges),
    histories(100),
  );
});

test("no IP has two owners while Services get their IPs back, despite failures", async () => {
  // Without waits, most mistakes would end within their grace period.
  const history = mistakeHistory(step).chain((steps) =>
    fc.tuple(
      ...steps.map((each) => fc.constantFrom<Step[]>([each], [each, { kind: "wait", ms: 35_000 }])),
    ),
  );
  await fc.assert(
    fc.asyncProperty(history, (steps) => assertConverges(steps.flat())),
    histories(30),
  );
});

test("a Service whose status is refused holds only the IPs of its last two requests", async () => {
  await fc.assert(fc.asyncProperty(refusalHistory, assertConverges), histories(30));
});

test("no conflict and no deletion leaves work for the resync", async () => {
  await fc.assert(
    fc.asyncProperty(shortageHistory, async (steps) => {
      const fixture = await SequenceCluster.begin();
      for (const each of steps) await fixture.perform(each);
      await fixture.finish();
      expect(await fixture.resync(10_000)).toStrictEqual([]);
    }),
    histories(300),
  );
});

test("conditions, tables, routes, and status objects are as after a restart", async () => {
  await fc.assert(fc.asyncProperty(announcementHistory, assertAnnounces), histories(40));
});

test("converges if an address is copied, and the record of its owner is overwritten", async () => {
  await assertConverges([
    { kind: "create", name: "a", shape: { ...PLAIN, ips: "10.0.0.2" } },
    { kind: "create", name: "b", shape: PLAIN },
    { kind: "wait", ms: 300 },
    { kind: "delay", verb: "watch", plural: "services" },
    { kind: "change", name: "a", shape: PLAIN, field: "ips" },
    { kind: "edit", name: "a", ingress: ["10.0.0.1", "lb.example.com"] },
    { kind: "mark", name: "b", what: "otherReason" },
    { kind: "kill" },
  ]);
});

async function assertConverges(steps: readonly Step[]): Promise<void> {
  const fixture = await SequenceCluster.begin();
  const { world } = fixture;
  const duplicates = recordDuplicates(fixture);
  for (const each of steps) await fixture.perform(each);
  // This ends the reservations for other classes, which depend on the time of the last start.
  for (const { metadata, spec } of world.client.peekAll<Service>(services)) {
    if (spec.loadBalancerClass === undefined) continue;
    world.change(metadata.name, ({ status }) => delete status?.loadBalancer);
  }
  if (fixture.refused.size > 0) await assertFewAreHeld(fixture);
  await fixture.finish();
  expect(findViolations(world)).toStrictEqual([]);
  expect(duplicates).toStrictEqual([]);
  const before = fixture.state();
  const calls = writes(fixture);
  expect(await fixture.resync(600_000), "nothing is sent without need").toStrictEqual([]);
  await fixture.restart();
  await world.settle(60_000);
  expect(findViolations(world), "after a restart").toStrictEqual([]);
  expect(fixture.state(), "a restart moves nothing, and finds every reason true").toStrictEqual(
    before,
  );
  expect(writes(fixture), "a restart writes nothing").toStrictEqual(calls);
}

/** Checks that each refused Service holds at most two IPv4 addresses that are in no status. */
async function assertFewAreHeld(fixture: SequenceCluster): Promise<void> {
  const { world, refused } = fixture;
  fixture.endDelays();
  fixture.dropOverlappingPools();
  await world.settle(20_000);
  const shown = world.client
    .peekAll<Service>(services)
    .flatMap(({ status }) => status?.loadBalancer?.ingress ?? [])
    .flatMap(({ ip = "" }) => (ip.startsWith("10.") ? ip : []));
  const assigned = world.client
    .peekAll(ipAddressPools)
    .reduce((sum, { metadata }) => sum + (world.poolStatus(metadata.name).assignedIPv4 ?? 0), 0);
  expect(assigned - new Set(shown).size, "IPs in no status").toBeLessThanOrEqual(2 * refused.size);
}

test("a resync makes up for changes that the reconcilers have missed", async () => {
  const { fixture, cluster } = await withSpeakers();
  const { world } = fixture;
  const metadata = { namespace: NAMESPACE, name: "all" };
  world.client.put(l2Advertisements, { metadata, spec: {} });
  addService(world.client, "a", "10.0.0.2", { clusterIPs: ["10.96.0.1"] });
  await fixture.finish();

  const triggers = [
    vi.spyOn(WorkQueue.prototype, "add").mockReturnValue(),
    vi.spyOn(ConfigReconciler.prototype, "changed").mockReturnValue(),
  ];
  world.client.remove(l2Advertisements, metadata);
  world.service("b");
  await fixture.finish();
  for (const trigger of triggers) trigger.mockRestore();
  expect([cluster.threads.get("node1")?.rows.size, world.ip("b")]).toEqual([1, undefined]);

  await fixture.resync(10_000);
  expect([cluster.threads.get("node1")?.rows.size, world.ip("b")]).toEqual([0, "10.0.0.2"]);
  expect(JSON.stringify(world.get("a").status)).toContain("NoAdvertisement");
});

/** A controller with a reporter, and two speakers. There is no advertisement yet. */
async function withSpeakers(): Promise<{ fixture: SequenceCluster; cluster: Cluster }> {
  const fixture = await SequenceCluster.begin({ hasReporter: true });
  const { client, clock } = fixture.world;
  const cluster = new Cluster(client, clock);
  cluster.router.holdTimeSeconds = 0;
  fixture.world.dropPool("my-ippool");
  client.remove(l2Advertisements, { namespace: NAMESPACE, name: "my-l2-advertise" });
  for (const pod of client.peekAll(pods)) {
    client.put(pods, { ...pod, status: { phase: "Running" } });
  }
  await cluster.start("node1", "node2");
  return { fixture, cluster };
}

async function assertAnnounces(steps: readonly Step[]): Promise<void> {
  const { fixture, cluster } = await withSpeakers();
  const { clock } = cluster;
  for (const each of steps) {
    await fixture.perform(each);
    fixture.dropOverlappingPools();
  }
  await fixture.finish();
  const [conditions, announcements] = [conditionsIn(cluster), announcementsIn(cluster)];
  const requests = (await fixture.resync(40_000)).filter((call) => !repeatsPoolWarning(call));

  await fixture.restart();
  await clock.advance(40_000);
  expect(conditions, "conditions").toEqual(conditionsIn(cluster));
  await stopCluster(cluster);
  await cluster.start("node1", "node2");
  await clock.advance(10_000);
  expect(announcements, "speakers").toEqual(announcementsIn(cluster));
  expect(requests, "requests of a resync").toEqual([]);
}

/** Speakers repeat a lasting warning about a pool every five minutes, with or without a resync. */
function repeatsPoolWarning({ verb, plural, name }: Call): boolean {
  return verb === "patch" && plural === "events" && name?.namespace === NAMESPACE;
}

function conditionsIn({ api }: Cluster): unknown {
  return api.peekAll<Service>(services).map(({ metadata, status }) => {
    const { status: value, message } =
      status?.conditions?.find(({ type }) => type === "metallb.io/Announced") ?? {};
    return [metadata.name, value, message];
  });
}

/** The tables of the speakers, the routes of the routers, and the status objects without times. */
function announcementsIn({ api, threads, router }: Cluster): unknown {
  const kinds = [
    serviceL2Statuses,
    serviceBgpStatuses,
    bgpSessionStates,
    speakerStatuses,
    configurationStates,
  ];
  const leftOut = ["since", "lastTransitionTime", "isReplaceable"];
  const plain = (data: unknown = {}): unknown =>
    JSON.parse(JSON.stringify(data, (key, value) => (leftOut.includes(key) ? undefined : value)));
  return {
    tables: [...threads.values()].map(({ rows }) => plain(Object.fromEntries(rows))),
    routes: router.connections
      .map(({ target, open, routes, attributes }) => {
        const paths = [...routes].sort().map((prefix) => `${prefix} ${attributes.get(prefix)}`);
        return [target.address, target.port, open?.identifier, ...paths].join(" ");
      })
      .sort(),
    statuses: Object.fromEntries(
      kinds.flatMap((kind) =>
        api
          .peekAll(kind)
          .map(({ metadata, status }) => [`${kind.kind} ${metadata.name}`, plain(status)]),
      ),
    ),
  };
}

/** All writes so far, by verb and kind. */
function writes({ world }: SequenceCluster): string[] {
  return world.client.calls
    .filter(({ verb }) => verb === "create" || verb === "patch" || verb === "delete")
    .map(
      ({ verb, plural, name, body }) => `${verb} ${plural} ${name?.name} ${JSON.stringify(body)}`,
    );
}

/**
 * Records each address that a Service gets while another Service, which never shared an address,
 * still has it.
 *
 * The status is the only record of an assignment. If another program copies an address and also
 * overwrites the record of its owner, a new leader can't tell who the owner is. Then it may leave
 * the address with the copy.
 */
function recordDuplicates(fixture: SequenceCluster): string[] {
  const duplicates: string[] = [];
  const given = new Map<string, Set<string>>();
  const written = new Map<string, string>();
  const keyed = new Set<string>();
  const mayHaveShared = ({ metadata }: Service): boolean =>
    Object.keys(metadata.annotations ?? {}).some((annotation) =>
      annotation.endsWith("/allow-shared-ip"),
    );
  fixture.onPatched = (name, before) => {
    // Without addresses, the patch says only what is wrong with those that another program wrote.
    const { body } =
      fixture.world.client.calls.findLast(
        ({ verb, plural }) => verb === "patch" && plural === "services",
      ) ?? {};
    const patched = JSON.stringify(body).includes('"loadBalancer"') ? name : undefined;
    written.set(before.metadata.uid ?? "", recordOf(fixture.world.get(name)));
    const isUndecidable = (address: string, owner: Service): boolean =>
      shows(before, address) && written.get(owner.metadata.uid ?? "") !== recordOf(owner);
    const all = fixture.world.client.peekAll<Service>(services);
    for (const service of all) if (mayHaveShared(service)) keyed.add(service.metadata.uid ?? "");
    for (const {
      metadata: { uid = "", name },
      status,
    } of all) {
      const shown = new Set((status?.loadBalancer?.ingress ?? []).map(({ ip = "" }) => ip));
      const old = given.get(uid) ?? new Set();
      given.set(
        uid,
        name === patched ? shown : new Set([...old].filter((address) => shown.has(address))),
      );
      const gained = name === patched ? [...shown].filter((address) => !old.has(address)) : [];
      for (const other of all) {
        const common = gained.filter(
          (address) =>
            other.metadata.uid !== uid &&
            // An IP that another class shows is assigned if it's the last one.
            other.spec.loadBalancerClass === undefined &&
            !keyed.has(other.metadata.uid ?? "") &&
            given.get(other.metadata.uid ?? "")?.has(address) === true &&
            shows(other, address) &&
            !isUndecidable(address, other),
        );
        if (common.length > 0) {
          duplicates.push(`${name} got ${common.join()} beside ${other.metadata.name}`);
        }
      }
    }
  };
  return duplicates;
}

function shows({ status }: Service, address: string): boolean {
  return status?.loadBalancer?.ingress?.some(({ ip }) => ip === address) === true;
}

/** The addresses of a Service, and what its condition says about them. */
function recordOf({ status }: Service): string {
  return JSON.stringify([
    status?.loadBalancer?.ingress?.flatMap(({ ip }) => ip ?? []),
    status?.conditions?.find(({ type }) => type === CONDITION)?.message,
  ]);
}
