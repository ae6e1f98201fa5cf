/**
 * Speakers announce Services to real routers, with the configurations of the guide "Configure BGP".
 * The dashboard and the live page are tested here too, because they also show routers.
 */

import assert from "node:assert/strict";
import { afterAll, beforeAll, describe, test } from "vitest";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT, type Lab } from "../../../lab/lab.ts";
import { LivePage, whyNoBrowser } from "../../../lab/observers/live-page.ts";
import { expectAddress } from "../../../lab/observers/observe.ts";
import {
  dashboardQueries,
  Prometheus,
  type Sample,
  whyNoPrometheus,
} from "../../../lab/observers/prometheus.ts";
import { FREQUENT_PROBES, Traffic } from "../../../lab/observers/traffic.ts";
import { rfc3339Seconds } from "../../../lib/runtime/clock.ts";
import { alertRules, scrapeJobOfGuide } from "../../chart/monitoring.ts";
import { withSkipReason } from "../../skip-reason.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { app, PRE_STOP_SECONDS, service } from "../walkthrough/manifests.ts";
import { patch, replaceSpeaker, sessions } from "./resources.ts";
import { Bird, fileOfGuide, Frr, nextHops, whyNoRouters } from "./routers.ts";
import { testSessionKinds } from "./session-kinds.ts";

const WITHIN = { timeoutMs: 90_000 };
const NODE_ADDRESSES = ["172.20.0.11", "172.20.0.12", "172.20.0.13"];
const SERVICE = "192.168.10.0";
const MOVES = 3;
/**
 * The number of speaker restarts in the test of graceful restart. Crashes alternate with
 * replacements of the pod.
 */
const RESTARTS = 4;
/**
 * The number of the client's UDP sockets. The router hashes each to one node, and this many are
 * enough to use every node.
 */
const SOCKETS = 25;
const LOAD = { ...FREQUENT_PROBES, udpSockets: SOCKETS };

/** Nodes that answer for the Service "web" on the local network. */
async function leaders(lab: Lab): Promise<string[]> {
  return (
    await lab.kubectl([
      "get",
      "servicel2statuses",
      "-n",
      "metallb-system",
      "-l",
      "metallb.io/service-name=web",
      "-o",
      "jsonpath={.items[*].status.node}",
    ])
  )
    .split(" ")
    .filter((name) => name !== "");
}

const reason = whyNoRouters();
describe.skipIf(reason !== undefined)(withSkipReason("with routers", reason), () => {
  describeOnLab("BGP", { name: "bgp", nodes: 3, herald: { controllers: 2 } }, (lab) => {
    describe("sessions of each kind", () => testSessionKinds(lab));

    describe("as in the guide", () => {
      let frr: Frr;
      let bird: Bird;

      beforeAll(async () => {
        frr = new Frr(lab(), CLIENT);
        bird = new Bird(lab(), BACKEND_HOST);
        await frr.start(fileOfGuide("frr.conf"));
        await bird.start(fileOfGuide("bird.conf"));
        await lab().apply(
          `${fileOfGuide("bgp.yaml")}---\n${app({ name: "web", replicas: 3, udp: true })}`,
        );
        // Include the ports in the ECMP hash. By default, Linux routes all traffic between two
        // addresses to the same node.
        const { code, stderr } = await lab().exec(CLIENT, [
          "sysctl",
          "-w",
          "net.ipv4.fib_multipath_hash_policy=1",
        ]);
        assert.equal(code, 0, stderr);
      });
      afterAll(async () => {
        await bird?.stop();
        await frr?.stop();
      });

      test("FRR spreads the traffic of a Service over all nodes", async () => {
        await expectNextHops(CLIENT, NODE_ADDRESSES, "a route with three next hops");
        await expectAnswer(CLIENT);
        await eventually(
          async () =>
            assert.deepEqual(
              (await sessions(lab())).map(({ bgpStatus, prefixesSent, lastError }) => [
                bgpStatus,
                prefixesSent,
                lastError,
              ]),
              Array.from({ length: 3 }, () => ["Established", 1, ""]),
            ),
          { ...WITHIN, what: "three established sessions" },
        );
      });

      test("a second router gets the same routes, and the first session stays", async () => {
        const countSessions = async (): Promise<string[]> =>
          (await frr.show("bgp summary json")).match(/"connectionsEstablished": ?\d+/g) ?? [];
        const before = await countSessions();
        assert.equal(before.length, 3);
        const peer = {
          apiVersion: "metallb.io/v1beta2",
          kind: "BGPPeer",
          metadata: { name: "bird", namespace: "metallb-system" },
          spec: { myASN: 64512, peerASN: 64513, peerAddress: "172.20.0.200" },
        };
        await lab().apply(JSON.stringify(peer));
        await expectNextHops(BACKEND_HOST, NODE_ADDRESSES, "BIRD's route with three next hops");
        assert.deepEqual(await countSessions(), before);
        await expectAnswer(BACKEND_HOST);
      });

      test("a node that may not take traffic withdraws its route", async () => {
        const label = "node.kubernetes.io/exclude-from-external-load-balancers";
        await lab().kubectl(["label", "node", "node1", `${label}=`]);
        await expectNextHops(CLIENT, NODE_ADDRESSES.slice(1), "a route without node1");
        const role = "node-role.kubernetes.io/control-plane";
        await lab().kubectl(["label", "nodes", "--all", `${role}=`, `${label}=`]);
        await expectNextHops(CLIENT, [], "no route, even with only control plane nodes");
        await lab().kubectl(["label", "nodes", "node2", "node3", "--overwrite", `${label}=false`]);
        await expectNextHops(CLIENT, NODE_ADDRESSES.slice(1), "a route without node1 again");
        await lab().kubectl(["label", "nodes", "--all", `${role}-`, `${label}-`]);
        await expectNextHops(CLIENT, NODE_ADDRESSES, "a route with node1");
      });

      test("new timers and a session that fails lose no request", async () => {
        await expectNextHops(CLIENT, NODE_ADDRESSES, "a route with three next hops");
        await expectAnswer(CLIENT);
        const traffic = await Traffic.served(lab(), { ...LOAD, addresses: [SERVICE] });
        const before = await sessions(lab());
        // Add a peer whose session must fail: eth0 has only other nodes, and no router that sends
        // router advertisements.
        await lab().apply(
          JSON.stringify({
            apiVersion: "metallb.io/v1beta2",
            kind: "BGPPeer",
            metadata: { name: "alone", namespace: "metallb-system" },
            spec: { myASN: 64512, dynamicASN: "external", interface: "eth0" },
          }),
        );
        await patch(lab(), "bgppeer/router", { spec: { keepaliveTime: "1s", connectTime: "2s" } });
        await eventually(
          async () => {
            const errors = (await sessions(lab()))
              .filter(({ peer }) => peer === "eth0")
              .map(({ lastError }) => lastError);
            assert.deepEqual(
              errors,
              Array.from(
                { length: 3 },
                () => "Can't connect: no router on eth0 sends router advertisements.",
              ),
            );
          },
          { ...WITHIN, what: "the error of the session without a router" },
        );
        await lab().kubectl(["delete", "bgppeer", "alone", "-n", "metallb-system"]);
        await eventually(async () => assert.deepEqual(await sessions(lab()), before), {
          ...WITHIN,
          what: "the same sessions as before",
        });
        assert.equal((await traffic.stop()).udpLost.length, 0);

        // Graceful restart and the hold time are negotiated when a session opens, so this change
        // restarts the sessions.
        await patch(lab(), "bgppeer/router", {
          spec: { enableGracefulRestart: true, holdTime: "60s" },
        });
        for (const node of NODE_ADDRESSES) {
          await eventually(
            async () =>
              assert.match(
                await frr.show(`bgp neighbors ${node}`),
                /Remote Restart timer is 120 seconds/,
              ),
            { ...WITHIN, what: `graceful restart with ${node}` },
          );
        }
      });

      test("externalTrafficPolicy Local: moves of a pod lose no request", async () => {
        // With aggregation, all nodes announce the /24, because the Service `web` is in it. The
        // Local Service must still be routed only to the node with its pod.
        await patch(lab(), "bgpadvertisement/routed", { spec: { aggregationLength: 24 } });
        await lab().apply(
          app({
            name: "mover",
            replicas: 1,
            udp: true,
            externalTrafficPolicy: "Local",
            preStopSeconds: PRE_STOP_SECONDS,
          }),
        );
        const address = await expectAddress(lab(), "mover");
        const oneHop = async (): Promise<string> => {
          const hops = await nextHops(lab(), CLIENT, address);
          assert.equal(hops.length, 1);
          return hops.join();
        };
        let node = await eventually(oneHop, { ...WITHIN, what: "a route to the pod" });
        const traffic = await Traffic.served(lab(), {
          ...LOAD,
          addresses: [address],
          udpPerSecond: 400,
        });
        for (let moves = 0; moves < MOVES; moves++) {
          await lab().kubectl(["delete", "pods", "-n", "default", "-l", "app=mover"]);
          const left = node;
          node = await eventually(
            async () => {
              const hop = await oneHop();
              assert.notEqual(hop, left);
              return hop;
            },
            { ...WITHIN, what: "a route to the new pod alone" },
          );
        }
        const results = await traffic.stop();
        console.log(`pod moves: ${String(results)}`);
        assert.equal(results.udpLost.length, 0);
      });

      test("each node gets traffic in proportion to its pods", async () => {
        await patch(lab(), "bgpadvertisement/routed", {
          spec: { aggregationLength: 32, weightByPods: true },
        });
        await lab().kubectl(["scale", "deployment/mover", "-n", "default", "--replicas=4"]);
        const address = await expectAddress(lab(), "mover");
        await eventually(
          async () => {
            const [route] = JSON.parse(
              (await lab().exec(CLIENT, ["ip", "-json", "route", "show", address])).stdout,
            ) as { nexthops?: { weight: number }[] }[];
            // Each version of FRR has its own scale, such as 25:25:50 or 127:127:255.
            const weights = route?.nexthops?.map(({ weight }) => weight) ?? [];
            const sum = weights.reduce((all, weight) => all + weight, 0);
            const percents = weights.map((weight) => Math.round((100 * weight) / sum));
            assert.deepEqual(percents.sort(), [25, 25, 50]);
          },
          { ...WITHIN, what: "shares of 50, 25, and 25 percent" },
        );
        await lab().kubectl(["delete", "service,deployment", "mover", "-n", "default"]);
      });

      test("graceful restart: crashes of speakers lose no UDP request", async () => {
        const traffic = await Traffic.served(lab(), {
          ...LOAD,
          addresses: [SERVICE],
          udpPerSecond: 200,
        });
        for (let restarts = 0; restarts < RESTARTS; restarts++) {
          const node = lab().nodes[restarts % lab().nodes.length] ?? "";
          const since = rfc3339Seconds(Date.now());
          if (restarts % 2 === 0) {
            await lab().crashSpeaker(node);
          } else {
            await replaceSpeaker(lab(), node);
          }
          await eventually(
            async () => {
              const states = (await sessions(lab())).filter((session) => session.node === node);
              assert.deepEqual(
                states.map(
                  (session) => session.bgpStatus === "Established" && session.since >= since,
                ),
                [true, true],
              );
            },
            { ...WITHIN, what: `new sessions of ${node}` },
          );
        }
        const results = await traffic.stop();
        console.log(`${RESTARTS} restarts of speakers: ${String(results)}`);
        // Only UDP is checked. In such a long run, the nodes' NAT loses about one in 100 short TCP
        // connections, also without Herald.
        assert.equal(results.udpLost.length, 0);
      });

      test("a wrong ASN is reported where the user looks", async () => {
        await patch(lab(), "bgppeer/bird", { spec: { peerASN: 64999 } });
        await eventually(
          async () => {
            const errors = (await sessions(lab()))
              .filter(({ peer }) => peer === "172.20.0.200")
              .map(({ lastError }) => lastError);
            assert.deepEqual(
              errors,
              Array.from(
                { length: 3 },
                () =>
                  "This node ended the session: " +
                  "the router's ASN is 64513, but the BGPPeer expects 64999.",
              ),
            );
          },
          { ...WITHIN, what: "the error in the session states" },
        );
      });

      const noPrometheus = whyNoPrometheus();
      test.skipIf(noPrometheus !== undefined)(
        withSkipReason("the dashboard has data in every panel, and shows a failover", noPrometheus),
        async ({ onTestFailed }) => {
          await applyEverything();
          // HeraldServiceDown fires after 10 seconds instead of 5 minutes.
          const rules = alertRules().map((rule) => ({
            ...rule,
            expr: rule.expr.replaceAll("[5m:]", "[10s:]"),
          }));
          const prometheus = await Prometheus.start(lab(), { job: scrapeJobOfGuide(), rules });
          const first = async (panel: string): Promise<Sample | undefined> =>
            (await prometheus.query(dashboardQueries().get(panel)?.[0] ?? ""))[0];
          await eventually(async () => assert.equal((await first("Services down"))?.value, 0), {
            ...WITHIN,
            what: "Prometheus knows the controller",
          });
          // Create the Service `second` anew, so that Prometheus sees the assignment of its
          // address.
          await lab().kubectl([
            "delete",
            "service",
            "second",
            "-n",
            "default",
            "--ignore-not-found",
          ]);
          await lab().apply(app({ name: "second", replicas: 1 }));
          const annotations = { "metallb.io/address-pool": "missing" };
          await lab().apply(service({ name: "pending", backend: "web", annotations }));
          for (const [panel, queries] of dashboardQueries()) {
            for (const query of queries) {
              await eventually(async () => assert.notDeepEqual(await prometheus.query(query), []), {
                ...WITHIN,
                what: `data for the panel "${panel}": ${query}`,
              });
            }
          }
          await eventually(
            async () => {
              // Earlier tests have turned nodes off.
              const others = 'ALERTS{alertname!~".*SessionDown|HeraldNodeDead"}';
              const alerts = await prometheus.query(others);
              assert.deepEqual(
                alerts.map(({ labels }) => [labels["alertname"], labels["service"]]),
                [["HeraldServiceDown", "default/pending"]],
              );
            },
            { ...WITHIN, what: "an alert for the pending Service, and none for the guide's" },
          );
          await lab().kubectl(["delete", "service", "pending"]);
          const { labels: speaker } = (await first("BGP sessions")) ?? assert.fail("no session");
          assert.match(speaker["node"] ?? "", /^node\d$/);
          assert.equal((await first("Nodes down"))?.value, 0);
          await eventually(async () => assert.equal((await first("BGP sessions down"))?.value, 3), {
            ...WITHIN,
            what: "the sessions with the wrong ASN on the dashboard",
          });

          const leader =
            (await prometheus.query('metallb_speaker_announced{protocol="layer2"}'))[0]?.labels[
              "node"
            ] ?? "";
          await lab().powerOff(leader);
          onTestFailed(() => lab().restore(leader));
          const alert = `ALERTS{alertname="HeraldNodeDead",node="${leader}"}`;
          await eventually(
            async () => {
              assert.equal((await first("Nodes down"))?.value, 1);
              assert.equal((await prometheus.query(alert)).length, 1);
            },
            { ...WITHIN, what: "a dead node on the dashboard, and in an alert" },
          );
          const moves = dashboardQueries().get("Leader changes by reason")?.[0] ?? "";
          await eventually(
            async () =>
              assert.ok(
                (await prometheus.query(moves)).some(
                  ({ labels, value }) => labels["reason"] === "LeaderDead" && value > 0,
                ),
              ),
            { ...WITHIN, what: "the move on the dashboard" },
          );
          await eventually(async () => assert.equal((await first("Services down"))?.value, 0), {
            ...WITHIN,
            what: "a leader for each address",
          });
          await lab().restore(leader);
          await lab().waitForNode(leader, "True");
        },
      );

      const noBrowser = whyNoBrowser();
      test.skipIf(noBrowser !== undefined)(
        withSkipReason("the live page shows a power loss without a reload", noBrowser),
        async ({ onTestFailed }) => {
          await applyEverything();
          const page = await LivePage.open(lab());
          const expectText = (pattern: RegExp, what: string): Promise<void> =>
            eventually(async () => assert.match(await page.text(), pattern), { ...WITHIN, what });
          await expectText(
            /Map\n[^]*3\/3 sessions[^]*Problems\n[^]*the BGPPeer expects 64999[^]*Pools\n/,
            "a page with a problem, pools, and sessions",
          );
          await eventually(async () => assert.equal((await leaders(lab())).length, 1), {
            ...WITHIN,
            what: "one leader",
          });
          const [leader = ""] = await leaders(lab());
          await page.evaluate("window.isFirst = true");
          assert.match(String(await page.evaluate("document.title")), /^\(\d+\) .+ - Herald$/);
          await page.click('[data-node] [data-service="default/web"]');
          await expectText(
            /Path\n[^]*gets the route from 3 nodes[^]*Leader[^]*pods? ready/,
            "the path",
          );
          assert.match(await page.text(), /kubectl herald --kubeconfig \S+ --context lab explain/);

          await lab().powerOff(leader);
          onTestFailed(() => lab().restore(leader));
          await expectText(
            new RegExp(`Failed over from ${leader} to node\\d\\.`),
            "the move on the page",
          );
          await expectText(
            new RegExp(`router 172.20.0.100 can keep .* to ${leader} until the hold time of 60 s`),
            "the router's stale route on the page",
          );
          await page.waitFor(`[data-node=${leader}][data-state=down]`);
          await page.waitFor("[data-state=up] [data-protocol=layer2]");
          assert.equal(await page.count("[data-state=down] [data-vip]"), 0, "VIPs on a dead node");
          assert.equal(await page.evaluate("window.isFirst"), true, "the page wasn't loaded again");
          assert.ok(
            Number(
              await page.evaluate(
                "performance.getEntriesByType('resource').filter(({ " +
                  "name }) => /page\\.(js|css)$/.test(name)).reduce((sum, " +
                  "{ transferSize }) => sum + transferSize, 0)",
              ),
            ) < 200_000,
          );
          assert.deepEqual(await page.close(), [], "errors in the browser");
          await eventually(
            async () => assert.ok((await sessions(lab())).every(({ node }) => node !== leader)),
            { ...WITHIN, what: "no session of the node without power" },
          );
        },
      );

      /**
       * Applies resources that give every panel some data: an L2Advertisement for all pools, BFD,
       * and a BGPPeer with the wrong ASN.
       */
      async function applyEverything(): Promise<void> {
        const layer2 = {
          apiVersion: "metallb.io/v1beta1",
          kind: "L2Advertisement",
          metadata: { name: "all", namespace: "metallb-system" },
        };
        const wrongAsn = {
          apiVersion: "metallb.io/v1beta2",
          kind: "BGPPeer",
          metadata: { name: "bird", namespace: "metallb-system" },
          spec: { myASN: 64512, peerASN: 64999, peerAddress: "172.20.0.200", bfdProfile: "fast" },
        };
        await lab().apply(
          [
            fileOfGuide("bfd.yaml").replace("9s", "60s"),
            ...[layer2, wrongAsn].map((object) => JSON.stringify(object)),
          ].join("\n---\n"),
        );
      }

      /**
       * Waits until the router's route to the Service has exactly these next hops. After a timeout,
       * the error includes what the routers and the speakers report.
       */
      async function expectNextHops(
        router: string,
        expected: readonly string[],
        what: string,
      ): Promise<void> {
        try {
          await eventually(
            async () => assert.deepEqual(await nextHops(lab(), router, SERVICE), expected),
            { ...WITHIN, what },
          );
        } catch (error) {
          const reports = await Promise.allSettled([
            frr.show("bgp summary"),
            bird.show("protocols"),
            lab().kubectl(["get", "bgpsessionstates", "-n", "metallb-system"]),
          ]);
          throw new Error(
            [
              String(error),
              ...reports.map((report) =>
                report.status === "fulfilled" ? report.value : String(report.reason),
              ),
            ].join("\n\n"),
            { cause: error },
          );
        }
      }

      /**
       * Waits until this host gets an HTTP answer from the Service. It retries, because a node can
       * advertise the route a moment before its kube-proxy knows the VIP.
       */
      async function expectAnswer(host: string): Promise<void> {
        await eventually(
          async () => assert.match((await lab().curl(host, `http://${SERVICE}`)).pod, /^web-/),
          { ...WITHIN, what: `an answer of the Service to ${host}` },
        );
      }
    });
  });
});
