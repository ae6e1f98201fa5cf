/**
 * Sends SIGTERM to the leader's speaker while its node continues to run. Counts lost requests,
 * failed connections, and closed connections out of 50 open ones.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { CONNECTIONS, Connections } from "../../lab/observers/connections.ts";
import { Prober } from "../../lab/prober.ts";
import { Samples, wantedRuns } from "../samples.ts";
import { type Scene, onScene } from "./scene.ts";

const RUNS = 10;
/** The client uses each connection twice a second, so by then all have reached the new node. */
const AFTER_MS = 3000;

const runs = wantedRuns(RUNS);
const samples = new Samples("clean-stop", "SIGTERM");
if (samples.count < runs) {
  await onScene({ name: "bench-stop" }, async (scene) => {
    while (samples.count < runs) samples.add(await stop(scene));
  });
}
samples.printSum("udpLost", { what: "UDP requests lost", goal: "0" });
samples.printSum("tcpFailed", { what: "new TCP connections failed", goal: "0" });
samples.printSum("closed", { what: `established connections closed, ${CONNECTIONS} in each run` });

async function stop(scene: Scene): Promise<Record<string, number>> {
  const { lab } = scene;
  const leader = await scene.leader();
  const connections = await Connections.open(scene);
  const prober = await Prober.start(scene);
  const begin = Date.now();
  await lab.stopSpeaker(leader);
  await sleep(AFTER_MS);
  await prober.untilSteady(begin);
  const closed = (await connections.stop()).length;
  const attempts = await prober.stop();
  await lab.restore(leader);
  await scene.whole();
  return { udpLost: attempts.failed("udp"), tcpFailed: attempts.failed("tcp"), closed };
}
