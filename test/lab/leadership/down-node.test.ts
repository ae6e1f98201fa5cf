/**
 * Tests that Herald marks the pods of a node that is down as not ready, and no other pods. The
 * Service has a pod on each node. No Node becomes NotReady in this lab, so only Herald can take a
 * pod out of the Service.
 */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, beforeEach, onTestFinished, test } from "vitest";
import { activeController } from "../../../lab/cluster/herald-processes.ts";
import { eventually } from "../../../lab/eventually.ts";
import { LATE_ANNOTATION } from "../../../lab/kubelet/pods.ts";
import type { Lab } from "../../../lab/lab.ts";
import { metricOf } from "../../../lab/observers/metrics.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { FREQUENT_PROBES, RECOVERY_MS, Traffic } from "../../../lab/observers/traffic.ts";
import { pause } from "../../../lab/poll.ts";
import { advertisement, pool } from "../../../lab/resources.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { app, deployment, service } from "../walkthrough/manifests.ts";
import { BUDGET, expectMembers, membersOf } from "./fixture.ts";

const VIP = "172.20.250.10";
const LOAD = { ...FREQUENT_PROBES, addresses: [VIP], udpPort: 443 };
const NAMESPACE = "metallb-system";

describeOnLab(
  "a node that is down",
  { name: "downnode", nodes: 3, nodeGraceSeconds: 3_600 },
  (lab) => {
    beforeAll(async () => {
      const annotations = { "metallb.io/loadBalancerIPs": VIP };
      await lab().apply(
        pool("main", ["172.20.250.10-172.20.250.60"]) +
          advertisement("all") +
          // Use QUIC's port for UDP. Herald doesn't mark the pods of a Service with UDP on a port
          // other than 53 or 443.
          app({ name: "web", replicas: 3, udp: true, annotations }).replace(
            "port: 81",
            "port: 443",
          ),
      );
    });
    beforeEach(async () => {
      await lab().dropMatching([]);
      for (const node of lab().nodes) await lab().restore(node);
      await expectMembers(lab(), lab().nodes);
      await expectReadyOn(lab(), "web", lab().nodes);
    });

    test("isn't a hung speaker, a closed port, or a silent switch", async () => {
      const before = marksOf(lab());
      const expectAway = (count: number): Promise<void> =>
        eventually(async () => assert.equal(await membersOf(lab(), "node1", "away"), count), {
          ...WITHIN,
          what: `${count} silent speakers`,
        });

      await Promise.all([lab().pauseSpeaker("node2", 8_000), expectAway(1)]);
      await expectMembers(lab(), lab().nodes);

      await lab().dropMatching(["udp dport 7947", "tcp dport 7947"]);
      await expectAway(2);
      await lab().dropMatching([]);
      await expectMembers(lab(), lab().nodes);

      const traffic = await Traffic.served(lab(), LOAD);
      await lab().silenceSwitch(4_000);
      await pause(4_000);
      await traffic.untilServed(RECOVERY_MS);
      await traffic.stop();
      await expectMembers(lab(), lab().nodes);
      assert.equal(marksOf(lab()), before);
    });

    test("isn't a node that speakers lie about, even if a policy drops the probes", async () => {
      const before = marksOf(lab());
      const expectLog = async (text: string, change: () => Promise<void>): Promise<void> => {
        const known = countInLogs(lab(), text);
        await change();
        await eventually(() => assert.ok(countInLogs(lab(), text) > known), {
          ...WITHIN,
          what: text,
        });
      };
      try {
        await expectLog("it answers the controller", () => forgeReport(lab(), "node1", ["node3"]));
        assert.doesNotMatch((await lab().herald(["status"])).stdout, /NodeDown/);
        // A renewal of the node's Lease soon refutes a forged report, so the rule that drops the
        // controller's probes must exist before the report.
        await lab().dropMatching(["tcp dport 10250"]);
        await expectLog("no other node answers", () => forgeReport(lab(), "node2", ["node3"]));
      } finally {
        for (const node of ["node1", "node2"]) await forgeReport(lab(), node, []);
      }
      assert.equal(marksOf(lab()), before);
    });

    test("gets its pods back after a pause, but not after a reboot", async () => {
      const annotate = (change: string): Promise<string> =>
        lab().kubectl(["annotate", "pods", "--selector=app=web", "--overwrite", change]);
      onTestFinished(async () => void (await annotate(`${LATE_ANNOTATION}-`)));
      await annotate(`${LATE_ANNOTATION}=`);
      await lab().dropMatching(["iifname node2", "oifname node2"]);
      await expectReadyOn(lab(), "web", ["node1", "node3"]);
      await lab().dropMatching([]);
      await expectReadyOn(lab(), "web", lab().nodes);
      await expectMembers(lab(), lab().nodes);

      // The node hangs first, so its speaker is dead before the node is down.
      await lab().dropMatching(["iifname node2 udp dport 7947"]);
      await pause(6_000);
      await lab().powerOff("node2");
      await expectReadyOn(lab(), "web", ["node1", "node3"]);
      await lab().dropMatching([]);
      await lab().restore("node2");
      await expectMembers(lab(), lab().nodes);
      // The controller checks the rebooted node's speaker every second, so by now it would have
      // removed the mark.
      await pause(3_000);
      await expectReadyOn(lab(), "web", ["node1", "node3"]);
    });

    test("stops failing clients, also if it ran the VIP, a controller, and the API", async () => {
      const victim = (await activeController(lab()))?.node ?? "";
      const others = lab().nodes.filter((node) => node !== victim);
      await lab().apply(app({ name: "primary", replicas: 1, nodeName: victim }));
      await lab().apply(deployment({ name: "inner", replicas: 3 }));
      await lab().apply(service({ name: "inner" }).replace(/LoadBalancer\n.*/, "ClusterIP"));
      await expectReadyOn(lab(), "primary", [victim]);
      await expectReadyOn(lab(), "inner", lab().nodes);
      const move = await lab().herald(["move", "web", victim, "--yes"]);
      assert.equal(move.code, 0, move.stderr);

      const traffic = await Traffic.served(lab(), LOAD);
      const silenceApiConnections = await prepareApiOutage(lab(), others);
      const offAt = Date.now();
      await Promise.all([lab().powerOff(victim), silenceApiConnections()]);
      await traffic.untilServed(RECOVERY_MS);
      const lastMs = (await traffic.stop()).lastFailureAt - offAt;
      console.log(`the last connection failed ${Math.round(lastMs)} ms after the power loss`);
      await expectReadyOn(lab(), "web", others);
      await expectReadyOn(lab(), "primary", [victim]);
      await expectReadyOn(lab(), "inner", others);
      await expectServedInside(lab(), "inner", others[0] ?? "");
      await expectReported(lab(), victim);

      await lab().restore(victim);
      await expectReadyOn(lab(), "web", lab().nodes);
      await eventually(
        async () => assert.doesNotMatch((await lab().herald(["status"])).stdout, /NodeDown/),
        { ...WITHIN, what: "the node to be up again" },
      );
    });
  },
);

/**
 * Returns a function that makes these nodes drop the replies on Herald's open connections to the
 * API server, and on the next new connection of each node. That imitates connections to an API
 * server that has lost its power.
 */
async function prepareApiOutage(
  lab: Lab,
  nodes: readonly string[],
): Promise<() => Promise<unknown>> {
  const preparations = nodes.map(async (node) => {
    const { stdout } = await lab.exec(node, ["ss", "-Htnp", "dport = :6443 or dport = :443"]);
    const lines = stdout.split("\n").filter((line) => !line.includes("kube-proxy"));
    const ports = lines.flatMap((line) => /:(\d+) /.exec(line)?.[1] ?? []);
    assert.ok(ports.length > 0, stdout);
    const input = `table inet deadapi {
      set dead {
        type inet_service; size ${ports.length + 1}; flags dynamic; elements = { ${ports} }
      }
      chain in {
        type filter hook input priority 0
        tcp sport { 443, 6443 } tcp flags syn add @dead { tcp dport }
        tcp sport { 443, 6443 } tcp dport @dead drop
      }
    }`;
    return async (): Promise<void> => {
      const { code, stderr } = await lab.exec(node, ["nft", "-f", "-"], { input });
      assert.equal(code, 0, stderr);
      onTestFinished(async () => void (await lab.exec(node, ["nft", "delete table inet deadapi"])));
    };
  });
  const prepared = await Promise.all(preparations);
  return () => Promise.all(prepared.map((silence) => silence()));
}

/**
 * Waits until `status`, `explain`, an event of the pod, and the metric `herald_node_down` all
 * report this node as down.
 */
async function expectReported(lab: Lab, victim: string): Promise<void> {
  await eventually(
    async () => {
      const status = (await lab.herald(["status"])).stdout.replaceAll(/\s+/g, " ");
      assert.match(status, new RegExp(`Node ${victim}: NodeDown .* default/primary`));
      const explained = (await lab.herald(["explain", "web"])).stdout;
      assert.match(explained, new RegExp(`Down: +${victim} stopped answering`));
      const events = await lab.kubectl(["get", "events", "--field-selector=reason=NodeDown"]);
      assert.match(events, new RegExp(`pod/web-.* Node ${victim} is down`));

      // Ask the controller on another node. It has the metric even as a standby, long before it
      // gets the Lease.
      const node = await lab.kubectl([
        "get",
        "pods",
        "--namespace=metallb-system",
        "--selector=app.kubernetes.io/name=herald,app.kubernetes.io/component=controller",
        `--field-selector=spec.nodeName!=${victim}`,
        "-o=jsonpath={.items[0].spec.nodeName}",
      ]);
      const labels = { node: victim };
      assert.equal(
        await metricOf(lab, { node, program: "controller" }, "herald_node_down", labels),
        1,
      );
    },
    { ...BUDGET, what: `reports about ${victim}` },
  );
}

/** Waits until a client on this node reaches the Service's cluster IP 40 times in a row. */
async function expectServedInside(lab: Lab, name: string, node: string): Promise<void> {
  const address = await lab.kubectl(["get", "service", name, "-o=jsonpath={.spec.clusterIP}"]);
  const urls = Array.from({ length: 40 }, () => `http://${address}/`);
  const curl = ["curl", "-sSf", "--fail-early", "--max-time", "2", "-H", "Connection: close"];
  await eventually(
    async () => {
      const { code, stderr } = await lab.exec(node, [...curl, ...urls]);
      assert.equal(code, 0, stderr);
    },
    { ...BUDGET, what: `${name} to answer all requests from ${node}` },
  );
}

/** Waits until the app has ready pods on exactly these nodes. */
async function expectReadyOn(lab: Lab, name: string, nodes: readonly string[]): Promise<void> {
  const path =
    '{range .items[*]}{.spec.nodeName} {.status.conditions[?(@.type=="Ready")].status}{"\\n"}{end}';
  await eventually(
    async () => {
      const text = await lab.kubectl(["get", "pods", "-l", `app=${name}`, `-o=jsonpath=${path}`]);
      const ready = [...text.matchAll(/^(\S+) True$/gm)].map(([, node]) => node);
      assert.deepEqual(ready.toSorted(), nodes);
    },
    { ...BUDGET, what: `ready pods of ${name} on ${nodes.join(", ")}` },
  );
}

async function forgeReport(lab: Lab, reporter: string, down: readonly string[]): Promise<void> {
  const downNodes = down.map((node) => ({ node, since: new Date().toISOString() }));
  const patch = JSON.stringify({ status: { downNodes } });
  await lab.kubectl([
    "patch",
    "speakerstatus",
    reporter,
    "-n",
    NAMESPACE,
    "--type=merge",
    "-p",
    patch,
  ]);
}

/** How often a controller has marked the pods of a node as not ready, according to the logs. */
function marksOf(lab: Lab): number {
  return countInLogs(lab, "downNodePodsMarked");
}

function countInLogs(lab: Lab, text: string): number {
  const logs = readdirSync(lab.logFolder)
    .filter((file) => file.startsWith("controller-node"))
    .map((file) => readFileSync(join(lab.logFolder, file), "utf8"));
  return logs.join("").split(text).length - 1;
}
