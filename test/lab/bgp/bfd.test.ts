/**
 * Speakers and routers watch each other with BFD, with the configurations of the guide "Configure
 * BGP".
 */
import assert from "node:assert/strict";
import { afterAll, beforeAll, describe, test } from "vitest";
import { BACKEND_HOST } from "../../../lab/cluster/hosts.ts";
import { eventually } from "../../../lab/eventually.ts";
import { CLIENT } from "../../../lab/lab.ts";
import { WITHIN } from "../../../lab/observers/observe.ts";
import { nodeNamed } from "../../../lab/resources.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { app } from "../walkthrough/manifests.ts";
import { patch, sessions } from "./resources.ts";
import { Bird, fileOfGuide, Frr, nextHops, whyNoRouters, withoutHoldTime } from "./routers.ts";

/**
 * The timeout for a router to drop a dead node. Only BFD is this fast: with BGP's hold time alone,
 * a router would use the node for at least 60 seconds.
 */
const BEFORE_HOLD_TIME = { timeoutMs: 30_000 };
const SERVICE = "192.168.10.0";
/**
 * The line that makes node2 a static neighbor. Without it, node2 is a neighbor of the range, as a
 * new node is. The cases differ: FRR keeps the BFD session of a static neighbor, and FRR 10.3
 * refuses BGP while that session is down.
 */
const STATIC_NODE2 = " neighbor 172.20.0.12 peer-group nodes\n";
/** An iBGP session of node2 over a second link, and the router's commands for it. */
const LATE_PEER = {
  apiVersion: "metallb.io/v1beta2",
  kind: "BGPPeer",
  metadata: { name: "late", namespace: "metallb-system" },
  spec: {
    myASN: 64513,
    peerASN: 64513,
    peerAddress: "10.50.0.1",
    bfdProfile: "fast",
    nodeSelectors: [nodeNamed("node2")],
  },
};
const LATE_NEIGHBOR = ["neighbor 10.50.0.12 remote-as 64513", "neighbor 10.50.0.12 bfd"];
const NODE_ADDRESSES = ["172.20.0.11", "172.20.0.12", "172.20.0.13"];
/** A Node.js option that blocks a speaker's main thread for 4 of every 5 seconds. */
const BUSY_MAIN_THREAD = `--import=data:text/javascript,${encodeURIComponent(`
  import { isMainThread } from "node:worker_threads";
  if (isMainThread) {
    setInterval(() => {
      for (const end = performance.now() + 4000; performance.now() < end;);
    }, 5000).unref();
  }
`)}`;

interface FrrSession {
  readonly peer: string;
  readonly "remote-transmit-interval": number;
  readonly "control-packet-input": number;
  readonly "session-down": number;
}

const reason = whyNoRouters();
describe.skipIf(reason !== undefined)(
  `with routers${reason === undefined ? "" : ` (${reason})`}`,
  () => {
    const speakerOverrides = { node1: { env: { NODE_OPTIONS: BUSY_MAIN_THREAD } } };
    describeOnLab(
      "BFD",
      { name: "bfd", nodes: 3, herald: { controllers: 1, speakerOverrides } },
      (lab) => {
        let frr: Frr;
        let bird: Bird;

        beforeAll(async () => {
          frr = new Frr(lab(), CLIENT);
          bird = new Bird(lab(), BACKEND_HOST);
          await frr.start(
            fileOfGuide("frr.conf").replace(STATIC_NODE2, "") + fileOfGuide("frr-bfd.conf"),
          );
          await bird.start(
            fileOfGuide("bird.conf").replace("dynamic name", "bfd on;\n  dynamic name") +
              fileOfGuide("bird-bfd.conf"),
          );
          const second = {
            apiVersion: "metallb.io/v1beta2",
            kind: "BGPPeer",
            metadata: { name: "bird", namespace: "metallb-system" },
            spec: { myASN: 64512, peerASN: 64513, peerAddress: "172.20.0.200", bfdProfile: "fast" },
          };
          await lab().apply(
            [
              withoutHoldTime(fileOfGuide("bgp.yaml")),
              withoutHoldTime(fileOfGuide("bfd.yaml")),
              JSON.stringify(second),
              // The pod runs on node1, which never loses power here. Without a ready pod, no node
              // would advertise a route.
              app({ name: "web", replicas: 1, nodeName: "node1" }),
            ].join("\n---\n"),
          );
        });
        afterAll(async () => {
          await bird?.stop();
          await frr?.stop();
        });

        test("sessions with FRR and BIRD come up", () => expectAllNodes());

        // It runs during the next test, which mostly waits.
        test.concurrent("an iBGP session comes up if the link to its router is late", async ({
          onTestFinished,
        }) => {
          const run = async (host: string, command: string): Promise<string> => {
            const { code, stdout, stderr } = await lab().exec(host, ["sh", "-ec", command]);
            assert.equal(code, 0, stderr);
            return stdout;
          };
          onTestFinished(async () => {
            await run(CLIENT, "ip link delete late");
            await lab().kubectl(["delete", "bgppeer/late", "-n", "metallb-system"]);
            await frr.run("configure terminal", "router bgp 64513", "no neighbor 10.50.0.12");
          });
          const peer = `peer name late netns ${lab().namespace("node2")}`;
          await run(
            CLIENT,
            `ip link add late type veth ${peer}; ip address add 10.50.0.1/24 dev late`,
          );
          await run("node2", "ip address add 10.50.0.12/24 dev late; ip link set late up");
          await lab().apply(JSON.stringify(LATE_PEER));
          await eventually(async () => assert.match(await run("node2", "ss -lun"), /:4784 /), {
            ...WITHIN,
            what: "a multihop session, because the interface has no carrier",
          });
          await run(CLIENT, "ip link set late up");
          await frr.run("configure terminal", "router bgp 64513", ...LATE_NEIGHBOR);
          await eventually(
            async () => assert.match(await frr.show("bfd peers brief"), /10\.50\.0\.12 +up/),
            { ...WITHIN, what: "BFD over the late link" },
          );
        });

        test.concurrent("a busy main thread doesn't look like a failure", async () => {
          // FRR now reports a failure after a silence of 3 seconds. A shorter time would also
          // measure how busy this machine is.
          await patch(lab(), "bfdprofile/fast", { spec: { transmitInterval: 1000 } });
          await eventually(
            async () => assert.equal((await frrSession("peers"))["remote-transmit-interval"], 1000),
            { ...WITHIN, what: "the new interval" },
          );
          const before = await frrSession("peers counters");
          // Wait for 20 packets. They take longer than the main thread's cycle of 5 seconds, so the
          // thread is blocked meanwhile.
          await eventually(
            async () =>
              assert.ok(
                (await frrSession("peers counters"))["control-packet-input"] >
                  before["control-packet-input"] + 20,
              ),
            { ...WITHIN, what: "20 more packets of node1" },
          );
          assert.equal(
            (await frrSession("peers counters"))["session-down"],
            before["session-down"],
          );
        });

        test.for(["active", "passive"])(
          "routers drop nodes without power long before the hold time, and take them back: %s BFD",
          async (mode, { onTestFailed }) => {
            await patch(lab(), "bfdprofile/fast", { spec: { passiveMode: mode === "passive" } });
            await expectAllNodes();
            // For FRR, node2 is a dynamic neighbor, and node3 is a static one.
            const nodes = ["node2", "node3"];
            const restore = async (): Promise<void> => {
              for (const node of nodes) await lab().restore(node);
            };
            onTestFailed(restore);
            for (const node of nodes) await lab().powerOff(node);
            await expectNextHops(["172.20.0.11"], BEFORE_HOLD_TIME);
            await restore();
            await expectAllNodes();
          },
        );

        /** Waits until both routers use all nodes, and watch them with BFD. */
        async function expectAllNodes(): Promise<void> {
          await expectNextHops(NODE_ADDRESSES, WITHIN);
          await eventually(
            async () => {
              assert.deepEqual(
                (await sessions(lab())).map(({ bfdStatus }) => bfdStatus),
                Array.from({ length: 6 }, () => "Up"),
              );
              // Also ask the routers, because a BGPSessionState can be left from before a power
              // loss.
              assert.equal((await frr.show("bfd peers brief")).match(/ up\b/g)?.length, 3);
              assert.equal((await bird.show("bfd sessions")).match(/ Up /g)?.length, 3);
            },
            { ...WITHIN, what: "six BFD sessions" },
          );
        }

        async function expectNextHops(
          expected: readonly string[],
          within: { readonly timeoutMs: number },
        ): Promise<void> {
          for (const router of [CLIENT, BACKEND_HOST]) {
            await eventually(
              async () => assert.deepEqual(await nextHops(lab(), router, SERVICE), expected),
              { ...within, what: `a route over ${expected.join(", ")} on ${router}` },
            );
          }
        }

        /** What FRR says about the session with node1. */
        async function frrSession(what: "peers" | "peers counters"): Promise<FrrSession> {
          const all = JSON.parse(await frr.show(`bfd ${what} json`)) as FrrSession[];
          const session = all.find(({ peer }) => peer === "172.20.0.11");
          assert.ok(session !== undefined, "FRR has a BFD session with node1");
          return session;
        }
      },
    );
  },
);
