/**
 * Tests the parts of address assignment that need a real API server. The unit tests in controller/
 * cover the rules of assignment.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { signalProgram } from "../../../lab/cluster/herald-processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import {
  type ConditionView,
  WITHIN,
  addressOf,
  assignedConditionOf,
  eventsOf,
  expectAddress,
  expectRefusal,
  serviceOf,
} from "../../../lab/observers/observe.ts";
import { NODE } from "../../../lab/programs.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { expectErrors } from "../logged-errors.ts";
import { app, service } from "../walkthrough/manifests.ts";
import { TENANT, addressOfThief, asTenant, createThief, forgeEvent, patchThief } from "./tenant.ts";

const CONTROLLER = { node: "node1", program: "controller" } as const;
/**
 * The VIP for the tests with attackers. No other test uses it, because the controller avoids an
 * address after a conflict.
 */
const VIP = "172.20.250.110";
const REQUESTS_VIP = { "metallb.io/loadBalancerIPs": VIP };
const TEAM = "test.herald/team";
/** An admission policy that refuses every ServiceL2Status. */
const REFUSING_POLICY = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: house-rule }
spec:
  matchConstraints:
    resourceRules:
      - apiGroups: [metallb.io]
        apiVersions: ["*"]
        operations: [CREATE]
        resources: [servicel2statuses]
  validations: [{ expression: "false", reason: Forbidden }]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: house-rule }
spec: { policyName: house-rule, validationActions: [Deny] }
`;
const RED = { matchLabels: { [TEAM]: "red" } };

describeOnLab("pools", { name: "pools", nodes: 1, herald: { controllers: 1 } }, (lab) => {
  afterEach(() => clear(lab()));

  // A tenant with the role `edit` in one namespace, and a host on the LAN, attack default/web.
  describe("attackers", () => {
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
        [pool("main", [`${VIP}-172.20.250.119`]), advertisement("all")].join("\n---\n"),
      );
    });
    afterEach(async () => {
      await asTenant(lab(), ["delete", "services", "--all"]);
      await lab().kubectl(["delete", "events", "--all", "-n", "default"]);
    });

    test("a forged event takes no IP, and gives no advice or history", async () => {
      // The Service has no pods, so its VIP was never announced. A real address conflict would
      // therefore give it another IP.
      await lab().apply(service({ name: "web" }));
      await expectAddress(lab(), "web", VIP);
      await createThief(lab(), REQUESTS_VIP);
      const conflict = `Another machine answers for ${VIP}. Its MAC address is 02:00:00:00:66:01.`;
      await forgeEvent(lab(), "AddressConflict", `${conflict} Run forged.sh to fix it.`);
      await forgeEvent(
        lab(),
        "nodeAssigned",
        'announcing from node "forged" with protocol "layer2"',
      );

      // Add an unknown annotation. Once the condition mentions it, the controller has reconciled
      // the Service after the forged events.
      await lab().kubectl(["annotate", "service", "web", "-n", "default", "metallb.io/later=yes"]);
      await eventually(
        async () =>
          expect((await assignedConditionOf(lab(), "web"))?.message).toContain("metallb.io/later"),
        { ...WITHIN, what: "a reconciliation" },
      );
      await expectAddress(lab(), "web", VIP);
      expect(await addressOfThief(lab())).toBeUndefined();
      const { stdout } = await lab().herald(["status", "--output", "json"]);
      expect(stdout).toContain("default/web");
      expect(stdout).not.toMatch(/forged|66:01/);
    });

    test("a tenant that takes the port of a shared IP loses the IP, however busy", async () => {
      const annotations = { ...REQUESTS_VIP, "metallb.io/allow-shared-ip": "key" };
      await lab().apply(service({ name: "web", annotations }));
      await expectAddress(lab(), "web", VIP);
      await createThief(lab(), annotations);
      await eventually(async () => assert.equal(await addressOfThief(lab()), VIP), {
        ...WITHIN,
        what: "a shared IP",
      });

      // The tenant also removes Herald's annotation, and leaves no room for it.
      const shared = { "metallb.io/allow-shared-ip": "key" };
      const filler = "x".repeat(256 * 1024 - JSON.stringify(shared).length);
      const takePort = [
        { op: "replace", path: "/spec/ports/0/port", value: 80 },
        { op: "replace", path: "/metadata/annotations", value: { ...shared, filler } },
      ];
      await patchThief(lab(), takePort);
      let edit = 0;
      await eventually(
        async () => {
          // The tenant keeps changing its Service. That must not postpone the loss of the IP by
          // extending a grace period.
          await asTenant(lab(), ["label", "--overwrite", "service", "thief", `edit=${edit++}`]);
          assert.equal(await addressOfThief(lab()), undefined);
        },
        { ...WITHIN, what: "the tenant loses the IP" },
      );
      await eventually(
        async () => expect((await lab().herald(["doctor"])).stdout).toMatch(/Make\s+it\s+smaller/),
        { ...WITHIN, what: "the cause of the refusal" },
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

  test("an overlapping pool reports why, affects no other, and works once corrected", async () => {
    expectErrors(lab(), "configurationRefused", "configRefused");
    const bad = pool("zbad", ["172.20.250.14-172.20.250.20"]);
    const says = new RegExp(
      String.raw`172\.20\.250\.14-172\.20\.250\.20.* overlaps with already defined CIDR ` +
        String.raw`.*172\.20\.250\.10-172\.20\.250\.15`,
    );
    await lab().apply(pool("good", ["172.20.250.10-172.20.250.15"]));
    await apply(lab(), ["before"]);
    await lab().apply(bad);
    await eventually(
      async () => {
        const condition = await validityOf(lab(), "zbad");
        assert.equal(condition?.status, "False");
        assert.match(condition.message, says);
      },
      { ...WITHIN, what: "the bad pool's condition" },
    );
    assert.equal((await validityOf(lab(), "good"))?.status, "True");
    await eventually(async () => expect(await configurationState(lab())).toMatch(says), {
      ...WITHIN,
      what: "the ConfigurationState",
    });
    await expectStale(lab(), 1);
    await apply(lab(), ["during"]);
    await expectAddress(lab(), "during", "172.20.250.11");
    assert.equal(await addressOf(lab(), "before"), "172.20.250.10");

    await lab().apply(pool("zbad", ["172.20.253.0/28"], { autoAssign: false }));
    for (const name of ["zbad", "good"]) {
      await eventually(async () => assert.equal((await validityOf(lab(), name))?.status, "True"), {
        ...WITHIN,
        what: `${name} is valid`,
      });
    }
    await eventually(async () => assert.equal(await configurationState(lab()), "Valid "), {
      ...WITHIN,
      what: "the ConfigurationState",
    });
    await expectStale(lab(), 0);
    await lab().apply(
      service({ name: "after", annotations: { "metallb.io/address-pool": "zbad" } }),
    );
    await expectAddress(lab(), "after", "172.20.253.0");
    assert.equal(await addressOf(lab(), "before"), "172.20.250.10");
  });

  test("a reserved pool follows changes to the labels of a namespace", async () => {
    onTestFinished(
      async () =>
        void (await lab().kubectl(["label", "namespace", "default", "kube-public", `${TEAM}-`])),
    );
    // Selectors that match no namespace at all would take no IP.
    await lab().kubectl(["label", "namespace", "kube-public", `${TEAM}=red`]);
    await lab().apply(
      pool("red", ["172.20.250.10/32"], {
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

  test("a Service keeps its IP when its policy changes and its pool gains a family", async () => {
    await lab().apply(pool("main", ["172.20.250.10-172.20.250.19"]));
    await lab().apply(service({ name: "web" }));
    await expectAddresses(lab(), "web", "172.20.250.10");
    const policy = (ipFamilyPolicy: string, rest: object = {}): Promise<unknown> =>
      lab().kubectl([
        "patch",
        "service",
        "web",
        "-n",
        "default",
        "--type=merge",
        "-p",
        JSON.stringify({ spec: { ipFamilyPolicy, ...rest } }),
      ]);
    await policy("PreferDualStack");
    await eventually(
      async () =>
        assert.equal(
          ((await lab().get("service", "default", "web")) as { spec: { clusterIPs: string[] } })
            .spec.clusterIPs.length,
          2,
        ),
      { ...WITHIN, what: "two cluster addresses" },
    );
    await expectAddresses(lab(), "web", "172.20.250.10");
    await policy("RequireDualStack");
    await lab().apply(pool("main", ["172.20.250.10-172.20.250.19", "fd00:20:0:ff::10/128"]));
    await expectAddresses(lab(), "web", "172.20.250.10,fd00:20:0:ff::10");
    await policy("SingleStack", { ipFamilies: ["IPv4"] });
    await expectAddresses(lab(), "web", "172.20.250.10");
  });

  test("a pool gets a warning for the gateway and for each node IP in it", async () => {
    // In the lab, the client is the default gateway of every node.
    await lab().apply(pool("main", ["172.20.0.0/24"]) + advertisement("all"));
    await eventually(
      async () => {
        const stdout = await lab().kubectl([
          "get",
          "events",
          "-n",
          "metallb-system",
          "--field-selector=involvedObject.kind=IPAddressPool,involvedObject.name=main",
          "-o",
          'jsonpath={range .items[*]}{.source.host} {.reason} {.message}{"\\n"}{end}',
        ]);
        for (const node of lab().nodes) {
          assert.match(
            stdout,
            new RegExp(
              `^${node} GatewayInPool The pool contains 172\\.20\\.0\\.100, ` +
                "the default gateway of this node",
              "m",
            ),
          );
          assert.match(
            stdout,
            new RegExp(
              `^${node} NodeAddressInPool The pool contains 172\\.20\\.0\\.\\d+, ` +
                "an address of this node",
              "m",
            ),
          );
        }
      },
      { ...WITHIN, what: "the warnings" },
    );
  });

  test("counters in status and metrics follow the Services, and edits are reverted", async () => {
    await lab().apply(
      pool("counted", ["172.20.250.10-172.20.250.13", "fd00:20:0:ff::1-fd00:20:0:ff::2"]),
    );
    await expectCounters(lab(), [0, 0, 4, 2]);
    await apply(lab(), ["one", "two"]);
    await lab().apply(service({ name: "six", serviceSpec: ["ipFamilies: [IPv6]"] }));
    await expectCounters(lab(), [2, 1, 2, 1]);
    const metrics = {
      addresses_total: 6,
      addresses_in_use_total: 3,
      ipv4_addresses_in_use_total: 2,
      ipv6_addresses_in_use_total: 1,
      services_allocated_total: 3,
    };
    await eventually(
      async () => {
        for (const [name, value] of Object.entries(metrics)) {
          const found = await metricOf(lab(), CONTROLLER, `metallb_allocator_${name}`, {
            pool: "counted",
          });
          assert.equal(found, value, `${name} is ${found}, not ${value}`);
        }
      },
      { ...WITHIN, what: "the allocator's metrics" },
    );
    await lab().kubectl([
      "patch",
      "ipaddresspool",
      "counted",
      "-n",
      "metallb-system",
      "--subresource=status",
      "--type=merge",
      "-p",
      JSON.stringify({ status: { assignedIPv4: 40, availableIPv6: 99, conditions: [] } }),
    ]);
    await expectCounters(lab(), [2, 1, 2, 1]);
    await eventually(
      async () => assert.equal((await validityOf(lab(), "counted"))?.status, "True"),
      { ...WITHIN, what: "the condition is back" },
    );
    await lab().apply(pool("counted", ["172.20.250.10-172.20.250.19"]));
    await expectCounters(lab(), [2, 0, 8, 0]);
    await lab().kubectl(["delete", "service", "one", "-n", "default"]);
    await expectCounters(lab(), [1, 0, 9, 0]);
  });

  test("the log names a policy that refuses a status, once, and says when that ends", async () => {
    const path = join(lab().logFolder, "speaker-node1.log");
    const start = readFileSync(path, "utf8").length;
    const logged = (text: string): string[] =>
      readFileSync(path, "utf8")
        .slice(start)
        .split("\n")
        .filter((line) => line.includes(text));
    const lift = (): Promise<string> =>
      lab().kubectl(["delete", "--ignore-not-found", "-f", "-"], { input: REFUSING_POLICY });
    onTestFinished(async () => void (await lift()));
    await lab().apply(REFUSING_POLICY);
    const status = {
      apiVersion: "metallb.io/v1beta1",
      kind: "ServiceL2Status",
      metadata: { name: "trial" },
    };
    const create = ["create", "--dry-run=server", "-n", "metallb-system", "-f", "-"];
    await eventually(
      () => assert.rejects(lab().kubectl(create, { input: JSON.stringify(status) }), /house-rule/),
      { ...WITHIN, what: "the policy is enforced" },
    );

    await lab().apply(
      `${pool("main", ["172.20.250.10/32"])}${advertisement("all")}---\n${app({ name: "web" })}`,
    );
    await eventually(() => assert.match(logged("updatesFailing").join(), /house-rule/), {
      ...WITHIN,
      what: "a warning",
    });
    const speaker = { node: "node1", program: "speaker" } as const;
    assert.equal(
      await metricOf(lab(), speaker, "herald_failing_updates", { queue: "servicel2statuses" }),
      1,
    );

    await lift();
    await eventually(() => assert.equal(logged("updatesRecovered").length, 1), {
      ...WITHIN,
      what: "the recovery",
    });
    assert.equal(logged("house-rule").length, 1);
  });

  test("the memberlist Secret is created once, and outlives the Deployment", async () => {
    const read = async (): Promise<{
      metadata: { uid: string; ownerReferences?: unknown[] };
      data: { secretkey: string };
    }> =>
      (await lab().get("secret", "metallb-system", "memberlist")) as Awaited<
        ReturnType<typeof read>
      >;
    const before = await read();
    assert.equal(before.metadata.ownerReferences, undefined);
    // The key is 16 bytes, and the Secret stores it as base64 text without padding, which has 22
    // characters.
    assert.match(Buffer.from(before.data.secretkey, "base64").toString(), /^[A-Za-z0-9+/]{22}$/);
    signalProgram(lab(), "controller", "node1", "SIGTERM");
    await lab().apply(
      pool("after-restart", ["172.20.250.10/32"]) + `---\n${service({ name: "after-restart" })}`,
    );
    await expectAddress(lab(), "after-restart");
    assert.deepEqual(await read(), before);
  });

  test("the ConfigurationState outlives all controller pods, but not the Deployment", async () => {
    const kubectl = (...args: string[]): Promise<string> =>
      lab().kubectl([...args, "-n", "metallb-system"]);
    const uid = (): Promise<string> =>
      kubectl(
        "get",
        "configurationstate/controller",
        "--ignore-not-found",
        "--output=jsonpath={.metadata.uid}",
      );
    await lab().startHerald({ controllers: 1 });
    const before = await eventually(async () => (await uid()) || assert.fail("no object"), {
      ...WITHIN,
      what: "the object",
    });
    // With foreground deletion, a pod disappears only after the garbage collector has deleted the
    // objects that it owns.
    await kubectl(
      "delete",
      "pods",
      "--selector=app.kubernetes.io/component=controller",
      "--cascade=foreground",
    );
    assert.equal(await uid(), before);

    await kubectl("delete", "deployment/controller");
    await eventually(async () => assert.equal(await uid(), ""), {
      ...WITHIN,
      what: "its deletion",
    });
  });
});

/** Creates Services one after another. Each gets its address before the next one is created. */
async function apply(lab: Lab, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await lab.apply(service({ name }));
    await expectAddress(lab, name);
  }
}

async function validityOf(lab: Lab, name: string): Promise<ConditionView | undefined> {
  const found = (await lab.get("ipaddresspool", "metallb-system", name)) as {
    status?: { conditions?: ConditionView[] };
  };
  return found.status?.conditions?.find(({ type }) => type === "Valid");
}

/** Waits until the controller reports whether it uses an older configuration. */
async function expectStale(lab: Lab, stale: 0 | 1): Promise<void> {
  await eventually(
    async () =>
      assert.equal(await metricOf(lab, CONTROLLER, "metallb_k8s_client_config_stale_bool"), stale),
    { ...WITHIN, what: `metallb_k8s_client_config_stale_bool is ${stale}` },
  );
}

/** Result and summary of the controller's ConfigurationState. */
async function configurationState(lab: Lab): Promise<string> {
  return lab.kubectl([
    "get",
    "configurationstate",
    "controller",
    "-n",
    "metallb-system",
    "-o",
    "jsonpath={.status.result} {.status.errorSummary}",
  ]);
}

/** Waits for assignedIPv4, assignedIPv6, availableIPv4, availableIPv6 of the pool `counted`. */
async function expectCounters(lab: Lab, expected: readonly number[]): Promise<void> {
  await eventually(
    async () => {
      const { status } = (await lab.get("ipaddresspool", "metallb-system", "counted")) as {
        status?: Record<string, number>;
      };
      assert.deepEqual(
        ["assignedIPv4", "assignedIPv6", "availableIPv4", "availableIPv6"].map(
          (field) => status?.[field],
        ),
        expected,
      );
    },
    { ...WITHIN, what: `counters ${expected.join(", ")}` },
  );
}

async function labelNamespace(lab: Lab, team: string): Promise<void> {
  await lab.kubectl(["label", "namespace", "default", `${TEAM}=${team}`, "--overwrite"]);
}

function expectAddresses(lab: Lab, name: string, expected: string): Promise<void> {
  return eventually(
    async () => {
      const { ingress = [] } = (await serviceOf(lab, name)).status.loadBalancer;
      assert.equal(ingress.map(({ ip }) => ip).join(","), expected, `addresses of ${name}`);
    },
    { ...WITHIN, what: `${name} has ${expected === "" ? "none" : expected}` },
  );
}
