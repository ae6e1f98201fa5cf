/**
 * Compares the map and the conditions with the wire once a second, through a history of faults and
 * mistakes. `test/lab/checker/over-time/` has the rules. With `HERALD_ROUNDS`, that many random
 * histories replace the fixed one, and `HERALD_SEED` is the first seed.
 */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, test } from "vitest";
import { nodeNames } from "../../../lab/cluster/hosts.ts";
import { CLIENT, poll } from "../../../lab/lab.ts";
import { seeds } from "../../seed.ts";
import { addToSummary } from "../../summary.ts";
import { Bird } from "../bgp/routers.ts";
import { describeFalseStatements, fairTimesOf, judge } from "../checker/over-time/judge.ts";
import { Recorder } from "../checker/over-time/recorder.ts";
import type { Round } from "../checker/over-time/round.ts";
import { ROUNDS_OF_PROOF } from "../checker/over-time/truth.ts";
import { describeOnLab } from "../describe-on-lab.ts";
import { type Episode, FIXED_HISTORY, play, randomHistory, type Stage } from "./episodes.ts";
import { createWorkload, SERVICES } from "./workload.ts";

const NODES = nodeNames(3);
const ROUNDS = process.env["HERALD_ROUNDS"];
const HISTORIES: [string, readonly Episode[]][] =
  ROUNDS === undefined
    ? [["the fixed history", FIXED_HISTORY]]
    : seeds(Number(ROUNDS)).map((seed) => [`seed ${seed}`, randomHistory(seed, NODES)]);
/** The longest wait for a cluster at rest. It exceeds all limits, also on a slow machine. */
const REST_MS = 330_000;

/** The Services that the client or Herald doesn't see as they are without any fault. */
function restlessIn({ wire, map, conditions }: Round): string[] {
  return SERVICES.filter(({ key, mode, isClosed }) => {
    const { nodes = [], served } = wire[key] ?? {};
    const { leader, bgpNodes = [], state } = map.services[key] ?? {};
    const { status, reason, message = "" } = conditions[key] ?? {};
    if (served !== (isClosed ? "none" : "all")) return true;
    if (mode === "bgp") return status !== "True" || bgpNodes.length !== nodes.length;
    if (leader !== nodes.join() || !message.startsWith(leader)) return true;
    return isClosed
      ? state !== "unreachable" || reason !== "ConnectionRefused"
      : state !== "reachable" || reason !== "Reachable";
  }).map(({ key }) => key);
}

describeOnLab(
  "each report agrees with the wire",
  {
    name: "reports",
    nodes: NODES.length,
    // Kubernetes' default, so that it doesn't do Herald's work.
    nodeGraceSeconds: 50,
    herald: { controllers: 1, controllersOnBackend: true },
  },
  (lab) => {
    let router: Bird;
    let recorder: Recorder;

    /** Waits for a round at rest, and then for the rounds that are the evidence for it. */
    async function awaitRest(): Promise<void> {
      const { rounds } = recorder;
      const first = rounds.length + 2;
      const isAtRest = (round: Round): boolean => restlessIn(round).length === 0;
      await poll(() => rounds.slice(first, -ROUNDS_OF_PROOF).some(isAtRest), {
        timeoutMs: REST_MS,
        intervalMs: 1_000,
        what: "each Service to work and to be reported as it was at the start",
      });
    }

    beforeAll(async () => {
      router = new Bird(lab(), CLIENT);
      await createWorkload(lab(), router);
      recorder = await Recorder.start(lab(), SERVICES);
      await awaitRest();
    });
    afterAll(async () => {
      await recorder?.stop();
      await router?.stop();
    });

    test.each(HISTORIES)("in %s", async (title, history) => {
      const { rounds } = recorder;
      rounds.splice(0, rounds.length - ROUNDS_OF_PROOF);
      const note: Stage["note"] = (event, change) => {
        recorder.world = { ...recorder.world, ...change, event };
      };
      await play({ lab: lab(), note }, history);
      const restless = await awaitRest().catch(String);

      const recording = { nodes: NODES, services: SERVICES, rounds };
      const found = describeFalseStatements(judge(recording), rounds);
      const fairSeconds = Math.round(fairTimesOf(rounds).at(-1) ?? 0);
      addToSummary(`${title}: ${rounds.length} rounds, which count as ${fairSeconds} s`);
      if (restless !== undefined) found.push(restless, ...rounds.slice(-1).flatMap(restlessIn));
      if (found.length > 0) {
        writeFileSync(join(lab().logFolder, `${title}.json`), JSON.stringify(recording));
      }
      assert.ok(found.length === 0, [JSON.stringify(history), ...found].join("\n"));
    });
  },
);
