/**
 * Checks that a Service that is created again prefers the addresses that it had. Reads only the
 * objects of the cluster, and uses no code of the controller. Histories must be shorter than an
 * hour.
 */
import { ANNOTATION, type World } from "../../controller/scenarios/world-fake.ts";
import { type Service, services } from "../../lib/kube/objects.ts";
import { asked, shownBy } from "./end-state-checker.ts";
import type { Step } from "./sequence-steps.ts";

/** Other steps can change the pools, or create a Service with another request at first. */
const TRACEABLE: readonly Step["kind"][] = ["createAtOnce", "delete", "restart"];

/** Call `check` after each step, when the controller has finished. */
export class RecreationChecker {
  /** How often a Service has got the addresses of its predecessor. */
  returns = 0;
  readonly #world: World;
  /** By name: the last version of a deleted Service, while nobody else has wanted its addresses. */
  readonly #deleted = new Map<string, Service>();
  #before: readonly Service[] = [];

  constructor(world: World) {
    this.#world = world;
  }

  /** Returns a text for each new Service that has passed over its own addresses in their pool. */
  check({ kind }: Step): string[] {
    const now = this.#world.client.peekAll<Service>(services);
    for (const old of this.#before) {
      const isGone = now.every(({ metadata }) => metadata.uid !== old.metadata.uid);
      if (isGone && shownBy(old).length > 0) this.#deleted.set(old.metadata.name, old);
    }
    this.#before = now;
    if (!TRACEABLE.includes(kind)) this.#deleted.clear();
    return [...this.#deleted.values()].flatMap((old) => this.#checkOne(old, now));
  }

  #checkOne(old: Service, all: readonly Service[]): string[] {
    const { name } = old.metadata;
    const had = shownBy(old);
    const successor = all.find(({ metadata }) => metadata.name === name);
    const others = JSON.stringify(all.filter((each) => each !== successor));
    const isWanted = had.some((address) => others.includes(address));
    if (isWanted || successor !== undefined) this.#deleted.delete(name);
    if (isWanted || successor === undefined || !isAlike(old, successor)) return [];
    const shown = shownBy(successor);
    if (had.every((address) => shown.includes(address))) {
      this.returns += 1;
      return [];
    }
    const isShared = all.some(
      (each) => each !== successor && shownBy(each).some((ip) => shown.includes(ip)),
    );
    return isShared ? [] : [`${name} had ${had.join()}, and has ${shown.join()}`];
  }
}

/** Whether both Services have the same request, which was granted from the same pool. */
function isAlike(a: Service, b: Service): boolean {
  const [first, second] = [a, b].map(({ metadata, spec, status }) =>
    JSON.stringify([
      spec,
      ["loadBalancerIPs", "address-pool", "allow-shared-ip"].map((each) => asked(metadata, each)),
      metadata.annotations?.[ANNOTATION],
      status?.conditions?.some(({ reason }) => reason === "Assigned"),
    ]),
  );
  const isGranted = a.status?.conditions?.some(({ reason }) => reason === "Assigned") === true;
  return isGranted && first === second;
}
