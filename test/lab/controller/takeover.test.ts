import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, test } from "vitest";
import {
  type ActiveController,
  activeController,
  signalProgram,
} from "../../../lab/cluster/herald-processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import type { Lab } from "../../../lab/lab.ts";
import { AddressHistory } from "../../../lab/observers/address-history.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import { WITHIN, addressesOfAll, expectAddress } from "../../../lab/observers/observe.ts";
import { pool } from "../../../lab/resources.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { service } from "../walkthrough/manifests.ts";

const SERVICES = 50;
/** A pool with 40 addresses, so that ten of the 50 Services stay pending. */
const FULL_POOL = pool("full", ["172.20.250.10-172.20.250.49"]);
/**
 * A pool only for Services that request it. Such a Service gets an address although the other pool
 * is full, which shows which controller is active.
 */
const SPARE_POOL = pool("spare", ["172.20.251.0/24"], { autoAssign: false });

describeOnLab(
  "two controllers over 50 Services, 10 of them waiting",
  { name: "takeover", nodes: 2, herald: { controllers: 2 } },
  (lab) => {
    let history: AddressHistory;
    let before: ReadonlyMap<string, string | undefined>;

    beforeAll(async () => {
      await lab().apply(FULL_POOL + SPARE_POOL);
      const names = Array.from({ length: SERVICES }, (_, index) => `svc${index}`);
      await lab().kubectl(["create", "-f", "-"], {
        input: names.map((name) => service({ name })).join("---\n"),
      });
      before = await eventually(
        async () => {
          const addresses = await addressesOfAll(lab());
          const given = [...addresses.values()].filter((address) => address !== undefined);
          assert.deepEqual(
            [given.length, new Set(given).size],
            [40, 40],
            `40 addresses, none twice: ${given.join(" ")}`,
          );
          return addresses;
        },
        { timeoutMs: 120_000, what: "40 of 50 Services have an address" },
      );
      history = new AddressHistory(lab());
      await eventually(() => assert.ok(history.size >= SERVICES, `${history.size} Services`), {
        ...WITHIN,
        what: "the watch shows every Service",
      });
    });
    afterAll(() => history?.stop());

    /** Asserts that no Service's address has changed since the start, not even for a moment. */
    async function expectNoMove(): Promise<void> {
      const after = await addressesOfAll(lab());
      for (const [name, address] of before) assert.equal(after.get(name), address, name);
      assert.deepEqual(history.moves(), []);
    }

    test("a clean stop of the leader hands over to another instance", async () => {
      const old = await settledController(lab());
      const stoppedAt = Date.now();
      signalProgram(lab(), "controller", old.node, "SIGTERM");
      const next = await otherController(lab(), old);
      const tookMs = next.acquiredAtMs - stoppedAt;
      console.log(`clean stop: ${whichOf(old, next)} held the Lease after ${tookMs} ms`);
      // The stopped controller must release the Lease. Otherwise, the next one would have to wait
      // until the Lease expires.
      await eventually(
        () => {
          const log = readFileSync(
            join(lab().logFolder, `controller-${old.node}.log`),
            "utf8",
          ).split("\n");
          const said = log.filter(
            (line) => line.includes('"event":"notLeading"') && line.includes(old.identity),
          );
          assert.ok(
            said.some((line) => line.includes('"reason":"released"')),
            `${old.identity} stopped leading: ${said.join(" ") || log.slice(-5).join("\n")}`,
          );
        },
        { ...WITHIN, what: `${old.pod} releases the Lease` },
      );
      await expectServedBy(lab(), next);
      await expectNoMove();
    });

    test("a killed leader is replaced by another instance", async () => {
      const old = await settledController(lab());
      const killedAt = Date.now();
      signalProgram(lab(), "controller", old.node, "SIGKILL");
      const next = await otherController(lab(), old);
      const tookMs = next.acquiredAtMs - killedAt;
      console.log(`kill -9: ${whichOf(old, next)} held the Lease after ${tookMs} ms`);
      await expectServedBy(lab(), next);
      await expectNoMove();
    });

    test("the standby doesn't raise MetalLB's alert for a missing configuration", () =>
      eventually(
        async () => {
          const active = await settledController(lab());
          for (const node of lab().nodes) {
            const name = "metallb_k8s_client_config_loaded_bool";
            const value = await metricOf(lab(), { node, program: "controller" }, name);
            assert.equal(value, node === active.node ? 1 : undefined);
          }
        },
        { ...WITHIN, what: "only the active controller to have the metric" },
      ));

    test("IPs that become free afterwards go to pending Services, each once", async () => {
      const allocated = [...before].filter(([, address]) => address !== undefined).slice(0, 3);
      const waiting = [...before]
        .filter(([, address]) => address === undefined)
        .map(([name]) => name);
      await lab().kubectl([
        "delete",
        "service",
        ...allocated.map(([name]) => name),
        "-n",
        "default",
        "--ignore-not-found",
      ]);
      const freed = allocated.map(([, address]) => address).toSorted();
      await eventually(
        async () => {
          const after = await addressesOfAll(lab());
          assert.deepEqual(waiting.flatMap((name) => after.get(name) ?? []).toSorted(), freed);
        },
        { ...WITHIN, what: "three that waited have the three freed addresses" },
      );
      await eventually(
        () =>
          assert.deepEqual(waiting.flatMap((name) => history.latest(name) ?? []).toSorted(), freed),
        { ...WITHIN, what: "the watch has seen it" },
      );
      assert.deepEqual(history.moves(), []);
    });
  },
);

function settledController(lab: Lab): Promise<ActiveController> {
  return eventually(
    async () => {
      const leading = await activeController(lab);
      assert.ok(leading !== undefined, "no controller has the Lease");
      const ready = await lab.kubectl([
        "get",
        "pods",
        "-n",
        "metallb-system",
        "-l",
        "app.kubernetes.io/name=herald,app.kubernetes.io/component=controller",
        "-o",
        'jsonpath={.items[*].status.conditions[?(@.type=="Ready")].status}',
      ]);
      assert.equal(ready, "True True", `both controllers are ready: ${ready}`);
      return leading;
    },
    { timeoutMs: 120_000, what: "two controllers, of which one leads" },
  );
}

/**
 * Waits until another controller process has the Lease. It can be either replica: the stopped one
 * restarts within a second, and can get the Lease before the standby.
 */
function otherController(lab: Lab, old: ActiveController): Promise<ActiveController> {
  return eventually(
    async () => {
      const leading = await activeController(lab);
      assert.ok(
        leading !== undefined && leading.identity !== old.identity,
        `${leading?.identity ?? "nobody"} holds it, after ${old.identity}`,
      );
      return leading;
    },
    { timeoutMs: 120_000, intervalMs: 100, what: "another controller to hold the Lease" },
  );
}

/** Describes, for the test's output, whether the restarted replica or the standby took over. */
function whichOf(old: ActiveController, next: ActiveController): string {
  return next.pod === old.pod ? `${next.pod}, started again,` : `the standby ${next.pod}`;
}

let served = 0;

/**
 * Creates a Service, and waits until this controller has assigned its address, according to the
 * event, and still has the Lease.
 */
async function expectServedBy(lab: Lab, leader: ActiveController): Promise<void> {
  const name = `served${++served}`;
  await lab.apply(service({ name, annotations: { "metallb.io/address-pool": "spare" } }));
  await expectAddress(lab, name);
  await eventually(
    async () => {
      const host = await lab.kubectl([
        "get",
        "events",
        "-n",
        "default",
        `--field-selector=involvedObject.name=${name},reason=IPAllocated`,
        "-o",
        "jsonpath={.items[*].source.host}",
      ]);
      assert.equal(host, leader.pod);
      assert.equal(
        (await activeController(lab))?.identity,
        leader.identity,
        "still the same holder",
      );
    },
    { ...WITHIN, what: `${leader.pod} serves ${name}` },
  );
}
