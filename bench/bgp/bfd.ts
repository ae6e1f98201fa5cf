/**
 * BFD with packets every 50 ms, between Herald and FRR, and between FRR and FRR in the same lab.
 * Measures the time until a router stops using a node without power. Then counts false alarms while
 * a core is busy and the speaker's main thread is stalled. `--runs=N` changes the number of power
 * failures, and `--bfd-minutes=N` the time of the second part.
 */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { checkHeraldBuilt } from "../../lab/cluster/herald-workloads.ts";
import { BACKEND_HOST } from "../../lab/cluster/hosts.ts";
import { eventually } from "../../lab/eventually.ts";
import { CLIENT, Lab } from "../../lab/lab.ts";
import { nodeNamed } from "../../lab/resources.ts";
import { fileOfGuide, Frr, nextHops, withoutHoldTime } from "../../test/lab/bgp/routers.ts";
import { app } from "../../test/lab/walkthrough/manifests.ts";
import { printFigure } from "../figure.ts";
import { median } from "../median.ts";
import { numberOption } from "../options.ts";
import { wantedRuns } from "../samples.ts";
import { RouteWatch } from "./route-watch.ts";

const RUNS = 10;
const INTERVAL_MS = 50;
/** How much later than FRR's own node the router may stop using Herald's (milliseconds). */
const TOLERANCE_MS = 20;
/** So that power failures don't follow the rhythm of the packets. */
const PHASE_MS = 500;
const WITHIN = { timeoutMs: 60_000 };

/** A node with an address that only this node announces. */
interface Announcer {
  readonly speaker: "Herald" | "FRR";
  readonly host: string;
  readonly hostAddress: string;
  readonly address: string;
}
const ANNOUNCERS: readonly Announcer[] = [
  { speaker: "Herald", host: "node1", hostAddress: "172.20.0.11", address: "192.168.10.0" },
  { speaker: "FRR", host: BACKEND_HOST, hostAddress: "172.20.0.200", address: "192.168.10.99" },
];

const fast = (configuration: string): string =>
  configuration.replace(/interval 100/g, `interval ${INTERVAL_MS}`);
const NODE_WITH_FRR = `router bgp 64512
 no bgp ebgp-requires-policy
 no bgp network import-check
 neighbor nodes peer-group
 neighbor nodes remote-as 64513
 neighbor 172.20.0.100 peer-group nodes
 address-family ipv4 unicast
  network 192.168.10.99/32
 exit-address-family
exit
`;

checkHeraldBuilt();
const stalled = {
  env: {
    NODE_OPTIONS: `--import=${join(import.meta.dirname, "stall-main-thread.ts")}`,
  },
};
const lab = await Lab.up({ name: "bench-bfd", nodes: 1 });
const router = new Frr(lab, CLIENT);
const node = new Frr(lab, BACKEND_HOST);
const watch = new RouteWatch(lab.namespace(CLIENT));
let failed = true;
try {
  await lab.startHerald({ controllers: 1, speakerOverrides: { node1: stalled } });
  await router.start(fileOfGuide("frr.conf") + fast(fileOfGuide("frr-bfd.conf")));
  await node.start(NODE_WITH_FRR + fast(fileOfGuide("frr-bfd.conf")).replace("64513", "64512"));
  const profile = {
    apiVersion: "metallb.io/v1beta1",
    kind: "BFDProfile",
    metadata: { name: "fast", namespace: "metallb-system" },
    spec: { detectMultiplier: 3, receiveInterval: INTERVAL_MS, transmitInterval: INTERVAL_MS },
  };
  await lab.apply(
    [
      withoutHoldTime(fileOfGuide("bgp.yaml")),
      JSON.stringify(profile),
      app({ name: "bench" }),
    ].join("\n---\n"),
  );
  await lab.kubectl([
    "patch",
    "bgppeer",
    "router",
    "-n",
    "metallb-system",
    "--type=merge",
    "-p",
    JSON.stringify({ spec: { bfdProfile: "fast", nodeSelectors: [nodeNamed("node1")] } }),
  ]);
  const times = new Map(ANNOUNCERS.map(({ speaker }) => [speaker, [] as number[]]));
  for (let run = 0; run < wantedRuns(RUNS); run++) {
    for (const announcer of ANNOUNCERS) {
      times.get(announcer.speaker)?.push(await powerFailure(announcer));
    }
  }
  const detected = (speaker: Announcer["speaker"]): number => median(times.get(speaker) ?? []);
  for (const { speaker } of ANNOUNCERS) {
    printFigure({
      bench: "bfd",
      case: `a node with ${speaker} loses power`,
      metric: "router has no route any more, median",
      value: detected(speaker),
      unit: "ms",
      samples: wantedRuns(RUNS),
      ...(speaker === "Herald"
        ? {
            goal:
              `< ${Math.round(detected("FRR") + TOLERANCE_MS)} ms (FRR's, ` +
              `and ${TOLERANCE_MS} ms)`,
          }
        : {}),
    });
  }
  const minutes = numberOption("bfd-minutes", 1);
  const alarms = await falseAlarms(minutes);
  for (const { speaker } of ANNOUNCERS) {
    printFigure({
      bench: "bfd",
      case: `busy core and stalled main thread, ${minutes} min, ${speaker}`,
      metric: "false alarms",
      value: alarms.get(speaker) ?? NaN,
      unit: "",
      ...(speaker === "Herald" ? { goal: `<= ${alarms.get("FRR")} (FRR's)` } : {}),
    });
  }
  failed = false;
} finally {
  watch.stop();
  await node.stop();
  await router.stop();
  await lab.down({ failed });
}

/** Cuts the node off, and returns the time until the router has deleted its route (ms). */
async function powerFailure({ host, hostAddress, address }: Announcer): Promise<number> {
  await eventually(
    async () => {
      assert.deepEqual(await nextHops(lab, CLIENT, address), [hostAddress]);
      assert.equal((await bfdPeer(hostAddress)).status, "up");
    },
    { ...WITHIN, what: `a route over ${host}, with BFD` },
  );
  await sleep(Math.random() * PHASE_MS);
  const deleted = watch.until("deleted", [address]);
  const cable = (state: string): void =>
    void execFileSync("ip", ["-n", lab.namespace("switch"), "link", "set", host, state]);
  cable("down");
  const start = performance.now();
  const at = await deleted;
  cable("up");
  return at - start;
}

/** How often the router reports a failure of each node, although none fails. */
async function falseAlarms(minutes: number): Promise<Map<string, number>> {
  const counts = async (): Promise<number[]> =>
    Promise.all(
      ANNOUNCERS.map(
        async ({ hostAddress }) => (await bfdPeer(hostAddress, "counters"))["session-down"],
      ),
    );
  for (const { hostAddress } of ANNOUNCERS) {
    await eventually(async () => assert.equal((await bfdPeer(hostAddress)).status, "up"), {
      ...WITHIN,
      what: `BFD with ${hostAddress}`,
    });
  }
  const before = await counts();
  const busy = spawn(process.execPath, ["-e", "for (;;);"], { stdio: "ignore" });
  await sleep(minutes * 60_000);
  busy.kill("SIGKILL");
  const after = await counts();
  return new Map(
    ANNOUNCERS.map(({ speaker }, index) => [
      speaker,
      (after[index] ?? NaN) - (before[index] ?? NaN),
    ]),
  );
}

interface BfdPeerOfFrr {
  readonly peer: string;
  readonly status: string;
  readonly "session-down": number;
}

async function bfdPeer(address: string, what: "" | "counters" = ""): Promise<BfdPeerOfFrr> {
  const found = (JSON.parse(await router.show(`bfd peers ${what} json`)) as BfdPeerOfFrr[]).find(
    ({ peer }) => peer === address,
  );
  assert.ok(found !== undefined, `the router has no BFD session with ${address}`);
  return found;
}
