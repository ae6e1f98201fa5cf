/**
 * Pools that are reserved: by namespace, by labels of namespaces and of Services, and in which
 * order they are filled.
 */
import assert from "node:assert/strict";
import { afterEach, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import type { Lab } from "../../../lab/lab.ts";
import { WITHIN, addressOf, expectAddress, expectRefusal } from "../../../lab/observers/observe.ts";
import { pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { service } from "../walkthrough/manifests.ts";

const TEAM = "test.herald/team";
const RED = { matchLabels: { [TEAM]: "red" } };
const EDGE = { matchLabels: { tier: "edge" } };

describeOnLab(
  "pools for some",
  { name: "reserved", nodes: 1, herald: { controllers: 1 } },
  (lab) => {
    afterEach(async () => {
      await clear(lab());
      await lab().kubectl(["label", "namespace", "default", `${TEAM}-`]);
    });

    test("are used by priority, before plain pools, and only for their namespaces", async () => {
      await lab().apply(
        [
          pool("a-plain", ["172.20.250.1/32"]),
          pool("b-elsewhere", ["172.20.250.2/32"], {
            serviceAllocation: { priority: 1, namespaces: ["kube-system"] },
          }),
          pool("c-none", ["172.20.250.3/32"], { serviceAllocation: { namespaces: ["default"] } }),
          pool("d-twenty", ["172.20.250.4/32"], {
            serviceAllocation: { priority: 20, namespaces: ["default"] },
          }),
          pool("e-ten", ["172.20.250.5/32"], { serviceAllocation: { priority: 10 } }),
        ].join(""),
      );
      for (const [index, address] of [
        "172.20.250.5",
        "172.20.250.4",
        "172.20.250.3",
        "172.20.250.1",
      ].entries()) {
        await lab().apply(service({ name: `svc${index}` }));
        await expectAddress(lab(), `svc${index}`, address);
      }
      await lab().apply(service({ name: "late" }));
      await expectRefusal(lab(), "late", {
        status: "False",
        reason: "NoFreeAddress",
        event: "AllocationFailed",
        says: /No pool that can serve this Service has free IPv4 addresses/,
      });
      await lab().apply(
        service({ name: "asks", annotations: { "metallb.io/address-pool": "b-elsewhere" } }),
      );
      await expectRefusal(lab(), "asks", {
        status: "False",
        reason: "PoolNotAllowed",
        event: "AllocationFailed",
        says: /Pool "b-elsewhere" can't be used by this Service/,
      });
    });

    test("follow changes to the labels of a namespace", async () => {
      await lab().apply(
        pool("red", ["172.20.250.10-172.20.250.11"], {
          serviceAllocation: { namespaceSelectors: [RED] },
        }),
      );
      await lab().apply(service({ name: "web" }));
      await expectRefusal(lab(), "web", {
        status: "False",
        reason: "NoPools",
        event: "AllocationFailed",
        says: /No pool assigns addresses to this Service/,
      });
      await labelNamespace(lab(), "red");
      await expectAddress(lab(), "web", "172.20.250.10");
      await labelNamespace(lab(), "blue");
      await expectRefusal(lab(), "web", {
        status: "False",
        reason: "NoPools",
        event: "ClearAssignment",
        says: /No pool assigns addresses to this Service|Pool "red" can't be used by this Service/,
      });
      assert.equal(await addressOf(lab(), "web"), undefined);
      await labelNamespace(lab(), "red");
      await expectAddress(lab(), "web", "172.20.250.10");
    });

    test("match Service labels, and a Service that loses the label releases its IP", async () => {
      await lab().apply(
        pool("edge", ["172.20.250.10/32"], {
          serviceAllocation: {
            namespaces: ["default"],
            namespaceSelectors: [RED],
            serviceSelectors: [EDGE],
          },
        }),
      );
      await lab().apply(`${service({ name: "one" })}---\n${service({ name: "two" })}`);
      for (const name of ["one", "two"]) {
        await expectRefusal(lab(), name, {
          status: "False",
          reason: "NoPools",
          event: "AllocationFailed",
          says: /No pool assigns addresses to this Service/,
        });
      }
      await lab().kubectl(["label", "service", "two", "tier=edge", "-n", "default"]);
      await expectAddress(lab(), "two", "172.20.250.10");
      await lab().kubectl(["label", "service", "one", "tier=edge", "-n", "default"]);
      await expectRefusal(lab(), "one", {
        status: "False",
        reason: "NoFreeAddress",
        event: "AllocationFailed",
        says: /No pool that can serve this Service has free IPv4 addresses/,
      });
      await lab().kubectl(["label", "service", "two", "tier-", "-n", "default"]);
      await expectAddress(lab(), "one", "172.20.250.10");
      await eventually(async () => assert.equal(await addressOf(lab(), "two"), undefined), {
        ...WITHIN,
        what: "two has no address",
      });
    });
  },
);

async function labelNamespace(lab: Lab, team: string): Promise<void> {
  await lab.kubectl(["label", "namespace", "default", `${TEAM}=${team}`, "--overwrite"]);
}
