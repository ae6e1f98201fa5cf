/** A tenant with the role `edit` in one namespace, and a host on the LAN, attack default/web. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { afterEach, beforeAll, beforeEach, expect, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { WITHIN, assignmentOf, eventsOf, expectAddress } from "../../../lab/observers/observe.ts";
import { NODE } from "../../../lab/programs.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import type { Service } from "../../../lib/kube/objects.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { app, service } from "../walkthrough/manifests.ts";

const TENANT = "tenant";
const VIP = "172.20.250.10";
const REQUESTS_VIP = { "metallb.io/loadBalancerIPs": VIP };

function asTenant(lab: Lab, args: readonly string[], input = ""): Promise<string> {
  return lab.kubectl([...args, `--as=${TENANT}`, "-n", TENANT], { input });
}

function createThief(lab: Lab, annotations: Record<string, string>): Promise<string> {
  const manifest = service({ name: "thief", annotations })
    .replace("namespace: default", `namespace: ${TENANT}`)
    .replace("port: 80,", "port: 81,");
  return asTenant(lab, ["apply", "-f", "-"], manifest);
}

async function addressOfThief(lab: Lab): Promise<string | undefined> {
  const { status } = (await lab.get("service", TENANT, "thief")) as Service;
  return status?.loadBalancer?.ingress?.[0]?.ip;
}

/** Kubernetes accepts an event about another namespace if it has an `eventTime`. */
function forgeEvent(lab: Lab, reason: string, message: string): Promise<string> {
  const event = {
    apiVersion: "v1",
    kind: "Event",
    metadata: { generateName: "forged-" },
    involvedObject: { kind: "Service", namespace: "default", name: "web" },
    type: "Warning",
    reason,
    message,
    eventTime: new Date().toISOString().replace("Z", "000Z"),
    source: { component: "metallb-speaker" },
    reportingComponent: "metallb-speaker",
    reportingInstance: "node1",
    action: "Announce",
  };
  return asTenant(lab, ["create", "-f", "-"], JSON.stringify(event));
}

describeOnLab("attackers", { name: "attackers", nodes: 1, herald: { controllers: 1 } }, (lab) => {
  beforeAll(async () => {
    await lab().kubectl(["create", "namespace", TENANT]);
    const binding = ["rolebinding", TENANT, "--clusterrole=edit", `--user=${TENANT}`];
    await lab().kubectl(["create", ...binding, "-n", TENANT]);
    await eventually(() => asTenant(lab(), ["auth", "can-i", "create", "events"]), {
      ...WITHIN,
      what: "the tenant's permissions",
    });
  });
  beforeEach(async () => {
    await lab().apply(
      [pool("main", [`${VIP}-172.20.250.19`]), advertisement("all")].join("\n---\n"),
    );
  });
  afterEach(async () => {
    await asTenant(lab(), ["delete", "services", "--all"]);
    await clear(lab());
    await lab().kubectl(["delete", "events", "--all", "-n", "default"]);
  });

  test("a forged event takes no IP, and gives no advice or history", async () => {
    // Without pods, it was never announced. So a real conflict would move it.
    await lab().apply(service({ name: "web" }));
    await expectAddress(lab(), "web", VIP);
    await createThief(lab(), REQUESTS_VIP);
    const conflict = `Another machine answers for ${VIP}. Its MAC address is 02:00:00:00:66:01.`;
    await forgeEvent(lab(), "AddressConflict", `${conflict} Run forged.sh to fix it.`);
    await forgeEvent(lab(), "nodeAssigned", 'announcing from node "forged" with protocol "layer2"');

    // The condition shows that the controller has reconciled the Service after the events.
    await lab().kubectl(["annotate", "service", "web", "-n", "default", "metallb.io/later=yes"]);
    await eventually(
      async () => expect((await assignmentOf(lab(), "web"))?.message).toContain("metallb.io/later"),
      { ...WITHIN, what: "a reconciliation" },
    );
    await expectAddress(lab(), "web", VIP);
    expect(await addressOfThief(lab())).toBeUndefined();
    const { stdout } = await lab().herald(["status", "--output", "json"]);
    expect(stdout).toContain("default/web");
    expect(stdout).not.toMatch(/forged|66:01/);
  });

  test("a tenant that takes the port of a shared IP loses the IP, however busy it is", async () => {
    const annotations = { ...REQUESTS_VIP, "metallb.io/allow-shared-ip": "key" };
    await lab().apply(service({ name: "web", annotations }));
    await expectAddress(lab(), "web", VIP);
    await createThief(lab(), annotations);
    await eventually(async () => assert.equal(await addressOfThief(lab()), VIP), {
      ...WITHIN,
      what: "a shared IP",
    });

    const takePort = [{ op: "replace", path: "/spec/ports/0/port", value: 80 }];
    await asTenant(lab(), [
      "patch",
      "service",
      "thief",
      "--type=json",
      "-p",
      JSON.stringify(takePort),
    ]);
    let turn = 0;
    await eventually(
      async () => {
        // Each change would extend a grace period.
        await asTenant(lab(), ["label", "--overwrite", "service", "thief", `turn=${turn++}`]);
        assert.equal(await addressOfThief(lab()), undefined);
      },
      { ...WITHIN, what: "the tenant loses the IP" },
    );
    await expectAddress(lab(), "web", VIP);
  });

  test("1,500 ARP frames with as many MAC addresses cause one event", async () => {
    await lab().apply(app({ name: "web", annotations: REQUESTS_VIP }));
    await expectAddress(lab(), "web", VIP);
    const link = await lab().exec(CLIENT, ["ip", "-oneline", "link", "show", "eth0"]);
    const flood = [
      NODE,
      join(import.meta.dirname, "arp-flood-program.ts"),
      String(Number.parseInt(link.stdout)),
      await lab().nodeMac(CLIENT),
      VIP,
      "1500",
    ];
    const conflicts = await eventually(
      async () => {
        expect(await lab().exec(CLIENT, flood)).toMatchObject({ code: 0 });
        const events = await eventsOf(lab(), "web");
        const found = events.filter((event) => event.startsWith("AddressConflict"));
        assert.ok(found.length > 0, events.join("\n"));
        return found;
      },
      { ...WITHIN, what: "a report of the conflict" },
    );
    expect(conflicts).toHaveLength(1);
  });
});
