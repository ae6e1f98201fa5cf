import assert from "node:assert/strict";
import { onTestFailed, onTestFinished, test } from "vitest";
import { type LeadingController, leadingController } from "../lab/cluster/herald-processes.ts";
import { eventually } from "../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../lab/kubelet/pods.ts";
import { AddressHistory } from "../lab/observers/address-history.ts";
import { addressesOfAll } from "../lab/observers/observe.ts";
import { Prober } from "../lab/prober.ts";
import { advertisement, pool } from "../lab/resources.ts";
import { service } from "../lab/walkthrough/manifests.ts";
import { expectMembers } from "./clients.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import type { KindLab } from "./kind-lab.ts";
import { backends } from "./workloads.ts";

/** Number of Services that wait for an address when the active controller fails. */
const PENDING = 50;
/** Number of Services that have an address by then, and keep it. */
const SERVED = 10;
const BUDGET = { timeoutMs: 180_000 } as const;

describeOnKind(
  `the leading controller lost with ${PENDING} Services pending`,
  { name: "controllers" },
  (lab) => {
    test("its node loses power: the standby assigns each pending IP exactly once", async () => {
      await lab.kubectl(["delete", "services", "--field-selector=metadata.name!=kubernetes"]);
      const history = new AddressHistory(lab);
      onTestFinished(() => history.stop());
      await lab.apply(pool("first", [`172.20.249.1-172.20.249.${SERVED}`]));
      await createServices(history, "served", SERVED);
      await eventually(() => assert.equal(given(history, "served"), SERVED), {
        ...BUDGET,
        what: "the Services before all that to have addresses",
      });
      // If an address was lost, a Service would get none.
      await lab.apply(pool("power", [`172.20.250.1-172.20.250.${PENDING}`]));
      const old = await settledController(lab);
      // From now on, it receives nothing. Its Lease is valid for another fifteen seconds, and on a
      // slow machine, the other one can start before. The number of remaining Services is printed.
      await lab.signal("controller", old.node, "STOP");
      await createServices(history, "power", PENDING);
      const before = await addressesOfAll(lab);
      const lostAt = Date.now();
      await lab.powerOff(old.node);
      onTestFailed(() => lab.restore(old.node));
      await eventually(() => assert.equal(given(history, "power"), PENDING), {
        ...BUDGET,
        what: `${PENDING} addresses`,
      });
      const pending = [...before.values()].filter((address) => address === undefined).length;
      console.log(
        `${pending} pending when the node of ${old.pod} lost its power; ` +
          `the standby finished ${Date.now() - lostAt} ms later`,
      );
      const after = await addressesOfAll(lab);
      assert.equal(
        new Set([...after.values()].filter((address) => address !== undefined)).size,
        after.size,
        `every Service has an address of its own: ${[...after.values()].join(" ")}`,
      );
      for (const [name, address] of before) {
        if (address !== undefined) assert.equal(after.get(name), address, name);
      }
      await lab.restore(old.node);
      await lab.waitForNode(old.node, "True", BUDGET.timeoutMs);
      await lab.waitForHerald();
      assert.deepEqual(
        await addressesOfAll(lab),
        after,
        "nothing changes when the lost one returns",
      );
      assert.deepEqual(history.moves(), []);
    });

    test("its node loses power: the standby takes the node's pod out of a Service", async () => {
      await lab.apply(pool("web", ["172.20.251.1/32"]) + advertisement("all"));
      await lab.apply(JSON.stringify(backends("web")));
      await lab.apply(service({ name: "web", udp: true }));
      await lab.kubectl(["rollout", "status", "daemonset/web", "--timeout=180s"]);
      const { node } = await settledController(lab);
      await expectMembers(lab);
      const address = (await addressesOfAll(lab)).get("web") ?? "";
      const prober = await Prober.start({ lab, address, tcpPort: 80, udpPort: 81 });
      onTestFinished(async () => void (await prober.stop()));
      const condition = (): Promise<string> =>
        lab.kubectl([
          "get",
          "pods",
          "--selector=app=web",
          `--field-selector=spec.nodeName=${node}`,
          '-o=jsonpath={range .items[0].status.conditions[?(@.type=="Ready")]}' +
            "{.status}{.reason}{end}",
        ]);

      const offAt = Date.now();
      await lab.powerOff(node);
      onTestFailed(() => lab.restore(node));
      // Kubernetes gives no reason when it marks a pod.
      await eventually(async () => assert.equal(await condition(), "FalseNodeDown"), {
        ...BUDGET,
        what: "Herald to mark the pod",
      });
      await prober.untilSteady(offAt);

      await lab.restore(node);
      await eventually(async () => assert.equal(await condition(), "True"), {
        ...BUDGET,
        what: "the kubelet to make the pod ready again",
      });
      await lab.waitForHerald();
    });

    async function createServices(
      history: AddressHistory,
      prefix: string,
      count: number,
    ): Promise<void> {
      const names = Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
      await lab.kubectl(["create", "-f", "-"], {
        input: names.map((name) => service({ name })).join("---\n"),
      });
      await eventually(
        () =>
          assert.ok(
            names.every((name) => history.has(name)),
            `${names.filter((name) => history.has(name)).length} of ${names.length}`,
          ),
        { ...BUDGET, what: "the watch to show every Service" },
      );
    }

    /** Number of Services with this prefix that got an address. */
    function given(history: AddressHistory, prefix: string): number {
      return Array.from({ length: PENDING }, (_, index) =>
        history.latest(`${prefix}-${index}`),
      ).filter((address) => address !== undefined).length;
    }
  },
);

/** Waits until every pod is Ready, one controller leads, and the other one is on another node. */
async function settledController(lab: KindLab): Promise<LeadingController> {
  await lab.waitForHerald();
  return eventually(
    async () => {
      const leading = await leadingController(lab);
      assert.ok(leading !== undefined, "no controller has the Lease");
      const nodes = await lab.kubectl([
        "get",
        "pods",
        "-n",
        HERALD_NAMESPACE,
        "-l",
        "app.kubernetes.io/component=controller",
        "-o",
        "jsonpath={.items[*].spec.nodeName}",
      ]);
      assert.equal(new Set(nodes.split(" ")).size, 2, `controllers on ${nodes}`);
      return leading;
    },
    { ...BUDGET, what: "two controllers on two nodes, of which one leads" },
  );
}
