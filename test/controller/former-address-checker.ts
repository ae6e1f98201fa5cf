/**
 * Follows which addresses Services lose through changes of pools and namespaces, and checks that
 * they get them back. Reads only the objects of the cluster, and uses no code of the controller.
 * Histories must be shorter than the hour after which a replacement is final.
 */
import type { World } from "../../controller/scenarios/world-fake.ts";
import { type Service, services } from "../../lib/kube/objects.ts";
import { asked, mayReturn, shownBy } from "./end-state-checker.ts";
import type { Step } from "./sequence-steps.ts";

const POOL_STEPS: readonly Step["kind"][] = ["pool", "rename", "split", "dropPool", "relabel"];

interface Loss {
  readonly addresses: readonly string[];
  readonly pool: string;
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

  constructor(world: World) {
    this.#world = world;
  }

  /**
   * Returns a text for each Service that lacks former addresses that it could have got back.
   *
   * @param changes How many objects the step has changed.
   */
  check(step: Step, changes: number): string[] {
    const now = this.#world.client.peekAll<Service>(services);
    const violations = now.flatMap((service) =>
      this.#checkOne(service, { step, changes, all: now }),
    );
    this.#before = now;
    return violations;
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
    const pool = old?.metadata.annotations?.["metallb.io/ip-allocated-from-pool"] ?? "";
    return { addresses, pool, identity: identityOf(service) };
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
