import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, onTestFailed, onTestFinished, test } from "vitest";
import { expectSpeakersReady, signalProgram } from "../../../lab/cluster/herald-processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { ClientProgram } from "../../../lab/observers/client-program.ts";
import {
  answererOtherThan,
  expectAnswersMatchStatus,
  expectLeaderStays,
} from "../../../lab/observers/leaders.ts";
import { metricsOf } from "../../../lab/observers/metrics.ts";
import { expectNdpAnswerFrom } from "../../../lab/observers/neighbors.ts";
import {
  WITHIN,
  answeringLeader,
  eventsOf,
  expectAddress,
  expectAnswerFrom,
  expectLeader,
  expectSilence,
  l2StatusesOf,
  serviceOf,
  setNetworkUnavailable,
  untilAnswerFrom,
} from "../../../lab/observers/observe.ts";
import { FREQUENT_PROBES, RECOVERY_MS, Traffic } from "../../../lab/observers/traffic.ts";
import { advertisement, nodeNamed, pool } from "../../../lab/resources.ts";
import { CONTROL_PLANE_LABEL, EXCLUDE_LABEL } from "../../../lib/placement/exclusion-label.ts";
import { clear, describeOnLab } from "../describe-on-lab.ts";
import { type AppOptions, BUSY, app, deployment, service } from "../walkthrough/manifests.ts";
import type { ConnectionAttempt } from "./waiting-client-program.ts";

const POOL = pool("main", ["172.20.250.10-172.20.250.60"]);
const EDGE_LABEL = "test.herald/edge";

const SHARED = "172.20.250.15";
const SHARED6 = "fd00:20::2015";
const BOTH = [SHARED, SHARED6];
const CONFIGURATION =
  pool("main", ["172.20.250.10-172.20.250.60", "fd00:20::2010-fd00:20::20ff"]) +
  `${advertisement("all")}---\n`;

/**
 * How many ARP requests or neighbor solicitations the client sends, one per second, before it gives
 * up. With this many, the error "no route to host" can only come from a node.
 */
const MAX_SOLICITATIONS = 100;
const DEFAULT_SOLICITATIONS = 3;
const KINDS: readonly Partial<AppOptions>[] = [
  {},
  { externalTrafficPolicy: "Local" },
  { serviceSpec: ["loadBalancerSourceRanges: [172.20.0.0/24, 'fd00:20::/64']"] },
];

describeOnLab(
  "which node announces, and when",
  { name: "candidates", nodes: 3, herald: { controllers: 1 } },
  (lab) => {
    afterEach(async () => {
      await clear(lab());
      await lab().kubectl([
        "label",
        "nodes",
        ...lab().nodes,
        `${EXCLUDE_LABEL}-`,
        `${EDGE_LABEL}-`,
      ]);
    });

    test("20 VIPs are spread as ServiceL2Status says, and survive restarts", async () => {
      const names = Array.from({ length: 20 }, (_, index) => `svc${index}`);
      await lab().apply(`${POOL}${advertisement("all")}---\n${deployment({ name: "shared" })}`);
      await lab().apply(names.map((name) => service({ name, backend: "shared" })).join("---\n"));
      const before = await expectAnswersMatchStatus(lab(), names);
      const nodes = new Set([...before.values()].map(({ node }) => node));
      // Don't expect VIPs on all three nodes. If a speaker learns of the Services too late, other
      // nodes take its share.
      assert.ok(nodes.size > 1, `all are led by ${[...nodes].join()}`);

      for (const node of lab().nodes) signalProgram(lab(), "speaker", node, "SIGKILL");
      await expectSpeakersReady(lab());
      // The order in which speakers start and receive the Services can change the result.
      await expectAnswersMatchStatus(lab(), names);

      const { code, stdout, stderr } = await lab().herald(["rebalance", "--yes"]);
      assert.equal(code, 0, stdout + stderr);
      const counts = Map.groupBy(
        (await expectAnswersMatchStatus(lab(), names)).values(),
        ({ node }) => node,
      );
      assert.deepEqual([...counts.values()].map(({ length }) => length).sort(), [6, 7, 7]);
    });

    /**
     * The last byte of the next test's first VIP. A retry of the test needs addresses that the
     * client has never reached.
     */
    let nextHost = 110;

    test("clients connect at once, because no node answers before it forwards", async () => {
      await lab().apply(
        pool("main", ["172.20.250.110-172.20.250.160", "fd00:20::2110-fd00:20::2160"]) +
          `${advertisement("all")}---\n${deployment({ name: "early", replicas: 3 })}`,
      );
      await lab().kubectl([
        "rollout",
        "status",
        "deployment/early",
        "-n",
        "default",
        "--timeout=120s",
      ]);
      const services = Array.from({ length: 12 }, (_, index) => ({
        ...KINDS[index % KINDS.length],
        name: `web${nextHost + index}`,
        addresses: [`172.20.250.${nextHost + index}`, `fd00:20::2${nextHost + index}`],
      }));
      nextHost += 20;
      const addresses = services.flatMap((each) => each.addresses);
      await setSolicitations(lab(), MAX_SOLICITATIONS);
      onTestFinished(() => setSolicitations(lab(), DEFAULT_SOLICITATIONS));

      const clients = await ClientProgram.start<ConnectionAttempt>(
        lab(),
        join(import.meta.dirname, "waiting-client-program.ts"),
        ["80", ...addresses],
      );
      await clients.until((lines) => lines.length >= addresses.length, 60_000);
      await lab().apply(
        services
          .map((each) =>
            service({
              ...each,
              backend: "early",
              serviceSpec: ["ipFamilyPolicy: RequireDualStack", ...(each.serviceSpec ?? [])],
              annotations: { "metallb.io/loadBalancerIPs": each.addresses.join() },
            }),
          )
          .join("---\n"),
      );
      const createdAt = performance.now();
      await clients.until(
        (lines) => lines.filter(({ result }) => result === "connected").length === addresses.length,
        90_000,
      );
      const lastMs = performance.now() - createdAt;
      const results = (await clients.stop()).filter(({ result }) => result !== "begun");
      console.log(
        `${results.length - addresses.length} attempts failed; the last of ${addresses.length} ` +
          `clients was connected ${lastMs.toFixed(0)} ms after the Services were created`,
      );
      // On a very busy machine, kube-proxy can need longer than speakers wait for it. Speakers log
      // that, and failures for those VIPs don't count.
      const late = lab()
        .nodes.flatMap((node) =>
          readFileSync(join(lab().logFolder, `speaker-${node}.log`), "utf8")
            .split("\n")
            .filter((line) => line.includes('"notForwarded"')),
        )
        .join("\n");
      const wasLate = (address: string): boolean =>
        late.includes(`"${address}"`) || late.includes("no longer waits");
      assert.deepEqual(
        results.filter(({ address, result }) => result !== "connected" && !wasLate(address)),
        [],
      );

      await lab().apply(
        service({ name: "udp", backend: "early" }).replace("protocol: TCP", "protocol: UDP"),
      );
      const udp = await expectAddress(lab(), "udp");
      await answeringLeader(lab(), "udp", udp);
      // kube-proxy already forwards all VIPs. Restarted speakers must detect that, and not wait
      // until their timeout.
      for (const node of lab().nodes) signalProgram(lab(), "speaker", node, "SIGKILL");
      await eventually(
        async () => {
          const metrics = (
            await Promise.all(
              lab().nodes.map((node) => metricsOf(lab(), { node, program: "speaker" })),
            )
          ).join("\n");
          for (const address of [...addresses, udp]) {
            assert.match(
              metrics,
              new RegExp(`^metallb_layer2_gratuitous_sent\\{ip="${address}"\\} [1-9]`, "m"),
            );
          }
          assert.doesNotMatch(metrics, /"notForwarded"/);
        },
        { ...WITHIN, what: "all addresses are announced, and none of them without forwarding" },
      );
    });

    test("Services that share an IP move together, to one leader", async () => {
      const dual = {
        serviceSpec: ["ipFamilyPolicy: RequireDualStack"],
        annotations: { "metallb.io/loadBalancerIPs": BOTH.join() },
      };
      await lab().apply(
        CONFIGURATION +
          [
            deployment({ name: "left", nodeName: "node1" }),
            deployment({ name: "right", nodeName: "node2" }),
          ].join("---\n"),
      );
      await lab().apply(
        `${sharer(80, { name: "left", ...dual })}---\n${sharer(443, { name: "right", ...dual })}`,
      );
      for (const name of ["left", "right"]) await expectAddresses(lab(), name, BOTH);
      const first = await expectOneLeader(lab(), ["left", "right"]);
      await expectPorts(lab(), { 80: "left", 443: "right" }, BOTH);

      // When the node can't announce any more, both Services move together.
      await lab().kubectl(["label", "node", first, `${EXCLUDE_LABEL}=`]);
      const second = await expectOneLeader(lab(), ["left", "right"], [first]);
      await expectPorts(lab(), { 80: "left", 443: "right" }, BOTH);

      // Only the Service without endpoints is no longer announced. The other one stays where it is.
      await lab().kubectl(["scale", "deployment/left", "-n", "default", "--replicas=0"]);
      await eventually(
        async () =>
          assert.deepEqual(await leadersOf(lab(), ["left", "right"]), { right: [second] }),
        { ...WITHIN, what: `right alone, on ${second}` },
      );
      await expectOneLeader(lab(), ["right"], [first]);
      await expectPorts(lab(), { 443: "right" }, BOTH);
      await lab().kubectl(["delete", "service", "right", "-n", "default"]);
      await expectSilence(lab(), SHARED);
      await lab().kubectl(["scale", "deployment/left", "-n", "default", "--replicas=2"]);
      await expectOneLeader(lab(), ["left"], [first]);
      await expectPorts(lab(), { 80: "left" }, BOTH);
    });

    test("with the policy Local, Services that share an IP follow their pods", async () => {
      const local = { backend: "pods", externalTrafficPolicy: "Local" } as const;
      await lab().apply(
        CONFIGURATION + deployment({ name: "pods", replicas: 1, nodeName: "node1" }),
      );
      await lab().apply(
        `${sharer(80, { name: "web", ...local })}---\n${sharer(443, { name: "tls", ...local })}`,
      );
      for (const name of ["web", "tls"]) await expectAddress(lab(), name, SHARED);
      for (const node of ["node1", "node3"]) {
        await lab().apply(deployment({ name: "pods", replicas: 1, nodeName: node }));
        await eventually(
          async () =>
            assert.deepEqual(await leadersOf(lab(), ["web", "tls"]), { web: [node], tls: [node] }),
          { ...WITHIN, what: `${node} leads both` },
        );
        await untilAnswerFrom(lab(), SHARED, node);
        for (const port of [80, 443]) {
          await eventually(
            async () =>
              assert.equal((await lab().curl(CLIENT, `http://${SHARED}:${port}/`)).node, node),
            { ...WITHIN, what: `the pod on ${node} answers on port ${port}` },
          );
        }
      }
    });

    test("nodeSelectors move a VIP, advertisements combine, and one is required", async () => {
      const address = await announce(
        lab(),
        advertisement("ad", { nodeSelectors: [nodeNamed("node1")] }),
      );
      await expectLeader(lab(), "web", address, "node1");
      for (const node of ["node2", "node3", "node1"]) {
        await lab().apply(advertisement("ad", { nodeSelectors: [nodeNamed(node)] }));
        await expectLeader(lab(), "web", address, node);
      }
      // Together, the two advertisements select node2 and node3. One of these leads, and node1
      // never does.
      await lab().apply(
        advertisement("ad", { nodeSelectors: [nodeNamed("node2")] }) +
          advertisement("second", { nodeSelectors: [nodeNamed("node3")] }),
      );
      await lab().apply(app({ name: "second-app" }));
      const second = await expectAddress(lab(), "second-app");
      const union = (node: string): boolean => node === "node2" || node === "node3";
      const leader = await answeringLeader(lab(), "second-app", second, union);
      const other = leader === "node2" ? "node3" : "node2";
      await lab().kubectl(["label", "node", leader, `${EXCLUDE_LABEL}=`]);
      await expectLeader(lab(), "second-app", second, other);
      await expectLeader(lab(), "web", address, other);
      await lab().kubectl(["label", "node", other, `${EXCLUDE_LABEL}=`]);
      await expectSilence(lab(), second);
      for (const node of [leader, other]) {
        await lab().kubectl(["label", "node", node, `${EXCLUDE_LABEL}-`]);
      }
      await answeringLeader(lab(), "second-app", second, union);
      await lab().kubectl(["delete", "l2advertisements", "--all", "-n", "metallb-system"]);
      await expectSilence(lab(), address);
      await eventually(async () => assert.deepEqual(await l2StatusesOf(lab()), []), {
        ...WITHIN,
        what: "no ServiceL2Status",
      });
      // A node starts to announce when it gets the label that an advertisement selects.
      await lab().apply(
        advertisement("by-label", { nodeSelectors: [{ matchLabels: { [EDGE_LABEL]: "yes" } }] }),
      );
      await lab().kubectl(["label", "node", "node3", `${EDGE_LABEL}=yes`]);
      await expectLeader(lab(), "web", address, "node3");
      await lab().kubectl(["label", "node", "node3", `${EDGE_LABEL}-`]);
      await expectSilence(lab(), address);
    });

    test("control plane nodes with the empty label lead only while no worker can", async () => {
      const label = (...args: string[]): Promise<string> =>
        lab().kubectl(["label", "nodes", "--overwrite", ...args]);
      onTestFinished(async () => void (await label("--all", `${CONTROL_PLANE_LABEL}-`)));
      await label("--all", `${CONTROL_PLANE_LABEL}=`, `${EXCLUDE_LABEL}=`);
      const address = await announce(lab(), advertisement("ad"));
      const first = await answeringLeader(lab(), "web", address);
      const [worker = "", excluded = ""] = lab().nodes.filter((node) => node !== first);
      await label(excluded, `${EXCLUDE_LABEL}=true`);
      await label(worker, `${CONTROL_PLANE_LABEL}-`, `${EXCLUDE_LABEL}-`);
      await expectLeader(lab(), "web", address, worker);
      await setNetworkUnavailable(lab(), worker, "True");
      onTestFinished(() => setNetworkUnavailable(lab(), worker, "False"));
      await expectLeader(lab(), "web", address, first);
    });

    test("an excluded or NetworkUnavailable node releases its VIP, without failback", async () => {
      const address = await announce(lab(), advertisement("ad"));
      const first = await answeringLeader(lab(), "web", address);
      await lab().kubectl(["label", "node", first, `${EXCLUDE_LABEL}=true`]);
      const second = await answererOtherThan(lab(), "web", address, [first]);
      await setNetworkUnavailable(lab(), second, "True");
      onTestFailed(() => setNetworkUnavailable(lab(), second, "False"));
      const third = await answererOtherThan(lab(), "web", address, [first, second]);
      await lab().kubectl(["label", "node", first, `${EXCLUDE_LABEL}-`]);
      await setNetworkUnavailable(lab(), second, "False");
      await expectLeaderStays(lab(), { name: "web", address, node: third });
      await eventually(
        async () => {
          const events = await eventsOf(lab(), "web");
          for (const node of lab().nodes) {
            assert.ok(
              events.some((event) =>
                event.includes(`announcing from node "${node}" with protocol "layer2"`),
              ),
              events.join("\n"),
            );
          }
        },
        { ...WITHIN, what: "an event nodeAssigned by every node" },
      );
    });

    test("kubectl herald move hands a VIP over and back, and no new connection fails", async () => {
      await lab().apply(`${POOL}${advertisement("all")}---\n${app(BUSY)}`);
      const address = await expectAddress(lab(), BUSY.name);
      const first = await answeringLeader(lab(), BUSY.name, address);
      const [second = "", third = ""] = lab().nodes.filter((node) => node !== first);
      const traffic = await Traffic.served(lab(), { ...FREQUENT_PROBES, addresses: [address] });
      const move = async (node: string): Promise<void> => {
        const { code, stdout, stderr } = await lab().herald(["move", BUSY.name, node, "--yes"]);
        assert.equal(code, 0, stdout + stderr);
        assert.match(stdout, new RegExp(`^Moved ${address} from \\S+ to ${node} in `));
        await expectLeader(lab(), BUSY.name, address, node);
      };
      for (const node of [second, third]) {
        await move(node);
        await traffic.untilServed(RECOVERY_MS);
      }
      await lab().kubectl(["label", "node", third, `${EXCLUDE_LABEL}=`]);
      await answererOtherThan(lab(), BUSY.name, address, [third]);
      await lab().kubectl(["label", "node", third, `${EXCLUDE_LABEL}-`]);
      await move(third);
      await traffic.untilServed(RECOVERY_MS);
      const seen = await traffic.stop();
      console.log(`four moves: ${String(seen)}`);
      assert.equal(seen.failed.length, 0);
    });
  },
);

/** Announces a Service `web` with this advertisement, and returns its address. */
async function announce(lab: Lab, advertisements: string): Promise<string> {
  await lab.apply(`${POOL}${advertisements}---\n${app({ name: "web" })}`);
  return expectAddress(lab, "web");
}

async function setSolicitations(lab: Lab, count: number): Promise<void> {
  for (const family of ["ipv4", "ipv6"]) {
    await lab.exec(CLIENT, ["sysctl", "-qw", `net.${family}.neigh.eth0.mcast_solicit=${count}`]);
  }
}

/** A Service with one port that asks for the shared address. */
function sharer(port: number, options: AppOptions): string {
  const annotations = {
    "metallb.io/allow-shared-ip": "key",
    "metallb.io/loadBalancerIPs": SHARED,
    ...options.annotations,
  };
  return service({ ...options, annotations }).replace("port: 80,", `port: ${port},`);
}

function expectAddresses(lab: Lab, name: string, expected: readonly string[]): Promise<void> {
  return eventually(
    async () => {
      const { ingress = [] } = (await serviceOf(lab, name)).status.loadBalancer;
      assert.deepEqual(
        ingress.map(({ ip }) => ip),
        expected,
        `addresses of ${name}: ${ingress.map(({ ip }) => ip).join()}`,
      );
    },
    { ...WITHIN, what: `${name} has ${expected.join()}` },
  );
}

/** Nodes by Service, as the ServiceL2Status objects name them. */
async function leadersOf(lab: Lab, names: readonly string[]): Promise<Record<string, string[]>> {
  const leaders: Record<string, string[]> = {};
  for (const { status } of await l2StatusesOf(lab)) {
    if (status !== undefined && names.includes(status.serviceName)) {
      (leaders[status.serviceName] ??= []).push(status.node);
    }
  }
  return leaders;
}

/**
 * Waits until one node leads all of the Services, and only this node answers, for both families if
 * there are two. It must not be one of `others`.
 *
 * @returns that node
 */
async function expectOneLeader(
  lab: Lab,
  names: readonly string[],
  others: readonly string[] = [],
): Promise<string> {
  const node = await eventually(
    async () => {
      const leaders = await leadersOf(lab, names);
      const [leader = ""] = Object.values(leaders)[0] ?? [];
      assert.deepEqual(
        leaders,
        Object.fromEntries(names.map((name) => [name, [leader]])),
        JSON.stringify(leaders),
      );
      assert.ok(leader !== "" && !others.includes(leader), `led by "${leader}"`);
      await expectAnswerFrom(lab, SHARED, leader);
      return leader;
    },
    { ...WITHIN, what: `one node leads ${names.join(" and ")} and answers for ${SHARED}` },
  );
  await expectNdpAnswerFrom(lab, SHARED6, node);
  return node;
}

/** Waits until a pod of this Deployment answers on each port of each address. */
async function expectPorts(
  lab: Lab,
  backends: Readonly<Record<number, string>>,
  addresses: readonly string[],
): Promise<void> {
  for (const ip of addresses) {
    for (const [port, backend] of Object.entries(backends)) {
      const url = `http://${ip.includes(":") ? `[${ip}]` : ip}:${port}/`;
      await eventually(
        async () => {
          const { pod } = await lab.curl(CLIENT, url);
          assert.ok(
            pod.startsWith(`${backend}-`),
            `${url} is answered by ${pod}, not by ${backend}`,
          );
        },
        { ...WITHIN, what: `${backend} answers at ${url}` },
      );
    }
  }
}
