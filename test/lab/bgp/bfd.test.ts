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
import { describeOnLab } from "../describe-on-lab.ts";
import { app } from "../walkthrough/manifests.ts";
import { patch, sessions } from "./resources.ts";
import { Bird, fileOfGuide, Frr, nextHops, whyNoRouters, withoutHoldTime } from "./routers.ts";

/** Well below the hold time: it lets routers use a dead node for at least 60 seconds. */
const BEFORE_HOLD_TIME = { timeoutMs: 30_000 };
const SERVICE = "192.168.10.0";
/** Makes the main thread of a speaker unresponsive for 4 of 5 seconds. */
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
          await frr.start(fileOfGuide("frr.conf") + fileOfGuide("frr-bfd.conf"));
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
              app({ name: "web", replicas: 1 }),
            ].join("\n---\n"),
          );
        });
        afterAll(async () => {
          await bird?.stop();
          await frr?.stop();
        });

        test("sessions with FRR and BIRD come up", async () => {
          await eventually(
            async () =>
              assert.deepEqual(
                (await sessions(lab())).map(({ bfdStatus }) => bfdStatus),
                Array.from({ length: 6 }, () => "Up"),
              ),
            { ...WITHIN, what: "six BFD sessions" },
          );
          await eventually(
            async () => assert.deepEqual((await nextHops(lab(), CLIENT, SERVICE)).length, 3),
            { ...WITHIN, what: "a route over three nodes" },
          );
        });

        test("a busy main thread doesn't look like a failure", async () => {
          // FRR now reports a failure after a silence of 3 seconds. A shorter time would also
          // measure how busy this machine is.
          await patch(lab(), "bfdprofile/fast", { spec: { transmitInterval: 1000 } });
          await eventually(
            async () => assert.equal((await frrSession("peers"))["remote-transmit-interval"], 1000),
            { ...WITHIN, what: "the new interval" },
          );
          const before = await frrSession("peers counters");
          // 20 packets take longer than 5 seconds.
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

        test("routers drop a powered-off node long before the hold time expires", async () => {
          await lab().restore("node2");
          for (const router of [CLIENT, BACKEND_HOST]) {
            await eventually(
              async () => assert.equal((await nextHops(lab(), router, SERVICE)).length, 3),
              { ...WITHIN, what: `a route over three nodes on ${router}` },
            );
          }
          await lab().powerOff("node2");
          for (const router of [CLIENT, BACKEND_HOST]) {
            await eventually(
              async () =>
                assert.deepEqual(await nextHops(lab(), router, SERVICE), [
                  "172.20.0.11",
                  "172.20.0.13",
                ]),
              { ...BEFORE_HOLD_TIME, what: `no route over node2 on ${router}` },
            );
          }
        });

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
