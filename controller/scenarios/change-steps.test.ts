/**
 * Users apply one object after the other, in any order. No Service loses an address that it has in
 * the old and in the new configuration, at any moment, although there are restarts and conflicts in
 * between.
 */
import fc from "fast-check";
import { expect, test } from "vitest";
import { ipAddressPools, type Service } from "../../lib/kube/objects.ts";
import { webhookRoutes } from "../webhook/routes.ts";
import { DelayingClient } from "./delaying-client-fake.ts";
import { NAMESPACE, World } from "./world-fake.ts";

const POOLS = ["a", "b", "c", "d"];
const PLACES = [1, 2, 3, 4, 5, 6];

const shape = fc.record({
  /** "pair": two Services share the address. */
  kind: fc.constantFrom("plain", "dual", "pair"),
  requests: fc.constantFrom("nothing", "address", "pool"),
  key: fc.constantFrom("k", "j"),
  local: fc.boolean(),
  ports: fc.constantFrom([80, 443], [443, 80]),
});
const places = fc.record({ owner: fc.constantFrom(undefined, ...POOLS), shape });
/**
 * Which pool has each address, the pools that are only for certain Services, and what the Services
 * request.
 */
const configurations = fc.record({
  places: fc.array(places, { minLength: PLACES.length, maxLength: PLACES.length }),
  closed: fc.subarray(POOLS, { maxLength: 1 }),
  manual: fc.subarray(POOLS),
});
type Configuration = typeof configurations extends fc.Arbitrary<infer C> ? C : never;

const steps = fc.infiniteStream(
  fc.record({
    pause: fc.constantFrom(0, 20, 700, 3_000, 28_000),
    restarts: fc.boolean(),
    pick: fc.nat(),
  }),
);

/** The specs of the pools, by name. */
function poolsOf({ places, closed, manual }: Configuration): Map<string, { addresses: string[] }> {
  return new Map(
    POOLS.flatMap((name) => {
      const addresses = PLACES.filter((_place, index) => places[index]?.owner === name).flatMap(
        (place) => [`10.0.0.${place}`, `fd00::${place}`],
      );
      const allocation = closed.includes(name)
        ? { serviceAllocation: { namespaces: ["elsewhere"] } }
        : {};
      return addresses.length === 0
        ? []
        : [[name, { addresses, autoAssign: !manual.includes(name), ...allocation }] as const];
    }),
  );
}

/**
 * The Services by name, with what they request. Both configurations have the same Services, of the
 * kinds in the first one.
 */
function servicesOf(
  { places, closed }: Configuration,
  former: Configuration,
): Map<string, (service: Service) => void> {
  const edits = new Map<string, (service: Service) => void>();
  for (const [index, { owner, shape }] of places.entries()) {
    if (owner === undefined || closed.includes(owner)) continue;
    const kind = former.places[index]?.shape.kind;
    const place = PLACES[index];
    const annotations: Record<string, string> = {};
    if (kind === "pair") annotations["metallb.io/allow-shared-ip"] = shape.key;
    if (shape.requests === "address") annotations["metallb.io/loadBalancerIPs"] = `10.0.0.${place}`;
    // A request for another pool that exists already moves the Service at once.
    const isSamePool = former.places[index]?.owner === owner;
    const isNewPool = former.places.every((each) => each.owner !== owner);
    if (shape.requests === "pool" && (isSamePool || isNewPool)) {
      annotations["metallb.io/address-pool"] = owner;
    }
    const names = kind === "pair" ? ["x", "y"] : ["x"];
    for (const [position, name] of names.entries()) {
      edits.set(`${name}${place}`, ({ metadata, spec }) => {
        const written = Object.entries(metadata.annotations ?? {}).filter(
          ([key]) => key === "metallb.io/ip-allocated-from-pool",
        );
        metadata.annotations = { ...Object.fromEntries(written), ...annotations };
        Object.assign(spec, {
          externalTrafficPolicy: shape.local ? "Local" : "Cluster",
          selector: { app: "x" },
          ports: [{ port: shape.ports[position] }],
        });
        if (kind !== "dual") return;
        Object.assign(spec, {
          clusterIPs: ["10.96.0.1", "fd01::1"],
          ipFamilies: ["IPv4", "IPv6"],
          ipFamilyPolicy: "PreferDualStack",
        });
      });
    }
  }
  return edits;
}

test("keeps addresses that both configurations have, in any order of changes", async () => {
  await fc.assert(
    fc.asyncProperty(configurations, configurations, steps, async (before, after, course) => {
      const world = new World();
      const client = new DelayingClient(world.client);
      const validate = webhookRoutes({ client: world.client, namespace: NAMESPACE }).get(
        "/validate-metallb-io-v1beta1-ipaddresspool",
      );
      expect.assert(validate !== undefined);
      const pools = poolsOf(before);
      const nextPools = poolsOf(after);
      const services = servicesOf(before, before);
      const nextServices = servicesOf(after, before);
      const addressOf = (name: string): string => {
        const place = Number(name.slice(1));
        const isDual = before.places[place - 1]?.shape.kind === "dual";
        return isDual ? `10.0.0.${place},fd00::${place}` : `10.0.0.${place}`;
      };
      for (const [name, spec] of pools) world.pool(name, spec.addresses, spec);
      for (const [name, edit] of services) {
        world.service(name, { ingress: addressOf(name).split(",") });
        world.change(name, edit);
      }
      let controller = await world.lead({ client });
      const shown = (names: readonly string[]): unknown =>
        names.map((name) => [name, world.ip(name), world.condition(name)]);
      const expected = (names: readonly string[]): unknown =>
        names.map((name) => [name, addressOf(name), "True Assigned"]);
      expect(shown([...services.keys()])).toEqual(expected([...services.keys()]));

      const lasting = [...services.keys()].filter((name) => nextServices.has(name));
      const lost: string[] = [];
      client.onPatched = ({ name }) => {
        if (lasting.includes(name) && world.ip(name) !== addressOf(name)) {
          lost.push(`${name} ${world.ip(name)} ${world.events(name).at(-1)}`);
        }
      };
      const edited = (name: string, edit: ((service: Service) => void) | undefined): string => {
        const service = structuredClone(world.get(name));
        edit?.(service);
        return JSON.stringify(service);
      };
      const changedPools = POOLS.filter(
        (name) => JSON.stringify(pools.get(name)) !== JSON.stringify(nextPools.get(name)),
      );
      const changes = [
        ...changedPools,
        ...lasting.filter(
          (name) => edited(name, services.get(name)) !== edited(name, nextServices.get(name)),
        ),
      ];
      while (changes.length > 0) {
        const { pause, restarts, pick } = course.next().value;
        const [name = ""] = changes.splice(pick % changes.length, 1);
        const edit = nextServices.get(name);
        const spec = nextPools.get(name);
        const old = world.client.peek(ipAddressPools, { namespace: NAMESPACE, name });
        if (edit !== undefined) {
          world.change(name, edit);
        } else if (spec === undefined) {
          world.dropPool(name);
        } else {
          const object = { metadata: { namespace: NAMESPACE, name }, spec };
          const review = await validate({
            apiVersion: "admission.k8s.io/v1",
            kind: "AdmissionReview",
            request: {
              uid: "u",
              namespace: NAMESPACE,
              name,
              operation: old === undefined ? "CREATE" : "UPDATE",
              object,
              oldObject: old ?? null,
            },
          });
          expect(review).toMatchObject({ response: { allowed: true } });
          world.pool(name, spec.addresses, spec);
        }
        if (restarts) {
          await controller.stop();
          controller = await world.lead({ client });
        }
        await world.settle(pause);
        expect(lost, `after the change of ${name}`).toEqual([]);
      }
      // A controller that has seen no pool yet waits for ten minutes.
      await world.settle(nextPools.size === 0 ? 660_000 : 40_000);
      expect([lost, shown(lasting)]).toEqual([[], expected(lasting)]);
      const others = [...services.keys()].filter((name) => !lasting.includes(name));
      expect(others.filter((name) => world.ip(name) === addressOf(name))).toEqual([]);
      for (const { message = "" } of POOLS.flatMap(
        (name) => world.poolStatus(name).conditions ?? [],
      )) {
        expect(message).toBe("Herald uses this pool");
      }
    }),
  );
});
