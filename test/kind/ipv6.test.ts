/** Services with IPv6 addresses, with kube-proxy in nftables mode. */
import assert from "node:assert/strict";
import { beforeEach, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT } from "../../lab/lab.ts";
import { expectNeighbor } from "../../lab/observers/neighbors.ts";
import { expectLeader, serviceOf, settledLeader } from "../../lab/observers/observe.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { app, deployment, service } from "../lab/walkthrough/manifests.ts";
import { BUDGET } from "./clients.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import { type KindLab, NODE1, NODE3 } from "./kind-lab.ts";

/** The client's address, as pods see it without source NAT. */
const CLIENT_ADDRESSES = { ipv4: "172.20.0.100", ipv6: "fd00:20::100" } as const;

/** Services for the pods of one Deployment, with their expected addresses. */
const SERVICES = [
  {
    name: "single",
    spec: ["ipFamilyPolicy: SingleStack", "ipFamilies: [IPv6]"],
    gets: ["fd00:20::2000"],
  },
  {
    name: "both",
    spec: ["ipFamilyPolicy: RequireDualStack"],
    gets: ["172.20.250.10", "fd00:20::2001"],
  },
] as const;

describeOnKind("IPv6", { name: "ipv6" }, (lab) => {
  beforeEach(() =>
    lab.apply(
      pool("both", ["172.20.250.10-172.20.250.60", "fd00:20::2000-fd00:20::20ff"]) +
        advertisement("all") +
        deployment({ name: "shared", nodeName: NODE3 }),
    ),
  );

  test("one node answers for all IPs of a Service, and both families reach pods", async () => {
    for (const { name, spec, gets } of SERVICES) {
      await lab.apply(service({ name, backend: "shared", serviceSpec: spec }));
      await expectAddresses(lab, name, gets);
      await expectHeldBy(lab, { name, addresses: gets, node: await settledLeader(lab, name) });
      for (const address of gets) {
        const { address: asked } = await eventually(() => lab.curl(CLIENT, urlOf(address)), {
          ...BUDGET,
          what: `${urlOf(address)} answers`,
        });
        assert.equal(
          asked.includes(":"),
          address.includes(":"),
          `${address} was passed on to ${asked}`,
        );
      }
    }
  });

  test("externalTrafficPolicy Local: the pod's node leads, and keeps client IPs", async () => {
    await lab.apply(
      app({
        name: "local",
        nodeName: NODE1,
        replicas: 1,
        externalTrafficPolicy: "Local",
        serviceSpec: ["ipFamilyPolicy: RequireDualStack"],
      }),
    );
    const addresses = ["172.20.250.11", "fd00:20::2002"];
    await expectAddresses(lab, "local", addresses);
    await expectHeldBy(lab, { name: "local", addresses, node: NODE1 });
    for (const address of addresses) {
      const { node, client } = await eventually(() => lab.curl(CLIENT, urlOf(address)), {
        ...BUDGET,
        what: `${urlOf(address)} answers`,
      });
      assert.deepEqual(
        [node, client],
        [NODE1, address.includes(":") ? CLIENT_ADDRESSES.ipv6 : CLIENT_ADDRESSES.ipv4],
      );
    }
  });
});

function urlOf(address: string): string {
  return `http://${address.includes(":") ? `[${address}]` : address}/`;
}

function expectAddresses(lab: KindLab, name: string, expected: readonly string[]): Promise<void> {
  return eventually(
    async () => {
      const { status } = await serviceOf(lab, name);
      assert.deepEqual(
        (status.loadBalancer.ingress ?? []).map(({ ip = "" }) => ip),
        expected,
      );
    },
    { ...BUDGET, what: `${name} gets ${expected.join(" and ")}` },
  );
}

/** Waits until this node leads the Service, and only it answers for the addresses. */
async function expectHeldBy(
  lab: KindLab,
  {
    name,
    addresses,
    node,
  }: { readonly name: string; readonly addresses: readonly string[]; readonly node: string },
): Promise<void> {
  for (const address of addresses) {
    await (address.includes(":")
      ? expectNeighbor(lab, address, node)
      : expectLeader(lab, name, address, node));
  }
}
