/**
 * The walkthrough, step by step: a pool and an advertisement, three Services, ARP, curl, failover,
 * an outage of the API server, and clean-up. Each step builds on those before it.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { onTestFailed, test } from "vitest";
import { eventually } from "../../../lab/eventually.ts";
import { HERALD_NAMESPACE } from "../../../lab/kubelet/pods.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { answererOtherThan, expectLeaderStays } from "../../../lab/observers/leaders.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import {
  WITHIN,
  addressOf,
  answeringLeader,
  eventsOf,
  expectAddress,
  leaderOf,
  setNetworkUnavailable,
  settledLeader,
  untilAnswerFrom,
  untilCaptured,
} from "../../../lab/observers/observe.ts";
import { FREQUENT_PROBES, RECOVERY_MS, Traffic } from "../../../lab/observers/traffic.ts";
import { Bird, fileOfGuide, nextHops } from "../bgp/routers.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { BUSY, POOL_FILE, app, deployment, service } from "./manifests.ts";

const NODE_ASSIGNED =
  /^nodeAssigned metallb-speaker announcing from node "node\d" with protocol "layer2"$/;
const SERVICES = ["svc1", "svc2", "svc3"] as const;
const ADDRESSES = ["172.20.255.200", "172.20.255.201", "172.20.255.202"] as const;
const LOCAL = ["node1", "node2"].map(
  (nodeName) =>
    ({ name: `local-${nodeName}`, nodeName, replicas: 1, externalTrafficPolicy: "Local" }) as const,
);
const KINDS = [
  "bfdprofiles",
  "bgpadvertisements",
  "bgppeers",
  "bgpsessionstates",
  "communities",
  "configurationstates",
  "ipaddresspools",
  "l2advertisements",
  "servicebgpstatuses",
  "servicel2statuses",
  "speakerstatuses",
];

describeOnLab("the walkthrough", { name: "walk", nodes: 3 }, (lab) => {
  test("The resources exist", () => resourcesExist(lab()));
  test("A pool and an advertisement", () => applyPool(lab()));
  test("Three Services get the first three addresses", () => threeServices(lab()));
  test("One node announces each, not the same for all three", () => oneNodeEach(lab()));
  test("arping sees one MAC per address, curl reaches every pod", () => reachable(lab()));
  test("externalTrafficPolicy Local: keeps the client IP, and only nodes with a pod lead", () =>
    trafficPolicyLocal(lab()));
  test("A new leader sends gratuitous ARP, and a NetworkUnavailable node releases its VIP", () =>
    networkUnavailable(lab()));
  test("A leader loses power: the VIP fails over after a short gap, and doesn't fail back", () =>
    powerLost(lab()));
  test("A leader's speaker is replaced: the address stays, and no request is lost", () =>
    replacedSpeaker(lab()));
  test("ClusterIP with externalIPs, and another loadBalancerClass, are left alone", () =>
    leftAlone(lab()));
  test("A router learns the route to a Service by BGP, and spreads traffic with ECMP", () =>
    routed(lab()));
  test("Without the API server ARP is still answered", () => withoutApiServer(lab()));
  test("Deleted Services: addresses return, ARP goes unanswered", () => deleted(lab()));
});

async function resourcesExist(lab: Lab): Promise<void> {
  const listed = await lab.kubectl([
    "api-resources",
    "--api-group=metallb.io",
    "-o",
    "name",
    "--no-headers",
  ]);
  const names = listed
    .trim()
    .split("\n")
    .map((line) => line.split(".")[0])
    .toSorted();
  assert.deepEqual(names, KINDS);
}

async function applyPool(lab: Lab): Promise<void> {
  await lab.apply(readFileSync(POOL_FILE, "utf8"));
  const pools = await lab.kubectl(["get", "ipaddresspools", "-n", "metallb-system"]);
  assert.match(pools, /NAME\s+AUTO ASSIGN\s+AVOID BUGGY IPS\s+ADDRESSES/);
  assert.match(pools, /my-ippool\s+true\s+false\s+\["172\.20\.255\.200-172\.20\.255\.250"\]/);
  const advertisements = await lab.kubectl(["get", "l2advertisements", "-n", "metallb-system"]);
  assert.match(advertisements, /NAME\s+IPADDRESSPOOLS\s+IPADDRESSPOOL SELECTORS\s+INTERFACES/);
  assert.match(advertisements, /my-l2-advertise\s+\["my-ippool"\]/);
}

async function threeServices(lab: Lab): Promise<void> {
  for (const [index, name] of SERVICES.entries()) {
    await lab.apply(app({ name }));
    await eventually(async () => assert.equal(await addressOf(lab, name), ADDRESSES[index]), {
      ...WITHIN,
      what: `${name} gets ${ADDRESSES[index]}`,
    });
  }
  await Promise.all(
    SERVICES.map(async (name, index) => {
      const found = (await lab.get("service", "default", name)) as {
        metadata: { annotations: Record<string, string> };
        status: {
          loadBalancer: { ingress: unknown[] };
          conditions: { type: string; status: string }[];
        };
      };
      assert.deepEqual(found.status.loadBalancer.ingress, [
        { ip: ADDRESSES[index], ipMode: "VIP" },
      ]);
      assert.equal(found.metadata.annotations["metallb.io/ip-allocated-from-pool"], "my-ippool");
      assert.equal(
        found.status.conditions.find(({ type }) => type === "metallb.io/AddressAssigned")?.status,
        "True",
      );
      await eventually(
        async () => {
          const events = await eventsOf(lab, name);
          assert.ok(
            events.includes(`IPAllocated metallb-controller Assigned IP ["${ADDRESSES[index]}"]`),
            events.join("\n"),
          );
          assert.ok(
            events.some((event) => NODE_ASSIGNED.test(event)),
            events.join("\n"),
          );
        },
        { ...WITHIN, what: `events of ${name}` },
      );
    }),
  );
}

/** The maximum number of extra Services that the test creates until a second node leads one. */
const MAX_EXTRA_SERVICES = 5;

async function oneNodeEach(lab: Lab): Promise<void> {
  const leaders = await Promise.all(SERVICES.map((name) => settledLeader(lab, name)));
  // Each VIP has its own ranking of the nodes. But if the other speakers are paused when a VIP is
  // assigned, any speaker can take it. So if one node leads all VIPs, try more Services.
  const more: string[] = [];
  while (new Set(leaders).size === 1 && more.length < MAX_EXTRA_SERVICES) {
    const name = `more${more.length}`;
    more.push(name);
    await lab.apply(service({ name, backend: SERVICES[0] }));
    leaders.push(await settledLeader(lab, name));
  }
  for (const name of more) await lab.kubectl(["delete", "service", name, "-n", "default"]);
  assert.ok(
    new Set(leaders).size > 1,
    `all of ${[...SERVICES, ...more].join()} are announced by ${leaders[0]}`,
  );
}

async function reachable(lab: Lab): Promise<void> {
  const answers = Promise.all(
    SERVICES.map(async (name, index) => {
      const address = ADDRESSES[index] ?? "";
      await answeringLeader(lab, name, address);
      const pods = new Set<string>();
      await eventually(
        async () => {
          pods.add((await lab.curl("client", `http://${address}/`)).pod);
          assert.equal(pods.size, 2, `only ${[...pods].join()} answered`);
        },
        { ...WITHIN, intervalMs: 20, what: `curl reaches both pods of ${name}` },
      );
    }),
  );
  // The next step's app can start meanwhile.
  await Promise.all([answers, lab.apply(LOCAL.map(deployment).join("---\n"))]);
}

async function trafficPolicyLocal(lab: Lab): Promise<void> {
  await Promise.all(
    LOCAL.map(async (local) => {
      const { name, nodeName: node } = local;
      await lab.apply(app(local));
      const leader = await settledLeader(lab, name);
      assert.equal(
        leader,
        node,
        `${leader} leads ${name}, and only the node with the pod may: ${node}`,
      );
      const address = (await addressOf(lab, name)) ?? "";
      await untilAnswerFrom(lab, address, node);
      const answer = await eventually(() => lab.curl("client", `http://${address}/`), {
        ...WITHIN,
        what: `curl http://${address}/`,
      });
      assert.equal(answer.client, "172.20.0.100");
      await lab.kubectl(["delete", "service,deployment", name, "-n", "default", "--wait=false"]);
    }),
  );
}

async function networkUnavailable(lab: Lab): Promise<void> {
  const address = ADDRESSES[0];
  const before = await answeringLeader(lab, "svc1", address);
  const capture = await lab.capture("client", `arp and host ${address}`);
  await setNetworkUnavailable(lab, before, "True");
  onTestFailed(() => setNetworkUnavailable(lab, before, "False"));
  const after = await answererOtherThan(lab, "svc1", address, [before]);
  const mac = await lab.nodeMac(after);
  await untilCaptured(
    capture,
    (line) =>
      line.includes(mac) && line.includes(`who-has ${address}`) && line.includes(`tell ${address}`),
    2,
    `gratuitous ARP by ${after}`,
  );
  await capture.stop();
  await setNetworkUnavailable(lab, before, "False");
  // The next step's app can start meanwhile.
  await Promise.all([
    expectLeaderStays(lab, { name: "svc1", address, node: after }),
    lab.apply(app(BUSY)),
  ]);
}

/**
 * The longest outage that a client may see when the leader loses power. It's generous, because the
 * machine can be busy. bench/failover measures the outage precisely.
 */
const GAP_LIMIT_MS = 3_000;

interface Busy {
  readonly address: string;
  readonly leader: string;
  readonly traffic: Traffic;
}

/** A Service whose pods survive the failure of any node, and a client that uses it all the time. */
async function busyService(lab: Lab): Promise<Busy> {
  await lab.apply(app(BUSY));
  const address = await expectAddress(lab, "busy");
  const [traffic, leader] = await Promise.all([
    Traffic.served(lab, { ...FREQUENT_PROBES, addresses: [address] }),
    answeringLeader(lab, "busy", address),
  ]);
  return { address, leader, traffic };
}

async function powerLost(lab: Lab): Promise<void> {
  const { address, leader, traffic } = await busyService(lab);
  await lab.powerOff(leader);
  onTestFailed(() => lab.restore(leader));
  const [next] = await Promise.all([
    answererOtherThan(lab, "busy", address, [leader]),
    traffic.untilServed(RECOVERY_MS),
  ]);
  // The gap is that of TCP handshakes. UDP isn't checked, because its answers also wait while the
  // pod is paused on a busy machine.
  const gap = traffic.results().longestGapMs;
  assert.ok(gap < GAP_LIMIT_MS, `one short gap, not ${gap} ms`);
  await eventually(
    async () => {
      const events = await eventsOf(lab, "busy");
      assert.ok(
        events.some((event) => event.includes(`announcing from node "${next}"`)),
        events.join("\n"),
      );
    },
    { ...WITHIN, what: `an event that names the new leader ${next}` },
  );

  await lab.restore(leader);
  await eventually(
    async () =>
      assert.equal(
        await metricOf(lab, { node: leader, program: "speaker" }, "herald_members", {
          state: "alive",
        }),
        lab.nodes.length,
      ),
    { timeoutMs: 120_000, what: `${leader} is a member again` },
  );
  const stays = async (): Promise<void> => {
    assert.equal(await leaderOf(lab, "busy"), next, "nothing moves when the node returns");
    await untilAnswerFrom(lab, address, next);
  };
  await Promise.all([traffic.untilServed(RECOVERY_MS), stays()]);
  await traffic.stop();
}

async function replacedSpeaker(lab: Lab): Promise<void> {
  const { address, leader, traffic } = await busyService(lab);
  const speakers = ["-n", HERALD_NAMESPACE, "-l", "app.kubernetes.io/component=speaker"];
  const podOf = async (): Promise<string> =>
    (
      await lab.kubectl([
        "get",
        "pods",
        ...speakers,
        `--field-selector=spec.nodeName=${leader}`,
        "-o",
        "name",
      ])
    ).trim();
  const former = await podOf();
  await lab.kubectl(["delete", former, "-n", HERALD_NAMESPACE]);
  await eventually(async () => assert.ok(![former, ""].includes(await podOf())), {
    ...WITHIN,
    what: `another speaker on ${leader}`,
  });
  await lab.kubectl(["wait", "pods", ...speakers, "--for=condition=Ready", "--timeout=120s"], {
    timeoutMs: 125_000,
  });
  await Promise.all([
    expectLeaderStays(lab, { name: "busy", address, node: leader }),
    traffic.untilServed(RECOVERY_MS),
  ]);
  const seen = await traffic.stop();
  const lost = { udp: seen.udpLost.length, tcp: seen.failed.length };
  assert.deepEqual(lost, { udp: 0, tcp: 0 }, String(seen));
  await lab.kubectl(["delete", "service", "busy", "-n", "default", "--wait=false"]);
}

async function leftAlone(lab: Lab): Promise<void> {
  const serviceSpec = ["loadBalancerClass: example.com/other"];
  await lab.apply(`${service({ name: "other-class", serviceSpec })}---
apiVersion: v1
kind: Service
metadata: {name: external, namespace: default}
spec:
  type: ClusterIP
  externalIPs: [172.20.255.240]
  selector: {app: svc1}
  ports: [{port: 80, targetPort: 8080}]
`);
  // Once a newer Service has its address, the controller has also processed the two older ones, and
  // would have changed them by now.
  await lab.apply(`${deployment({ name: "later" })}---\n${service({ name: "later" })}`);
  await eventually(async () => assert.ok(await addressOf(lab, "later")), {
    ...WITHIN,
    what: "an address for a later Service",
  });
  const untouched = ["other-class", "external"].map(async (name) => {
    const found = (await lab.get("service", "default", name)) as {
      metadata: { annotations?: Record<string, string> };
      status: { loadBalancer: object; conditions?: unknown[] };
    };
    assert.deepEqual(found.status.loadBalancer, {});
    assert.equal(found.status.conditions, undefined);
    assert.equal(found.metadata.annotations?.["metallb.io/ip-allocated-from-pool"], undefined);
    assert.deepEqual(await eventsOf(lab, name), []);
  });
  const [answers] = await Promise.all([
    lab.arping("client", "172.20.255.240", { count: 2 }),
    ...untouched,
  ]);
  assert.deepEqual(answers, []);
  await lab.kubectl([
    "delete",
    "service/other-class",
    "service/external",
    "service/later",
    "deployment/later",
    "-n",
    "default",
    "--wait=false",
  ]);
}

/**
 * Announces a Service to BIRD, with the files of the guide "Configure BGP", and checks that the
 * route uses every node.
 */
async function routed(lab: Lab): Promise<void> {
  const router = new Bird(lab, CLIENT);
  const resources = fileOfGuide("bgp.yaml");
  await router.start(fileOfGuide("bird.conf"));
  try {
    const annotations = { "metallb.io/address-pool": "routed" };
    const routed = service({ name: "routed", backend: SERVICES[0], annotations });
    await lab.apply(`${resources}---\n${routed}`);
    const address = await expectAddress(lab, "routed");
    await eventually(
      async () => {
        const hops = await nextHops(lab, CLIENT, address);
        assert.equal(hops.length, lab.nodes.length, hops.join());
      },
      { ...WITHIN, what: "a route through every node" },
    );
    // A node can have the route a moment before its kube-proxy knows the address.
    await eventually(() => lab.curl(CLIENT, `http://${address}/`), {
      ...WITHIN,
      what: `curl http://${address}/`,
    });
    await lab.kubectl(["delete", "service", "routed", "-n", "default"]);
    await lab.kubectl(["delete", "-f", "-"], { input: resources });
  } finally {
    await router.stop();
  }
}

async function withoutApiServer(lab: Lab): Promise<void> {
  const leader = await answeringLeader(lab, "svc2", ADDRESSES[1]);
  await lab.stopApiServer();
  try {
    await assert.rejects(
      lab.kubectl(["get", "nodes", "--request-timeout=2s"]),
      "the API server is gone",
    );
    await Promise.all([
      eventually(() => lab.curl("client", `http://${ADDRESSES[1]}/`), {
        ...WITHIN,
        what: `curl http://${ADDRESSES[1]}/`,
      }),
      untilAnswerFrom(lab, ADDRESSES[1], leader),
    ]);
  } finally {
    await lab.startApiServer();
  }
}

async function deleted(lab: Lab): Promise<void> {
  await lab.kubectl([
    "delete",
    "service,deployment",
    ...SERVICES,
    "-n",
    "default",
    "--wait=false",
    "--ignore-not-found",
  ]);
  const addressesBack = eventually(
    async () => {
      const pool = (await lab.get("ipaddresspool", "metallb-system", "my-ippool")) as {
        status?: { assignedIPv4?: number; availableIPv4?: number };
      };
      assert.deepEqual(
        [pool.status?.assignedIPv4, pool.status?.availableIPv4],
        [0, 51],
        JSON.stringify(pool.status),
      );
    },
    { timeoutMs: 90_000, what: "all addresses back in the pool" },
  );
  const silence = ADDRESSES.map((address) =>
    eventually(
      async () => assert.deepEqual(await lab.arping("client", address, { count: 2 }), []),
      { ...WITHIN, what: `silence for ${address}` },
    ),
  );
  const noStatus = eventually(
    async () =>
      assert.equal(
        (
          await lab.kubectl([
            "get",
            "servicel2statuses",
            "-A",
            "--no-headers",
            "--ignore-not-found",
          ])
        ).trim(),
        "",
      ),
    { ...WITHIN, what: "no ServiceL2Status left" },
  );
  await Promise.all([addressesBack, noStatus, ...silence]);
}
