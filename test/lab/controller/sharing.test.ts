import assert from "node:assert/strict";
import { afterEach, expect, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import type { Lab } from "../../../lab/lab.ts";
import { AddressHistory } from "../../../lab/observers/address-history.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import {
  WITHIN,
  addressOf,
  assignmentOf,
  eventsOf,
  expectAddress,
  expectRefusal,
} from "../../../lab/observers/observe.ts";
import { pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { service } from "../walkthrough/manifests.ts";

const CONTROLLER = { node: "node1", program: "controller" } as const;
const SHARED = "172.20.250.15";

describeOnLab(
  "Services that share an address",
  { name: "sharing", nodes: 1, herald: { controllers: 1 } },
  (lab) => {
    afterEach(() => clear(lab()));

    test("an IP is shared, and counted once, with equal keys and different ports", async () => {
      await lab().apply(pool("main", ["172.20.250.10-172.20.250.19"]));
      await lab().apply(sharer("web", 80) + "---\n" + sharer("tls", 443));
      for (const name of ["web", "tls"]) await expectAddress(lab(), name, SHARED);
      await lab().apply(
        sharer("same-port", 80) +
          "---\n" +
          sharer("other-key", 8080, { "metallb.io/allow-shared-ip": "other" }),
      );
      await expectRefusal(lab(), "same-port", {
        status: "False",
        reason: "SharingConflict",
        event: "AllocationFailed",
        says: /Port TCP\/80 of 172\.20\.250\.15 is used by default\/web\./,
      });
      await expectRefusal(lab(), "other-key", {
        status: "False",
        reason: "SharingConflict",
        event: "AllocationFailed",
        says: /172\.20\.250\.15 is used by default\/tls, default\/web with a different sharing key/,
      });
      await eventually(
        async () => {
          const { status } = (await lab().get("ipaddresspool", "metallb-system", "main")) as {
            status?: { assignedIPv4?: number; availableIPv4?: number };
          };
          assert.deepEqual([status?.assignedIPv4, status?.availableIPv4], [1, 9]);
          assert.equal(
            await metricOf(lab(), CONTROLLER, "metallb_allocator_addresses_in_use_total", {
              pool: "main",
            }),
            1,
          );
        },
        { ...WITHIN, what: "one address in use" },
      );
      await lab().kubectl(["delete", "service", "web", "-n", "default"]);
      await expectAddress(lab(), "same-port", SHARED);
    });

    test("externalTrafficPolicy Local: sharing requires equal selectors", async () => {
      await lab().apply(pool("main", ["172.20.250.10-172.20.250.19"]));
      await lab().apply(sharer("one", 80) + "---\n" + sharer("two", 443));
      for (const name of ["one", "two"]) await expectAddress(lab(), name, SHARED);
      const history = new AddressHistory(lab());
      await eventually(() => assert.equal(history.latest("two"), SHARED), {
        ...WITHIN,
        what: "the watch",
      });
      await change(lab(), "one", { spec: { externalTrafficPolicy: "Local" } });
      await expectNone(lab(), "one");
      await eventually(
        async () =>
          expect((await eventsOf(lab(), "one")).join("\n")).toMatch(
            /ClearAssignment .*is used by default\/two, whose traffic goes to other nodes/,
          ),
        { ...WITHIN, what: "an event about the conflict" },
      );
      await eventually(() => assert.equal(history.latest("one"), undefined), {
        ...WITHIN,
        what: "the watch has seen it",
      });
      assert.deepEqual(
        [history.latest("two"), movesOf(history).filter((line) => line.startsWith("two:"))],
        [SHARED, []],
      );
      history.stop();
      await change(lab(), "two", { spec: { externalTrafficPolicy: "Local" } });
      await expectAddress(lab(), "one", SHARED);
      assert.equal(await addressOf(lab(), "two"), SHARED);
      await change(lab(), "two", { spec: { selector: { app: "others" } } });
      await expectNone(lab(), "two");
      assert.equal(await addressOf(lab(), "one"), SHARED);
      await change(lab(), "one", { spec: { selector: { app: "others" } } });
      await expectAddress(lab(), "two", SHARED);
      assert.equal(await addressOf(lab(), "one"), SHARED);
    });
  },
);

/** A Service with one port that asks for the shared address on the key "web". */
function sharer(
  name: string,
  port: number,
  annotations: Readonly<Record<string, string>> = {},
): string {
  const text = service({
    name,
    backend: "pods",
    annotations: {
      "metallb.io/allow-shared-ip": "web",
      "metallb.io/loadBalancerIPs": SHARED,
      ...annotations,
    },
  });
  return text.replace("port: 80,", `port: ${port},`);
}

/** Lost or changed addresses, except those that several Services share on purpose. */
function movesOf(history: AddressHistory): string[] {
  return history.moves().filter((line) => line.includes(" -> "));
}

async function change(lab: Lab, name: string, patch: object): Promise<void> {
  await lab.kubectl([
    "patch",
    "service",
    name,
    "-n",
    "default",
    "--type=merge",
    "-p",
    JSON.stringify(patch),
  ]);
}

function expectNone(lab: Lab, name: string): Promise<void> {
  return eventually(
    async () => {
      assert.equal(await addressOf(lab, name), undefined);
      assert.equal((await assignmentOf(lab, name))?.reason, "SharingConflict");
    },
    { ...WITHIN, what: `${name} has no address, for a conflict` },
  );
}
