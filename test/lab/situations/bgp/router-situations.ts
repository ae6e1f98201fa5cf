/** Situations that only exist with BGP: mostly faults of the router, or of the links to it. */
import assert from "node:assert/strict";
import { setCable } from "../../../../lab/cluster/topology.ts";
import { eventually } from "../../../../lab/eventually.ts";
import { pause } from "../../../../lab/poll.ts";
import { SETUP_MS, type SituationFixture } from "../fixture/fixture.ts";
import type { Situation } from "../situation.ts";
import { NODES } from "../situations.ts";
import {
  behindRouter,
  birdOf,
  editPeer,
  expectNextHops,
  frrFor,
  frrOf,
  ROUTER,
  type Router,
  type Routing,
} from "./routed-network.ts";

/** The short form of a situation with BGP. `situationOf` turns it into a full `Situation`. */
export interface RouterSituation
  extends Omit<Situation, "fault">, Partial<Pick<Routing, "peer" | "router">> {
  /** The Services have the traffic policy Local, and one pod on node1. */
  readonly isLocal?: true;
  /**
   * The router restarts once before the fault. FRR orders next hops by their arrival, but by
   * address if they arrive together, as after a restart. Connections stay on their nodes only if
   * the order is the same before and after the fault.
   */
  readonly hasRestarted?: true;
  /**
   * Injects the fault, once the router has all next hops. At the end of the situation, the router
   * must have them again, unless the fault `endsRoutes`. It can return a further `Expectation`.
   */
  readonly fault: (fixture: SituationFixture, router: Router) => Promise<unknown>;
}

const LOCAL_APP = "local";
/**
 * How often a situation repeats its fault. Repeating it shows a reconnect backoff that grows each
 * time.
 */
const REPEATS = 3;
/** The time between two repetitions of a fault. */
const CALM_MS = 3_000;

/**
 * The faults. Most of them may cut connections: when the sessions return one after another, the
 * router's next hops change, and it sends open connections to other nodes. A fifth leaves room for
 * a busy machine, and still tells that from a full rehash, which cuts two thirds.
 */
const SITUATIONS: readonly RouterSituation[] = [
  {
    name: "bgp-resets",
    title: "BGP: FRR resets its sessions three times",
    mayCut: "a fifth",
    fault: (_fixture, frr) => repeat(() => frr.run("clear bgp *")),
  },
  {
    name: "bgp-resets-static",
    title: "BGP: FRR resets the sessions of its static neighbors three times",
    mayCut: "a fifth",
    router: frrWithStaticNeighbors,
    fault: (_fixture, frr) => repeat(() => frr.run("clear bgp *")),
  },
  {
    name: "bgp-resets-bird",
    title: "BGP: BIRD resets its sessions three times",
    mayCut: "a fifth",
    router: birdOf,
    fault: (_fixture, bird) => repeat(() => bird.run('restart "node*"')),
  },
  {
    name: "bgp-frr-first-restart",
    title: "BGP: FRR restarts for the first time",
    mayCut: "all",
    fault: (_fixture, frr) => restart(frr, 0),
  },
  {
    name: "bgp-frr-restarts",
    title: "BGP: FRR restarts a second time, so its next hops are already sorted",
    hasRestarted: true,
    mayCut: "all",
    fault: (_fixture, frr) => restart(frr, 0),
  },
  {
    name: "bgp-bird-restarts",
    title: "BGP: BIRD restarts",
    mayCut: "all",
    router: birdOf,
    fault: (_fixture, bird) => restart(bird, 0),
  },
  {
    name: "bgp-router-away",
    title: "BGP: BIRD stops for 13 s, until shortly before MetalLB's next attempt",
    mayCut: "all",
    router: birdOf,
    fault: (_fixture, bird) => restart(bird, 13_000),
  },
  {
    name: "bgp-router-link",
    title: "BGP: the router's link goes down three times, for 1 s each",
    mayCut: "all",
    fault: (fixture) => flap(fixture, ROUTER),
  },
  {
    name: "bgp-router-link-bfd",
    title: "BGP with BFD: the router's link goes down three times, for 1 s each",
    mayCut: "all",
    peer: "bfd",
    fault: (fixture) => flap(fixture, ROUTER),
  },
  {
    name: "bgp-node-link",
    title: "BGP: a node's link goes down three times, for 1 s each",
    fault: (fixture) => flap(fixture, "node2"),
  },
  {
    name: "bgp-node-link-bfd",
    title: "BGP with BFD: a node's link goes down three times, for 1 s each",
    mayCut: "all",
    peer: "bfd",
    fault: (fixture) => flap(fixture, "node2"),
  },
  {
    name: "bgp-router-setting",
    title: "BGP: a new setting of FRR resets its neighbors",
    mayCut: "a fifth",
    router: frrWithStaticNeighbors,
    fault: (_fixture, frr) => configureNeighbors(frr, "neighbor nodes ebgp-multihop 2"),
  },
  {
    name: "bgp-neighbors-shut-down",
    title: "BGP: FRR's neighbors are shut down for 2 s",
    mayCut: "all",
    router: frrWithStaticNeighbors,
    async fault(_fixture, frr) {
      await configureNeighbors(frr, "neighbor nodes shutdown");
      await pause(2_000);
      await configureNeighbors(frr, "no neighbor nodes shutdown");
    },
  },
  {
    name: "bgp-hold-time",
    title: "BGP: you set `holdTime: 9s`",
    mayCut: "a fifth",
    async fault(fixture, frr) {
      await editPeer(fixture, { holdTime: "9s" });
      await eventually(
        async () => {
          const sessions = String(await frr.run("show bgp neighbors"));
          assert.equal(sessions.match(/^ *Hold time is 9\b/gm)?.length, NODES);
        },
        { timeoutMs: SETUP_MS, intervalMs: 1000, what: "the router to have the hold time" },
      );
    },
  },
];

/** The situations in which the router, a link, or a BGP session fails or changes. */
export const ROUTER_SITUATIONS: readonly Situation[] = SITUATIONS.map(situationOf);

/** The full form of a situation with BGP. */
export function situationOf(situation: RouterSituation): Situation {
  const { peer = "default", router = frrFor(peer), isLocal, fault } = situation;
  const spec = isLocal ? { externalTrafficPolicy: "Local", selector: { app: LOCAL_APP } } : {};
  const hops = isLocal ? 1 : NODES;
  const plain: Situation = {
    watchSeconds: 2,
    ...situation,
    services: { spec },
    async network(fixture) {
      if (!isLocal) return;
      fixture.onUndo(() => fixture.testbed.undeploy(LOCAL_APP));
      await fixture.testbed.deploy(LOCAL_APP, "node1");
    },
    async fault(fixture) {
      const expectation = await fault(fixture, router(fixture));
      return async () => {
        if (typeof expectation === "function") await expectation();
        await expectNextHops(fixture, situation.endsRoutes ? hops - 1 : hops);
      };
    },
  };
  const routed = behindRouter(plain, { peer, router, hops });
  return {
    ...routed,
    async untilReady(fixture) {
      await routed.untilReady?.(fixture);
      if (situation.hasRestarted !== true) return;
      await pause(CALM_MS);
      await restart(router(fixture), 0);
      await routed.untilReady?.(fixture);
    },
  };
}

function frrWithStaticNeighbors(fixture: SituationFixture): Router {
  const { lab, testbed } = fixture;
  const neighbors = lab.nodes.map((node) => `neighbor ${testbed.addressOf(node)} peer-group nodes`);
  return frrOf(fixture, ["router bgp 64513", ...neighbors, "exit", ""].join("\n"));
}

function configureNeighbors(frr: Router, line: string): Promise<unknown> {
  return frr.run("configure terminal", "router bgp 64513", line);
}

async function repeat(fault: () => Promise<unknown>): Promise<void> {
  for (let count = 0; count < REPEATS; count++) {
    if (count > 0) await pause(CALM_MS);
    await fault();
  }
}

async function restart(router: Router, awayMs: number): Promise<void> {
  await router.stop();
  await pause(awayMs);
  await router.start();
}

/** Takes a host's link down for a second, `REPEATS` times. Both ends lose their carrier. */
function flap(fixture: SituationFixture, host: string): Promise<void> {
  const { name } = fixture.lab;
  fixture.onUndo(() => setCable(name, host, "up"));
  return repeat(async () => {
    await setCable(name, host, "down");
    await pause(1_000);
    await setCable(name, host, "up");
  });
}
