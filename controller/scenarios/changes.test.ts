/** What one change does to the addresses of Services: at once, and after the grace period. */
import { expect, test } from "vitest";
import { namespaces, type Service, speakerStatuses } from "../../lib/kube/objects.ts";
import { ANNOTATION, NAMESPACE, World } from "./world-fake.ts";

const IPS = "metallb.io/loadBalancerIPs";
const POOL = "metallb.io/address-pool";
const KEY = "metallb.io/allow-shared-ip";

const DUAL: Service["spec"] = {
  clusterIPs: ["10.96.0.1", "fd96::1"],
  ipFamilies: ["IPv4", "IPv6"],
};
const PREFER: Service["spec"] = { ...DUAL, ipFamilyPolicy: "PreferDualStack" };
const REQUIRE: Service["spec"] = { ...DUAL, ipFamilyPolicy: "RequireDualStack" };
const SINGLE: Service["spec"] = {
  clusterIPs: ["10.96.0.1"],
  ipFamilies: ["IPv4"],
  ipFamilyPolicy: "SingleStack",
};

const V4 = "10.0.0.1-10.0.0.9";
const V6 = "fd00::1-fd00::9";
const MANUAL = { autoAssign: false };

type Step = (world: World) => unknown;
type ServiceOptions = NonNullable<Parameters<World["service"]>[1]>;
/** By Service: its addresses, and the reason of its condition unless that is `Assigned`. */
type Outcome = Readonly<Record<string, string>>;

interface Case {
  /** The steps before the controller starts. By default, the pool "p" has V4 and V6. */
  readonly given: readonly Step[];
  readonly when?: readonly Step[];
  /** The expected outcome 5 seconds after the change. */
  readonly soon: Outcome;
  /** The expected outcome after the grace period, if it differs from `soon`. */
  readonly later?: Outcome;
  /** The reasons of the warnings about the Service "a". */
  readonly warnings?: readonly string[];
}

function pool(name: string, addresses: string[], spec: object = {}): Step {
  return (world) => world.pool(name, addresses, spec);
}

function service(name: string, options: ServiceOptions = {}): Step {
  return (world) => world.service(name, options);
}

function edit(name: string, { spec, annotations }: ServiceOptions): Step {
  return (world) =>
    world.change(name, (object) => {
      Object.assign(object.spec, spec);
      object.metadata.annotations = { ...object.metadata.annotations, ...annotations };
    });
}

function drop(name: string): Step {
  return (world) => world.drop(name);
}

function requests(ips: string, spec: Service["spec"] = {}): ServiceOptions {
  return { annotations: { [IPS]: ips }, spec };
}

function shares(port: number, spec: Service["spec"] = {}): ServiceOptions {
  return { annotations: { [KEY]: "key" }, spec: { ports: [{ port }], ...spec } };
}

function local(selector: Record<string, string>): Service["spec"] {
  return { externalTrafficPolicy: "Local", selector };
}

function conflicts(...addresses: string[]): Step {
  const addressConflicts = addresses.map((address) => ({ address, mac: "02:00:00:00:00:09" }));
  const metadata = { namespace: NAMESPACE, name: "node1" };
  return (world) => world.client.put(speakerStatuses, { metadata, status: { addressConflicts } });
}

function uses(externalIp: string): Step {
  return service("gateway", { spec: { type: "ClusterIP", externalIPs: [externalIp] } });
}

function team(name: string, namespace = "default"): Step {
  const metadata = { name: namespace, labels: { team: name } };
  return (world) => world.client.put(namespaces, { metadata });
}

/** A step that waits out the second after a change in which the controller moves no Service. */
const pause: Step = (world) => world.settle(2_000);

const FOR_RED = { serviceAllocation: { namespaceSelectors: [{ matchLabels: { team: "red" } }] } };

const CASES: Readonly<Record<string, Case>> = {
  "a Service without a cluster IP gets no address": {
    given: [
      service("a", { spec: { clusterIPs: [] } }),
      service("b", { spec: { clusterIPs: ["None"] } }),
    ],
    soon: { a: "NoClusterIp", b: "NoClusterIp" },
    warnings: ["LoadBalancerFailed"],
  },
  "RequireDualStack with one cluster IP costs the address": {
    given: [service("a")],
    when: [edit("a", { spec: { ipFamilyPolicy: "RequireDualStack" } })],
    soon: { a: "NotEnoughClusterIps" },
  },
  "a Service that requests another pool moves at once, without a warning": {
    given: [pool("q", ["10.1.0.1/32"]), service("a")],
    when: [edit("a", { annotations: { [POOL]: "q" } })],
    soon: { a: "10.1.0.1" },
    warnings: [],
  },
  "a Service that requests a full pool keeps its address": {
    given: [pool("q", ["10.1.0.1/32"]), service("a"), service("b", requests("10.1.0.1"))],
    when: [edit("a", { annotations: { [POOL]: "q" } })],
    soon: { a: "10.0.0.1 RequestRefused" },
    warnings: ["AllocationFailed"],
  },
  "a Service that requests a new address doesn't wait for the grace period of its old one": {
    given: [service("a")],
    when: [pool("p", ["10.1.0.1/32"]), edit("a", requests("10.1.0.1"))],
    soon: { a: "10.1.0.1" },
    warnings: [],
  },
  "a Service waits for its address to move to the pool that it requests": {
    given: [service("a")],
    when: [pool("q", ["10.1.0.1/32", "10.0.0.1/32"]), edit("a", { annotations: { [POOL]: "q" } })],
    soon: { a: "10.0.0.1 RequestRefused" },
    later: { a: "10.1.0.1" },
  },
  "a Service with an invalid request keeps its address": {
    given: [service("a")],
    when: [edit("a", requests("x"))],
    soon: { a: "10.0.0.1 RequestRefused" },
    warnings: ["LoadBalancerFailed"],
  },
  "a Service keeps the address of an invalid pool that it requests, and no other gets one": {
    given: [
      pool("p", ["x"]),
      service("a", { ingress: ["10.0.0.1"], annotations: { [POOL]: "p", [ANNOTATION]: "p" } }),
      service("b", { annotations: { [POOL]: "p" } }),
    ],
    soon: { a: "10.0.0.1", b: "UnknownPool" },
  },
  "a label on the namespace opens a reserved pool": {
    given: [pool("p", [V4], FOR_RED), service("a")],
    when: [team("red")],
    soon: { a: "10.0.0.1" },
  },
  "another label on the namespace closes it": {
    given: [pool("p", [V4], FOR_RED), team("red"), team("red", "other"), service("a")],
    when: [team("blue")],
    soon: { a: "10.0.0.1 RequestRefused" },
    later: { a: "NoPools" },
  },
  "the last address of a new pool is kept for the Service that has lost its pool": {
    given: [service("a")],
    when: [
      (world) => world.dropPool("p"),
      pool("q", ["10.1.0.1/32"]),
      service("b", { annotations: { [POOL]: "q" } }),
    ],
    soon: { b: "NoFreeAddress" },
    later: { a: "10.1.0.1" },
  },
  "the last address of a manual pool is kept for its own Service": {
    given: [
      service("a", { annotations: { [POOL]: "p" } }),
      service("b", { annotations: { [POOL]: "p" } }),
      pool("p", ["10.0.0.1/32"], MANUAL),
    ],
    when: [pool("p", ["10.1.0.1/32"], MANUAL)],
    soon: { b: "NoFreeAddress" },
    later: { a: "10.1.0.1" },
  },
  "only one address is kept for each Service that has lost its own": {
    given: [service("a")],
    when: [pool("p", ["10.1.0.1-10.1.0.2"]), service("b", { annotations: { [POOL]: "p" } })],
    soon: { b: "10.1.0.1" },
  },
  "a reserved pool keeps no address for the Services of other pools": {
    given: [team("red"), service("a")],
    when: [
      (world) => world.dropPool("p"),
      pool("q", ["10.1.0.1/32"], FOR_RED),
      service("b", { annotations: { [POOL]: "q" } }),
    ],
    soon: { b: "10.1.0.1" },
  },

  "both addresses from another load balancer stay": {
    given: [service("a", { spec: REQUIRE, ingress: ["10.0.0.5", "fd00::5"] })],
    soon: { a: "10.0.0.5,fd00::5" },
    warnings: [],
  },
  "of two addresses of one family in the status, the first valid one stays": {
    given: [service("a", { ingress: ["x", "10.0.0.5", "10.0.0.6"] })],
    soon: { a: "10.0.0.5" },
    warnings: [],
  },
  "of addresses of two pools in the status, the first one stays": {
    given: [
      pool("q", ["fd01::1/128"]),
      service("a", { spec: REQUIRE, ingress: ["10.0.0.5", "fd01::1"] }),
    ],
    soon: { a: "10.0.0.5,fd00::1" },
  },

  "requested addresses must be of one pool, and of the Service's families": {
    given: [
      pool("q", ["fd01::1/128"]),
      service("a", requests("10.0.0.1,fd01::1", REQUIRE)),
      service("b", requests("10.0.0.2,fd00::2")),
    ],
    soon: { a: "AddressesInDifferentPools", b: "FamilyMismatch" },
  },
  "RequireDualStack gets neither requested address if the second is in use": {
    given: [service("b", requests("10.0.0.1,fd00::1", REQUIRE))],
    when: [service("a", requests("10.0.0.2,fd00::1", REQUIRE))],
    soon: { a: "AddressInUse" },
  },
  "RequireDualStack loses both addresses if its pool loses one family": {
    given: [service("a", { spec: REQUIRE })],
    when: [pool("p", [V4])],
    soon: { a: "10.0.0.1,fd00::1 RequestRefused" },
    later: { a: "PoolHasNoSuchFamily" },
  },
  "PreferDualStack keeps one address if its pool loses the other family": {
    given: [service("a", { spec: PREFER })],
    when: [pool("p", [V4])],
    soon: { a: "10.0.0.1,fd00::1 RequestRefused" },
    later: { a: "10.0.0.1" },
    warnings: ["AllocationFailed", "ClearAssignment"],
  },
  "PreferDualStack gets its second address when one is released": {
    given: [
      pool("p", [V4, "fd00::1/128"]),
      service("b", { spec: REQUIRE }),
      service("a", { spec: PREFER }),
    ],
    when: [drop("b")],
    soon: { a: "10.0.0.2,fd00::1" },
  },
  "PreferDualStack doesn't trade two addresses for half of a request": {
    given: [service("a", { spec: PREFER }), service("b", { spec: PREFER })],
    when: [edit("a", requests("10.0.0.5,fd00::2"))],
    soon: { a: "10.0.0.1,fd00::1 RequestRefused" },
  },
  "PreferDualStack with one cluster IP gets the requested address of that family": {
    given: [service("a", requests("fd00::5,10.0.0.5", { ipFamilyPolicy: "PreferDualStack" }))],
    soon: { a: "10.0.0.5 RequestRefused" },
  },
  "PreferDualStack gets its primary family if no pool has both": {
    given: [
      pool("p", [V4]),
      pool("q", [V6]),
      service("a", {
        spec: { ...PREFER, clusterIPs: ["fd96::1", "10.96.0.1"], ipFamilies: ["IPv6", "IPv4"] },
      }),
    ],
    soon: { a: "fd00::1" },
  },
  "a Service that gives up a family releases that address, also during a grace period": {
    given: [service("a", { spec: REQUIRE })],
    when: [pool("p", [V6]), edit("a", { spec: SINGLE })],
    soon: { a: "10.0.0.1 RequestRefused" },
    later: { a: "PoolHasNoSuchFamily" },
  },

  "a conflict on one of two addresses moves a new Service": {
    given: [service("a", { spec: PREFER })],
    when: [conflicts("x", "fd00::1")],
    soon: { a: "10.0.0.2,fd00::2" },
  },
  "a conflict doesn't cost a new Service one of its families": {
    given: [pool("p", [V4, "fd00::1/128"]), service("a", { spec: PREFER })],
    when: [conflicts("10.0.0.1")],
    soon: { a: "10.0.0.1,fd00::1" },
  },
  "a conflict doesn't move a new Service to another conflict": {
    given: [pool("p", [V4, "fd00::1-fd00::2"]), service("a", { spec: PREFER })],
    when: [conflicts("fd00::2", "fd00::1")],
    soon: { a: "10.0.0.1,fd00::1" },
  },
  "an address with a conflict is better than none": {
    given: [
      pool("p", ["10.0.0.1/32", "10.0.0.3/32"]),
      service("b"),
      conflicts("10.9.0.1", "10.0.0.3"),
    ],
    when: [service("a")],
    soon: { a: "10.0.0.3" },
  },
  "a conflict moves a PreferDualStack Service that has only one address": {
    given: [pool("p", [V4]), service("a", { spec: PREFER })],
    when: [conflicts("10.0.0.1")],
    soon: { a: "10.0.0.2" },
  },

  "a Service gets its own external IP only if it's the lowest free one of a pool": {
    given: [service("a"), service("b", { spec: { externalIPs: ["9.0.0.1", "10.0.0.5"] } })],
    when: [service("c", { spec: { externalIPs: ["10.0.0.1"] } })],
    soon: { a: "10.0.0.1", b: "10.0.0.2", c: "10.0.0.3" },
  },
  "neither of two Services gets an external IP that both have": {
    given: ["a", "b"].map((name) => service(name, { spec: { externalIPs: ["10.0.0.1"] } })),
    soon: { a: "10.0.0.2", b: "10.0.0.3" },
  },
  "an external IP stays in use while one of two Services has it": {
    given: [uses("10.0.0.1"), service("b", { spec: { externalIPs: ["10.0.0.1"] } })],
    when: [drop("b"), service("a")],
    soon: { a: "10.0.0.3" },
  },
  "an address stays requested while one of two Services waits for it": {
    given: ["b", "c"].map((name) =>
      service(name, { annotations: { [IPS]: "10.0.0.1", [POOL]: "later" } }),
    ),
    when: [drop("b"), service("a")],
    soon: { a: "10.0.0.2" },
  },
  "a dual-stack Service prefers a pool in which neither address is an external IP": {
    given: [
      pool("p", [V4, "fd00::1/128"]),
      pool("q", ["10.1.0.1/32", "fd01::1/128"]),
      uses("fd00::1"),
      service("a", { spec: REQUIRE }),
    ],
    soon: { a: "10.1.0.1,fd01::1" },
  },
  "a free address is better than a shared one that is an external IP": {
    given: [service("a", shares(80))],
    when: [uses("10.0.0.1"), service("b", shares(81))],
    soon: { b: "10.0.0.2" },
  },

  "with the policy Cluster, Services with different pods share": {
    given: [
      service("a", shares(80, { selector: { app: "a" } })),
      service("b", shares(81, { selector: { app: "b" } })),
    ],
    soon: { a: "10.0.0.1", b: "10.0.0.1" },
  },
  "with the policy Local, only Services with the same pods share": {
    given: [
      service("a", shares(80, local({ x: "1", y: "2" }))),
      service("b", shares(81, local({ y: "2", x: "1" }))),
      service("c", shares(82, local({ x: "1" }))),
    ],
    soon: { a: "10.0.0.1", b: "10.0.0.1", c: "10.0.0.2" },
  },
  "a Service with other pods shares the address that it requests, but not its other one": {
    given: [service("a", shares(80, REQUIRE))],
    when: [
      service("b", shares(81, { ...REQUIRE, ...local({ app: "b" }), loadBalancerIP: "10.0.0.1" })),
    ],
    soon: { a: "10.0.0.1,fd00::1", b: "10.0.0.1,fd00::2" },
  },
  "a Service that takes a port of a shared address moves after the grace period": {
    given: [service("a", shares(80)), service("b", shares(81))],
    when: [edit("a", shares(81))],
    soon: { a: "10.0.0.1 RequestRefused", b: "10.0.0.1" },
    later: { a: "10.0.0.2", b: "10.0.0.1" },
  },
  "Services that exchange their ports keep their shared address": {
    given: [service("a", shares(80)), service("b", shares(81))],
    when: [edit("a", shares(81)), edit("b", shares(80))],
    soon: { a: "10.0.0.1", b: "10.0.0.1" },
  },
  "Services that all change their sharing key keep their address": {
    given: [service("a", shares(80)), service("b", shares(81))],
    when: ["a", "b"].map((name) => edit(name, { annotations: { [KEY]: "new" } })),
    soon: { a: "10.0.0.1", b: "10.0.0.1" },
  },
  "a Service that changes its policy moves, also if the other one changes its port": {
    given: [service("a", shares(80)), service("b", shares(81))],
    when: [edit("a", { spec: local({ app: "a" }) }), edit("b", shares(82))],
    soon: { a: "10.0.0.1 RequestRefused" },
    later: { a: "10.0.0.2", b: "10.0.0.1" },
  },
  "a Service with other pods moves when it no longer requests the shared address": {
    given: [service("b", shares(81))],
    when: [
      service("a", shares(80, { ...local({ app: "a" }), loadBalancerIP: "10.0.0.1" })),
      edit("a", { spec: { loadBalancerIP: "" } }),
    ],
    soon: { a: "10.0.0.1 RequestRefused" },
    later: { a: "10.0.0.2", b: "10.0.0.1" },
  },
  "a Service that removes its sharing key gets no company": {
    given: [service("a", shares(80))],
    when: [edit("a", { annotations: { [KEY]: "" } }), pause, service("b", shares(81))],
    soon: { a: "10.0.0.1", b: "10.0.0.2" },
  },
  "the first Service on an address isn't blamed when the second changes its key": {
    given: [service("a", shares(80)), service("b", shares(81))],
    when: [edit("b", { annotations: { [KEY]: "new" } }), pause, edit("a", shares(82))],
    soon: { a: "10.0.0.1" },
    later: { a: "10.0.0.1", b: "10.0.0.2" },
    warnings: [],
  },
  "the first Service on an address isn't blamed when the second changes its policy": {
    given: [service("a", shares(80)), service("b", shares(81))],
    when: [edit("b", { spec: local({ app: "b" }) }), pause, edit("a", shares(82))],
    soon: { a: "10.0.0.1" },
    later: { a: "10.0.0.1", b: "10.0.0.2" },
    warnings: [],
  },
  "a released port goes to the Service that waits for it, and not to a new one": {
    given: [service("a", shares(80)), service("b", shares(81))],
    when: [
      edit("a", { spec: { ports: [{ port: 80 }, { port: 81 }] } }),
      pause,
      edit("b", { annotations: { [POOL]: "p" } }),
      drop("b"),
      service("c", shares(81)),
    ],
    soon: { a: "10.0.0.1", c: "10.0.0.2" },
  },
  "a Local Service without a selector shares with one that has the policy Cluster": {
    given: [service("a", shares(80)), service("b", shares(81, local({})))],
    soon: { b: "10.0.0.1" },
  },
  "a waiting Service joins an address when its owner starts to share": {
    given: [pool("p", ["10.0.0.1/32"]), service("a"), service("b", shares(81))],
    when: [edit("a", shares(80))],
    soon: { a: "10.0.0.1", b: "10.0.0.1" },
  },
};

function expectOutcome(world: World, expected: Outcome): void {
  const actual = Object.keys(expected).map((name) => {
    const reason = world.condition(name)?.replace(/^\w+ (Assigned$)?/, "");
    return [name, `${world.ip(name) ?? ""} ${reason}`.trim()];
  });
  expect(Object.fromEntries(actual)).toEqual(expected);
}

test.each(Object.entries(CASES))("%s", async (_, { given, when = [], soon, later, warnings }) => {
  const world = new World();
  for (const step of [pool("p", [V4, V6]), ...given]) step(world);
  await world.lead();
  await world.settle(5_000);

  for (const step of when) {
    await step(world);
    await world.settle(4);
  }
  await world.settle(5_000);
  expectOutcome(world, soon);
  await world.settle(30_000);
  expectOutcome(world, later ?? soon);

  const reasons = world.events("a").map((event) => event.split(":")[0]);
  if (warnings) expect(reasons.filter((reason) => reason !== "IPAllocated")).toEqual(warnings);
});
