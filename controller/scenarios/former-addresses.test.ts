/** A Service gets back the IP that it has lost through a change of a pool or a namespace. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Allocator } from "../../lib/allocator/allocator.ts";
import { namespaces, type Service } from "../../lib/kube/objects.ts";
import { Cluster } from "./cluster-fake.ts";
import { ANNOTATION, CONDITION, DUAL_STACK, type World } from "./world-fake.ts";

const RANGE = "10.0.0.1-10.0.0.9";
const TYPO = "10.0.9.1-10.0.9.9";
const MINUTE = 60_000;
const REQUEST = "metallb.io/loadBalancerIPs";
const POOL = "metallb.io/address-pool";
const KEY = "metallb.io/allow-shared-ip";

type ServiceOptions = Parameters<World["service"]>[1];

describe.each([false, true])("with restarts: %s", (restarts) => {
  /** The Service "shop" has 10.0.0.5, which isn't the lowest IP of the pool "lan". */
  async function withShop(options: ServiceOptions = {}, spec: object = {}): Promise<Cluster> {
    const world = new Cluster(restarts);
    world.service("shop", { ingress: ["10.0.0.5"], ...options });
    await world.lan(RANGE, spec);
    return world;
  }

  test("a Service without an IP gets its own back, however long it has waited", async () => {
    const world = await withShop();
    world.pool("other", ["10.0.8.1/32"], { autoAssign: false });
    world.dropPool("lan");
    await world.wait(180 * MINUTE);
    expect(world.ip("shop")).toBeUndefined();
    expect(world.message("shop")).toMatch(
      /^The Service had 10.0.0.5 from pool "lan", and gets that back if a pool allows it\. No/,
    );
    await world.lan(RANGE);
    expect(world.message("shop")).toBe('10.0.0.5 from pool "lan"');
  });

  test.each([
    [58, "10.0.0.5"],
    [61, "10.0.9.1"],
  ])("after %d minutes on a replacement, a Service ends up with %s", async (minutes, expected) => {
    const world = await withShop();
    world.pool("second", [TYPO]);
    world.dropPool("lan");
    await world.wait();
    expect(world.message("shop")).toMatch(/^10.0.9.1 from pool "second"\. .* before \d{4}-.*Z\.$/);
    await world.wait(minutes * MINUTE);
    expect(world.message("shop")?.includes("10.0.0.5")).toBe(minutes < 60);
    await world.lan(RANGE);
    expect(world.ip("shop")).toBe(expected);
  });

  test("a second mistake doesn't overwrite the former IP, and starts the hour again", async () => {
    const world = await withShop();
    for (const range of [TYPO, "10.0.8.1-10.0.8.9", "fd00::1/128", TYPO]) {
      await world.lan(range);
      await world.wait(50 * MINUTE);
    }
    await world.lan(RANGE);
    expect(world.ip("shop")).toBe("10.0.0.5");
  });

  test("a replacement that has become final is given back in its turn", async () => {
    const world = await withShop();
    await world.lan("10.0.9.5/32");
    await world.wait(61 * MINUTE);
    await world.lan("10.0.8.1/32");
    await world.lan([RANGE, TYPO]);
    expect(world.ip("shop")).toBe("10.0.9.5");
  });

  test("a Service gets its IP back when the label of its namespace is corrected", async () => {
    const world = new Cluster(restarts);
    const label = (name: string, team: string): unknown =>
      world.client.put(namespaces, { metadata: { name, labels: { team } } });
    label("default", "red");
    label("other", "red");
    world.service("shop", { ingress: ["10.0.0.5"] });
    const namespaceSelectors = [{ matchLabels: { team: "red" } }];
    await world.lan(RANGE, { serviceAllocation: { namespaceSelectors } });
    label("default", "rde");
    await world.wait();
    expect(world.ip("shop")).toBeUndefined();
    label("default", "red");
    await world.wait();
    expect(world.ip("shop")).toBe("10.0.0.5");
  });

  test.each([{}, { [REQUEST]: "10.0.0.5" }])(
    "a Service comes before an older one that waits with the annotations %j",
    async (annotations) => {
      for (const wrong of ["fd00::1/128", "10.0.9.1/32"]) {
        const world = await withShop();
        await world.lan(wrong);
        world.service("older", { annotations, created: -9 });
        await world.wait();
        await world.lan("10.0.0.5/32");
        expect([world.ip("shop"), world.ip("older")]).toEqual(["10.0.0.5", undefined]);
      }
    },
  );

  describe("while the pool is reserved for others", () => {
    const serviceSelectors = [{ matchExpressions: [{ key: "shop", operator: "DoesNotExist" }] }];

    async function withoutShop(): Promise<Cluster> {
      const world = await withShop();
      world.change("shop", ({ metadata }) => (metadata.labels = { shop: "yes" }));
      await world.lan("10.0.0.5-10.0.0.6", { serviceAllocation: { serviceSelectors } });
      return world;
    }

    test("they get the IP last, and then keep it", async () => {
      const world = await withoutShop();
      world.pool("second", ["10.0.9.1-10.0.9.2"]);
      await world.wait();
      for (const name of ["a", "b", "c"]) world.service(name);
      await world.wait();
      expect(["a", "b", "c"].map((name) => world.ip(name))).toEqual([
        "10.0.0.6",
        "10.0.9.2",
        "10.0.0.5",
      ]);
      await world.lan(RANGE);
      expect(world.ip("c")).toBe("10.0.0.5");
      world.drop("c");
      await world.wait();
      expect(world.message("shop")).toBe('10.0.9.1 from pool "second"');
    });

    test("one that requests the IP gets it", async () => {
      const world = await withoutShop();
      world.service("a", { annotations: { [REQUEST]: "10.0.0.5" } });
      await world.wait();
      expect(world.ip("a")).toBe("10.0.0.5");
    });

    test("the IP is an ordinary one again when its Service is deleted", async () => {
      const world = await withoutShop();
      world.service("a");
      await world.wait();
      world.drop("shop");
      world.drop("a");
      world.service("b");
      await world.wait();
      expect(world.ip("b")).toBe("10.0.0.5");
    });
  });

  test.each<[string, (world: Cluster) => void]>([
    ["requests a pool", (world) => world.annotate("shop", { [POOL]: "lan" })],
    ["gets a sharing key", (world) => world.annotate("shop", { [KEY]: "key" })],
  ])("a Service gets nothing back after it %s", async (_name, change) => {
    const world = await withShop();
    await world.lan("fd00::1/128");
    if (restarts) await world.withoutController(() => change(world));
    else change(world);
    await world.lan(RANGE);
    expect(world.ip("shop")).toBe("10.0.0.1");
  });

  test("a Service gets nothing back after it has had another type for a moment", async () => {
    const world = await withShop();
    await world.lan(TYPO);
    // In the quiet period after an edit, a Service that has an IP isn't reconciled.
    for (const type of ["ClusterIP", "LoadBalancer"] as const) {
      world.change("shop", ({ spec }) => (spec.type = type));
    }
    await world.lan([RANGE, TYPO]);
    expect(world.ip("shop")).toBe("10.0.9.1");
  });

  test("a Service that moves by its own request leaves an ordinary IP behind", async () => {
    const world = await withShop();
    world.pool("second", [TYPO]);
    world.dropPool("lan");
    world.annotate("shop", { [POOL]: "second" });
    await world.wait();
    expect(world.message("shop")).toBe('10.0.9.1 from pool "second"');
  });

  test.each([
    ["lan", true, "10.0.0.5"],
    ["lan", false, "10.0.9.1"],
    ["other", true, "10.0.0.5"],
    ["other", false, "10.0.9.1"],
  ])("if the IP appears in pool %s with autoAssign %s: %s", async (name, autoAssign, expected) => {
    const world = await withShop();
    world.pool("second", [TYPO]);
    world.dropPool("lan");
    await world.wait();
    world.pool(name, [RANGE], { autoAssign });
    await world.wait();
    expect(world.ip("shop")).toBe(expected);
  });

  test("a Service gets its IP back when it returns to the requested pool", async () => {
    const world = await withShop({ annotations: { [POOL]: "lan" } }, { autoAssign: false });
    world.pool("other", [RANGE]);
    await world.lan(TYPO, { autoAssign: false });
    await world.wait();
    expect(world.ip("shop")).toBe("10.0.9.1");
    world.dropPool("other");
    await world.lan(RANGE, { autoAssign: false });
    expect(world.ip("shop")).toBe("10.0.0.5");
  });

  test.each([{ [REQUEST]: "192.0.2.1" }, { [REQUEST]: "garbage" }, { [POOL]: "none" }])(
    "a Service gets back the IP that it had kept despite the request %j",
    async (annotations) => {
      const world = await withShop({ annotations });
      await world.lan(TYPO);
      expect(world.ip("shop")).toBeUndefined();
      await world.lan(RANGE);
      expect([world.ip("shop"), world.condition("shop")]).toEqual([
        "10.0.0.5",
        "True RequestRefused",
      ]);
    },
  );

  test("Services that have shared an IP all get it back, whichever nodes serve them", async () => {
    const world = new Cluster(restarts);
    const names = ["requester", "tcp", "udp"];
    for (const [port, name] of names.entries()) {
      const isRequester = name === "requester";
      world.service(name, {
        ingress: ["10.0.0.5"],
        annotations: { [KEY]: "key", ...(isRequester && { [REQUEST]: "10.0.0.5" }) },
        spec: {
          ports: [{ port: 80 + port }],
          selector: { app: name },
          externalTrafficPolicy: isRequester ? "Local" : "Cluster",
        },
      });
    }
    for (const range of [RANGE, TYPO, RANGE]) await world.lan(range);
    expect(names.map((name) => world.ip(name))).toEqual(["10.0.0.5", "10.0.0.5", "10.0.0.5"]);
  });

  describe.each(["PreferDualStack", "RequireDualStack"] as const)("%s", (ipFamilyPolicy) => {
    const SIX = "fd00::1-fd00::9";
    const OTHER_SIX = "fd09::1-fd09::9";

    async function withBoth(): Promise<Cluster> {
      const world = new Cluster(restarts);
      const spec = { ...DUAL_STACK, ipFamilyPolicy };
      world.service("shop", { spec, ingress: ["10.0.0.5", "fd00::5"] });
      await world.lan([RANGE, SIX]);
      return world;
    }

    test.each([
      [[[RANGE]]],
      [[[SIX]]],
      [[[TYPO, SIX]]],
      [[[TYPO, OTHER_SIX]]],
      [[[RANGE], [TYPO], [SIX]]],
      [
        [
          [RANGE, OTHER_SIX],
          [TYPO, SIX],
        ],
      ],
    ])("a Service gets both IPs back after the mistakes %j", async (mistakes) => {
      const world = await withBoth();
      for (const addresses of [...mistakes, [RANGE, SIX]]) await world.lan(addresses);
      // An IP that returns beside the other one is checked for conflicts first.
      expect(world.message("shop")).toMatch(
        /^10.0.0.5 and fd00::5 from pool "lan"(\. \S+ is new, [^.]+\.)?$/,
      );
    });

    test("a Service gets one IP back if the other is gone for good", async () => {
      const world = await withBoth();
      await world.lan([TYPO, OTHER_SIX]);
      await world.lan([RANGE, OTHER_SIX]);
      expect(world.ip("shop")).toBe("10.0.0.5,fd09::1");
    });

    test("a Service doesn't give up the IP that it has kept for the one it has lost", async () => {
      const world = await withBoth();
      await world.lan([RANGE, OTHER_SIX]);
      world.pool("second", [TYPO, SIX]);
      await world.wait();
      expect(world.ip("shop")).toBe("10.0.0.5,fd09::1");
    });
  });
});

describe("a record counts only if Herald has written it", () => {
  const FORGED =
    'The Service had 10.0.0.7 from pool "lan", and gets that back if a pool allows it.';

  test.each([ANNOTATION, POOL, REQUEST, KEY])("a tenant can't put one into %s", async (key) => {
    for (const text of [FORGED, `lan". ${FORGED} "`]) {
      const world = new Cluster(false);
      world.service("shop", { ingress: ["10.0.0.5"] });
      await world.lan(RANGE);
      await world.withoutController(() => {
        world.annotate("shop", { [key]: text });
        world.pool("lan", [TYPO]);
      });
      await world.settle(5_000);
      await world.withoutController(() => world.pool("lan", [RANGE]));
      await world.wait();
      expect(world.ip("shop")).toBe("10.0.0.5");
    }
  });

  test("a record is outdated once MetalLB has assigned another IP", async () => {
    const world = new Cluster(false);
    world.service("shop", { ingress: ["10.0.0.5"] });
    for (const range of [RANGE, "fd00::1/128"]) await world.lan(range);
    await world.withoutController(() => {
      world.pool("lan", [RANGE]);
      world.change("shop", (service: Service) => {
        service.status = { ...service.status, loadBalancer: { ingress: [{ ip: "10.0.0.1" }] } };
      });
    });
    await world.wait();
    expect(world.message("shop")).toBe('10.0.0.1 from pool "lan"');
  });
});

test.each([
  ["another machine uses", false, "10.0.9.1"],
  ["only a router with proxy ARP answers for", true, "10.0.0.5"],
])(
  "if %s the former IP (%s), the Service ends up with %s",
  async (_name, isUnconfirmed, expected) => {
    for (const mistake of [TYPO, "fd00::1/128"]) {
      const world = new Cluster(false);
      world.service("shop", { ingress: ["10.0.0.5"] });
      for (const range of [RANGE, mistake]) await world.lan(range);
      const conflict = { address: "10.0.0.5", mac: "02:00:00:00:00:09", isUnconfirmed };
      world.report("node1", { addressConflicts: [conflict] });
      world.change("shop", ({ status = {} }) => {
        // The condition Announced is removed from a Service without an IP.
        status.conditions = status.conditions?.filter(({ type }) => type === CONDITION) ?? [];
      });
      await world.lan([TYPO, RANGE]);
      expect(world.ip("shop")).toBe(expected);
    }
  },
);

test.each([
  ["another machine uses", false, "10.0.0.5,fd00::1"],
  ["only a proxy answers for", true, "10.0.0.5,fd00::5"],
])(
  "if %s the one of two IPs that has returned (%s), the Service ends up with %s",
  async (_name, isUnconfirmed, expected) => {
    const world = new Cluster(false);
    const both = [RANGE, "fd00::1-fd00::9"];
    world.service("shop", { spec: DUAL_STACK, ingress: ["10.0.0.5", "fd00::5"] });
    for (const ranges of [both, RANGE, both]) await world.lan(ranges);
    const conflict = { address: "fd00::5", mac: "02:00:00:00:00:09", isUnconfirmed };
    world.report("node1", { addressConflicts: [conflict] });
    await world.wait();
    expect(world.ip("shop")).toBe(expected);
  },
);

test("after a pool has got another range, a freed IP causes no work for its Services", async () => {
  const world = new Cluster(false);
  for (const name of ["shop", "admin"]) world.service(name);
  for (const range of [RANGE, TYPO]) await world.lan(range);
  const decide = vi.spyOn(Allocator.prototype, "decide");
  onTestFinished(() => decide.mockRestore());
  world.drop("admin");
  await world.settle();
  expect(decide).not.toHaveBeenCalled();
});
