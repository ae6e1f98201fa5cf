import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, test } from "vitest";
import { AuditLog } from "../../../bench/scaling/audit-log.ts";
import { CONTROL_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import type { Lab } from "../../../lab/lab.ts";
import { AnswerWatch, type AnswersSeen } from "../../../lab/observers/answer-watch.ts";
import { expectAnswersMatchStatus } from "../../../lab/observers/leaders.ts";
import {
  WITHIN,
  addressesOfAll,
  answeringLeader,
  expectAddress,
  expectLeader,
  expectSilence,
  l2StatusesOf,
} from "../../../lab/observers/observe.ts";
import { pause } from "../../../lab/poll.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { app, deployment, service } from "../walkthrough/manifests.ts";

const CONFIGURATION =
  pool("main", ["172.20.250.10-172.20.250.60"]) + advertisement("all") + "---\n";
/**
 * The duration of the API server's outage. It's long enough that the active controller loses its
 * Lease.
 */
const OUTAGE_MS = 31_000;
const STALL_MS = 5_000;
/**
 * Matches a TCP segment in tcpdump's output, and captures the sender, the receiver, the flags, and
 * the length of the data.
 */
const TCP_SEGMENT = / (\S+) > (\S+): Flags \[(\S+)\].* length (\d+)$/;

const auditFolder = mkdtempSync(join(tmpdir(), "herald-audit-"));
afterAll(() => rmSync(auditFolder, { recursive: true }));
const audit = new AuditLog(auditFolder, []);

describeOnLab(
  "the API server goes away and comes back",
  {
    name: "outage",
    nodes: 3,
    apiServerArgs: audit.apiServerArgs,
    herald: { controllers: 2, controllerArgs: ["--webhook-mode=enabled"] },
  },
  (lab) => {
    afterEach(async () => {
      await lab().startApiServer();
      await clear(lab());
    });

    test("a stall of 5 s causes no list, and at most 15 TLS handshakes in all", async () => {
      await lab().apply(CONFIGURATION + app({ name: "before" }));
      await expectAnswersMatchStatus(lab(), ["before"]);
      const capture = await lab().capture(CONTROL_HOST, "tcp port 6443");
      const stalledAt = Date.now();

      await lab().stallApiServer(STALL_MS);
      // A new Service shows that the watches work, and gives a late reaction time to appear.
      await lab().apply(service({ name: "after", backend: "before" }));
      await expectAnswersMatchStatus(lab(), ["before", "after"]);

      const { dials, handshakes } = countConnections(await capture.stop());
      const requests = await audit.since(stalledAt);
      const own = requests.filter(({ agent }) => agent.startsWith("herald-"));
      const lists = own.filter(({ verb }) => verb === "list");
      console.log(`${dials} dials, ${handshakes} TLS handshakes, ${lists.length} lists`);
      assert.ok(own.length > 0, "the audit log has Herald's requests");
      assert.ok(dials > 0, "the capture has Herald's dials");
      assert.deepEqual(lists, []);
      assert.ok(handshakes <= 15, `${handshakes} TLS handshakes`);
    });

    test("ARP is answered throughout, no VIP moves, and new Services work afterwards", async () => {
      const names = ["one", "two", "three", "four", "five", "six"];
      await lab().apply(CONFIGURATION + deployment({ name: "shared" }));
      await lab().apply(names.map((name) => service({ name, backend: "shared" })).join("---\n"));
      const leaders = await expectAnswersMatchStatus(lab(), names);
      const before = await statusesByService(lab());
      const addresses = await addressesOfAll(lab());
      const watches = await Promise.all(
        names.map((name) => AnswerWatch.start(lab(), addresses.get(name) ?? "")),
      );

      const starts = controllerLogLines(lab(), "starting");
      const losses = controllerLogLines(lab(), "leaseLost");

      await lab().stopApiServer();
      await assert.rejects(
        lab().kubectl(["get", "nodes", "--request-timeout=2s"]),
        "the API server is gone",
      );
      await pause(OUTAGE_MS);
      await lab().startApiServer();
      await lab().apply(service({ name: "new", backend: "shared" }));
      const address = await expectAddress(lab(), "new");
      await answeringLeader(lab(), "new", address);
      assert.ok(controllerLogLines(lab(), "leaseLost") > losses, "a controller lost the Lease");
      assert.equal(controllerLogLines(lab(), "starting"), starts, "no controller restarted");

      for (const [index, name] of names.entries()) {
        const seen = await watches[index]?.stop();
        expectSteady(seen, await lab().nodeMac(leaders.get(name)?.node ?? ""), name);
      }
      const after = await addressesOfAll(lab());
      for (const [name, ip] of addresses) assert.equal(after.get(name), ip, name);
      assert.ok(
        ![...addresses.values()].includes(address),
        "the new one has an address of its own, " +
          `not ${address} of ${[...addresses.values()].join()}`,
      );
      const told = (statuses: ReadonlyMap<string, string[]>): string =>
        names.map((name) => statuses.get(name)?.join(" and ") ?? "none").join(", ");
      await eventually(
        async () => assert.equal(told(await statusesByService(lab())), told(before)),
        {
          ...WITHIN,
          what: "the same objects, one each",
        },
      );
    });

    test("a Service deleted just before the outage is withdrawn after it", async () => {
      await lab().apply(CONFIGURATION + app({ name: "stays" }) + "---\n" + app({ name: "goes" }));
      const leaders = await expectAnswersMatchStatus(lab(), ["stays", "goes"]);
      const stays = await expectAddress(lab(), "stays");
      const goes = await expectAddress(lab(), "goes");
      await lab().kubectl(["delete", "service", "goes", "-n", "default", "--wait=false"]);
      await lab().stopApiServer();
      await lab().startApiServer();
      await expectSilence(lab(), goes);
      await expectLeader(lab(), "stays", stays, leaders.get("stays")?.node ?? "");
      await eventually(
        async () => assert.deepEqual([...(await statusesByService(lab())).keys()], ["stays"]),
        { ...WITHIN, what: "the status of the deleted Service is gone" },
      );
    });

    test("restarted while 20 Services are created: each gets one IP and one leader", async () => {
      const names = Array.from({ length: 20 }, (_, index) => `svc${index}`);
      await lab().apply(CONFIGURATION + deployment({ name: "shared" }));
      const creation = createOneByOne(lab(), names);
      // Prevents an unhandled rejection if the test fails before it awaits the creation.
      creation.catch(() => undefined);
      await eventually(async () => assert.ok((await addressesOfAll(lab())).size >= 5), {
        ...WITHIN,
        intervalMs: 20,
        what: "the first few are there",
      });
      await lab().stopApiServer();
      await lab().startApiServer();
      await creation;
      await eventually(
        async () => {
          const found = await addressesOfAll(lab());
          const given = [...found.values()].filter((address) => address !== undefined);
          assert.equal(
            new Set(given).size,
            names.length,
            `20 addresses, none twice: ${given.join(" ")}`,
          );
        },
        { timeoutMs: 120_000, what: "every Service has its address" },
      );
      await expectAnswersMatchStatus(lab(), names);
      await eventually(
        async () => {
          const statuses = (await l2StatusesOf(lab())).map(({ status }) => status?.serviceName);
          assert.deepEqual(statuses.toSorted(), names.toSorted());
        },
        { ...WITHIN, what: "one ServiceL2Status each" },
      );
    });

    test("after an etcd restore, restored and new Services work, and lost ones end", async () => {
      const create = (name: string): Promise<unknown> =>
        lab().apply(service({ name, backend: "shared" }));
      await lab().apply(CONFIGURATION + deployment({ name: "shared" }));
      await create("kept");
      await create("deleted");
      await expectAnswersMatchStatus(lab(), ["kept", "deleted"]);
      const before = await addressesOfAll(lab());
      const restore = lab().backUpEtcd();

      // Advance etcd's revision far enough that the restored etcd doesn't reach the same
      // resourceVersions again during this test.
      await lab().kubectl(["create", "--filename", "-"], { input: configMaps(500) });
      await create("lost");
      const lost = await expectAddress(lab(), "lost");
      await answeringLeader(lab(), "lost", lost);
      await lab().kubectl(["delete", "service", "deleted", "-n", "default"]);
      await expectSilence(lab(), before.get("deleted") ?? "");
      await restore();

      await expectSilence(lab(), lost);
      await create("new");
      await expectAnswersMatchStatus(lab(), ["kept", "deleted", "new"]);
      const after = await addressesOfAll(lab());
      for (const [name, address] of before) assert.equal(after.get(name), address, name);
    });
  },
);

/**
 * Counts the new connections in a capture of the API server's port. In TLS 1.3, a handshake is
 * complete when the client replies to the server's first data.
 */
function countConnections(frames: readonly string[]): { dials: number; handshakes: number } {
  const dialed = new Set<string>();
  const greeted = new Set<string>();
  const completed = new Set<string>();
  for (const frame of frames) {
    const [, from = "", to = "", flags, length] = TCP_SEGMENT.exec(frame) ?? [];
    if (flags === "S") dialed.add(from);
    if (length === "0") continue;
    if (dialed.has(to)) greeted.add(to);
    if (greeted.has(from)) completed.add(from);
  }
  return { dials: dialed.size, handshakes: completed.size };
}

/** A manifest of empty ConfigMaps. Each one advances the revision of etcd. */
function configMaps(count: number): string {
  const items = Array.from({ length: count }, (_, index) => ({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: `busy-${index}`, namespace: "default" },
  }));
  return JSON.stringify({ apiVersion: "v1", kind: "List", items });
}

/**
 * Asserts that only this MAC address answered ARP for the Service throughout the outage, without a
 * long gap.
 */
function expectSteady(seen: AnswersSeen | undefined, mac: string, name: string): void {
  assert.ok(seen !== undefined);
  const told =
    `${name}: ${seen.answers} answers by ${seen.macs.join(" and ")}, ` +
    `longest gap ${seen.longestGapMs.toFixed(0)} ms`;
  console.log(told);
  assert.deepEqual(seen.macs, [mac], `not ${mac} alone: ${told}`);
  // The client should send ten requests a second. Only two are required, because it sends fewer on
  // a busy machine while an API server starts.
  assert.ok(seen.answers > (OUTAGE_MS / 1000) * 2, told);
  assert.ok(seen.longestGapMs < 2000, told);
}

/** The ServiceL2Status objects of each Service, each as "NAME NODE", by the Service's name. */
async function statusesByService(lab: Lab): Promise<Map<string, string[]>> {
  const found = new Map<string, string[]>();
  for (const { metadata, status } of await l2StatusesOf(lab)) {
    const name = status?.serviceName ?? "";
    found.set(name, [...(found.get(name) ?? []), `${metadata.name} ${status?.node}`]);
  }
  return found;
}

/** Creates Services one after another, and continues after an outage of the API server. */
async function createOneByOne(lab: Lab, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await eventually(() => lab.apply(service({ name, backend: "shared" })), {
      timeoutMs: 120_000,
      what: `${name} is created`,
    });
  }
}

/** How often the controllers have logged this event. */
function controllerLogLines({ logFolder }: Lab, event: string): number {
  return readdirSync(logFolder)
    .filter((file) => file.startsWith("controller-"))
    .flatMap((file) => readFileSync(join(logFolder, file), "utf8").split("\n"))
    .filter((line) => line.includes(`"event":"${event}"`)).length;
}
