import assert from "node:assert/strict";
import { afterEach, expect, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import {
  WITHIN,
  addressOf,
  addressesOfAll,
  assignedConditionOf,
  eventsOf,
  expectAddress,
  expectRefusal,
  serviceOf,
} from "../../../lab/observers/observe.ts";
import { pool } from "../../../lab/resources.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { service } from "../walkthrough/manifests.ts";
import { startMutatingWebhook } from "./mutating-webhook.ts";

const POOL_ANNOTATION = "metallb.io/ip-allocated-from-pool";

describeOnLab(
  "which address a Service gets",
  { name: "assign", nodes: 1, herald: { controllers: 1 } },
  (lab) => {
    // The IPs of deleted Services are assigned last, so tests that expect an IP use new ranges.
    afterEach(() => clear(lab()));

    test("events and doctor explain a refused status, for as long as it's refused", async () => {
      await lab().apply(
        `${pool("main", ["172.20.250.30/31"])}---\n${service({ name: "annotations" })}`,
      );
      await expectAddress(lab(), "annotations");
      const stop = await startMutatingWebhook(lab());
      // One Service needs its first IP, and the other one a new condition.
      await lab().apply(service({ name: "labels" }));
      await lab().kubectl(["annotate", "service", "annotations", "metallb.io/unknown=yes"]);
      const doctor = async (): Promise<string> =>
        (await lab().herald(["doctor", "--output", "json"])).stdout;
      await eventually(
        async () => {
          const { findings } = JSON.parse(await doctor()) as { findings: object[] };
          for (const name of ["labels", "annotations"]) {
            expect(
              (await eventsOf(lab(), name)).filter((each) => each.startsWith("StatusRefused")),
            ).toEqual([
              expect.stringMatching(/denied request.*mutating webhook.*services\/status/),
            ]);
            const subject = { kind: "Service", namespace: "default", name };
            expect(findings).toContainEqual(
              expect.objectContaining({ reason: "StatusRefused", subject }),
            );
          }
        },
        { ...WITHIN, what: "the explanations" },
      );

      await stop();
      await expectAddress(lab(), "labels");
      await eventually(async () => expect(await doctor()).not.toContain("StatusRefused"), {
        ...WITHIN,
        what: "the end of the findings",
      });
    });

    test("ranges and CIDRs are used in order, and avoidBuggyIPs skips .0 and .255", async () => {
      await lab().apply(
        pool("range", ["172.20.250.254 - 172.20.251.1"], { avoidBuggyIPs: true }) +
          pool("cidr", ["172.20.252.4/31"], { autoAssign: false }),
      );
      await lab().apply(service({ name: "first" }));
      await expectAddress(lab(), "first", "172.20.250.254");
      await lab().apply(service({ name: "second" }));
      await expectAddress(lab(), "second", "172.20.251.1");
      await lab().apply(service({ name: "third" }));
      await expectRefusal(lab(), "third", {
        status: "False",
        reason: "NoFreeAddress",
        event: "AllocationFailed",
        says: /No pool that can serve this Service has free IPv4 addresses/,
      });
      for (const [name, address] of [
        ["named", "172.20.252.4"],
        ["named-too", "172.20.252.5"],
      ] as const) {
        await lab().apply(service({ name, annotations: { "metallb.io/address-pool": "cidr" } }));
        await expectAddress(lab(), name, address);
        assert.equal(
          (await serviceOf(lab(), name)).metadata.annotations?.[POOL_ANNOTATION],
          "cidr",
        );
      }
      assert.equal(
        await addressOf(lab(), "third"),
        undefined,
        "a pool without autoAssign is for those who name it",
      );
    });

    test("a Service requests an IP by spec.loadBalancerIP or by either annotation", async () => {
      await lab().apply(pool("wide", ["172.20.250.0/24"]));
      await lab().apply(
        service({ name: "by-spec", serviceSpec: ["loadBalancerIP: 172.20.250.77"] }),
      );
      await lab().apply(
        service({
          name: "by-annotation",
          annotations: { "metallb.io/loadBalancerIPs": "172.20.250.78" },
        }),
      );
      await lab().apply(
        service({
          name: "by-legacy",
          annotations: { "metallb.universe.tf/loadBalancerIPs": "172.20.250.79" },
        }),
      );
      await lab().apply(
        service({
          name: "new-wins",
          annotations: {
            "metallb.io/loadBalancerIPs": "172.20.250.80",
            "metallb.universe.tf/loadBalancerIPs": "172.20.250.81",
          },
        }),
      );
      await expectAddress(lab(), "by-spec", "172.20.250.77");
      await expectAddress(lab(), "by-annotation", "172.20.250.78");
      await expectAddress(lab(), "by-legacy", "172.20.250.79");
      await expectAddress(lab(), "new-wins", "172.20.250.80");
      await eventually(
        async () =>
          expect((await eventsOf(lab(), "by-legacy")).join("\n")).toMatch(
            /deprecatedAnnotation .*metallb\.universe\.tf\/loadBalancerIPs/,
          ),
        { ...WITHIN, what: "an event about the old annotation" },
      );
      // Requesting another address moves the Service.
      await lab().kubectl([
        "annotate",
        "service",
        "by-annotation",
        "metallb.io/loadBalancerIPs=172.20.250.90",
        "--overwrite",
        "-n",
        "default",
      ]);
      await expectAddress(lab(), "by-annotation", "172.20.250.90");
    });

    test("an impossible request gets an event and a condition, and moves nothing", async () => {
      await lab().apply(
        pool("small", ["172.20.250.10-172.20.250.19"]) +
          pool("other", ["172.20.251.0/28"], { autoAssign: false }),
      );
      for (const name of ["a", "b"]) {
        await lab().apply(service({ name }));
        await expectAddress(lab(), name);
      }
      const before = await addressesOfAll(lab());
      const refusals = [
        {
          name: "outside",
          annotations: { "metallb.io/loadBalancerIPs": "192.0.2.1" },
          reason: "AddressNotInPool",
          event: "AllocationFailed",
          says: /192\.0\.2\.1 isn't in any IPAddressPool/,
        },
        {
          name: "taken",
          annotations: { "metallb.io/loadBalancerIPs": "172.20.250.10" },
          reason: "AddressInUse",
          event: "AllocationFailed",
          says: /172\.20\.250\.10 is used by default\/a\./,
        },
        {
          name: "malformed",
          annotations: { "metallb.io/loadBalancerIPs": "172.20.250.300" },
          reason: "InvalidRequest",
          event: "LoadBalancerFailed",
          says: /can't use the requested address: .*172\.20\.250\.300/,
        },
        {
          name: "wrong-family",
          annotations: { "metallb.io/loadBalancerIPs": "fd00:20::77" },
          reason: "FamilyMismatch",
          event: "AllocationFailed",
          says: /needs one IPv4 address, but it requests fd00:20::77/,
        },
        {
          name: "unknown-pool",
          annotations: { "metallb.io/address-pool": "nowhere" },
          reason: "UnknownPool",
          event: "AllocationFailed",
          says: /There is no IPAddressPool "nowhere"/,
        },
        {
          name: "not-there",
          annotations: {
            "metallb.io/address-pool": "other",
            "metallb.io/loadBalancerIPs": "172.20.250.15",
          },
          reason: "AddressNotInRequestedPool",
          event: "AllocationFailed",
          says: /The requested pool "other" doesn't contain 172\.20\.250\.15/,
        },
      ];
      await lab().apply(
        refusals.map(({ name, annotations }) => service({ name, annotations })).join("---\n"),
      );
      await lab().apply(
        service({
          name: "twice",
          serviceSpec: ["loadBalancerIP: 172.20.250.15"],
          annotations: { "metallb.io/loadBalancerIPs": "172.20.250.15" },
        }),
      );
      for (const { name, reason, event, says } of refusals) {
        await expectRefusal(lab(), name, { status: "False", reason, event, says });
        assert.equal(await addressOf(lab(), name), undefined);
      }
      await expectRefusal(lab(), "twice", {
        status: "False",
        reason: "InvalidRequest",
        event: "LoadBalancerFailed",
        says: /only one is allowed/,
      });
      const after = await addressesOfAll(lab());
      for (const [name, address] of before) assert.equal(after.get(name), address, name);
      // A corrected request is fulfilled.
      await lab().kubectl([
        "annotate",
        "service",
        "outside",
        "metallb.io/loadBalancerIPs=172.20.250.17",
        "--overwrite",
        "-n",
        "default",
      ]);
      await expectAddress(lab(), "outside", "172.20.250.17");
      await eventually(
        async () => assert.equal((await assignedConditionOf(lab(), "outside"))?.reason, "Assigned"),
        { ...WITHIN, what: "the condition says that the request is fulfilled" },
      );
    });

    test("a pending Service gets the IP when its owner is deleted or ClusterIP", async () => {
      await lab().apply(pool("single", ["172.20.250.10/32"]));
      await lab().apply(service({ name: "has-address" }));
      await expectAddress(lab(), "has-address", "172.20.250.10");
      await lab().apply(service({ name: "waiting" }));
      await expectRefusal(lab(), "waiting", {
        status: "False",
        reason: "NoFreeAddress",
        event: "AllocationFailed",
        says: /No pool that can serve this Service has free IPv4 addresses/,
      });
      await lab().kubectl([
        "patch",
        "service",
        "has-address",
        "-n",
        "default",
        "--type=merge",
        "-p",
        JSON.stringify({ spec: { type: "ClusterIP", externalTrafficPolicy: null } }),
      ]);
      await expectAddress(lab(), "waiting", "172.20.250.10");
      await eventually(
        async () => {
          const found = await serviceOf(lab(), "has-address");
          assert.deepEqual(found.status.loadBalancer, {});
          assert.equal(found.metadata.annotations?.[POOL_ANNOTATION], undefined);
          assert.equal(await assignedConditionOf(lab(), "has-address"), undefined);
        },
        { ...WITHIN, what: "nothing of Herald's is left on the ClusterIP Service" },
      );
      await lab().apply(service({ name: "next" }));
      await expectRefusal(lab(), "next", {
        status: "False",
        reason: "NoFreeAddress",
        event: "AllocationFailed",
        says: /No pool that can serve this Service has free IPv4 addresses/,
      });
      await lab().kubectl(["delete", "service", "waiting", "-n", "default"]);
      await expectAddress(lab(), "next", "172.20.250.10");
    });

    test("a Service of another class is ignored, even if it has one of our IPs", async () => {
      await lab().apply(pool("small", ["172.20.250.20-172.20.250.29"]));
      await lab().apply(
        service({ name: "foreign", serviceSpec: ["loadBalancerClass: example.com/other"] }),
      );
      await lab().kubectl([
        "patch",
        "service",
        "foreign",
        "-n",
        "default",
        "--subresource=status",
        "--type=merge",
        "-p",
        JSON.stringify({ status: { loadBalancer: { ingress: [{ ip: "172.20.250.29" }] } } }),
      ]);
      const before = await serviceOf(lab(), "foreign");
      // Once a newer Service has its address, the controller has also processed the older one, and
      // would have changed it by now.
      await lab().apply(service({ name: "ours" }));
      await expectAddress(lab(), "ours", "172.20.250.20");
      assert.deepEqual(await serviceOf(lab(), "foreign"), before);
      assert.deepEqual(await eventsOf(lab(), "foreign"), []);
    });
  },
);
