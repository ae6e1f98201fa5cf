/**
 * Connections over healthy nodes that break when another node loses power and returns: with
 * next hops, and with BGP to FRR. Then the outage of an ordinary Service, with pods on the nodes.
 */
import assert from "node:assert/strict";
import { checkHeraldBuilt } from "../../lab/cluster/herald-workloads.ts";
import { BACKEND_HOST } from "../../lab/cluster/hosts.ts";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT, Lab } from "../../lab/lab.ts";
import { advertisement, pool } from "../../lab/resources.ts";
import type { NextHop } from "../../lib/diagnosis/reachability/next-hops.ts";
import { fileOfGuide, Frr, nextHops } from "../../test/lab/bgp/routers.ts";
import {
  addOutside,
  addressOf,
  brokenOf,
  connectFromOutside,
  HASH_POLICY,
  outsideOf,
  restoreNode,
  sumOf,
} from "../../test/lab/leadership/outside.ts";
import { expectMembers } from "../../test/lab/leadership/scene.ts";
import { deployment, service } from "../../test/lab/walkthrough/manifests.ts";
import { cutPower, printOutages, valuesOf } from "../failover/outage.ts";
import { untilReady } from "../failover/scene.ts";
import { printFigure } from "../figure.ts";
import { Samples, wantedRuns } from "../samples.ts";

const CONNECTIONS = 1000;
const VICTIM = "node2";
const WITHIN = { timeoutMs: 120_000 };
const OVER_HOPS = "10.97.99.1";
const OVER_BGP = "192.168.10.1";
/** The Services with a pod on each node. */
const ORDINARY = { "next hops": "10.97.99.2", "BGP with BFD": "192.168.10.2" };

checkHeraldBuilt();
const lab = await Lab.up({ name: "bench-hops", nodes: 4, nodeGraceSeconds: 50 });
const router = new Frr(lab, CLIENT);
let failed = true;
try {
  await lab.startHerald();
  await lab.apply(deployment({ name: "web", nodeName: BACKEND_HOST }));
  await lab.waitForNode(BACKEND_HOST, "True");
  await expectMembers(lab);
  await router.start(fileOfGuide("frr.conf") + fileOfGuide("frr-bfd.conf"));
  const services = [
    ["hops", OVER_HOPS],
    ["bgp", OVER_BGP],
  ].map(([name = "", address]) =>
    service({ name, backend: "web", annotations: { "metallb.io/loadBalancerIPs": address ?? "" } }),
  );
  await lab.apply(
    [
      fileOfGuide("bgp.yaml"),
      fileOfGuide("bfd.yaml"),
      ...services,
      pool("hops", ["10.97.99.0/24"]) +
        advertisement("hops", { ipAddressPools: ["hops"], nextHops: ["172.20.9.1-172.20.9.16"] }),
    ].join("\n---\n"),
  );
  await addOutside(lab);
  const commands = await eventually(
    async () => {
      const told = JSON.parse((await lab.herald(["next-hops", "--output", "json"])).stdout) as {
        readonly nextHops: readonly NextHop[];
        readonly commands: readonly string[];
      };
      assert.ok(told.nextHops.length > 0 && told.nextHops.every(({ node }) => node !== undefined));
      return told.commands;
    },
    { ...WITHIN, what: "a node answers for every next hop" },
  );
  const { code, stderr } = await lab.exec(CLIENT, [
    "sh",
    "-e",
    "-c",
    [...commands, HASH_POLICY].join("\n"),
  ]);
  assert.equal(code, 0, stderr);
  await eventually(
    async () => assert.equal((await nextHops(lab, CLIENT, OVER_BGP)).length, lab.nodes.length),
    { ...WITHIN, what: "FRR's route over all nodes" },
  );
  for (const [name, address] of [
    ["next hops", OVER_HOPS],
    ["BGP", OVER_BGP],
  ] as const) {
    await measure(name, address);
  }
  await lab.apply(deployment({ name: "spread", replicas: lab.nodes.length, udp: true }));
  for (const [name, address] of Object.entries(ORDINARY)) await measureOutage(name, address);
  failed = false;
} finally {
  await router.stop();
  await lab.down({ failed });
}

async function measure(name: string, address: string): Promise<void> {
  const own = await addressOf(lab, VICTIM);
  const broken = async (open: Awaited<ReturnType<typeof connectFromOutside>>): Promise<number> => {
    const all = await brokenOf(open);
    await open.stop();
    return sumOf(all) - (all[own] ?? 0);
  };
  const print = (what: string, value: number): void =>
    printFigure({
      bench: "next-hops",
      case: `${name}: ${what}`,
      metric: `of ${CONNECTIONS} connections, broken over the other nodes`,
      value,
      unit: "",
      ...(name === "BGP" ? {} : { goal: "0" }),
    });
  const before = await connectFromOutside(lab, address, CONNECTIONS);
  await lab.powerOff(VICTIM);
  print("a node loses power", await broken(before));
  const meanwhile = await connectFromOutside(lab, address, CONNECTIONS);
  await restoreNode(lab, VICTIM);
  print("the node returns", await broken(meanwhile));
}

async function measureOutage(name: string, address: string): Promise<void> {
  const annotations = { "metallb.io/loadBalancerIPs": address };
  const serviceName = `spread-${address.replaceAll(".", "-")}`;
  await lab.apply(service({ name: serviceName, backend: "spread", udp: true, annotations }));
  const client = { lab, address, tcpPort: 80, udpPort: 81, namespace: outsideOf(lab) };
  const samples = new Samples("next-hops", `${name}, with a pod on each node`);
  while (samples.count < wantedRuns(5)) {
    await untilReady(lab);
    // A node that returns takes no next hop back by itself.
    await lab.herald(["rebalance", "--yes"]);
    await eventually(
      async () => assert.equal((await nextHops(lab, CLIENT, OVER_BGP)).length, lab.nodes.length),
      { ...WITHIN, what: "FRR's route over all nodes" },
    );
    samples.add(valuesOf(await cutPower(client, VICTIM)));
    await restoreNode(lab, VICTIM);
  }
  printOutages(samples, "< 3000 ms");
}
