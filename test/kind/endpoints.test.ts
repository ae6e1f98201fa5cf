import assert from "node:assert/strict";
import { beforeEach, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT } from "../../lab/lab.ts";
import type { Leadership } from "../../lab/observers/leaders.ts";
import {
  addressOf,
  answeringLeader,
  expectAddress,
  expectLeader,
  expectSilence,
  l2StatusesOf,
} from "../../lab/observers/observe.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { service } from "../lab/walkthrough/manifests.ts";
import { answeringNodesDuring, BUDGET } from "./clients.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import { type KindLab, NODE2 } from "./kind-lab.ts";
import { backends, rolledOut } from "./workloads.ts";

/** The client's address, as pods see it without source NAT. */
const CLIENT_ADDRESS = "172.20.0.100";
/** Time for all nodes to notice a terminating pod, and to send new connections elsewhere. */
const DRAIN_SECONDS = 4;

interface PodView {
  readonly metadata: { readonly name: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly nodeName?: string };
}

async function podsOf(lab: KindLab, name: string): Promise<PodView[]> {
  return (
    JSON.parse(
      await lab.kubectl(["get", "pods", "-n", "default", "-l", `app=${name}`, "-o", "json"]),
    ) as { items: PodView[] }
  ).items;
}

interface Conditions {
  readonly ready: boolean;
  readonly serving: boolean;
  readonly terminating: boolean;
}

/** The conditions of a Service's endpoints. */
async function conditionsOf(lab: KindLab, name: string): Promise<Conditions[]> {
  const { items } = JSON.parse(
    await lab.kubectl([
      "get",
      "endpointslices",
      "-n",
      "default",
      "-l",
      `kubernetes.io/service-name=${name}`,
      "-o",
      "json",
    ]),
  ) as { items: { endpoints?: { conditions: Conditions }[] | null }[] };
  return items.flatMap(({ endpoints }) => endpoints ?? []).map(({ conditions }) => conditions);
}

async function applyAll(lab: KindLab, ...objects: readonly (object | string)[]): Promise<void> {
  await lab.apply(
    objects.map((each) => (typeof each === "string" ? each : JSON.stringify(each))).join("\n---\n"),
  );
}

/** Waits until there is exactly one pod, and returns its node. */
function nodeOfOnlyPod(
  lab: KindLab,
  name: string,
  isWanted: (node: string) => boolean,
): Promise<string> {
  return eventually(
    async () => {
      const pods = await podsOf(lab, name);
      assert.deepEqual(
        pods.map(({ metadata }) => metadata.deletionTimestamp),
        [undefined],
        pods
          .map(
            ({ metadata, spec }) =>
              `${metadata.name} on ${spec.nodeName}, deleted ${metadata.deletionTimestamp}`,
          )
          .join("; "),
      );
      const node = pods[0]?.spec.nodeName ?? "";
      assert.ok(isWanted(node), node);
      return node;
    },
    { ...BUDGET, what: `one pod of ${name}, elsewhere` },
  );
}

/**
 * Waits until this node leads the Service and answers ARP for it, and its pod answers and sees the
 * client's real address.
 */
async function expectServedFrom(lab: KindLab, name: string, node: string): Promise<Leadership> {
  const address = await expectAddress(lab, name);
  await expectLeader(lab, name, address, node);
  await eventually(
    async () => {
      const answer = await lab.curl(CLIENT, `http://${address}/`);
      assert.deepEqual(
        [answer.node, answer.client],
        [node, CLIENT_ADDRESS],
        JSON.stringify(answer),
      );
    },
    { ...BUDGET, what: `the pod on ${node} answers at ${address}` },
  );
  return { address, node, object: name };
}

describeOnKind("endpoints that come, move and go", { name: "endpoints" }, (lab) => {
  beforeEach(async () => {
    await lab.kubectl([
      "delete",
      "deployments,daemonsets,services",
      "--field-selector=metadata.name!=kubernetes",
      "--cascade=foreground",
    ]);
    await applyAll(lab, `${pool("main", ["172.20.250.10-172.20.250.60"])}${advertisement("all")}`);
  });

  test("externalTrafficPolicy Local: the VIP follows the pod of a drained node", async () => {
    await applyAll(
      lab,
      backends("drained", { replicas: 1, drainSeconds: DRAIN_SECONDS }),
      service({ name: "drained", externalTrafficPolicy: "Local" }),
    );
    const from = await nodeOfOnlyPod(lab, "drained", (node) => node !== "");
    await rolledOut(lab, "deployment/drained");
    const before = await expectServedFrom(lab, "drained", from);
    try {
      let to = "";
      const nodes = await answeringNodesDuring(lab, before, async () => {
        await lab.kubectl(
          ["drain", from, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=180s"],
          { timeoutMs: 185_000 },
        );
        to = await nodeOfOnlyPod(lab, "drained", (node) => node !== "" && node !== from);
        assert.equal((await expectServedFrom(lab, "drained", to)).address, before.address);
      });
      assert.deepEqual(nodes, [from, to]);
    } finally {
      await lab.kubectl(["uncordon", from]);
    }
  });

  test("the last endpoint is announced while it terminates, then withdrawn", async () => {
    const policies = ["Cluster", "Local"] as const;
    const nameOf = (policy: string): string => `last-${policy.toLowerCase()}`;
    // The pod keeps terminating for longer than the test needs. The test kills its process at the
    // end.
    const drainSeconds = 170;
    await applyAll(
      lab,
      backends("last", { replicas: 1, node: NODE2, drainSeconds }),
      ...policies.map((policy) =>
        service({ name: nameOf(policy), backend: "last", externalTrafficPolicy: policy }),
      ),
    );
    await rolledOut(lab, "deployment/last");
    const addresses = await Promise.all(
      policies.map((policy) => expectAddress(lab, nameOf(policy))),
    );
    await Promise.all(
      policies.map((policy, index) => answeringLeader(lab, nameOf(policy), addresses[index] ?? "")),
    );
    await lab.kubectl(["scale", "deployment/last", "-n", "default", "--replicas=0"]);
    await eventually(
      async () =>
        assert.deepEqual(await conditionsOf(lab, "last-local"), [
          { ready: false, serving: true, terminating: true },
        ]),
      { ...BUDGET, what: "an endpoint that ends" },
    );
    await Promise.all(
      addresses.map(async (address, index) => {
        await answeringLeader(
          lab,
          nameOf(policies[index] ?? ""),
          address,
          (node) => policies[index] === "Cluster" || node === NODE2,
        );
        assert.equal(
          (
            await eventually(() => lab.curl(CLIENT, `http://${address}/`), {
              ...BUDGET,
              what: `an answer at ${address}`,
            })
          ).node,
          NODE2,
        );
      }),
    );
    assert.deepEqual(
      await conditionsOf(lab, "last-local"),
      [{ ready: false, serving: true, terminating: true }],
      "it still ends",
    );
    await lab.onNode(NODE2, ["pkill", "-KILL", "-x", "backend"]);
    await eventually(async () => assert.deepEqual(await conditionsOf(lab, "last-local"), []), {
      ...BUDGET,
      what: "no endpoint",
    });
    await Promise.all(addresses.map((address) => expectSilence(lab, address)));
    assert.deepEqual(
      await Promise.all(policies.map((policy) => addressOf(lab, nameOf(policy)))),
      addresses,
      "the Services keep their addresses",
    );
  });

  test("externalTrafficPolicy Cluster: the VIP stays while all pods are replaced", async () => {
    await applyAll(
      lab,
      backends("rolled", { replicas: 2, drainSeconds: DRAIN_SECONDS }),
      service({ name: "rolled" }),
    );
    await rolledOut(lab, "deployment/rolled");
    const address = await expectAddress(lab, "rolled");
    const node = await answeringLeader(lab, "rolled", address);
    const old = (await podsOf(lab, "rolled")).map(({ metadata }) => metadata.name);
    const leadership = async (): Promise<unknown> =>
      (await l2StatusesOf(lab, "rolled")).map(({ status }) => [status?.node, status?.since]);
    const before = await leadership();
    // Failed connections aren't counted, because they show only how soon kube-proxy follows.
    const nodes = await answeringNodesDuring(lab, { address, node, object: "rolled" }, async () => {
      await lab.kubectl(["rollout", "restart", "deployment/rolled", "-n", "default"]);
      await eventually(
        async () => {
          const names = (await podsOf(lab, "rolled")).map(({ metadata }) => metadata.name);
          assert.deepEqual(
            names.filter((name) => old.includes(name)),
            [],
          );
          await lab.curl(CLIENT, `http://${address}/`);
        },
        { ...BUDGET, what: "an answer after the old pods are gone" },
      );
    });
    assert.deepEqual([nodes, await leadership()], [[node], before]);
  });
});
