/** Tests a rolling update with real kubelets: in layer 2 mode, and with a plain BGPPeer and FRR. */
import assert from "node:assert/strict";
import { onTestFinished, test } from "vitest";
import { eventually } from "../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../lab/kubelet/pods.ts";
import { CLIENT } from "../../lab/lab.ts";
import { expectAddress } from "../../lab/observers/observe.ts";
import { Traffic } from "../../lab/observers/traffic.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import { fileOfGuide, Frr, nextHops, whyNoRouters, withoutHoldTime } from "../lab/bgp/routers.ts";
import { ECMP_BY_PORTS } from "../lab/situations/bgp/routed-network.ts";
import { service } from "../lab/walkthrough/manifests.ts";
import { BUDGET } from "./clients.ts";
import { EXCLUSION_LABEL } from "./cluster/create.ts";
import { REMOTE } from "./cluster/hosts.ts";
import { describeOnKind } from "./describe-on-kind.ts";
import { NODE2 } from "./kind-lab.ts";
import { backends, rolledOut } from "./workloads.ts";

const LAYER2_VIP = "172.20.250.10";

describeOnKind("BGP and layer 2", { name: "bgp-upgrade" }, (lab) => {
  test.skipIf(whyNoRouters() !== undefined)("a rolling update cuts no connection", async () => {
    const router = new Frr(lab, CLIENT);
    onTestFinished(() => router.stop());
    await Promise.all([router.start(fileOfGuide("frr.conf")), lab.connectRemote()]);
    for (const [name, value] of Object.entries(ECMP_BY_PORTS)) {
      await lab.exec(CLIENT, ["sysctl", "-w", `${name}=${value}`]);
    }
    // All nodes are control plane nodes, whose empty label keeps them out of BGP.
    await lab.kubectl(["label", "nodes", "--all", "--overwrite", `${EXCLUSION_LABEL}=false`]);
    await lab.apply(withoutHoldTime(fileOfGuide("bgp.yaml")));
    await lab.apply(JSON.stringify(backends("routed", { node: NODE2 })));
    await lab.apply(service({ name: "routed" }));
    await lab.apply(service({ name: "local", backend: "routed", externalTrafficPolicy: "Local" }));
    await lab.apply(
      pool("lan", [`${LAYER2_VIP}/32`], { autoAssign: false }) +
        advertisement("lan", { ipAddressPools: ["lan"] }) +
        service({
          name: "lan",
          backend: "routed",
          annotations: { "metallb.io/address-pool": "lan" },
        }),
    );
    await rolledOut(lab, "deployment/routed");
    const [vip, localVip] = [await expectAddress(lab, "routed"), await expectAddress(lab, "local")];
    await eventually(async () => assert.equal((await nextHops(lab, CLIENT, vip)).length, 3), {
      ...BUDGET,
      what: "a route through each node",
    });
    const remote = lab.namespace(REMOTE);
    const open = await Traffic.served(lab, { addresses: [vip], openConnections: 60 }, remote);
    onTestFinished(async () => void (await open.stop()));
    const load = { addresses: [localVip], perSecond: 10, requests: 0, timeoutMs: 2_500 };
    const local = await Traffic.served(lab, load, remote);
    onTestFinished(async () => void (await local.stop()));
    const layer2 = await Traffic.served(lab, { addresses: [LAYER2_VIP], openConnections: 4 });
    onTestFinished(async () => void (await layer2.stop()));

    await lab.kubectl(["rollout", "restart", "daemonset/herald-speaker", "-n", HERALD_NAMESPACE]);
    await lab.waitForHerald();
    await Promise.all([open.expectNoCut(), layer2.expectNoCut()]);
    assert.deepEqual(local.results().failed, []);
  });
});
