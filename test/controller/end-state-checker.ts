/**
 * Checks that every Service has the addresses that it can have, and none that it may not have.
 * Reads only the objects of the cluster, and uses no code of the controller. The pools of tests are
 * small, so that it can try every address.
 */
import { CONDITION, NAMESPACE, type World } from "../../controller/scenarios/world-fake.ts";
import { ipAddressPools, namespaces, type Service, services } from "../../lib/kube/objects.ts";
import { type CheckedPool, type PoolSpec, type Selector, toCheckedPool } from "./checked-pool.ts";

/** What a Service requests. */
interface IpRequest {
  readonly families: readonly string[];
  readonly preferDualStack: boolean;
  readonly pool: string;
  /** The requested IPs. If they are "unreadable", the Service only keeps what it has. */
  readonly addresses: readonly string[] | "unreadable";
}

const PREFIX = "metallb.io/";
const FORMER = "metallb.universe.tf/";
const OF_POOL = `${PREFIX}ip-allocated-from-pool`;

/** Checks the addresses of all Services and the counters of all pools. Returns a text per error. */
export function findViolations(world: World): string[] {
  return new EndStateChecker(world).violations();
}

/**
 * Returns the Services that are allowed to keep the addresses that they had `before`
 * (`stayOrGetMore`), and those of them that must, because they request nothing else (`stay`). If a
 * Service can't share its address with `subject`, which just changed, then `subject` must move.
 */
export function mustKeepAddresses(
  world: World,
  before: ReadonlyMap<string, readonly string[]>,
  subject: string | undefined,
): { readonly stay: string[]; readonly stayOrGetMore: string[] } {
  return new EndStateChecker(world).mustKeepAddresses(before, subject);
}

/**
 * Returns a text for each Service that got an address out of order: a Service that comes first
 * still waits, and could have had that address. Services that need two addresses don't count.
 */
export function findOrderViolations(
  world: World,
  before: ReadonlyMap<string, readonly string[]>,
  subject: string | undefined,
): string[] {
  return new EndStateChecker(world).findOrderViolations(before, subject);
}

/** Addresses that a Service has lost, the pool that it had them from, and the other Services. */
interface Return {
  readonly addresses: readonly string[];
  readonly pool: string;
  /** What `restrictionsAgainst` said of that pool before the loss, if only its ranges changed. */
  readonly despite: readonly string[];
  readonly others: readonly Service[];
}

/** Whether the Service may get back all of these addresses, which it has lost. */
export function mayReturn(world: World, service: Service, wanted: Return): boolean {
  return new EndStateChecker(world).mayReturn(service, wanted);
}

/**
 * Why the pool would give no address to a new Service like this one: it's "closed",
 * it "selectsNoNamespace", or it "refuses" the Service, which can't even keep an address there.
 */
export function restrictionsAgainst(world: World, service: Service, pool: string): string[] {
  return new EndStateChecker(world).restrictionsAgainst(service, pool);
}

class EndStateChecker {
  readonly #world: World;
  readonly #services: readonly Service[];
  readonly #pools: readonly CheckedPool[];
  readonly #namespaceLabels: Readonly<Record<string, string>>;

  constructor(world: World) {
    this.#world = world;
    this.#services = world.client.peekAll<Service>(services);
    this.#pools = world.client
      .peekAll(ipAddressPools)
      .map(({ metadata: { name }, spec }) => toCheckedPool(name, spec as PoolSpec));
    this.#namespaceLabels =
      world.client.peek(namespaces, { name: "default" })?.metadata.labels ?? {};
  }

  violations(): string[] {
    return [
      ...this.#services.flatMap((service) =>
        this.#ofService(service).map((text) => `${service.metadata.name}: ${text}`),
      ),
      ...this.#pools.flatMap((pool) => this.#ofPool(pool)),
    ];
  }

  mustKeepAddresses(
    before: ReadonlyMap<string, readonly string[]>,
    subject: string | undefined,
  ): { readonly stay: string[]; readonly stayOrGetMore: string[] } {
    const candidates = this.#services.filter(
      (service) => isOurs(service) && this.#mayKeep(service, before, subject),
    );
    const asRequested = ({ metadata, spec }: Service): boolean => {
      const request = ipRequestOf({ metadata, spec });
      const shown = before.get(metadata.name) ?? [];
      if (typeof request === "string") return false;
      return (
        request.addresses === "unreadable" ||
        ((request.pool === "" || this.#poolOf(shown)?.name === request.pool) &&
          request.addresses.every((address) => shown.includes(address)))
      );
    };
    return {
      stay: candidates.filter(asRequested).map(({ metadata }) => metadata.name),
      stayOrGetMore: candidates.map(({ metadata }) => metadata.name),
    };
  }

  findOrderViolations(
    before: ReadonlyMap<string, readonly string[]>,
    subject: string | undefined,
  ): string[] {
    const waited = this.#services.filter(
      (service) =>
        isOurs(service) &&
        service.metadata.name !== subject &&
        before.get(service.metadata.name)?.length === 0,
    );
    const stillWaiting = waited.filter((service) => shownBy(service).length === 0);
    const served = waited.filter((service) => shownBy(service).length === 1);
    return served.flatMap((winner) =>
      stillWaiting
        .filter((loser) => comesBefore(loser, winner) && this.#couldHaveInstead(loser, winner))
        .map(
          (loser) =>
            `${winner.metadata.name} got ${shownBy(winner).join()} before ${loser.metadata.name}`,
        ),
    );
  }

  mayReturn(service: Service, { addresses, pool: former, despite, others }: Return): boolean {
    const request = ipRequestOf(service);
    const pool = this.#poolOf(addresses);
    if (typeof request === "string" || pool === undefined) return false;
    const isInPool = shownBy(service).some((address) => pool.members.includes(address));
    const excused = [...(former === pool.name ? despite : []), ...(isInPool ? ["closed"] : [])];
    const isOpen = this.restrictionsAgainst(service, pool.name).every((each) =>
      excused.includes(each),
    );
    const sharers = others.filter((other) => shownBy(other).some((ip) => addresses.includes(ip)));
    return (
      isOpen &&
      ["", pool.name].includes(request.pool) &&
      this.#admits(pool, service, addresses) &&
      sharers.every((other) => mayShare(service, other))
    );
  }

  restrictionsAgainst(service: Service, name: string): string[] {
    const request = ipRequestOf(service);
    const pool = this.#pools.find((each) => each.name === name);
    if (typeof request === "string" || pool === undefined) return [];
    if (!this.#admits(pool, service, pool.members)) return ["refuses"];
    const requested = request.addresses === "unreadable" ? undefined : request.addresses;
    const isRequested =
      requested !== undefined &&
      (request.pool === name || requested.some((address) => pool.members.includes(address)));
    return [
      ...(pool.autoAssign || isRequested ? [] : ["closed"]),
      ...(this.#admits(pool, service, []) ? [] : ["selectsNoNamespace"]),
    ];
  }

  #couldHaveInstead(loser: Service, winner: Service): boolean {
    const request = ipRequestOf(loser);
    const [address = ""] = shownBy(winner);
    const pool = this.#poolOf([address]);
    if (
      typeof request === "string" ||
      request.addresses === "unreadable" ||
      pool === undefined ||
      request.families.length !== 1 ||
      request.families[0] !== familyOf(address)
    ) {
      return false;
    }
    const wants =
      request.addresses.length > 0
        ? request.addresses.join() === address
        : request.pool !== "" || pool.autoAssign;
    const others = this.#services.filter(
      (other) => other !== loser && other !== winner && shownBy(other).includes(address),
    );
    return (
      wants &&
      (request.pool === "" || request.pool === pool.name) &&
      this.#admits(pool, loser) &&
      others.every((other) => mayJoin(loser, other, address))
    );
  }

  #mayKeep(
    service: Service,
    before: ReadonlyMap<string, readonly string[]>,
    subject: string | undefined,
  ): boolean {
    const { name } = service.metadata;
    const shown = before.get(name) ?? [];
    const request = ipRequestOf(service);
    const pool = this.#poolOf(shown);
    if (
      shown.length === 0 ||
      typeof request === "string" ||
      pool === undefined ||
      !this.#admits(pool, service, shown)
    ) {
      return false;
    }
    const families = shown.map(familyOf);
    if (
      families.some((family) => !request.families.includes(family)) ||
      (families.length < request.families.length && !request.preferDualStack)
    ) {
      return false;
    }
    return this.#services.every((other) => {
      const isInTheWay =
        other !== service &&
        (other.metadata.name !== subject || name === subject) &&
        (before.get(other.metadata.name) ?? []).some((address) => shown.includes(address));
      return !isInTheWay || mayShare(service, other);
    });
  }

  #poolOf(shown: readonly string[]): CheckedPool | undefined {
    return this.#pools.find(({ members }) => shown.every((address) => members.includes(address)));
  }

  #ofService(service: Service): string[] {
    const shown = shownBy(service);
    const condition = service.status?.conditions?.find(({ type }) => type === CONDITION);
    const owner = service.metadata.annotations?.[OF_POOL];
    if (!isOurs(service)) {
      // Another program can have written an address before the Service was ours. Herald doesn't
      // remove it if no pool has it.
      const isClean = shown.every((address) =>
        this.#pools.every(({ members }) => !members.includes(address)),
      );
      return isClean && condition === undefined && owner === undefined
        ? []
        : [`is none of ours and shows ${shown.join()} ${condition?.reason} ${owner}`];
    }
    const request = ipRequestOf(service);
    const says = `${condition?.status} ${condition?.reason}`;
    if (typeof request === "string") {
      return shown.length === 0 && says === `False ${request}`
        ? []
        : [`can't have ${shown.join()}: ${says}`];
    }
    if (shown.length === 0) {
      const could =
        request.addresses !== "unreadable" && this.#couldHave(service, request, request.addresses);
      const why = this.#whyNone(service, request);
      if (!why.includes(condition?.reason ?? "")) {
        return [`shows nothing, says ${says}, and it is ${why.join(" or ")}`];
      }
      return [
        ...(could ? [`goes without, says ${says}, and could have what it asks for`] : []),
        ...(condition?.status === "False" && owner === undefined
          ? []
          : [`shows nothing, and ${says} ${owner}`]),
      ];
    }
    return this.#ofServiceWithAddresses(service, request, { shown, says, owner });
  }

  /** The reasons that the condition of a Service without an address may correctly give. */
  #whyNone(
    service: Service,
    { families, preferDualStack, pool: named, addresses }: IpRequest,
  ): string[] {
    if (addresses === "unreadable") return ["InvalidRequest"];
    if (addresses.length > 0) {
      const owners = addresses.map((address) => this.#poolOf([address]));
      const [owner] = owners;
      if (!addresses.map(familyOf).every((family) => families.includes(family))) {
        return ["FamilyMismatch"];
      }
      if (owner === undefined || owners.includes(undefined)) return ["AddressNotInPool"];
      if (owners.some((other) => other !== owner)) return ["AddressesInDifferentPools"];
      if (named !== "" && owner.name !== named) return ["AddressNotInRequestedPool"];
      if (!this.#admits(owner, service)) return ["PoolNotAllowed"];
      return [
        "AddressInUse",
        "SharingConflict",
        ...(addresses.length < families.length && !preferDualStack
          ? ["NoFreeAddress", "PoolHasNoSuchFamily"]
          : []),
      ];
    }
    const candidates = this.#pools.filter((pool) =>
      named === "" ? pool.autoAssign : pool.name === named,
    );
    if (named !== "" && candidates.length === 0) return ["UnknownPool"];
    const admitting = candidates.filter((pool) => this.#admits(pool, service));
    if (admitting.length === 0) return [named === "" ? "NoPools" : "PoolNotAllowed"];
    const has = ({ members }: CheckedPool, family: string): boolean =>
      members.some((address) => familyOf(address) === family);
    const suits = admitting.some((pool) =>
      preferDualStack
        ? families.some((family) => has(pool, family))
        : families.every((family) => has(pool, family)),
    );
    return suits ? ["NoFreeAddress", "SharingConflict"] : ["PoolHasNoSuchFamily"];
  }

  #ofServiceWithAddresses(
    service: Service,
    request: IpRequest,
    { shown, says, owner }: { shown: readonly string[]; says: string; owner: string | undefined },
  ): string[] {
    const violations: string[] = [];
    const pool = this.#poolOf(shown);
    if (pool === undefined) return [`shows ${shown.join()}, which no pool has`];
    if (pool.name !== owner) {
      violations.push(`shows ${shown.join()} of ${pool.name}, and says that it is of ${owner}`);
    }
    if (!this.#admits(pool, service)) {
      violations.push(`shows ${shown.join()} of ${pool.name}, which does not admit it`);
    }
    const families = new Set(shown.map(familyOf));
    const enough = families.size === request.families.length || request.preferDualStack;
    if (
      families.size !== shown.length ||
      !enough ||
      [...families].some((family) => !request.families.includes(family))
    ) {
      violations.push(`shows ${shown.join()}, and wants ${request.families.join()}`);
    }
    for (const other of this.#services) {
      const common =
        other === service ? [] : shownBy(other).filter((address) => shown.includes(address));
      if (common.length > 0 && !mayShare(service, other)) {
        violations.push(`shows ${common.join()} beside ${other.metadata.name}`);
      }
    }
    const granted =
      request.addresses !== "unreadable" &&
      (request.pool === "" || request.pool === pool.name) &&
      request.addresses.every((address) => shown.includes(address));
    if (says !== (granted ? "True Assigned" : "True RequestRefused")) {
      violations.push(`says ${says}`);
    }
    if (
      !granted &&
      request.addresses !== "unreadable" &&
      this.#couldHave(service, request, request.addresses)
    ) {
      violations.push(`shows ${shown.join()}, and could have what it asks for`);
    }
    const missing = request.families.filter((family) => !families.has(family));
    if (granted && missing.some((family) => this.#usable(pool, family, service))) {
      violations.push(`shows ${shown.join()}, and ${pool.name} has ${missing.join()} too`);
    }
    return violations;
  }

  #ofPool(pool: CheckedPool): string[] {
    const status = this.#world.client.peek(ipAddressPools, {
      namespace: NAMESPACE,
      name: pool.name,
    })?.status as Readonly<Record<string, number>> | undefined;
    const used = new Set(
      this.#services.flatMap(shownBy).filter((address) => pool.members.includes(address)),
    );
    return ["IPv4", "IPv6"].flatMap((family) => {
      const [total, assigned] = [pool.members, [...used]].map(
        (addresses) => addresses.filter((address) => familyOf(address) === family).length,
      );
      const reported = [status?.[`assigned${family}`], status?.[`available${family}`]];
      if (reported[0] === assigned && reported[1] === (total ?? 0) - (assigned ?? 0)) return [];
      return [
        `pool ${pool.name}: ${family} reports ${reported.join(" + ")} of ${total}, ` +
          `${assigned} in use`,
      ];
    });
  }

  #couldHave(service: Service, request: IpRequest, addresses: readonly string[]): boolean {
    if (addresses.length > 0) {
      const pool = this.#pools.find(({ members }) =>
        addresses.every((address) => members.includes(address)),
      );
      const open = request.families.filter((family) => !addresses.map(familyOf).includes(family));
      const hasRightFamilies = addresses.every((address) =>
        request.families.includes(familyOf(address)),
      );
      return (
        hasRightFamilies &&
        pool !== undefined &&
        (request.preferDualStack || open.every((family) => this.#usable(pool, family, service))) &&
        (request.pool === "" || request.pool === pool.name) &&
        this.#admits(pool, service) &&
        addresses.every((address) => this.#isOpen(address, service))
      );
    }
    return this.#pools.some((pool) => {
      if (
        !(request.pool === "" ? pool.autoAssign : request.pool === pool.name) ||
        !this.#admits(pool, service)
      ) {
        return false;
      }
      const has = request.families.filter((family) => this.#usable(pool, family, service));
      return has.length === request.families.length || (request.preferDualStack && has.length > 0);
    });
  }

  #usable(pool: CheckedPool, family: string, service: Service): boolean {
    return pool.members.some(
      (address) => familyOf(address) === family && this.#isOpen(address, service),
    );
  }

  #isOpen(address: string, service: Service): boolean {
    return this.#services.every(
      (other) =>
        other === service || !shownBy(other).includes(address) || mayJoin(service, other, address),
    );
  }

  /** Whether the pool serves the Service, which has these addresses or is getting them back. */
  #admits(
    { allocation, members }: CheckedPool,
    service: Service,
    own: readonly string[] = shownBy(service),
  ): boolean {
    const { metadata } = service;
    if (allocation === undefined) return true;
    const { namespaces: names = [], namespaceSelectors = [], serviceSelectors = [] } = allocation;
    // There is only one namespace. So selectors that don't match it match none, and take no IP.
    const isInPool = own.some((address) => members.includes(address));
    const anywhere = names.length === 0 && (namespaceSelectors.length === 0 || isInPool);
    const here =
      anywhere ||
      names.includes("default") ||
      namespaceSelectors.some((selector) => matches(selector, this.#namespaceLabels));
    return (
      here &&
      (serviceSelectors.length === 0 ||
        serviceSelectors.some((selector) => matches(selector, metadata.labels ?? {})))
    );
  }
}

function isOurs({ spec }: Service): boolean {
  return spec.type === "LoadBalancer" && spec.loadBalancerClass === undefined;
}

/** Reads an annotation. The current prefix wins over the former, even with an empty value. */
export function asked({ annotations }: Service["metadata"], suffix: string): string {
  return annotations?.[PREFIX + suffix] ?? annotations?.[FORMER + suffix] ?? "";
}

/** The request of a Service, or the reason why it can't have an IP. */
function ipRequestOf({ spec, metadata }: Pick<Service, "spec" | "metadata">): IpRequest | string {
  const families = (spec.clusterIPs ?? []).filter((text) => text !== "None").map(familyOf);
  if (families.length === 0) return "NoClusterIp";
  if (spec.ipFamilyPolicy === "RequireDualStack" && families.length < 2) {
    return "NotEnoughClusterIps";
  }
  const text = asked(metadata, "loadBalancerIPs");
  const listed = text === "" ? [] : text.split(",");
  const readable =
    listed.every((address) => /^[0-9a-f:.]+$/.test(address)) &&
    new Set(listed.map(familyOf)).size === listed.length;
  const both = listed.length > 0 && spec.loadBalancerIP !== undefined;
  const wanted = spec.loadBalancerIP === undefined ? listed : [spec.loadBalancerIP];
  return {
    families,
    preferDualStack: spec.ipFamilyPolicy === "PreferDualStack",
    pool: asked(metadata, "address-pool"),
    addresses: readable && !both ? wanted : "unreadable",
  };
}

/** Whether `a` is served before `b`: first one that requests an IP, else the older one. */
function comesBefore(a: Service, b: Service): boolean {
  const [aRequests, bRequests] = [a, b].map((service) => {
    const request = ipRequestOf(service);
    return typeof request !== "string" && request.addresses.length > 0;
  });
  if (aRequests !== bRequests) return aRequests === true;
  return (a.metadata.creationTimestamp ?? "") < (b.metadata.creationTimestamp ?? "");
}

/** Whether these two Services can share an IP. */
export function mayShare(a: Service, b: Service): boolean {
  const key = ({ metadata }: Service): string => asked(metadata, "allow-shared-ip");
  const requests = ({ spec, metadata }: Service): boolean =>
    spec.loadBalancerIP !== undefined || asked(metadata, "loadBalancerIPs") !== "";
  const ports = ({ spec }: Service): string[] =>
    (spec.ports ?? []).map(({ protocol, port }) => `${protocol} ${port}`);
  return (
    isOurs(a) &&
    isOurs(b) &&
    key(a) !== "" &&
    key(a) === key(b) &&
    (backendOf(a) === backendOf(b) || requests(a) || requests(b)) &&
    !ports(a).some((port) => ports(b).includes(port))
  );
}

/**
 * Whether the Service can get an IP that `other` has. If their traffic goes to different nodes, the
 * Service must request that IP, or have it already.
 */
function mayJoin(service: Service, other: Service, address: string): boolean {
  const request = ipRequestOf(service);
  const isRequested = typeof request !== "string" && request.addresses.includes(address);
  const mayMix = isRequested || shownBy(service).includes(address);
  return mayShare(service, other) && (mayMix || backendOf(service) === backendOf(other));
}

function backendOf({ spec }: Service): string {
  return spec.externalTrafficPolicy === "Local" ? (spec.selector?.["app"] ?? "") : "";
}

/** The addresses and host names in the Service's status. */
export function shownBy({ status }: Service): string[] {
  return (status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname ?? "");
}

function familyOf(address: string): string {
  return address.includes(":") ? "IPv6" : "IPv4";
}

function matches({ matchLabels }: Selector, labels: Readonly<Record<string, string>>): boolean {
  return Object.entries(matchLabels).every(([key, value]) => labels[key] === value);
}
