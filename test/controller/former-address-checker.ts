/**
 * Follows which addresses Services lose through changes of pools and namespaces, and checks that
 * they get them back, but no other address of a pool that keeps them out. Reads only the objects of
 * the cluster, and uses no code of the controller. Histories must be shorter than the hour after
 * which a replacement is final.
 */
import { ANNOTATION, NAMESPACE, type World } from "../../controller/scenarios/world-fake.ts";
import { ipAddressPools, type Service, services } from "../../lib/kube/objects.ts";
import { poolMembers } from "./checked-pool.ts";
import { asked, mayReturn, restrictionsAgainst, shownBy } from "./end-state-checker.ts";
import type { Step } from "./sequence-steps.ts";

const POOL_STEPS: readonly Step["kind"][] = ["pool", "rename", "split", "dropPool", "relabel"];

interface Loss {
  readonly addresses: readonly string[];
  readonly pool: string;
  readonly despite: readonly string[];
  /** The Service's identity, type, families, and request at that time. */
  readonly identity: string;
}

/** A step, the number of objects that it has changed, and the Services after it. */
interface Result {
  readonly step: Step;
  readonly changes: number;
  readonly all: readonly Service[];
}

/** Call `check` after each step, when the controller has finished. */
export class FormerAddressChecker {
  /** How often a Service has got its addresses back. */
  returns = 0;
  readonly #world: World;
  readonly #losses = new Map<string, Loss>();
  /** The Services whose former addresses this checker can't tell, until they have none. */
  readonly #unknown = new Set<string>();
  #before: readonly Service[] = [];
  /** By UID: the restrictions of the Service's pool against it after the last step. */
  #restrictions = new Map<string | undefined, readonly string[]>();
  /** Each "UID address pool restriction" despite which a Service has had an address. */
  readonly #excuses = new Set<string>();

  constructor(world: World) {
    this.#world = world;
  }

  /**
   * Returns a text for each Service that lacks former addresses that it could have got back, or
   * that has gained an address to which it has no right.
   *
   * @param changes How many objects the step has changed.
   */
  check(step: Step, changes: number): string[] {
    const now = this.#world.client.peekAll<Service>(services);
    const violations = now.flatMap((service) =>
      this.#checkOne(service, { step, changes, all: now }),
    );
    // Between two changes, a Service can have had the right.
    const wrongGains = changes === 1 ? now.flatMap((service) => this.#checkGains(service)) : [];
    this.#before = now;
    this.#noteRestrictions(now);
    return [...violations, ...wrongGains];
  }

  #noteRestrictions(all: readonly Service[]): void {
    this.#restrictions = new Map();
    for (const service of all) {
      const { uid } = service.metadata;
      const restrictions = restrictionsAgainst(this.#world, service, poolOf(service));
      this.#restrictions.set(uid, restrictions);
      for (const address of shownBy(service)) {
        for (const each of restrictions) {
          this.#excuses.add([uid, address, poolOf(service), each].join(" "));
        }
      }
    }
  }

  /** A pool that keeps a Service out serves it only if it's in the pool, or was so despite that. */
  #checkGains(service: Service): string[] {
    const { name, uid } = service.metadata;
    const old = this.#oldOf(service);
    const had = old === undefined ? [] : shownBy(old);
    const pool = poolOf(service);
    const members = membersOf(this.#world, pool);
    const hasOneOfPool = had.some((address) => members.includes(address) || poolOf(old) === pool);
    const restrictions = restrictionsAgainst(this.#world, service, pool);
    const gained = shownBy(service).filter((address) => !had.includes(address));
    const isExcused = (restriction: string): boolean =>
      (hasOneOfPool && restriction !== "refuses") ||
      gained.some((address) => this.#excuses.has([uid, address, pool, restriction].join(" ")));
    if (gained.length === 0 || restrictions.every(isExcused)) return [];
    return [`${name} has gained ${gained.join()} of ${pool}: ${restrictions.join()}`];
  }

  #checkOne(service: Service, { step, changes, all }: Result): string[] {
    const { name } = service.metadata;
    const shown = shownBy(service);
    const loss = this.#losses.get(name) ?? this.#newLoss(service, step);
    this.#losses.delete(name);
    this.#unknown.delete(name);
    if (loss?.identity !== identityOf(service)) {
      if (hasRecord(service)) this.#unknown.add(name);
      return [];
    }
    if (loss.addresses.every((address) => shown.includes(address))) {
      this.returns += 1;
      return [];
    }
    const gainers = all.filter((other) => other !== service && this.#hasGained(other, loss));
    // A Service that has just got the address had to come second, unless it had lost it too.
    // Between two changes, it may also have been the only one that could have it.
    const late = changes > 1 ? [] : gainers.filter((other) => !hasRecord(this.#oldOf(other)));
    const others = all.filter((other) => other !== service && !late.includes(other));
    if (mayReturn(this.#world, service, { ...loss, others })) {
      return [`${name} has ${shown.join()}, and could have got ${loss.addresses.join()} back`];
    }
    if (gainers.length === 0) this.#losses.set(name, loss);
    else this.#unknown.add(name);
    return [];
  }

  #newLoss(service: Service, step: Step): Loss | undefined {
    const old = this.#oldOf(service);
    const addresses = old === undefined ? [] : shownBy(old);
    const hasLost = addresses.some((address) => !shownBy(service).includes(address));
    if (!POOL_STEPS.includes(step.kind) || !hasLost || this.#unknown.has(service.metadata.name)) {
      return undefined;
    }
    // A Service whose request was refused can have moved because the request is met now.
    if (JSON.stringify(old?.status).includes("RequestRefused")) return undefined;
    const pool = poolOf(old);
    const isRevoked = restrictionsAgainst(this.#world, service, pool).includes("refuses");
    const despite = isRevoked ? [] : (this.#restrictions.get(service.metadata.uid) ?? []);
    return { addresses, pool, despite, identity: identityOf(service) };
  }

  #hasGained(service: Service, { addresses }: Loss): boolean {
    const old = this.#oldOf(service);
    const had = old === undefined ? [] : shownBy(old);
    return shownBy(service).some((each) => addresses.includes(each) && !had.includes(each));
  }

  #oldOf({ metadata }: Service): Service | undefined {
    return this.#before.find((each) => each.metadata.uid === metadata.uid);
  }
}

function poolOf(service: Service | undefined): string {
  return service?.metadata.annotations?.[ANNOTATION] ?? "";
}

function membersOf({ client }: World, name: string): string[] {
  const spec = client.peek(ipAddressPools, { namespace: NAMESPACE, name })?.spec;
  return poolMembers((spec as { addresses: string[] } | undefined)?.addresses ?? []);
}

/** Whether the Service's condition names former addresses. */
function hasRecord(service: Service | undefined): boolean {
  return JSON.stringify(service?.status ?? {}).includes("The Service had");
}

function identityOf({ metadata, spec }: Service): string {
  const { type, loadBalancerClass, loadBalancerIP, clusterIPs, ipFamilyPolicy } = spec;
  const request = ["loadBalancerIPs", "address-pool", "allow-shared-ip"].map((suffix) =>
    asked(metadata, suffix),
  );
  const stack = [clusterIPs, ipFamilyPolicy];
  return JSON.stringify([metadata.uid, type, loadBalancerClass, loadBalancerIP, stack, request]);
}
