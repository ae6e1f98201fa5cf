/**
 * SIGKILL to the leader's speaker while a client sends ARP requests and uses 50 open connections.
 * The address must stay where it is: how long does no speaker answer, and how many connections
 * close?
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Connections } from "../../lab/observers/connections.ts";
import { Samples, wantedRuns } from "../samples.ts";
import { startArpWatch } from "./arp-watch.ts";
import { type Scene, onScene } from "./scene.ts";

const RUNS = 20;
const PHASE_MS = 400;
/** By then, another speaker answers, and the next one of the node has started. */
const AFTER_MS = 5000;

const runs = wantedRuns(RUNS);
const samples = new Samples("speaker-kill", "kill -9");
if (samples.count < runs) {
  await onScene({ name: "bench-kill" }, async (scene) => {
    while (samples.count < runs) samples.add(await kill(scene));
  });
}
samples.printQuantiles("gap", {
  what: "longest time without an ARP answer",
  unit: "ms",
  goals: { p50: "< 600 ms" },
});
samples.printSum("closed", { what: "established connections closed, 50 in each run", goal: "0" });
samples.printSum("others", { what: "answers that name another node", goal: "0" });

async function kill(scene: Scene): Promise<{ gap: number; closed: number; others: number }> {
  const { lab, address } = scene;
  const leader = await scene.leader();
  const own = await lab.nodeMac(leader);
  const connections = await Connections.open(scene);
  const watch = await startArpWatch(lab, address, 5);
  await sleep(Math.random() * PHASE_MS);
  const killed = Date.now();
  await lab.crashSpeaker(leader);
  await sleep(AFTER_MS);
  const answers = (await watch.stop()).filter(([answeredAt]) => answeredAt >= killed - PHASE_MS);
  const gap = Math.max(
    ...answers
      .slice(1)
      .map(([answeredAt], index) => answeredAt - (answers[index]?.[0] ?? answeredAt)),
  );
  const others = answers.filter(([, mac]) => mac !== undefined && mac !== own).length;
  const closed = (await connections.stop()).length;
  // A new pod resets the kubelet's backoff, which would soon be longer than the hold.
  const pod = [
    "-l",
    "app.kubernetes.io/component=speaker",
    "--field-selector",
    `spec.nodeName=${leader}`,
  ];
  await lab.kubectl(["delete", "pods", "-n", "metallb-system", ...pod]);
  await scene.whole();
  return { gap, closed, others };
}
