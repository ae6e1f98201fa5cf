/**
 * Situations that show for how long a router keeps a node's routes, with a BGPPeer that has only
 * the ASNs and an address. It should keep them while the node forwards, and not for much longer.
 */
import assert from "node:assert/strict";
import { pause } from "../../../../lab/poll.ts";
import { Bird } from "../../bgp/routers.ts";
import { outputOf } from "../client/wire.ts";
import { pauseNode, powerOff, pullImages, replaceSpeakers } from "../fixture/faults.ts";
import type { SituationFixture } from "../fixture/fixture.ts";
import type { Situation } from "../situation.ts";
import { NODES } from "../situations.ts";
import { birdOf, frrOf, ROUTER, untilNextHops } from "./routed-network.ts";
import { type RouterSituation, situationOf } from "./router-situations.ts";

/** The default hold time, and some more. */
const ROUTES_END_MS = 100_000;
/** Longer than the pauses, so that a connection counts as cut only if it doesn't continue. */
const SILENCE_SECONDS = 90;

const RESTARTS: readonly RouterSituation[] = [
  { name: "upgrade", title: "a rolling update replaces the speakers", fault: replaceSpeakers },
  {
    name: "slow-upgrade",
    title: "a rolling update, with 8 s for each image",
    async fault(fixture) {
      await pullImages(fixture, 8_000);
      await replaceSpeakers(fixture);
    },
  },
  {
    name: "crash",
    title: "a speaker crashes and restarts",
    fault: ({ lab }) => lab.crashSpeaker("node1"),
    watchSeconds: 8,
  },
];

const STOPS: readonly RouterSituation[] = [
  stop("dead-node", "a node loses power", (fixture) => powerOff(fixture, "node2")),
  stop("shutdown", "a node shuts down", ({ lab }) => lab.stopSpeaker("node2")),
  stop("killed", "`k3s-killall.sh` ends a node's programs", ({ lab }) => lab.killAll("node2")),
];

const PAUSES: readonly RouterSituation[] = [
  pauseOf("silent-switch", "the switch is silent for 20 s", async ({ lab }) => {
    await Promise.all([lab.silenceSwitch(20_000), pause(20_000)]);
  }),
  pauseOf("long-pause", "a node pauses for 30 s", (fixture) => pauseNode(fixture, "node2", 30_000)),
];

/** Each restart, stop, and pause behind FRR and behind BIRD, and a pause of BIRD itself. */
export const RESTART_SITUATIONS: readonly Situation[] = [
  ...[...RESTARTS, ...RESTARTS.map(withOneLocalPod), ...STOPS, ...PAUSES].flatMap((each) => [
    { ...each, name: `bgp-${each.name}`, title: `BGP with FRR: ${each.title}`, router: frrOf },
    {
      ...each,
      name: `bgp-${each.name}-bird`,
      title: `BGP with BIRD: ${each.title}`,
      router: birdOf,
    },
  ]),
  {
    ...pauseOf(
      "bgp-router-pauses",
      "BGP with a hold time of 9 s: BIRD pauses for 12 s",
      ({ lab }) => new Bird(lab, ROUTER).pause(12_000),
    ),
    peer: "guide" as const,
    router: birdOf,
  },
].map(situationOf);

type Fault = (fixture: SituationFixture) => Promise<void>;

function withOneLocalPod(situation: RouterSituation): RouterSituation {
  const title = `${situation.title}, and a \`Local\` Service has one pod`;
  return { ...situation, name: `${situation.name}-local`, title, isLocal: true };
}

/** A fault after which node2 stays away. */
function stop(name: string, title: string, fault: Fault): RouterSituation {
  return {
    name,
    title,
    mayCut: "all",
    endsRoutes: true,
    tolerated: ["warning NodeDown", "warning NoSpeaker", "warning SpeakersUnreachable"],
    async fault(fixture) {
      fixture.onUndo(() => fixture.lab.restore("node2"));
      await Promise.all([fault(fixture), untilNextHops(fixture, NODES - 1, ROUTES_END_MS)]);
    },
  };
}

/** A fault that ends by itself, and that no BGP session may notice. */
function pauseOf(name: string, title: string, fault: Fault): RouterSituation {
  const connections = async ({ lab }: SituationFixture): Promise<string[]> => {
    const all = await outputOf(lab, ROUTER, ["ss", "-Htn", "state", "established", "sport = :179"]);
    return (all.match(/\S+(?= *$)/gm) ?? []).toSorted();
  };
  return {
    name,
    title,
    silenceSeconds: SILENCE_SECONDS,
    mayBeNamedDead: "all",
    async fault(fixture) {
      const before = await connections(fixture);
      await fault(fixture);
      // A timer that has expired meanwhile ends a session only now.
      await pause(3_000);
      const after = await connections(fixture);
      const ended = before.filter((each) => !after.includes(each));
      return () => assert.ok(ended.length === 0, `${ended.length} sessions ended`);
    },
  };
}
