/**
 * Tests the power failure of a node, in a new installation with default values that announces an
 * ingress controller and a VIP for the API server.
 */
import assert from "node:assert/strict";
import { afterAll, beforeEach, onTestFailed, onTestFinished, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import { Traffic } from "../../lab/observers/traffic.ts";
import { PageCommands } from "../lab/page-commands.ts";
import { BUDGET, expectMembers } from "./clients.ts";
import { activeControllerManager } from "./cluster/control-plane.ts";
import { API_SERVER_VIP } from "./cluster/create.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import { INGRESS_VIP, installIngress } from "./ingress.ts";

describeOnKind("the reference cluster", { name: "node-failure" }, (lab) => {
  const guide = new PageCommands(lab, "docs/guides/api-server-vip.md", {
    "192.168.1.100": API_SERVER_VIP,
    // The guide has k3s's value of the control plane label. With kubeadm, the value is empty.
    'control-plane: "true"': 'control-plane: ""',
  });

  beforeEach(async () => {
    await lab.untilHealthy();
    await guide.run("Reserve the address");
    await guide.run("Create the Service");
    await nodesThroughVip();
  });

  afterAll(async () => {
    const where = ["--namespace=kube-system", "--ignore-not-found", "--wait=false"];
    await lab.kubectl(["delete", "service,daemonset", "api-server", ...where]);
    guide.close();
  });

  test("serves kubectl and an application when the node of their VIPs loses power", async () => {
    await installIngress(lab);
    await expectMembers(lab);
    // The worst case is the node of the active kube-controller-manager: Kubernetes updates no
    // EndpointSlice until that Lease has expired.
    const victim = await activeControllerManager(lab);
    for (const service of ["default/traefik", "kube-system/api-server"]) {
      await eventually(
        async () => {
          const { code, stdout, stderr } = await lab.herald(["move", service, victim, "--yes"]);
          assert.equal(code, 0, stdout + stderr);
        },
        { ...BUDGET, what: `${service} to move to ${victim}` },
      );
    }
    const client = await Traffic.served(lab, { addresses: [INGRESS_VIP], perSecond: 25 });
    onTestFinished(async () => void (await client.stop()));

    await lab.powerOff(victim);
    onTestFailed(() => lab.restore(victim));
    const nodes = await nodesThroughVip();
    assert.match(nodes, new RegExp(`^${victim} +Ready `, "m"), "Kubernetes hasn't noticed yet");
    // The reason NodeDown shows that Herald marked the pod as not ready. Kubernetes sets no reason
    // when it does so.
    await eventually(async () => assert.equal(await readinessOn(victim), "FalseNodeDown"), {
      ...BUDGET,
      what: "Herald to mark Traefik's pod",
    });
    await eventually(() => expectSliceUpdated(victim), {
      timeoutMs: 30_000,
      what: "Herald to update an EndpointSlice in place of kube-controller-manager",
    });
    await client.untilServed();
    console.log(`${victim} lost its power: ${client.results().toString()}`);

    const leaders = (): Promise<string[]> =>
      Promise.all([API_SERVER_VIP, INGRESS_VIP].map((address) => lab.answerer(address)));
    const next = await leaders();
    await lab.restore(victim);
    await lab.untilHealthy();
    await expectMembers(lab);
    assert.deepEqual(await leaders(), next);
  });

  test("serves kubectl through the guide's pods for k3s", async () => {
    await guide.run("On k3s, add pods that stand for the API servers");
    const targets = [
      "get",
      "endpointslices",
      "--namespace=kube-system",
      "--selector=kubernetes.io/service-name=api-server",
      "-o=jsonpath={..targetRef.name}",
    ];
    await eventually(
      async () => assert.match(await lab.kubectl(targets), /^(api-server-\w+ ?){3}$/),
      {
        ...BUDGET,
        what: "the Service to select these pods",
      },
    );
    await nodesThroughVip();
  });

  function nodesThroughVip(): Promise<string> {
    return eventually(() => guide.run("Use the VIP"), {
      ...BUDGET,
      what: "kubectl to work through the VIP",
    });
  }

  /**
   * Asserts that Herald's controller has updated the EndpointSlice of the application behind
   * Traefik. Only the controller's log shows who did it.
   */
  async function expectSliceUpdated(victim: string): Promise<void> {
    const read = ["sh", "-c", "cat /var/log/pods/*_herald-controller-*/*/*.log || true"];
    const others = lab.nodes.filter((node) => node !== victim);
    const logs = await Promise.all(others.map((node) => lab.onNode(node, read)));
    assert.ok(/endpointSliceUpdated.*default\/web-/.test(logs.join("")), "no log line says so");
  }

  /** Status and reason of the Ready condition of Traefik's pod on a node. */
  function readinessOn(node: string): Promise<string> {
    return lab.kubectl([
      "get",
      "pods",
      "--selector=app=traefik",
      `--field-selector=spec.nodeName=${node}`,
      '-o=jsonpath={range .items[0].status.conditions[?(@.type=="Ready")]}{.status}{.reason}{end}',
    ]);
  }
});
